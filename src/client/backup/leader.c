#include "client/backup/leader.h"

#include "base/io/clock.h"
#include "kafka/wire/kerr.h"

enum { FETCH_BY_NAME = 12, FETCH_WAIT_MS = 500 };

static bool is_hopeless(void *ctx, const struct leaders *leaders) {
    const struct backup *backup = ctx;
    return backup->failed || leaders->lookup_error == KERR_TOPIC_AUTHORIZATION_FAILED ||
           (backup->is_saving && leaders->lookup_error == KERR_UNKNOWN_TOPIC_OR_PARTITION);
}

struct leaders backup_leaders(struct backup_worker *worker, struct leader *at, int n) {
    return (struct leaders){
        &worker->admin,       at, n, .retry_ms = worker->admin.timeout_ms, .gives_up = is_hopeless,
        .ctx = worker->backup};
}

int backup_fail_at_leader(const struct leaders *leaders, int16_t code, const char *what, const char *why) {
    const struct leader *leader = &leaders->at[leaders->failed];
    if (code == KERR_NETWORK_EXCEPTION) why = client_why(leaders->admin->client);
    if (leaders->lookup_error == KERR_TOPIC_AUTHORIZATION_FAILED) code = leaders->lookup_error;
    if (code == KERR_LEADER_NOT_AVAILABLE && !(why && *why))
        why = "it has no leader. Start the brokers that `ottla cluster health` reports, or leave the topic "
              "out with --topics";
    if (leaders->lookup_error == KERR_UNKNOWN_TOPIC_OR_PARTITION && !leader->partitions_n)
        why = "the topic has been deleted";

    return backup_fail_with(leaders->ctx, code, "topic '%s', partition %d: cannot %s: %s (%s)",
                            leader->topic.s, leader->partition, what,
                            why && *why ? why : admin_code_text(code), kerr_name(code));
}

int16_t backup_fetch(struct backup_worker *worker, const struct leader *leader, struct near_replica *near,
                     struct fetch_request_fetch_partition *asked, struct arena *arena,
                     const struct fetch_response_partition_data **answer) {
    struct fetch_request request;
    struct fetch_response response;
    struct fetch_request_fetch_topic topic = {
        .topic = leader->topic, .topic_id = leader->topic_id, .partitions = asked, .partitions_n = 1};
    asked->partition = leader->partition;
    fetch_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;
    request.max_bytes = asked->partition_max_bytes;
    request.min_bytes = asked->partition_max_bytes > 0;
    request.max_wait_ms = request.min_bytes ? FETCH_WAIT_MS : 0;

    struct client_call call = {.key = API_FETCH,
                               .at_most = uuid_is_zero(&leader->topic_id) ? FETCH_BY_NAME : 0,
                               .target = CLIENT_NODE,
                               .node = leader->node,
                               .request = &request,
                               .response = &response,
                               .arena = arena};
    if (leader->node < 0) return KERR_LEADER_NOT_AVAILABLE;
    if (near_fetch(&worker->admin, near, call)) return KERR_NETWORK_EXCEPTION;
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
