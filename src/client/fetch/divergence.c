#include "client/fetch/divergence.h"

#include <inttypes.h>
#include <stdio.h>

#include "api/offset_for_leader_epoch.h"
#include "base/assert.h"
#include "client/fetch/replay.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

enum { PROBE_BYTES = 1 }; /* an answer has its first batch, however large that is */

void divergence_aim(struct fetch_request_fetch_partition *request, const struct reader_position *position) {
    struct epoch_start last = reader_position_last_epoch(position);
    request->fetch_offset = position->offset;
    request->last_fetched_epoch = last.epoch;
    request->last_fetched_tag = (int64_t)last.tag;
    request->wants_history = position->is_checked ? HISTORY_IF_NEW : HISTORY_ALWAYS;
}

/* ---- a broker without histories ---- */

struct epoch_end {
    int32_t epoch;  /* the one that was asked for, or the next lower one */
    int64_t offset; /* -1: the leader does not know */
};

static int16_t ask_epoch_end(struct admin *admin, const struct leader *leader, int32_t epoch,
                             struct epoch_end *end) {
    struct offset_for_leader_epoch_request_offset_for_leader_partition asked = {leader->partition,
                                                                                leader->epoch, epoch};
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic = {leader->topic, &asked, 1};
    struct offset_for_leader_epoch_request request = {.replica_id = -1, .topics = &topic, .topics_n = 1};
    struct offset_for_leader_epoch_response response;

    int16_t code = leader_call(admin, leader,
                               (struct client_call){.key = API_OFFSET_FOR_LEADER_EPOCH,
                                                    .request = &request,
                                                    .response = &response,
                                                    .arena = &admin->arena});
    if (code) return code;
    if (response.topics_n != 1 || response.topics->partitions_n != 1) return KERR_UNKNOWN_SERVER_ERROR;

    *end = (struct epoch_end){response.topics->partitions->leader_epoch,
                              response.topics->partitions->end_offset};
    return response.topics->partitions->error_code;
}

static int16_t ask_offset(struct admin *admin, const struct leader *leader, int64_t which, int64_t *offset) {
    struct offset_at asked = {leader->topic, leader->partition, leader->node, which};
    offsets_try_within(admin, &asked, 1, false, admin->timeout_ms);
    *offset = asked.offset;
    return asked.error;
}

/* Makes as much of a history as the position needs: the ends of its epochs, and one epoch for all that
 * follows. */
static int16_t ask_history(struct admin *admin, const struct leader *leader,
                           const struct reader_position *position, struct log_history *history) {
    int64_t start;
    struct epoch_end log_end;
    int16_t code = ask_offset(admin, leader, OFFSET_EARLIEST, &start);
    if (!code) code = ask_epoch_end(admin, leader, leader->epoch, &log_end);
    if (!code && log_end.offset < 0) code = ask_offset(admin, leader, OFFSET_LATEST, &log_end.offset);

    struct epoch_start epochs[POSITION_EPOCHS + 1];
    int32_t n = 0;
    int64_t covered = start;
    for (int32_t i = 0; !code && i < position->epochs_n; i++) {
        struct epoch_end end = {leader->epoch, log_end.offset};
        if (position->epochs[i].epoch < leader->epoch)
            code = ask_epoch_end(admin, leader, position->epochs[i].epoch, &end);
        if (code || end.offset <= covered) continue;

        epochs[n++] = (struct epoch_start){covered, end.epoch};
        covered = end.offset;
    }
    if (code) return code;
    if (covered < log_end.offset) epochs[n++] = (struct epoch_start){covered, INT32_MAX};

    uint8_t *bytes = arena_alloc(&admin->arena, log_history_size(n));
    if (!bytes) return KERR_UNKNOWN_SERVER_ERROR;
    *history = log_history_write(bytes, NO_TAG, start, covered > log_end.offset ? covered : log_end.offset,
                                 epochs, n);
    return 0;
}

/* ---- what only batches show ---- */

struct probe {
    int64_t offset;
    int64_t base_offset; /* where the first batch that ends above `offset` begins; INT64_MAX: there is none */
    int32_t epoch;       /* that batch's leader epoch */
    enum { RECORD_IS_GONE, RECORD_IS_MARKER, RECORD_IS_THERE } record;
    uint32_t checksum;
};

