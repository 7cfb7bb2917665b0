/* Deletes what is no longer needed:
 *
 *   local segments    by each replica, as local.retention.* says. Only after it has seen their objects in the
 *                     store just now, with tags that do not contradict its own: the metadata alone does not
 *                     prove that this node's store has them.
 *                     A damaged segment that is copied goes at once, with those before it
 *   remote segments   by the leader, once they lie below the log start; also failed copies
 *
 * Only segments that the cluster's own metadata lists are deleted here. So other clusters and backups may
 * share the store. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/memory_file.h"
#include "node/replica/remote/cache.h"
#include "node/replica/replica.h"
#include "node/server/node.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/partitions.h"
#include "node/server/tiering/internal.h"
#include "node/storage/directory/reserve.h"
#include "node/storage/log_lock.h"
#include "node/storage/repair/damage.h"

enum { SEGMENTS_AT_ONCE = 64 };

/* ---- snapshots of the producers ---- */

/* Gives the log the snapshot of each remote segment from the offset `from` on that ends at or below `to`. */
static int restore_snapshots(struct tiering *t, struct tier *tier, const struct tier_view *view, int64_t from,
                             int64_t to, struct strbuf *problem) {
    struct log *log = tier->replica->log;
    struct remote_found segment;
    int err = 0;

    for (; !err && !remote_segments_find(t->segments, &view->log, from, &segment) && segment.end_offset < to;
         from = segment.valid_to) {
        struct file *epochs, *snapshot;
        if (segment.valid_to <= segment.end_offset) continue; /* it ends with other records */
        err = load_follower_state(t->store, &segment, &epochs, &snapshot, problem);

        log_lock(log);
        if (!err && snapshot && tier_is_as_seen(tier, view))
            err = log_restore_snapshot(log, &view->log, segment.valid_to, memory_file_bytes(snapshot),
                                       (size_t)file_size(snapshot));
        log_unlock(log);
        file_unref(epochs);
        file_unref(snapshot);
    }
    return err;
}

/* The store may not have it, if this replica's segments end elsewhere than the leader's. */
static void restore_first_snapshot(struct tiering *t, struct tier *tier, const struct tier_view *view) {
    struct log *log = tier->replica->log;
    int64_t start = view->log.local_start;

    log_lock(log);
    bool lacks = tier->restored_at != start && tier_is_as_seen(tier, view) && log_lacks_first_snapshot(log);
    log_unlock(log);
    if (!lacks) return;

    struct strbuf ignored; /* the other steps report a store that fails */
    strbuf_init(&ignored, TIER_PROBLEM_MAX);
    int err = restore_snapshots(t, tier, view, start - 1, start, &ignored);
    if (!err || err == OE_CORRUPT) tier->restored_at = start;
    strbuf_free(&ignored);
}

/* ---- local segments ---- */

/* With the log's lock. Where the last damaged range below `to` begins, or -1. */
static int64_t last_damaged(const struct log *log, int64_t to) {
    int count;
    const struct damaged_range *ranges = log_damaged_ranges(log, &count);
    while (count-- > 0)
        if (ranges[count].from < ranges[count].to && ranges[count].from < to) return ranges[count].from;
    return -1;
}

/* With the log's lock. Segments below the log start are deleted a little after it moves. Counting them
 * would delete others too early. */
static int64_t bytes_from_start(const struct log *log) {
    int64_t bytes = log_size(log), start = log_local_start_offset(log);
    struct local_segment s;
    for (int64_t at = 0; log_local_segment(log, at, &s) && s.end <= start; at = s.end) bytes -= s.size;
    return bytes;
}

/* With the log's lock. Returns the offset below which segments are due and copied. If the active segment is
 * due as well, it is closed, so that it can be copied. */
static int64_t find_due(struct log *log, const struct tier_view *view, int64_t copied_to, bool *more) {
    const struct log_config *config = &view->config;
    int64_t now = clock_wall_ms(), to = log_local_start_offset(log);
    int64_t excess =
        config->local_retention_bytes >= 0 ? bytes_from_start(log) - config->local_retention_bytes : -1;
    int64_t damaged = config->repairs_paused ? -1 : last_damaged(log, copied_to);
    struct local_segment s;
    int count = 0;

    for (; count < SEGMENTS_AT_ONCE && log_local_segment(log, to, &s); count++) {
        if (s.end > log_high_watermark(log) || (!s.active && s.end > copied_to)) break;

        /* A link compares the last records with its source's, and reads them from the disk. */
        bool is_last = !s.active && s.end == log_end_offset(log);
        if (is_last && tier_has_source(view) && s.base > damaged) break;

        bool due = s.base <= damaged || excess >= s.size ||
                   (config->local_retention_ms >= 0 &&
                    log_segment_is_older(log, s.base, now - config->local_retention_ms, true, now) > 0);

        /* A restore brings a whole archive. Its old timestamps must not roll a segment in each round. */
        if (view->mirror == MIRROR_RESTORING) due = !s.active || logdir_is_nearly_full(log_dir(log));
        if (due && s.active && !config->remote_copy_disable) {
            log_admit_readers(log);
            log_roll(log, now);
        }
        if (!due || s.active) break;
        excess -= s.size;
        to = s.end;
    }
    *more = count == SEGMENTS_AT_ONCE;
    return to;
}

