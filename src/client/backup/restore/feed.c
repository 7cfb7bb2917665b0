/* Workers read and check objects side by side, and each keeps its piece in its buffer until that is
 * committed. The worker with a log's next piece becomes the log's feeder. It sends that piece with
 * FeedMirror, and also the following ones as long as they are ready. So a log's requests are on one
 * connection, in order, and up to PIPELINE_DEPTH of them are in flight.
 *
 *   1. A request names the offset where the one before it ends, and the leader refuses it if the log ends
 *      earlier. So no request overtakes one that has failed.
 *   2. A leader skips what it has. So a request may be repeated, also at a new leader, or arrive late.
 *   3. Responses count in order. After a failure the later ones are ignored, and the failed request and all
 *      those behind it are repeated one at a time.
 *   4. The log must end where the request does. Only after a repeated request may it end later, and never
 *      beyond what has been sent. */
#include "client/backup/restore/feed.h"

#include "api/feed_mirror.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "client/backup/restore/uploads.h"
#include "client/pipeline.h"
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

/* ---- one request ---- */

struct feed {
    uint8_t *bytes; /* whole batches */
    int64_t len;    /* 0: it has only the log's start */
    int64_t from, end;
    struct kbytes history;
    bool ends_piece;

    /* The last attempt's result, in the worker's arena. */
    struct feed_mirror_response response;
    const char *why; /* the leader's message, or NULL */
};

/* The request points to *partition. */
static struct feed_mirror_request make_request(const struct backup_worker *worker, const struct plan_log *log,
                                               const struct feed *feed,
                                               struct feed_mirror_request_partition *partition) {
    *partition = (struct feed_mirror_request_partition){
        .partition_index = log->partition,
        .from_offset = feed->from,
        .log_start_offset = log->start,
        .records = {.len = feed->len ? (int32_t)feed->len : -1, .file = feed->bytes},
        .history = feed->history};
    return (struct feed_mirror_request){.topic = log->leader.topic,
                                        .topic_id = log->leader.topic_id,
                                        .timeout_ms = worker->admin.timeout_ms / 2,
                                        .partitions = partition,
                                        .partitions_n = 1};
}

/* This and the next return 0 or Kafka's error code. */
static int16_t read_response(struct backup_worker *worker, struct feed *feed) {
    if (feed->response.partitions_n != 1) return KERR_UNKNOWN_SERVER_ERROR;

    feed->why = admin_cstr(&worker->admin, feed->response.partitions->error_message);
    return feed->response.partitions->error_code;
}

static int16_t attempt_alone(struct backup_worker *worker, const struct plan_log *log, struct feed *feed) {
    struct feed_mirror_request_partition partition;
    struct feed_mirror_request request = make_request(worker, log, feed, &partition);
    feed->why = NULL;

    int16_t code = leader_call(&worker->admin, &log->leader,
                               (struct client_call){.key = API_FEED_MIRROR,
                                                    .request = &request,
                                                    .response = &feed->response,
                                                    .arena = &worker->admin.arena});
    return code ? code : read_response(worker, feed);
}

/* Repeats the request until it is committed, and checks the log's end. code: the result of its first attempt.
 * sent_end: the end of the furthest request that the leader may have taken before this one. */
static int settle_feed(struct backup_worker *worker, struct plan_log *log, struct feed *feed, int16_t code,
                       int64_t sent_end) {
    struct backup *backup = worker->backup;
    struct upload_wait uploads = {0};
    ASSERT(feed->from == log->fed_end && feed->end <= sent_end);

    for (struct leaders leaders = backup_leaders(worker, &log->leader, 1); code;) {
        if (code == KERR_THROTTLING_QUOTA_EXCEEDED) {
            if (uploads_await(worker, &log->leader, &uploads)) return BACKUP_FAILED;
            leaders.attempts = 0;
        } else if (leaders_retry(&leaders, code)) {
            return backup_fail_at_leader(&leaders, code, "restore its records", feed->why);
        }
        code = attempt_alone(worker, log, feed);
    }

    int64_t log_end = feed->response.partitions->log_end_offset;
    if (log_end < feed->end || log_end > sent_end)
        return backup_fail(backup, "topic '%s', partition %d: the log ends at offset %lld instead of %lld",
                           log->leader.topic.s, log->partition, (long long)log_end, (long long)feed->end);

    log->fed_end = feed->end;
    if (!feed->ends_piece) return 0;

    mutex_lock(&backup->lock);
    log->fed++;
    cond_broadcast(&backup->changed);
    mutex_unlock(&backup->lock);
    return 0;
}

/* Sends the batches up to the offset `end`, or only the log's start, and waits until they are committed. */
static int send_batches(struct backup_worker *worker, struct plan_log *log, uint8_t *bytes, int64_t len,
                        int64_t end, struct kbytes history) {
    struct feed feed = {bytes, len, log->fed_end, end, history};
    return settle_feed(worker, log, &feed, attempt_alone(worker, log, &feed), end);
}

/* ---- the pieces of a log ---- */

struct feeder {
    struct backup_worker *worker;
    struct plan_log *log;

    /* Where the next request begins. */
    int piece;
    int64_t at; /* bytes of that piece */
    int64_t sent_end;

    struct pipeline pipeline;
    struct feed feeds[PIPELINE_DEPTH]; /* a ring, by the pipeline's count of requests */
    int settled;                       /* how many of those requests are committed */
};