static void probe_batch(void *context, const uint8_t *batch) {
    struct probe *probe = context;
    bool is_marker = batch_magic(batch) >= 2 && batch_is_control(batch) && !batch_is_hole(batch);
    probe->base_offset = batch_base_offset(batch);
    probe->epoch = batch_magic(batch) >= 2 ? batch_leader_epoch(batch) : NO_LEADER_EPOCH;
    if (is_marker && probe->base_offset == probe->offset) probe->record = RECORD_IS_MARKER;
}

static void probe_record(void *context, const struct record *record) {
    struct probe *probe = context;
    probe->record = RECORD_IS_THERE;
    probe->checksum = reader_position_checksum(record);
}

/* The offset lies below the log end. */
static int16_t probe_log(struct admin *admin, const struct leader *leader, int64_t offset,
                         struct probe *probe) {
    *probe = (struct probe){.offset = offset, .base_offset = INT64_MAX};
    struct admin_fetch fetch = {.from = offset,
                                .to = offset + 1,
                                .bytes = PROBE_BYTES,
                                .each = probe_record,
                                .each_batch = probe_batch,
                                .ctx = probe,
                                .passes_holes = true,
                                .reads_uncommitted = true};
    replay_aim(&fetch, leader);
    int16_t code = admin_fetch(admin, &fetch);
    if (code) return code;
    if (fetch.unreadable) return KERR_KAFKA_STORAGE_ERROR;
    if (!fetch.received && fetch.throttled) return KERR_THROTTLING_QUOTA_EXCEEDED;
    return fetch.high_watermark <= offset ? KERR_OFFSET_NOT_AVAILABLE : 0;
}

/* A replica that has copied a compacted log lets each epoch begin where the gap before it does, and lacks
 * those without records. So a fork is none if nothing is left between it and the position. Without
 * tags, nor is it one if the batch there still has the epoch that was read: no CRC covers that field. */
static int16_t excuse_gap(struct admin *admin, const struct leader *leader,
                          const struct reader_position *position, struct position_check *check) {
    struct probe probe;
    int16_t code = probe_log(admin, leader, check->offset, &probe);
    if (code == KERR_OFFSET_OUT_OF_RANGE) return KERR_OFFSET_NOT_AVAILABLE; /* retention was faster */
    if (code && check->is_proven && check->verdict == POSITION_FORKED)
        return 0; /* going back is always right */

    struct epoch_start last = reader_position_last_epoch(position);
    bool has_tags = last.tag != NO_TAG || check->is_proven;
    bool has_same_epoch = !has_tags && probe.base_offset == last.offset && probe.epoch == last.epoch;
    if (!code && (probe.base_offset >= position->offset || has_same_epoch))
        *check = (struct position_check){POSITION_SAME, position->offset};
    return code;
}

/* Without tags, a restored disk shows only in its records. One that was read long ago may be gone by now, or
 * damaged, or in a tier that is down, and then contradicts nothing. */
static int16_t compare_checksum(struct admin *admin, const struct leader *leader,
                                const struct reader_position *position, struct position_check *check) {
    struct probe probe;
    int16_t code = probe_log(admin, leader, position->checksum_offset, &probe);
    if (code == KERR_OFFSET_OUT_OF_RANGE || code == KERR_KAFKA_STORAGE_ERROR ||
        code == KERR_REQUEST_TIMED_OUT)
        return 0;
    if (code || probe.record == RECORD_IS_GONE) return code;

    if (probe.record == RECORD_IS_MARKER || probe.checksum != position->checksum)
        *check = (struct position_check){POSITION_UNKNOWN, position->checksum_offset};
    return 0;
}

/* ---- the check ---- */

/* A leader that has been replaced may still answer, and its log ends too early. */
static int16_t confirm_leader(struct admin *admin, struct leader *leader) {
    struct leader found = leader_unknown(leader->topic, leader->topic_id, leader->partition);
    int16_t code = leaders_find(&(struct leaders){admin, &found, 1});
    if (code) return code;

    bool has_other_epoch = leader->epoch >= 0 && found.epoch != leader->epoch;
    if (found.is_unconfirmed || found.node != leader->node || has_other_epoch)
        return KERR_NOT_LEADER_OR_FOLLOWER;
    *leader = found;
    return 0;
}

