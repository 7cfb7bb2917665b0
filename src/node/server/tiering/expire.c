/* The first job of each round. It brings the partition's metadata up to date, checks that it is complete
 * (gaps.c), and on the leader applies retention.bytes and retention.ms. That only moves the log start, which
 * needs no store, so expired segments leave the disk even while the store is unreachable (KAFKA-19952).
 * clean.c deletes the objects. Only a broker that has never read the partition's stamp waits for the
 * store. */
#include "base/io/clock.h"
#include "base/log.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/tiering/internal.h"
#include "node/storage/log_lock.h"

enum { LOCAL_SEGMENTS_AT_ONCE = 64 }; /* whose age is looked up while the log's lock is held */

struct expiry {
    int64_t start;     /* all below it has expired */
    int64_t excess;    /* bytes above retention.bytes; negative: none */
    int64_t before_ms; /* records are too old if they are from before then */
};

/* A segment's bytes from an offset on. Segments overlap where leaders have changed, and where the local part
 * meets the remote one. Counting those bytes twice would delete records too early (KAFKA-20732). */
static int64_t share(int64_t size, int64_t base, int64_t end, int64_t from, int64_t to) {
    if (from <= base && to >= end) return size;
    return (int64_t)((double)size * (double)(to - (from > base ? from : base)) / (double)(end - base));
}

static int64_t remote_share(const struct remote_found *s, int64_t from) {
    return share(s->size, s->start_offset, s->end_offset + 1, from, s->valid_to);
}

/* Moves the planned log start past one segment if retention allows it. Returns false if the segment stays. */
static bool try_expire_segment(struct expiry *e, int64_t bytes, bool too_old, int64_t end) {
    ASSERT(end >= e->start); /* the log start never moves back */

    /* retention.bytes deletes a segment only if the log still has that size without it. */
    bool over_size = e->excess > 0 && e->excess >= bytes;
    if (!too_old && !over_size) return false;

    e->excess -= bytes;
    e->start = end;
    return true;
}

/* Only finished copies in the log's own lineage count (KAFKA-17062). */
static int64_t remote_bytes(struct tiering *t, const struct lineage *log, int64_t copied_to) {
    struct remote_found s;
    int64_t bytes = 0;
    for (int64_t at = log->start; at < copied_to && !remote_segments_next(t->segments, log, at, &at, &s);
         at = s.valid_to)
        if (at < copied_to) bytes += remote_share(&s, at);
    return bytes;
}

static int64_t uncopied_bytes(struct tier *tier, const struct tier_view *view, int64_t copied_to) {
    struct log *log = tier->replica->log;
    struct local_segment s;
    int64_t bytes = 0;

    log_lock(log);
    for (int64_t at = copied_to; tier_is_as_seen(tier, view) && log_local_segment(log, at, &s); at = s.end)
        bytes += share(s.size, s.base, s.end, at, s.end);
    log_unlock(log);
    return bytes;
}

static void expire_uncopied(struct tier *tier, const struct tier_view *view, struct expiry *e) {
    struct log *log = tier->replica->log;
    struct local_segment s;

    log_lock(log);
    for (int i = 0; i < LOCAL_SEGMENTS_AT_ONCE && tier_is_as_seen(tier, view); i++) {
        if (!log_local_segment(log, e->start, &s) || s.end > log_high_watermark(log)) break;
        bool too_old = e->before_ms >= 0 && log_segment_is_older(log, s.base, e->before_ms, false, 0) > 0;
        if (!try_expire_segment(e, share(s.size, s.base, s.end, e->start, s.end), too_old, s.end)) break;
    }
    log_unlock(log);
}

/* Where the log starts once retention has been applied. */
static int64_t retained_from(struct tiering *t, struct tier *tier, const struct tier_view *view) {
    const struct log_config *config = &view->config;
    struct expiry e = {.start = view->log.start, .excess = -1, .before_ms = INT64_MIN};
    if (!config->cleanup_delete) return e.start;

    int64_t copied_to = tier_copied_to(t, &view->log), from;
    if (config->retention_ms >= 0) e.before_ms = clock_wall_ms() - config->retention_ms;
    if (config->retention_bytes >= 0)
        e.excess = remote_bytes(t, &view->log, copied_to) + uncopied_bytes(tier, view, copied_to) -
                   config->retention_bytes;

    struct remote_found s;
    while (e.start < copied_to) {
        if (remote_segments_next(t->segments, &view->log, e.start, &from, &s) || from >= copied_to)
            return e.start;
        if (!try_expire_segment(&e, remote_share(&s, from), s.max_timestamp < e.before_ms, s.valid_to))
            return e.start;
    }
    expire_uncopied(tier, view, &e);
    return e.start;
}

