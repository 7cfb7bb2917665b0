#include "client/backup/leader.h"

#include "base/err.h"
#include "base/io/clock.h"
#include "client/admin/offsets.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { PAUSE_FIRST_MS = 5, PAUSE_DOUBLINGS = 7, FETCH_BY_NAME = 12, FETCH_WAIT_MS = 500 };

/* Returns false if the topic is unknown, or another one now. Without an answer, the leader stays as it is. */
static bool find_leader(struct backup_worker *worker, struct leader *leader, bool *is_hidden) {
    struct metadata_request request;
    struct metadata_response response;
    typeof(*request.topics) asked = {.name = kstr_of(leader->topic)};
    metadata_request_init(&request);
    request.allow_auto_topic_creation = false;
    request.topics = &asked;
    request.topics_n = 1;

    arena_reset(&worker->admin.arena);
    if (admin_send(&worker->admin, API_METADATA, &request, &response) || response.topics_n != 1) return true;

    const typeof(*response.topics) *topic = response.topics;
    *is_hidden = topic->error_code == KERR_TOPIC_AUTHORIZATION_FAILED;
    if (topic->error_code) return topic->error_code != KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (!uuid_equal(&topic->topic_id, &leader->topic_id)) return false;
    for (int i = 0; i < topic->partitions_n; i++) {
        if (topic->partitions[i].partition_index != leader->partition) continue;
        leader->node = topic->partitions[i].leader_id;
        leader->epoch = topic->partitions[i].leader_epoch;
    }
    return true;
}

int leader_retry(struct backup_worker *worker, struct leader *leader, struct attempts *attempts, int16_t code,
                 const char *what, const char *why) {
    struct backup *backup = worker->backup;
    if (!attempts->count) attempts->deadline_ms = clock_mono_ms() + worker->admin.timeout_ms;
    if (code == KERR_NETWORK_EXCEPTION) why = client_why(worker->admin.client);

    if (attempts->is_hidden) code = KERR_TOPIC_AUTHORIZATION_FAILED;
    if (attempts->without_topic) why = "the topic has been deleted";

    bool may_pass = client_retriable(code) && code != KERR_CORRUPT_MESSAGE;
    if (backup->failed || !may_pass || clock_mono_ms() >= attempts->deadline_ms)
        return backup_fail(backup, "topic '%s', partition %d: cannot %s: %s (%s)", leader->topic,
                           leader->partition, what, why && *why ? why : admin_code_text(code),
                           kerr_name(code));

    /* A broker that is cut off keeps naming the old leader. */
    if (attempts->count >= PAUSE_DOUBLINGS) client_move_on(worker->admin.client);
    clock_sleep_ms(PAUSE_FIRST_MS << (attempts->count < PAUSE_DOUBLINGS ? attempts->count : PAUSE_DOUBLINGS));
    attempts->count++;

    /* Another id may only be the old news of a broker that is behind. */
    bool is_known = find_leader(worker, leader, &attempts->is_hidden);
    if (!is_known) leader->node = -1;
    attempts->without_topic = is_known ? 0 : attempts->without_topic + 1;
    return 0;
}

int16_t leader_call(struct backup_worker *worker, const struct leader *leader, struct client_call call) {
    if (leader->node < 0) return KERR_LEADER_NOT_AVAILABLE;

    call.target = CLIENT_NODE;
    call.node = leader->node;
    return client_do(worker->admin.client, &call) ? KERR_NETWORK_EXCEPTION : 0;
}

int16_t leader_fetch(struct backup_worker *worker, const struct leader *leader,
                     struct fetch_request_fetch_partition *asked, struct arena *arena,
                     const struct fetch_response_partition_data **answer) {
    struct fetch_request request;
    struct fetch_response response;
    struct fetch_request_fetch_topic topic = {.topic = kstr_of(leader->topic),
                                              .topic_id = leader->topic_id,
                                              .partitions = asked,
                                              .partitions_n = 1};
    asked->partition = leader->partition;
    fetch_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    request.max_bytes = asked->partition_max_bytes;
    request.min_bytes = asked->partition_max_bytes > 0;
    request.max_wait_ms = request.min_bytes ? FETCH_WAIT_MS : 0;

    int16_t code =
        leader_call(worker, leader,
                    (struct client_call){.key = API_FETCH,
                                         .at_most = uuid_is_zero(&leader->topic_id) ? FETCH_BY_NAME : 0,
                                         .request = &request,
                                         .response = &response,
                                         .arena = arena});
    if (code) return code;
    if (response.error_code) return response.error_code;

    /* An answer that a quota has emptied is no failure, however often it comes. */
    bool has_answer = response.responses_n == 1 && response.responses[0].partitions_n == 1;
    *answer = has_answer ? response.responses[0].partitions : NULL;
    if (has_answer && (*answer)->error_code) return (*answer)->error_code;
    if (response.throttle_time_ms > 0 && request.min_bytes && (!has_answer || (*answer)->records.len <= 0)) {
        clock_sleep_ms(response.throttle_time_ms);
        return KERR_THROTTLING_QUOTA_EXCEEDED;
    }
    return has_answer ? 0 : KERR_OFFSET_NOT_AVAILABLE;
}

int leader_ask_offset(struct backup_worker *worker, struct leader *leader, int64_t which, int64_t *offset) {
    for (struct attempts attempts = {0};;) {
        struct offset_at asked = {kstr_of(leader->topic), leader->partition, leader->node, which};
        if (offsets_try(&worker->admin, &asked, 1)) return BACKUP_FAILED;

        *offset = asked.offset;
        if (!asked.error && asked.offset >= 0) return 0;
        int16_t code = asked.error ? asked.error : KERR_OFFSET_NOT_AVAILABLE;
        if (leader_retry(worker, leader, &attempts, code, "get its offsets", NULL)) return BACKUP_FAILED;
    }
}