static int16_t judge_position(struct admin *admin, struct leader leader,
                              const struct reader_position *position, struct log_history history,
                              bool is_refused, struct position_check *check) {
    int16_t code = 0;
    bool asks_history = is_refused && !history.bytes.len;
    if (asks_history && !(code = confirm_leader(admin, &leader)))
        code = ask_history(admin, &leader, position, &history);
    if (!code && history.bytes.len) *check = reader_position_compare(position, &history);

    if (!code && check->verdict != POSITION_SAME && !asks_history) code = confirm_leader(admin, &leader);
    bool may_be_gap = check->verdict == POSITION_FORKED || check->verdict == POSITION_UNKNOWN;
    if (!code && may_be_gap && position->offset <= history.end)
        code = excuse_gap(admin, &leader, position, check);
    if (code || check->verdict != POSITION_SAME) return code;

    if (position->offset < history.start) return KERR_OFFSET_OUT_OF_RANGE;
    bool has_record = position->has_checksum && position->checksum_offset >= history.start;
    return has_record && !check->is_proven ? compare_checksum(admin, &leader, position, check) : 0;
}

int16_t divergence_check(struct admin *admin, const struct leader *leader, struct reader_position *position,
                         const struct fetch_response_partition_data *answer, struct position_check *check) {
    *check = (struct position_check){POSITION_SAME, position->offset};
    bool is_out_of_range = answer->error_code == KERR_OFFSET_OUT_OF_RANGE;
    if (answer->error_code && !is_out_of_range) return answer->error_code;

    bool is_refused = is_out_of_range || answer->diverging_epoch.epoch >= 0;
    if (position->is_checked) {
        position->is_checked = !is_refused;
        return 0;
    }

    struct log_history history;
    log_history_parse(&history, answer->history);
    int16_t code = judge_position(admin, *leader, position, history, is_refused, check);
    if (code || check->verdict != POSITION_SAME) return code;

    /* The log is the same, so epochs that the leader has refused are of no more use. */
    if (is_refused) position->epochs_n = 0;
    if (history.bytes.len) reader_position_confirm(position, &history);
    position->is_checked = !is_refused;
    return 0;
}

int16_t divergence_ask(struct admin *admin, const struct leader *leader, struct reader_position *position,
                       struct position_check *check) {
    *check = (struct position_check){POSITION_SAME, position->offset};
    if (leader->node < 0) return KERR_LEADER_NOT_AVAILABLE;

    struct admin_fetch fetch = {
        .from = position->offset, .to = position->offset, .bytes = PROBE_BYTES, .position = position};
    replay_aim(&fetch, leader);
    position->is_checked = false;
    int16_t code = admin_fetch(admin, &fetch);
    *check = fetch.check;
    return code == KERR_OFFSET_OUT_OF_RANGE ? KERR_NONE : code;
}

void divergence_go_back(struct reader_position *position, const struct position_check *check) {
    if (check->verdict != POSITION_FORKED) *position = reader_position_at(check->offset, -1);
    reader_position_move(position, check->offset);
    position->is_checked = false;
}

const char *divergence_describe(char text[DIVERGENCE_TEXT_MAX], struct kstr topic, int32_t partition,
                                int64_t read_to, const struct position_check *check) {
    ASSERT(check->verdict != POSITION_SAME);
    int len = snprintf(text, DIVERGENCE_TEXT_MAX, "partition %d of %.*s ", partition,
                       topic.len < 255 ? (int)topic.len : 255, topic.s);
    char *rest = text + len;
    size_t room = (size_t)(DIVERGENCE_TEXT_MAX - len);

    if (check->verdict == POSITION_FORKED)
        snprintf(rest, room,
                 "was truncated at offset %" PRId64 ": the records that were read at offsets %" PRId64
                 " to %" PRId64 " no longer exist",
                 check->offset, check->offset, read_to - 1);
    else if (check->verdict == POSITION_UNRELATED)
        snprintf(
            rest, room,
            "was truncated and filled again from its start: the records that were read below offset %" PRId64
            " no longer exist",
            read_to);
    else
        snprintf(rest, room,
                 "does not have what was read below offset %" PRId64 ": it was truncated at offset %" PRId64
                 " or earlier, and nothing shows where",
                 read_to, check->offset);
    return text;
}