static void begin_pipeline(struct feeder *feeder) {
    struct admin *admin = &feeder->worker->admin;
    feeder->pipeline =
        (struct pipeline){admin->client, feeder->log->leader.node, admin->timeout_ms, &admin->arena};
    feeder->settled = 0;
}

/* NULL: there is no further piece, it has not been read yet, or it is empty. */
static const struct plan_piece *find_ready_piece(const struct feeder *feeder) {
    struct backup *backup = feeder->worker->backup;
    if (feeder->piece == feeder->log->pieces.n) return NULL;

    const struct plan_piece *piece = &feeder->log->pieces.at[feeder->piece];
    mutex_lock(&backup->lock);
    bool is_ready = piece->batches && piece->len;
    mutex_unlock(&backup->lock);
    return is_ready ? piece : NULL;
}

/* Returns false if the pipeline has no room, or there is nothing to send. */
static bool try_send_next(struct feeder *feeder) {
    struct pipeline *pipeline = &feeder->pipeline;
    if (pipeline->err || pipeline->sent - feeder->settled == PIPELINE_DEPTH) return false;
    const struct plan_piece *piece = find_ready_piece(feeder);
    if (!piece) return false;

    struct feed *feed = &feeder->feeds[pipeline->sent % PIPELINE_DEPTH];
    *feed = (struct feed){piece->batches + feeder->at, .from = feeder->sent_end, .history = piece->history};
    do {
        const uint8_t *batch = feed->bytes + feed->len;
        feed->len += batch_size(batch);
        feed->end = batch_last_offset(batch) + 1;
        feed->ends_piece = feeder->at + feed->len == piece->len;
    } while (!feed->ends_piece && feed->len + batch_size(feed->bytes + feed->len) <= FEED_SIZE);

    feeder->sent_end = feed->end;
    feeder->at = feed->ends_piece ? 0 : feeder->at + feed->len;
    feeder->piece += feed->ends_piece;

    struct feed_mirror_request_partition partition;
    struct feed_mirror_request request = make_request(feeder->worker, feeder->log, feed, &partition);
    pipeline_send(pipeline, API_FEED_MIRROR, -1, &request, &feed->response);
    return true;
}

/* code: how the oldest request has failed. */
static void repeat_unsettled(struct feeder *feeder, int16_t code) {
    struct backup_worker *worker = feeder->worker;
    pipeline_finish(&feeder->pipeline);

    for (int i = feeder->settled; i < feeder->pipeline.sent && !worker->backup->failed; i++) {
        struct feed *feed = &feeder->feeds[i % PIPELINE_DEPTH];
        if (i > feeder->settled) code = attempt_alone(worker, feeder->log, feed);
        settle_feed(worker, feeder->log, feed, code, feeder->sent_end);
    }
    begin_pipeline(feeder);
}

static void settle_oldest(struct feeder *feeder) {
    struct pipeline *pipeline = &feeder->pipeline;
    struct feed *feed = &feeder->feeds[feeder->settled % PIPELINE_DEPTH];
    if (pipeline->received == feeder->settled) pipeline_receive(pipeline);

    bool has_response = pipeline->received > feeder->settled;
    int16_t code = has_response ? read_response(feeder->worker, feed) : KERR_NETWORK_EXCEPTION;
    if (code) {
        repeat_unsettled(feeder, code);
    } else {
        settle_feed(feeder->worker, feeder->log, feed, 0, feed->end);
        feeder->settled++;
    }
}

/* Returns when all that it has sent is committed and the next piece is not ready, or after a failure. */
static void feed_ready_pieces(struct backup_worker *worker, const struct plan_piece *first) {
    struct feeder feeder = {worker, first->log, first->index, .sent_end = first->log->fed_end};
    ASSERT(first == &first->log->pieces.at[first->index]);
    begin_pipeline(&feeder);

    while (!worker->backup->failed) {
        if (feeder.pipeline.received == feeder.settled) {
            arena_reset(&worker->admin.arena); /* the responses of a long log would add up */
            if (try_send_next(&feeder)) continue;
            if (feeder.pipeline.sent == feeder.settled) break;
        }
        settle_oldest(&feeder);
    }
    pipeline_finish(&feeder.pipeline);
}

/* After a failure it may return while another worker still sends from its buffer. That is safe, because no
 * further task begins then. */
static void feed_piece(struct backup_worker *worker, const struct plan *plan, struct plan_piece *piece) {
    struct backup *backup = worker->backup;
    struct plan_log *log = piece->log;
    if (plan_read_piece(worker, plan, piece)) return;

    mutex_lock(&backup->lock);
    piece->batches = worker->buffer + piece->at;
    while (!backup->failed && log->fed <= piece->index) {
        if (log->has_feeder || log->fed < piece->index) {
            cond_wait(&backup->changed, &backup->lock);
            continue;
        }

        if (piece->len) {
            log->has_feeder = true;
            mutex_unlock(&backup->lock);
            feed_ready_pieces(worker, piece);
            mutex_lock(&backup->lock);
            log->has_feeder = false;
        } else {
            log->fed++;
        }
        cond_broadcast(&backup->changed);
    }
    mutex_unlock(&backup->lock);
}

/* ---- all logs ---- */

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
    int16_t code = backup_fetch(worker, &log->leader, NULL, &asked, &worker->admin.arena, &answer);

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
