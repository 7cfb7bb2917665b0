/* Workers read and check objects side by side. Each then waits until the piece before its own is committed,
 * and sends its own with FeedMirror. A leader skips what it has, so a request may be repeated. */
#include "client/backup/restore/feed.h"

#include "api/feed_mirror.h"
#include "base/io/clock.h"
#include "client/backup/restore/uploads.h"
#include "kafka/link/state.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

enum { FEED_SIZE = 2 << 20 }; /* bytes of a request, unless one batch is larger */

/* Any broker checks the rights before it finds that no topic has the id zero. */
static void check_rights(struct backup_worker *worker, void *arg, int index) {
    const struct plan_topic *topic = &((const struct plan *)arg)->topics.at[index];
    struct feed_mirror_response response;
    struct feed_mirror_request request = {.topic = kstr_of(topic->name), .partitions_n = 1};
    typeof(*request.partitions) nothing = {.log_start_offset = -1, .records.len = -1};
    request.partitions = &nothing;

    worker->backup->done++;
    if (admin_ask(&worker->admin, API_FEED_MIRROR, &request, &response)) return;
    if (response.partitions_n == 1 && response.partitions->error_code == KERR_TOPIC_AUTHORIZATION_FAILED)
        backup_fail_with(worker->backup, KERR_TOPIC_AUTHORIZATION_FAILED,
                         "this user needs Create and Write on the topic '%s' (%s)", topic->name,
                         kerr_name(KERR_TOPIC_AUTHORIZATION_FAILED));
}

int feed_check(struct backup *backup, const struct plan *plan) {
    return backup_run_tasks(backup, "checking rights", plan->topics.n, check_rights, (void *)plan,
                            plan->topics.n);
}

/* Sends the batches up to the offset `end`, or only the log's start. */
static int send_batches(struct backup_worker *worker, struct plan_log *log, uint8_t *bytes, int64_t len,
                        int64_t end, struct kbytes history) {
    struct feed_mirror_response response;
    struct feed_mirror_request request = {.topic = log->leader.topic,
                                          .topic_id = log->leader.topic_id,
                                          .timeout_ms = worker->admin.timeout_ms / 2,
                                          .partitions_n = 1};
    typeof(*request.partitions) fed = {.partition_index = log->partition,
                                       .from_offset = log->fed_end,
                                       .log_start_offset = log->start,
                                       .records = {.len = len ? (int32_t)len : -1, .file = bytes},
                                       .history = history};
    request.partitions = &fed;

    struct upload_wait uploads = {0};
    for (struct leaders leaders = backup_leaders(worker, &log->leader, 1);;) {
        int16_t code = leader_call(&worker->admin, &log->leader,
                                   (struct client_call){.key = API_FEED_MIRROR,
                                                        .request = &request,
                                                        .response = &response,
                                                        .arena = &worker->admin.arena});
        if (!code && response.partitions_n != 1) code = KERR_UNKNOWN_SERVER_ERROR;
        const char *why = code ? NULL : admin_cstr(&worker->admin, response.partitions->error_message);
        if (!code) code = response.partitions->error_code;
        if (!code) break;

        if (code == KERR_THROTTLING_QUOTA_EXCEEDED) {
            if (uploads_await(worker, &log->leader, &uploads)) return BACKUP_FAILED;
            leaders.attempts = 0;
        } else if (leaders_retry(&leaders, code)) {
            return backup_fail_at_leader(&leaders, code, "restore its records", why);
        }
    }

    log->fed_end = end;
    if (response.partitions->log_end_offset == end) return 0;
    return backup_fail(
        worker->backup, "topic '%s', partition %d: the log ends at offset %lld instead of %lld",
        log->leader.topic.s, log->partition, (long long)response.partitions->log_end_offset, (long long)end);
}

static void feed_piece(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece) {
    struct backup *backup = worker->backup;
    struct plan_log *log = piece->log;
    if (plan_read_piece(worker, plan, piece)) return;

    mutex_lock(&backup->lock);
    while (!backup->failed && log->fed < piece->index) cond_wait(&backup->changed, &backup->lock);
    mutex_unlock(&backup->lock);

    uint8_t *bytes = worker->buffer + piece->at;
    for (int64_t sent = 0, at = 0; at < piece->len && !backup->failed;) {
        const uint8_t *batch = bytes + at;
        at += batch_size(batch);
        if (at < piece->len && at + batch_size(bytes + at) - sent <= FEED_SIZE) continue;

        send_batches(worker, log, bytes + sent, at - sent, batch_last_offset(batch) + 1, piece->history);
        sent = at;
    }

    mutex_lock(&backup->lock);
    log->fed++;
    cond_broadcast(&backup->changed);
    mutex_unlock(&backup->lock);
}