/* May the replica rely on the store for its records below `to`? The metadata is read after the view that
 * showed the topic as tiered: see sweep.c. */
static int confirm_copies(struct tiering *t, const struct lineage *log, int64_t to, struct strbuf *problem) {
    struct remote_found segment;
    int err = metadata_read(t, &log->topic_id, log->partition, clock_mono_ns(), problem);
    if (err) return err;

    if (remote_segments_held(t->segments, &log->topic_id, log->partition)) {
        strbuf_adds(problem,
                    "local segments stay until the deletion has stopped that began while tiering was off");
        return OE_AGAIN;
    }

    for (int64_t offset = log->local_start; offset < to; offset = segment.valid_to) {
        err = remote_segments_find(t->segments, log, offset, &segment);
        if (!err) err = tiering_confirm_objects(t, log, &segment, problem);
        if (err) return err;
    }
    return 0;
}

static int drop_local(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *more,
                      struct strbuf *problem) {
    struct log *log = tier->replica->log;
    int64_t copied_to = tier_copied_to(t, &view->log), to = view->log.local_start;

    log_lock(log);
    if (tier_is_as_seen(tier, view) && view->mirror != MIRROR_REWINDING)
        to = find_due(log, view, copied_to, more);
    log_unlock(log);
    if (to <= view->log.local_start) return 0;

    /* If tiering was turned off since the view, the log knows it after the wait, and drops nothing. */
    int err = confirm_copies(t, &view->log, to, problem);
    if (!err) err = tiering_await_controller(t, problem);
    if (err) return err;

    /* The log notes that the store has its records from this start on. */
    struct lineage stored = view->log;
    if (stored.start < tier->true_start) stored.start = tier->true_start;

    int dropped = log_drop_local(log, &stored, to, &t->stopping, clock_wall_ms());
    if (dropped == OE_CORRUPT && !restore_snapshots(t, tier, view, stored.local_start, to, problem))
        dropped = log_drop_local(log, &stored, to, &t->stopping, clock_wall_ms());
    if (dropped == OE_CORRUPT && !problem->len)
        strbuf_adds(problem,
                    "a damaged segment stays until it is repaired: its producers' snapshot is lost, too");
    *more &= dropped > 0;
    if (dropped > 0 && view->mirror == MIRROR_RESTORING) housekeeping_wake(t->node->partitions->housekeeping);

    log_lock(log);
    replica_wake(tier->replica); /* readers may have been waiting for a repair */
    log_unlock(log);
    return dropped < 0 ? dropped : 0;
}

/* ---- remote segments ---- */

static int delete_obsolete(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *more,
                           struct strbuf *problem) {
    struct remote_list obsolete = {0};
    struct remote_totals totals;
    remote_segments_survey(t->segments, &view->log, SEGMENTS_AT_ONCE, &obsolete, &totals);

    if (obsolete.n && (t->standing != STANDING_ALONE || !tier_start_is_sure(t, tier, view))) {
        vec_free(&obsolete);
        return 0;
    }

    int err = obsolete.n ? tiering_await_controller(t, problem) : 0;

    /* Behind a segment that a retention policy locks, all are younger. But a hold may be on single ones. */
    enum { LOCKED_MOST = 8 };
    int locked = 0;
    for (int i = 0; i < obsolete.n && !err && locked < LOCKED_MOST; i++) {
        const struct remote_found *segment = &obsolete.at[i];
        ASSERT(segment->end_offset < view->log.start || segment->state != REMOTE_COPY_FINISHED);
        err = tier_still_leads(tier, view) ? tiering_delete_segment(t, &tier->stored, segment, problem)
                                           : OE_NOT_LEADER;
        locked += err == OE_EXISTS;
        if (err == OE_EXISTS) err = 0;
    }

    *more |= locked < LOCKED_MOST && totals.obsolete_count > obsolete.n;
    vec_free(&obsolete);
    return err;
}

enum outcome tier_clean(struct tier_job *job) {
    struct tier *tier = job->tier;
    struct tier_view view;
    bool more = false;
    int err = 0;
    if (!tier_look(tier, &view)) return JOB_DONE;

    /* The original may delete the objects on which its clone would rely. */
    if (tier->sound_in == view.leader_epoch && !tiering_may_be_clone(job->tiering)) {
        restore_first_snapshot(job->tiering, tier, &view);
        err = drop_local(job->tiering, tier, &view, &more, &job->problem);

        /* A segment that is missing in the store does not hold up the deletion of others. */
        struct strbuf second;
        strbuf_init(&second, TIER_PROBLEM_MAX);
        int failure =
            view.leads ? delete_obsolete(job->tiering, tier, &view, &more, err ? &second : &job->problem) : 0;
        if (!err) err = failure;
        strbuf_free(&second);
    }

    vec_free(&view.log);
    if (err) return JOB_FAILED;
    return more ? JOB_MORE : JOB_DONE;
}