static void move_start(struct tier *tier, const struct tier_view *view, int64_t start, int level,
                       const char *why) {
    struct replica *p = tier->replica;
    ASSERT(view->leads); /* followers take the log start from their leader */

    log_lock(p->log);
    if (start > log_high_watermark(p->log)) start = log_high_watermark(p->log);

    if (tier_is_as_seen(tier, view) && start > log_start_offset(p->log) &&
        !log_delete_records(p->log, start)) {
        LOG_AT(level, "tiering", "%s: the log starts at offset %lld now: %s", log_name(p->log),
               (long long)start, why);
        replica_wake(p);
    }
    log_unlock(p->log);
}

static void report_waiting_retention(struct tier *tier, bool keeps_expired) {
    bool waits = keeps_expired && clock_mono_ms() - tier->added_ms >= STORE_WAIT_MS;
    if (!atomic_exchange(&tier->retention_waits, waits) && waits)
        LOG_ERROR("tiering",
                  "%s: keeps expired records until the store has confirmed their retention, so the disk may "
                  "fill up. A new value of the topic's retention.ms or retention.bytes applies without the "
                  "store",
                  log_name(tier->replica->log));
}

static int apply_retention(struct tiering *t, struct tier *tier, struct tier_view *view,
                           struct strbuf *problem) {
    struct tier_view limited = *view;
    bool has_stamp = tier_limit_retention(t, tier, &limited);
    bool expires_any = retained_from(t, tier, &limited) > view->log.start;

    report_waiting_retention(tier,
                             !has_stamp && !expires_any && retained_from(t, tier, view) > view->log.start);
    if (!expires_any) return 0;

    int err = tiering_await_controller(t, problem);
    if (err) return err;

    /* The leader or the retention may be another by now. */
    struct tier_view now;
    if (tier_look(tier, &now) && now.leads && now.leader_epoch == view->leader_epoch) {
        tier_limit_retention(t, tier, &now);
        int64_t start = retained_from(t, tier, &now);
        bool are_copied = start <= tier_copied_to(t, &now.log);
        move_start(tier, &now, start, are_copied ? LOG_INFO : LOG_WARN,
                   are_copied ? "older records have expired"
                              : "older records have expired, and some of them never reached the store");
    }
    vec_free(&now.log);
    return 0;
}

/* On every replica: segments below the log start go, also the active one. */
static void delete_expired_here(struct tier *tier, const struct tier_view *view) {
    struct log *log = tier->replica->log;
    int64_t now = clock_wall_ms();

    log_lock(log);
    log_admit_readers(log);
    if (tier_is_as_seen(tier, view) && log_size(log) && log_start_offset(log) == log_end_offset(log))
        log_roll(log, now);
    log_unlock(log);
    log_retain(log, now);
}

enum outcome tier_expire(struct tier_job *job) {
    struct tiering *t = job->tiering;
    struct tier *tier = job->tier;
    struct tier_view view;
    int64_t start = 0;

    if (tier_awaits_check(t, tier) || tier_rebuild_snapshot(t, tier, &job->problem)) return JOB_FAILED;

    /* The log first: whatever it has deleted by then is in the metadata that is read after that. */
    if (!tier_look(tier, &view)) {
        /* A log that is being rebuilt cannot start over until this node knows the remote segments. */
        const struct replica *p = tier->replica;
        if (!tier->dropped) metadata_read(t, &p->topic->id, p->index, clock_mono_ns(), &job->problem);
        return JOB_FAILED;
    }
    int err = metadata_read(t, &view.log.topic_id, view.log.partition, clock_mono_ns(), &job->problem);
    if (!err) err = tier_check_gaps(t, tier, &view.log, view.leads, &start, &job->problem);
    if (!err) tier->true_start = start;
    tier->sound_in = err ? -1 : view.leader_epoch;
    if (!view.leads) tier->retention_waits = false;

    if (!err && view.leads && start > view.log.start) {
        err = tiering_await_controller(t, &job->problem);
        if (!err) move_start(tier, &view, start, LOG_INFO, "remote storage has no older records");
    } else if (!err && view.leads) {
        err = apply_retention(t, tier, &view, &job->problem);
    }

    delete_expired_here(tier, &view);
    vec_free(&view.log);
    return err ? JOB_FAILED : JOB_DONE;
}