static void feed_empty_log(struct backup_worker *worker, void *arg, int index) {
    struct plan_log *log = &((struct plan_log *)arg)[index];
    if (!log->pieces.n && log->start > 0) send_batches(worker, log, NULL, 0, log->start, (struct kbytes){0});
    worker->backup->done++;
}

static void feed_markers(struct backup_worker *worker, void *arg, int index) {
    struct plan_log *log = &((struct plan_log *)arg)[index];
    worker->backup->done++;
    if (!log->pieces.n) return; /* their records have been deleted */

    /* This restore is their author, so it draws the tag. */
    struct epoch_start own = {log->fed_end, plan_marker_epoch(log), clock_entropy() | 1};
    struct kbytes history = {0};
    if (own.epoch != log->last_epoch)
        history = log_history_write(backup_buffer(worker, 0), NO_TAG, own.offset, own.offset + log->markers.n,
                                    &own, 1)
                      .bytes;

    point_each (marker, &log->markers) {
        uint8_t batch[TXN_MARKER_BYTES];
        size_t size = txn_marker_write(batch, marker, log->fed_end, own.epoch);
        if (send_batches(worker, log, batch, (int64_t)size, log->fed_end + 1, history)) return;
    }
}

/* Once the restore has ended, local retention keeps what is on the disk, and a full disk would stay full. So
 * the leader holds an empty feed back until its disk has room, or all of the log is uploaded. */
static void await_room(struct backup_worker *worker, void *arg, int index) {
    struct plan_log *log = &((struct plan_log *)arg)[index];
    if (log->is_tiered && log->pieces.n) send_batches(worker, log, NULL, 0, log->fed_end, (struct kbytes){0});
    worker->backup->done++;
}

int feed_records(struct backup *backup, const struct plan *plan) {
    int status =
        backup_run_tasks(backup, "restoring", plan->logs_n, feed_empty_log, plan->logs, plan->logs_n);
    if (!status) status = plan_run_pieces(backup, plan, "restoring", feed_piece, NULL);
    if (!status)
        status = backup_run_tasks(backup, "finishing", plan->logs_n, feed_markers, plan->logs, plan->logs_n);
    if (!status)
        status = backup_run_tasks(backup, "finishing", plan->logs_n, await_room, plan->logs, plan->logs_n);
    return status;
}

/* A leader that knows the epoch of the new era also knows that the topic is no mirror any more. */
static int16_t ask_if_ready(struct backup_worker *worker, const struct plan_log *log) {
    if (era_of(log->leader.epoch) <= era_of(log->leader_epoch)) return KERR_UNKNOWN_LEADER_EPOCH;

    const struct fetch_response_partition_data *answer;
    struct fetch_request_fetch_partition asked;
    fetch_request_fetch_partition_init(&asked);
    asked.fetch_offset = log->end;
    asked.current_leader_epoch = log->leader.epoch;
    int16_t code = backup_fetch(worker, &log->leader, &asked, &worker->admin.arena, &answer);

    /* The restored ACLs may exclude this user, and retention may have moved the start already. */
    if (code == KERR_TOPIC_AUTHORIZATION_FAILED || code == KERR_OFFSET_OUT_OF_RANGE) return 0;
    if (code) return code;
    return answer->last_stable_offset >= log->end ? 0 : KERR_OFFSET_NOT_AVAILABLE;
}

static void await_leader(struct backup_worker *worker, void *arg, int index) {
    struct plan_log *log = &((struct plan_log *)arg)[index];
    struct leaders leaders = backup_leaders(worker, &log->leader, 1);

    /* The restored ACLs may hide the topic from this user. */
    while (leaders.lookup_error != KERR_TOPIC_AUTHORIZATION_FAILED) {
        int16_t code = ask_if_ready(worker, log);
        if (!code) break;
        if (!leaders_retry(&leaders, code)) continue;

        backup_fail_at_leader(&leaders, code, "be read yet, though it is restored", NULL);
        return;
    }
    worker->backup->done++;
}

int feed_await_leaders(struct backup *backup, const struct plan *plan) {
    return backup_run_tasks(backup, "finishing", plan->logs_n, await_leader, plan->logs, plan->logs_n);
}
