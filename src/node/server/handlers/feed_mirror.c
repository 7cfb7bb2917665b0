/* FeedMirror, a request of ottla's own: a restore hands batches to the leader of a topic that it is filling.
 * They keep their offsets, epochs, tags and bytes (replica/mirror.h). A job writes them, and the
 * connection's next request begins when that is done.
 *
 * Requests may be pipelined. Each names the offset where the one before it ended, so none can overtake one
 * that has failed, and a repeated one writes nothing. A partition is answered when its records are committed
 * and its followers have the log start.
 *
 * A tiered partition answers THROTTLING_QUOTA_EXCEEDED while too many of its closed segments are still on the
 * disk. The restore then waits, and repeats the request. On a disk that is nearly full, a request without
 * records waits for the active segment too. */
#include "node/server/handlers/handlers.h"

#include "api/feed_mirror.h"
#include "base/container_of.h"
#include "node/replica/leader.h"
#include "node/replica/mirror.h"
#include "node/replica/replicas.h"
#include "node/replica/role.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/network/security/access.h"
#include "node/server/partitions/commit_wait.h"
#include "node/server/disk_jobs.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/lookup.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/reserve.h"
#include "node/storage/log.h"
#include "node/storage/remote_part.h"

/* One segment is uploaded while the next is written. Of small ones, a round of tiering takes several. */
enum { BACKLOG_SEGMENTS = 2, BACKLOG_MIN = 16 << 20 };

struct feed_wait {
    struct awaited awaited;
    struct feed_mirror_response_partition *answer;
};

struct feed_slot {
    struct replica *replica;                 /* a reference, until the job is done; NULL: it has an error */
    struct feed_mirror_request_partition in; /* a copy, because the job outlasts the connection's buffer */
    struct feed_wait records, start;
    struct feed_mirror_response_partition *answer;
};

struct feeding {
    struct disk_job job; /* first */
    struct request *request;
    struct feed_slot *slots; /* one for each of out.partitions */
    int32_t timeout_ms;
    struct feed_mirror_response out;
    struct commit_wait wait;
    bool start_moved; /* the log start of some partition has moved */
};

static void finish(struct request *r) {
    struct feeding *feeding = r->state;
    commit_wait_end(&feeding->wait);

    for (int32_t i = 0; i < feeding->out.partitions_n; i++)
        r->has_errors |= feeding->out.partitions[i].error_code != KERR_NONE;
    request_finish(r, &feeding->out);
}

static void on_settled(struct awaited *a, int err) { /* any thread */
    struct feed_wait *wait = container_of(a, struct feed_wait, awaited);
    if (err) wait->answer->error_code = kerr_of_commit(err);
}

static int16_t kerr_of_halt(enum mirror_halt halt) {
    switch (halt) {
    case MIRROR_HALT_NONE: return KERR_NONE;
    case MIRROR_HALT_EPOCH: return KERR_UNKNOWN_LEADER_EPOCH;
    case MIRROR_HALT_GAP: return KERR_OUT_OF_ORDER_SEQUENCE_NUMBER;
    case MIRROR_HALT_CORRUPT: return KERR_CORRUPT_MESSAGE;
    case MIRROR_HALT_DISK_FULL: return KERR_KAFKA_STORAGE_ERROR;
    case MIRROR_HALT_DIVERGED:
    case MIRROR_HALT_OLD_FORMAT: break;
    }
    return KERR_INVALID_RECORD;
}

static int16_t refuse(struct feed_slot *slot, int16_t code, const char *message) {
    slot->answer->error_message = kstr_of(message);
    return code;
}

/* With the log's lock held. */
static void await_replicas(struct feeding *feeding, struct replica *p, struct feed_slot *slot) {
    int64_t start = log_start_offset(p->log), end = log_end_offset(p->log);
    slot->records = (struct feed_wait){{.in_replica.offset = end, .settled = on_settled}, slot->answer};
    slot->start = (struct feed_wait){{.in_replica.offset = start, .settled = on_settled}, slot->answer};

    if (!replica_has_committed(p, end))
        commit_wait_begin(&feeding->wait, &slot->records.awaited, p, replica_await);
    if (start > 0 && leading_low_watermark(p) < start)
        commit_wait_begin(&feeding->wait, &slot->start.awaited, p, leading_await_low);
}

