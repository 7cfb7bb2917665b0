/* Deletes what is no longer needed:
 *
 *   local segments    by each replica, as local.retention.* says. Only after it has seen their objects in the
 *                     store just now: the metadata alone does not prove that this node's store has them.
 *                     A damaged segment that is copied goes at once, with those before it
 *   remote segments   by the leader, once they lie below the log start; also failed copies
 *   the sweep         all segments of topics that are gone, or whose tiering was turned off. The leader of a
 *                     shard of the metadata does that, so it happens whichever nodes were down at the time
 *
 * Only segments that the cluster's own metadata lists are ever deleted. So other clusters and backups may
 * share the store. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/log.h"
#include "node/replica/replica.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"
#include "node/storage/damage.h"

enum { SEGMENTS_AT_ONCE = 64, DAY_MS = 24 * 60 * 60 * 1000 };

/* ---- local segments ---- */

/* With the log's lock. Where the last damaged range below `to` begins, or -1. */
static int64_t last_damaged(const struct log *log, int64_t to) {
    int count;
    const struct damaged_range *ranges = log_damaged_ranges(log, &count);
    while (count-- > 0)
        if (ranges[count].from < ranges[count].to && ranges[count].from < to) return ranges[count].from;
    return -1;
}

/* With the log's lock. Returns the offset below which segments are due and copied. If the active segment is
 * due as well, it is closed, so that it can be copied. */
static int64_t find_due(struct log *log, const struct log_config *config, int64_t copied_to, bool *more) {
    int64_t now = clock_wall_ms(), to = log_local_start_offset(log);
    int64_t excess = config->local_retention_bytes >= 0 ? log_size(log) - config->local_retention_bytes : -1;
    int64_t damaged = last_damaged(log, copied_to);
    struct local_segment s;
    int count = 0;

    for (; count < SEGMENTS_AT_ONCE && log_local_segment(log, to, &s); count++) {
        if (s.end > log_high_watermark(log) || (!s.active && s.end > copied_to)) break;

        bool due = s.base <= damaged || excess >= s.size ||
                   (config->local_retention_ms >= 0 &&
                    log_segment_is_older(log, s.base, now - config->local_retention_ms, true, now) > 0);
        if (due && s.active && !config->remote_copy_disable) log_roll(log, now);
        if (!due || s.active) break;
        excess -= s.size;
        to = s.end;
    }
    *more = count == SEGMENTS_AT_ONCE;
    return to;
}

static int drop_local(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *more,
                      struct strbuf *problem) {
    struct log *log = tier->replica->log;
    int64_t copied_to = tier_copied_to(t, &view->log), to = view->log.local_start;
    struct remote_found segment;

    log_lock(log);
    if (tier_is_as_seen(tier, view)) to = find_due(log, &view->config, copied_to, more);
    log_unlock(log);
    if (to <= view->log.local_start) return 0;

    for (int64_t offset = view->log.local_start; offset < to; offset = segment.valid_to) {
        int err = remote_segments_find(t->segments, &view->log, offset, &segment);
        if (!err) err = tiering_confirm_objects(t, &segment, problem);
        if (err) return err;
    }

    int dropped = log_drop_local(log, &view->log, to, clock_wall_ms());
    *more &= dropped > 0;

    log_lock(log);
    replica_wake(tier->replica); /* readers may have been waiting for a repair */
    log_unlock(log);
    return dropped < 0 ? dropped : 0;
}

/* ---- remote segments ---- */

static int delete_obsolete(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *more,
                           struct strbuf *problem) {
    struct remote_partition partition = tier_partition(tier);
    struct remote_list obsolete = {0};
    struct remote_totals totals;
    remote_segments_survey(t->segments, &view->log, SEGMENTS_AT_ONCE, &obsolete, &totals);

    int err = obsolete.n ? tiering_await_controller(t, problem) : 0;
    for (int i = 0; i < obsolete.n && !err; i++)
        err = tier_still_leads(tier, view) ? tiering_delete_segment(t, &partition, &obsolete.at[i], problem)
                                           : OE_NOT_LEADER;

    *more |= totals.obsolete_count > obsolete.n;
    vec_free(&obsolete);
    return err;
}

enum outcome tier_clean(struct tier_job *job) {
    struct tier *tier = job->tier;
    struct tier_view view;
    bool more = false;
    int err = 0;
    if (!tier_look(tier, &view)) return JOB_DONE;

    if (tier->sound_in == view.leader_epoch) {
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

/* ---- the sweep ---- */

static bool is_set(const struct image *image, const char *topic, const char *key) {
    return config_is_true(image_config(image, CONFIG_TOPIC, topic, key));
}

/* As far as this node's image knows. */
static bool is_orphan(struct tiering *t, const struct remote_partition *p) {
    struct image *image = node_image(t->node);
    const struct topic *topic = image_topic_by_id(image, &p->topic_id);
    bool orphan = !topic || (!is_set(image, topic->name, "remote.storage.enable") &&
                             is_set(image, topic->name, "remote.log.delete.on.disable"));
    image_unref(image);
    return orphan;
}

static int sweep_partition(struct tiering *t, const struct remote_partition *p, bool *more,
                           struct strbuf *problem) {
    struct lineage nothing = {.topic_id = p->topic_id, .partition = p->partition, .start = INT64_MAX};
    struct remote_list all = {0};
    struct remote_totals totals;
    remote_segments_survey(t->segments, &nothing, SEGMENTS_AT_ONCE, &all, &totals);

    /* The topic may be newer than the image: it is older than its segments, so after the wait it is known. Or
     * its tiering may be turned on again at any moment, and then its replicas rely on these segments. */
    int err = 0, deleted = 0;
    while (deleted < all.n && !(err = tiering_await_controller(t, problem)) && is_orphan(t, p) &&
           !(err = tiering_delete_segment(t, p, &all.at[deleted], problem)))
        deleted++;

    if (deleted)
        LOG_INFO("tiering", "%s-%d: deleted %d remote segments: the topic is gone, or no longer tiered",
                 p->topic, p->partition, deleted);
    *more |= deleted == all.n && totals.count > all.n;
    vec_free(&all);
    return err;
}

enum outcome tiering_sweep(struct tier_job *job) {
    struct tiering *t = job->tiering;
    struct remote_partitions partitions = {0};
    bool more = false;
    int err = 0;

    metadata_read_led(t);
    remote_segments_partitions(t->segments, &partitions);

    /* It begins at a random place, so that one partition that keeps failing does not stop the others. */
    mutex_lock(&t->lock);
    int first = (int)random_below(&t->random, (uint64_t)partitions.n + 1);
    mutex_unlock(&t->lock);
    for (int i = 0; i < partitions.n && !err; i++) {
        const struct remote_partition *p = &partitions.at[(first + i) % partitions.n];
        if (is_orphan(t, p) && metadata_leads_shard_of(t, &p->topic_id, p->partition))
            err = sweep_partition(t, p, &more, &job->problem);
    }

    /* Uploads that a kill has interrupted take space, though no list shows them. */
    if (!err && partitions.n && clock_mono_ms() >= t->tidy_at_ms) {
        t->tidy_at_ms = clock_mono_ms() + DAY_MS;
        object_store_clean(t->store, clock_wall_ms() - DAY_MS, &job->problem);
    }

    vec_free(&partitions);
    if (err) return JOB_FAILED;
    return more ? JOB_MORE : JOB_DONE;
}
