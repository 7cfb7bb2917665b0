/* Replaces a compacted log that a rewind has truncated. The records that were cut may have replaced
 * older ones with the same keys, which only the source still has. Those belong into gaps, so the whole log is
 * copied again.
 *
 * The old log stays in use meanwhile: it is read, replicated and appended to, and a failover keeps it. Each
 * replica, leader or not, does this for itself:
 *
 *   1. It fetches the source's log into a side log (storage/directory/move.h), up to the high watermark that
 *      the source had at first.
 *   2. It waits until the old log has committed all that the source had at last. Those records may be the
 *      reason for gaps in the side log, and only a committed record may replace another, as for the cleaner.
 *   3. It adds the rest from the old log, and the two change places. Offsets stay, so no other node notices.
 *
 * After a failure or a restart it begins again, because the old log's note (storage/rewinds.h) goes only with
 * its folder. One task for each broker works on one partition at a time. */
#include "node/server/links/refill.h"

#include "api/fetch.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "kafka/record/compress.h"
#include "node/replica/compare.h"
#include "node/replica/mirror.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/links/work.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/move.h"
#include "node/storage/log.h"
#include "node/storage/rewinds.h"

enum {
    POLL_MS = 500,
    PAUSE_MS = 50,
    CALL_MS = 10000,
    STALL_MIN_MS = 1000,
    CHUNK_BYTES = 1 << 20,
    EAGER_AFTER = 3,          /* attempts to change places */
    READING_MIN_MS = 3600000, /* as for a first copy (copy/tombstones.c) */
    FETCH_WITH_EPOCHS = 9,
    FETCH_BY_NAME = 12,
};

#define NOT_COMMITTED "The mirror's last records are not committed: its replicas must catch up first."

struct refill {
    struct work *work;
    struct replica *replica;
    struct log *side;
    struct log_config config; /* the side log's settings */
    int32_t revision;         /* the revision of the mirror's state */
    int64_t next;             /* the offset to fetch */
    int64_t goal;             /* the offset at which step 1 ends */
    int64_t source_end;       /* its highest high watermark so far; -1: it has not answered */
    bool differs;             /* the last batch that both logs have is not the same */
};

static struct kstr topic_name(const struct replica *p) {
    return (struct kstr){p->topic->name, p->topic->name_len};
}

bool refill_is_due(struct replica *p) {
    if (replica_recovers(p)) return false;

    log_lock(p->log);
    bool is_due = log_config(p->log)->cleanup_compact && mirror_needs_refill(p);
    log_unlock(p->log);
    return is_due;
}

/* The mirror, if it has followed its source ever since the copy began; or NULL. */
static const struct linked_topic *find_following(struct refill *r) {
    struct work *w = r->work;
    const struct linked_topic *t = work_refresh(w) ? work_topic(w, topic_name(r->replica)) : NULL;
    bool follows =
        t && uuid_equal(&t->topic->id, &r->replica->topic->id) && t->mirror.revision == r->revision;
    if (follows && w->link.state == LINK_RUNNING && !task_is_stopping(w->task)) return t;

    work_fail(w, KERR_POLICY_VIOLATION, "The mirror does not follow its source any more.");
    return NULL;
}

static bool fail_at_log(struct refill *r, int err) {
    const char *why = err == OE_RANGE   ? "the log has changed meanwhile"
                      : err == OE_AGAIN ? "the log is busy, or is being moved"
                                        : oerr_text(err);
    return work_fail(r->work, KERR_KAFKA_STORAGE_ERROR, "The copy failed: %s.", why);
}

/* ---- step 1 ---- */

/* This broker's share of the link's throttle, in bytes a second; 0: there is none. */
static int64_t own_throttle(const struct work *w) {
    return w->link.throttle > 0 ? w->link.throttle / image_brokers_n(w->image) + 1 : 0;
}