/* With the log's lock held. Segments within an open transaction do not count: they cannot be uploaded before
 * its marker has been fed. */
static int64_t upload_backlog(const struct log *log, bool counts_active) {
    struct local_segment segment;
    int64_t bytes = 0, stable = log_last_stable_offset(log);
    for (int64_t at = log_local_start_offset(log); log_local_segment(log, at, &segment); at = segment.end) {
        if ((segment.active && !counts_active) || segment.end > stable) break;
        bytes += segment.size;
        if (segment.active) break;
    }
    return bytes;
}

/* With the log's lock held, and the log open. Also starts a round of tiering if there is work for it. */
static bool hold_for_uploads(struct replica *p, bool has_records) {
    const struct log_config *config = log_config(p->log);
    if (!config->remote_storage || config->remote_copy_disable) return false;

    bool lacks_room = logdir_is_nearly_full(log_dir(p->log));
    int64_t backlog = upload_backlog(p->log, lacks_room && !has_records);
    if (backlog || lacks_room) p->store.wants_job = true;

    if (lacks_room) return backlog > 0;
    return backlog > BACKLOG_MIN && backlog > BACKLOG_SEGMENTS * log_segment_limit(p->log);
}

/* With the log's lock held. */
static int16_t append(struct feeding *feeding, struct feed_slot *slot) {
    const struct feed_mirror_request_partition *in = &slot->in;
    struct replica *p = slot->replica;
    if (!replica_leads(p)) return replica_refusal(p);
    if (p->mirror != MIRROR_RESTORING)
        return refuse(slot, KERR_POLICY_VIOLATION, "the topic is not being restored");
    if (!replica_takes_acks_all(p)) return KERR_NOT_ENOUGH_REPLICAS;

    int64_t now_ms = loop_wall(feeding->request->net->loop);
    struct mirror_position position;
    struct mirror_fed fed;
    struct mirror_feed feed = {.turn = p->mirror_turn,
                               .from = in->from_offset,
                               .log_start = in->log_start_offset,
                               .bytes = in->records.p,
                               .len = in->records.len > 0 ? (size_t)in->records.len : 0,
                               .history = in->history};
    int err = mirror_position(p, now_ms, &position);
    if (!err && hold_for_uploads(p, feed.len > 0))
        return refuse(slot, KERR_THROTTLING_QUOTA_EXCEEDED, "earlier segments wait for their upload");
    if (!err) err = mirror_append(p, &feed, now_ms, &fed);
    if (!err) feeding->start_moved |= log_start_offset(p->log) != position.start;
    if (!err) err = mirror_position(p, now_ms, &position);
    if (err) return kerr_of_storage(err);

    slot->answer->log_end_offset = position.end;
    slot->answer->largest_producer_id = position.largest_producer_id;
    if (fed.halt) return refuse(slot, kerr_of_halt(fed.halt), mirror_halt_text(fed.halt));
    if (fed.used < feed.len) return refuse(slot, KERR_CORRUPT_MESSAGE, "the last batch is incomplete");

    await_replicas(feeding, p, slot);
    return KERR_NONE;
}

static void feed_all(struct disk_job *j) {
    struct feeding *feeding = (struct feeding *)j;

    for (int32_t i = 0; i < feeding->out.partitions_n; i++) {
        struct feed_slot *slot = &feeding->slots[i];
        if (!slot->replica) continue;

        struct log *log = slot->replica->log;
        log_lock(log);
        int16_t code = append(feeding, slot);
        if (code) slot->answer->error_code = code; /* otherwise a wait may have set it */
        int64_t flush_due = log_flush_due(log);
        log_unlock(log);

        if (flush_due != INT64_MAX)
            housekeeping_due(feeding->request->node->partitions->housekeeping, flush_due);
    }
}