/* The answer is in `scratch`. NULL: there is none. */
static const struct fetch_response_partition_data *fetch_chunk(struct refill *r, const struct linked_topic *t,
                                                               int64_t offset) {
    struct work *w = r->work;
    const source_topic *source = work_source_of(w, t);
    struct fetch_request_fetch_partition asked;
    fetch_request_fetch_partition_init(&asked);
    asked.partition = r->replica->index;
    asked.fetch_offset = offset;
    asked.wants_history = HISTORY_IF_NEW;
    int64_t share = own_throttle(w) / 4;
    asked.partition_max_bytes = share && share < CHUNK_BYTES ? (int32_t)share : CHUNK_BYTES;

    int32_t leader = -1;
    for (int32_t i = 0; source && i < source->partitions_n; i++) {
        if (source->partitions[i].partition_index != asked.partition) continue;
        leader = source->partitions[i].leader_id;
        asked.current_leader_epoch = source->partitions[i].leader_epoch;
    }
    if (leader < 0) {
        work_fail(w, KERR_LEADER_NOT_AVAILABLE, "The partition has no leader at the source.");
        return NULL;
    }

    struct fetch_request_fetch_topic topic = {
        .topic = linked_name(t), .topic_id = source->topic_id, .partitions = &asked, .partitions_n = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    request.topics = &topic;
    request.topics_n = 1;

    struct broker_call call = {.key = API_FETCH,
                               .at_least = FETCH_WITH_EPOCHS,
                               .at_most = uuid_is_zero(&source->topic_id) ? FETCH_BY_NAME : 0,
                               .request = &request,
                               .arena = &w->scratch};
    link_brokers_send(w->source, leader, &call, CALL_MS);
    link_brokers_await(w->source, &call, 1);

    const struct fetch_response *response = call.response;
    if (!response) {
        work_fail(w, KERR_BROKER_NOT_AVAILABLE, "The source cannot be reached: %s.", call.why);
        return NULL;
    }

    bool has_answer = response->responses_n == 1 && response->responses->partitions_n == 1;
    int16_t code = has_answer ? response->responses->partitions->error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (response->error_code) code = response->error_code;
    if (code) work_fail(w, code, "The source answers %s.", kerr_name(code));
    return code ? NULL : response->responses->partitions;
}

static bool fail_at_history(struct refill *r) {
    return work_fail(r->work, KERR_POLICY_VIOLATION, "The source has lost records that the mirror has.");
}

/* A source that has lost records stops the mirror soon. Until then, it must not replace the mirror's copy.
 * A batch that differs shows such a loss, unless a later one agrees: then the rewind has left it behind. */
static bool has_same_history(struct refill *r, struct krecords records, const struct log_history *history) {
    struct log *log = r->replica->log;
    log_lock(log);
    int err = replica_open(r->replica, clock_wall_ms());
    bool has_lost = !err && mirror_check_history(r->replica, history).verdict != POSITION_SAME;

    for (int64_t at = 0, size; !err && !has_lost && at < records.len; at += size) {
        struct mirror_match match;
        size = batch_peek(records.p + at, (size_t)(records.len - at));
        if (size <= 0 || size > records.len - at) break;

        err = compare_batches(log, records.p + at, (size_t)size, &match);
        has_lost = match.lost >= 0;
        if (match.agreed >= 0 || match.differs >= 0) r->differs = match.differs >= 0;
    }
    log_unlock(log);

    if (err) return fail_at_log(r, err);
    return !has_lost || fail_at_history(r);
}

/* An answer has no records. Apache Kafka may have compacted its last batches away, and then the side log gets
 * a placeholder, as in copy/tail.c. But a new leader may not know yet what is committed, and ottla, which
 * sends a history, may be repairing them. */
static bool pass_tail(struct refill *r, const struct linked_topic *t,
                      const struct fetch_response_partition_data *empty) {
    struct log *log = r->replica->log;
    int64_t end = empty->high_watermark;
    bool may_be_gone = end >= r->goal && empty->history.len <= 0 && task_sleep(r->work->task, POLL_MS);
    const struct fetch_response_partition_data *last = may_be_gone ? fetch_chunk(r, t, end - 1) : NULL;
    bool is_gone = last && last->records.len <= 0 && last->high_watermark == end;

    log_lock(log);
    is_gone = is_gone && !replica_open(r->replica, clock_wall_ms()) && log_end_offset(log) >= end;
    int32_t epoch = is_gone ? log_epoch_for_offset(log, end - 1) : -1;
    log_unlock(log);
    if (!is_gone)
        return work_fail(r->work, KERR_OFFSET_NOT_AVAILABLE, "The source sends no records at offset %lld.",
                         (long long)r->next);

    uint8_t placeholder[BATCH_HEADER];
    batch_write_placeholder(placeholder, end - 1, epoch);
    int err = log_side_append(r->side, placeholder, BATCH_HEADER, (struct log_history){0}, &r->next,
                              clock_wall_ms());
    return !err || fail_at_log(r, err);
}

static bool copy_chunk(struct refill *r, const struct linked_topic *t) {
    const struct fetch_response_partition_data *answer = fetch_chunk(r, t, r->next);
    if (!answer) return false;
    if (answer->records.len <= 0) return pass_tail(r, t, answer);

    struct log_history history;
    log_history_parse(&history, answer->history);
    if (!has_same_history(r, answer->records, &history)) return false;

    int err = log_side_append(r->side, answer->records.p, (size_t)answer->records.len, history, &r->next,
                              clock_wall_ms());
    if (err) return fail_at_log(r, err);

    if (r->source_end < 0 && answer->high_watermark > r->goal) r->goal = answer->high_watermark;
    if (r->source_end < answer->high_watermark) r->source_end = answer->high_watermark;

    int64_t throttle = own_throttle(r->work);
    int64_t share_ms = throttle ? INT64_C(1000) * answer->records.len / throttle : 0;
    if (share_ms) task_sleep(r->work->task, (int)(share_ms < CALL_MS ? share_ms : CALL_MS));
    return true;
}

/* The source keeps a tombstone for delete.retention.ms. If it goes during the copy, its key would come back.
 * So neither log may stand still for that long. */
static bool has_stalled(const struct refill *r, int64_t since_ms) {
    int64_t still_ms = clock_mono_ms() - since_ms;
    return still_ms > STALL_MIN_MS && (still_ms > CALL_MS || still_ms > r->config.delete_retention_ms);
}

static bool copy_from_source(struct refill *r) {
    struct work *w = r->work;
    int64_t tombstone_ms = r->config.delete_retention_ms, began_ms = clock_mono_ms(), read_ms = began_ms;

    while (r->next < r->goal) {
        const struct linked_topic *t = find_following(r);
        if (!t) return false;

        arena_reset(&w->scratch);
        w->deadline_ms = clock_mono_ms() + CALL_MS;
        if ((w->metadata || work_read_source(w)) && copy_chunk(r, t)) {
            read_ms = clock_mono_ms();
            continue;
        }

        /* The source may have a new leader. */
        if (r->source_end < 0 || !task_sleep(w->task, POLL_MS) || has_stalled(r, read_ms)) return false;
        work_clear(w);
        work_read_source(w);
    }

    if (r->differs) return fail_at_history(r);

    int64_t took_ms = read_ms - began_ms;
    return took_ms <= READING_MIN_MS || took_ms <= tombstone_ms ||
           work_fail(w, KERR_REQUEST_TIMED_OUT, "The copy took longer than delete.retention.ms. Raise that.");
}

/* ---- steps 2 and 3 ---- */

static bool change_places(struct refill *r) {
    ASSERT(r->next >= r->goal && !r->differs); /* the side log is complete, and of the same history */

    struct log *log = r->replica->log;
    struct codec *codec = codec_create();
    int64_t wanted = r->source_end > r->next ? r->source_end : r->next, reached = -1, moved_on_ms = 0;
    int err = OE_AGAIN;

    for (int tries = 0; err == OE_AGAIN && find_following(r);) {
        log_lock(log);
        bool is_copied = log_end_offset(log) >= wanted;
        int64_t awaited = is_copied ? log_high_watermark(log) : log_end_offset(log);
        log_unlock(log);
        if (awaited != reached) moved_on_ms = clock_mono_ms();
        reached = awaited;

        bool has_caught_up = reached >= wanted;
        if (!has_caught_up && has_stalled(r, moved_on_ms)) {
            work_fail(r->work, KERR_REQUEST_TIMED_OUT, "%s",
                      is_copied ? NOT_COMMITTED : "The mirror does not catch up with its source.");
            break;
        }

        int64_t moved = 0;
        if (has_caught_up) err = log_move_some(log, r->side, CHUNK_BYTES, codec, clock_wall_ms(), &moved);
        if (!err && moved >= CHUNK_BYTES / 2) {
            err = OE_AGAIN;
            continue;
        }
        if (!err) {
            ASSERT(has_caught_up); /* the records that explain the side log's gaps are committed */
            err = log_move_finish(log, r->side, ++tries > EAGER_AFTER, clock_wall_ms());
        }
        if (err == OE_AGAIN && !moved) task_sleep(r->work->task, PAUSE_MS);
    }

    codec_destroy(codec);
    return !err || fail_at_log(r, err);
}

/* With the log's lock held. Does the log have records that wait for more replicas to be in sync? */
static bool is_commit_held(const struct work *w, const struct replica *p) {
    const struct partition *now =
        image_partition(w->image, p->topic->name, (size_t)p->topic->name_len, p->index);
    bool are_too_few =
        now && now->isr_n < log_config(p->log)->min_insync_replicas && now->isr_n < p->replicas_n;
    return are_too_few && log_high_watermark(p->log) < log_end_offset(p->log);
}

static bool replace_log(struct refill *r) {
    struct log *log = r->replica->log;
    int err = log_side_begin(log, &r->config, &r->side);
    if (err) return fail_at_log(r, err);

    struct logdir *dir = log_dir(r->side);
    if (copy_from_source(r) && change_places(r)) return true;

    log_move_cancel(log, r->side, clock_wall_ms());
    logdir_end_deletes(dir);
    return false;
}

/* False: it is to be tried again. */
static bool refill_replica(struct work *w, struct replica *p, int32_t revision) {
    struct refill r = {w, p, .revision = revision, .source_end = -1};
    log_lock(p->log);
    int err = replica_open(p, clock_wall_ms());
    r.next = log_start_offset(p->log);
    r.goal = log_end_offset(p->log);

    /* It lacks nothing. A follower notes the need again when it copies its leader's log. */
    bool is_empty = !err && r.next == r.goal;
    if (is_empty) log_end_refill(p->log);

    /* Step 2 would fail, and the whole log would be fetched again and again. */
    bool cannot_commit = !err && is_commit_held(w, p);
    log_unlock(p->log);
    if (is_empty) return true;

    if (err) fail_at_log(&r, err);
    if (cannot_commit) work_fail(w, KERR_NOT_ENOUGH_REPLICAS, NOT_COMMITTED);
    if (!err && !cannot_commit && replace_log(&r)) {
        LOG_INFO("link", "%s: the copy from the source has replaced the truncated log", log_name(p->log));
        return true;
    }

    LOG_LIMITED(
        LOG_WARN, "link",
        "%s: is not copied again yet, so keys of its truncated records may lack their earlier values. %s",
        log_name(p->log), w->problem);
    return false;
}

/* ---- the task ---- */

static bool refill_topic(struct task *task, const struct linked_topic *t) {
    bool is_done = true;
    for (int32_t i = 0; i < t->topic->partitions_n && !task_is_stopping(task); i++) {
        struct replica *p =
            replicas_get(task->node->partitions->replicas, t->topic->name, (size_t)t->topic->name_len, i);
        if (!p) continue;

        is_done &= !replica_recovers(p);
        if (uuid_equal(&p->topic->id, &t->topic->id) && refill_is_due(p)) {
            struct work w;
            work_init(&w, task, t->mirror.link, INT64_MAX);
            w.link.id = t->mirror.link_id;
            is_done &= work_refresh(&w) && w.link.state == LINK_RUNNING && work_open_source(&w, &w.link) &&
                       refill_replica(&w, p, t->mirror.revision);
            work_free(&w);
        }
        replica_unref(p);
    }
    return is_done;
}

/* False: there may be more to do. */
static bool refill_all(struct task *task) {
    struct image *image = node_image(task->node);
    struct linked_topic *topics;
    struct arena arena;
    work_arena_init(&arena);
    int32_t n = image_linked_topics(image, NULL, &arena, &topics);

    bool is_done = true;
    for (int32_t i = 0; i < n; i++)
        if (topics[i].mirror.state == MIRROR_FOLLOWING) is_done &= refill_topic(task, &topics[i]);

    arena_free(&arena);
    image_unref(image);
    return is_done;
}

static void run_refills(struct task *task) {
    while (!refill_all(task) && task_sleep(task, POLL_MS)) continue;
    atomic_store(&task->links->refills, false);
}

static void look_later(struct links *links) {
    struct loop *loop = links->node->control->loop;
    loop_timer_set(loop, &links->refill_timer, loop_now(loop) + POLL_MS);
}

/* What happens while a task runs is left for the next one. */
static void on_look_due(struct timer *timer) {
    struct links *links = container_of(timer, struct links, refill_timer);
    if (atomic_load(&links->stopping)) return;
    look_later(links);
    if (atomic_load(&links->refills)) return;

    links->mirrors_changed |= mirror_take_refill_news(links->node->partitions->replicas);
    if (!links->mirrors_changed) return;

    atomic_store(&links->refills, true);
    mutex_lock(&links->lock);
    bool has_started = task_start(links, TASK_REFILL, run_refills, NULL);
    mutex_unlock(&links->lock);

    links->mirrors_changed = !has_started;
    if (!has_started) atomic_store(&links->refills, false);
}

void refills_start(struct links *links, const struct image *image) {
    int32_t links_n;
    image_link_entries(image, &links_n);
    links->refill_timer.on_due = on_look_due;

    if (!links_n)
        loop_timer_cancel(links->node->control->loop, &links->refill_timer);
    else if (!links->mirrors_changed)
        look_later(links);
    links->mirrors_changed = links_n > 0;
}