static void on_fed(struct disk_job *j) {
    struct feeding *feeding = (struct feeding *)j;
    for (int32_t i = 0; i < feeding->out.partitions_n; i++)
        if (feeding->slots[i].replica) replica_unref(feeding->slots[i].replica);

    /* As after DeleteRecords: nobody will send the start again, so it goes into the checkpoint now. */
    if (feeding->start_moved) housekeeping_wake(feeding->request->node->partitions->housekeeping);
    commit_wait_limit(&feeding->wait, feeding->timeout_ms);
    request_admit_others(feeding->request);
    commit_wait_settle(&feeding->wait);
}

/* False: no memory. */
static bool copy_bytes(struct request *r, const uint8_t **bytes, int32_t len) {
    if (len <= 0) return true;
    *bytes = arena_memdup(&r->arena, *bytes, (size_t)len);
    return *bytes;
}

static int16_t prepare_slot(struct request *r, const struct feed_mirror_request *request,
                            const struct feed_mirror_request_partition *in, struct feed_slot *slot) {
    int16_t error;
    struct replica *p = lookup_by_id(r->node, &request->topic_id, in->partition_index, &error);
    if (!p) return error;

    /* The rights were checked for the name. */
    if (!kstr_equal(request->topic, (struct kstr){p->topic->name, p->topic->name_len}))
        return KERR_INCONSISTENT_TOPIC_ID;

    slot->in = *in;
    if (!copy_bytes(r, &slot->in.records.p, in->records.len) ||
        !copy_bytes(r, &slot->in.history.p, in->history.len))
        return KERR_UNKNOWN_SERVER_ERROR;
    slot->replica = replica_ref(p);
    return KERR_NONE;
}

/* The directory of all replicas that are fed; NULL: they have several, or there is none. */
static const void *common_dir(const struct feeding *feeding) {
    const struct logdir *dir = NULL;
    for (int32_t i = 0; i < feeding->out.partitions_n; i++) {
        const struct replica *p = feeding->slots[i].replica;
        if (!p) continue;
        if (dir && log_dir(p->log) != dir) return NULL;
        dir = log_dir(p->log);
    }
    return dir;
}

/* Whoever may create the topic and write to it could fill it with any records anyway. */
static bool may_feed(struct request *r, struct kstr topic) {
    if (!access_allowed(r, ACL_WRITE, ACL_TOPIC, topic)) return false;
    return access_allowed_quietly(r, ACL_CREATE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME)) ||
           access_allowed(r, ACL_CREATE, ACL_TOPIC, topic);
}

void handle_feed_mirror(struct request *r, const struct feed_mirror_request *in) {
    size_t n = (size_t)in->partitions_n;
    struct feeding *feeding = request_alloc(r, sizeof *feeding);
    struct feed_slot *slots = request_array(r, n + 1, sizeof *slots);
    feed_mirror_response_init(&feeding->out);
    feeding->out.partitions = request_array(r, n + 1, sizeof *feeding->out.partitions);
    if (!slots || !feeding->out.partitions) {
        request_fail(r, "the request exceeds the memory limit");
        return;
    }
    feeding->job = (struct disk_job){.work = feed_all, .done = on_fed};
    feeding->request = r;
    feeding->slots = slots;
    feeding->timeout_ms = in->timeout_ms;
    feeding->out.partitions_n = in->partitions_n;
    r->state = feeding;
    commit_wait_init(&feeding->wait, r, WAIT_PRODUCE, finish);

    bool allowed = may_feed(r, in->topic);
    for (size_t i = 0; i < n; i++) {
        struct feed_mirror_response_partition *answer = slots[i].answer = &feeding->out.partitions[i];
        feed_mirror_response_partition_init(answer);
        answer->partition_index = in->partitions[i].partition_index;
        answer->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
        if (allowed) answer->error_code = prepare_slot(r, in, &in->partitions[i], &slots[i]);
    }

    /* The connection does not pause, so that the answers of earlier requests can leave meanwhile. */
    request_run_alone(r);
    disk_job_submit(r->node, r->net->loop, &feeding->job, common_dir(feeding) ?: r->handler);
}
