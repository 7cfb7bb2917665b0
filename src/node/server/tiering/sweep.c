/* Deletes all segments of topics that were deleted, or whose tiering was turned off. The leader of a shard of
 * the metadata does that, so it happens whichever nodes were down at the time.
 *
 * That takes a decision (node/cluster/image/remote_decisions.h). Without one, the metadata has only forgotten
 * the topic, the partition or its tiering: the segments stay, and are reported. __remote_log_metadata may
 * have forgotten them too, so the sweep also looks at the cluster's stamps in the store.
 *
 * Tiering may be turned on again at any moment. Replicas then rely on the segments that are left, and delete
 * their own. So each side first says what it knows, and then looks at the other:
 *
 *   the sweep    commits a hold; asks the controller whether tiering is still off; commits that the deletion
 *                of some segments has started; ends the hold. Only then does it touch the store
 *   a replica    sees that tiering is on; reads the shard to its end; deletes nothing during a hold (clean.c)
 *
 * If the replica finds no hold, the sweep will find tiering on. The next sweep ends a hold that was left
 * behind. That is safe because these records are written in one leader epoch of the shard, or not at all. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/log.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"

enum { SEGMENTS_AT_ONCE = 64, HOUR_MS = 60 * 60 * 1000, DAY_MS = 24 * HOUR_MS };

enum fate {
    TOPIC_STAYS,
    TOPIC_UNTIERED,
    TOPIC_GONE,
    TOPIC_FORGOTTEN,
    PARTITION_FORGOTTEN,
    TIERING_FORGOTTEN
};

static const struct remote_found hold; /* its id is 0: see remote_segments_held */

static bool is_set(const struct image *image, const char *topic, const char *key) {
    return config_is_true(image_config(image, CONFIG_TOPIC, topic, key));
}

static bool is_forgotten(enum fate fate) { return fate >= TOPIC_FORGOTTEN; }

/* As far as this node's image knows. The stamp has no part in whether it is TOPIC_STAYS. */
static enum fate fate_of(struct tiering *t, const struct remote_partition *p, const struct stamp *stamp) {
    struct image *image = node_image(t->node);
    const struct topic *topic = image_topic_by_id(image, &p->topic_id);
    enum fate fate = topic ? TOPIC_STAYS : TOPIC_GONE;
    int64_t off_ms = tiering_decisions(t, image, &p->topic_id).at_ms[DECIDED_OFF];

    if (fate == TOPIC_GONE && !off_ms) {
        fate = TOPIC_FORGOTTEN;
    } else if (topic && p->partition >= topic->partitions_n) {
        fate = PARTITION_FORGOTTEN;
    } else if (topic && !is_set(image, topic->name, TIERING_KEY)) {
        /* Apache Kafka and older versions of ottla write no stamps, and note no decisions. */
        bool is_decided = off_ms > stamp->decided.at_ms[DECIDED_OFF] ||
                          (!stamp->number && is_set(image, topic->name, "remote.log.delete.on.disable"));
        fate = is_decided ? TOPIC_UNTIERED : TIERING_FORGOTTEN;
    }
    image_unref(image);
    return fate;
}

static bool stays(struct tiering *t, const struct remote_partition *p) {
    return fate_of(t, p, &(struct stamp){0}) == TOPIC_STAYS;
}

/* One partition that does not stay as it is. */
struct sweeping {
    struct tiering *tiering;
    const struct remote_partition *partition;
    int32_t epoch; /* in which this node leads its shard; -1: the cluster has no shards */
    struct strbuf *problem;
    struct stamp stamp;
    bool more;    /* there are segments left to delete */
    bool is_done; /* nothing is left to delete or to report */
};

/* ---- deleting ---- */

/* Starts the deletion of the segments, and sets their state, if tiering is still off. */
static int start_deletions(struct sweeping *s, struct remote_list *segments) {
    struct tiering *t = s->tiering;
    const struct remote_partition *p = s->partition;
    int err = tiering_note_deletion(t, p, &hold, REMOTE_DELETE_STARTED, s->epoch, s->problem);
    if (!err) err = tiering_await_controller(t, s->problem);
    if (err) return err;

    enum fate fate = fate_of(t, p, &s->stamp);
    bool is_off = fate == TOPIC_UNTIERED || fate == TOPIC_GONE;
    vec_each (segment, segments) {
        if (!is_off || segment->state == REMOTE_DELETE_STARTED) continue;
        err = tiering_note_deletion(t, p, segment, REMOTE_DELETE_STARTED, s->epoch, s->problem);
        if (err) return err;
        segment->state = REMOTE_DELETE_STARTED;
    }
    return tiering_note_deletion(t, p, &hold, REMOTE_DELETE_FINISHED, s->epoch, s->problem);
}

/* Segments that the metadata has lost are listed again, so that they go in the same way as the others. */
static int list_lost_segments(struct sweeping *s, int *count) {
    struct tiering *t = s->tiering;
    struct stored_segment_ids stored = {0};
    int err = tiering_list_segments(t, s->partition, &stored, s->problem);
    *count = stored.n;

    for (int i = 0; !err && i < stored.n && i < SEGMENTS_AT_ONCE; i++) {
        struct remote_segment segment = stored_segment(s->partition, &stored.at[i]);
        struct arena arena;
        arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);
        segment.broker_id = t->node->id;
        segment.event_ms = clock_wall_ms();

        err = tiering_read_manifest(t, &segment, &arena, s->problem);
        if (!err)
            err =
                metadata_write(t, &segment, s->problem); /* as a copy that has started: no lookup finds it */
        if (err == OE_NOTFOUND) err = 0;
        arena_free(&arena);
    }
    vec_free(&stored);
    return err;
}

static int delete_segments(struct sweeping *s, enum fate fate) {
    struct tiering *t = s->tiering;
    const struct remote_partition *p = s->partition;
    struct lineage nothing = {.topic_id = p->topic_id, .partition = p->partition, .start = INT64_MAX};
    struct remote_list all = {0};
    struct remote_totals totals;
    int deleted = 0;
    ASSERT(fate == TOPIC_GONE || fate == TOPIC_UNTIERED); /* each takes a decision */

    int err = tiering_check_alone(t, s->problem);
    if (!err) err = metadata_read(t, &p->topic_id, p->partition, clock_mono_ns(), s->problem);
    if (err) return err;
    remote_segments_survey(t->segments, &nothing, SEGMENTS_AT_ONCE, &all, &totals);

    /* What was started before comes first, so that a store that is unreachable does not fill the metadata. */
    if (fate == TOPIC_UNTIERED && all.n && all.at->state != REMOTE_DELETE_STARTED)
        err = start_deletions(s, &all);

    while (!err && deleted < all.n &&
           (fate == TOPIC_GONE || all.at[deleted].state == REMOTE_DELETE_STARTED) &&
           !(err = tiering_delete_segment(t, p, &all.at[deleted], s->problem)))
        deleted++;

    if (deleted)
        LOG_INFO("tiering", "%s-%d: deleted %d remote segments: the topic is gone, or no longer tiered",
                 p->topic, p->partition, deleted);
    vec_free(&all);
    s->more = deleted && totals.count > deleted;
    if (err || totals.count > deleted) return err;

    /* A topic that is only not tiered keeps its stamps: its leaders may be about to rely on them again. */
    int lost = 0;
    err = list_lost_segments(s, &lost);
    if (!err && !lost && fate == TOPIC_GONE) err = stamps_delete(t, p, INT64_MAX, s->problem);
    s->more = lost > 0;
    s->is_done = !err && !lost;
    return err;
}

/* ---- reporting ---- */

/* The operator has removed the objects. While the metadata lists them, the store looks like a wrong one. */
static int unlist_removed(struct sweeping *s, struct remote_list *listed) {
    int err = 0;
    vec_each (segment, listed) {
        for (enum remote_state state = REMOTE_DELETE_STARTED; !err && state <= REMOTE_DELETE_FINISHED;
             state++)
            if (segment->state != REMOTE_COPY_STARTED)
                err = tiering_note_deletion(s->tiering, s->partition, segment, state, s->epoch, s->problem);
    }
    return err;
}

static int report_forgotten(struct sweeping *s, enum fate fate, struct tier_findings *findings) {
    static const enum tier_finding_kind kinds[] = {[TOPIC_FORGOTTEN] = FINDING_FORGOTTEN_TOPIC,
                                                   [PARTITION_FORGOTTEN] = FINDING_FORGOTTEN_PARTITION,
                                                   [TIERING_FORGOTTEN] = FINDING_FORGOTTEN_TIERING};
    struct tiering *t = s->tiering;
    const struct remote_partition *p = s->partition;
    struct stored_segment_ids stored = {0};
    struct remote_list listed = {0};
    remote_segments_from(t->segments, &p->topic_id, p->partition, 0, &listed);

    int err = tiering_list_segments(t, p, &stored, s->problem);
    if (!err && !stored.n && t->standing == STANDING_ALONE) err = unlist_removed(s, &listed);
    s->is_done = !err && !stored.n;
    vec_free(&stored);
    vec_free(&listed);
    if (err || s->is_done) return err;

    struct image *image = node_image(t->node);
    const struct topic *topic = image_topic_by_id(image, &p->topic_id);
    vec_push(findings, finding_about(kinds[fate], topic ? topic->name : p->topic, p, &s->stamp));
    image_unref(image);
    return 0;
}

static bool has_finding(struct tier_findings *findings, const struct tier_finding *wanted) {
    vec_each (finding, findings)
        if (finding->kind == wanted->kind && !strcmp(finding->folder, wanted->folder)) return true;
    return false;
}

/* Takes them. Only this job changes t->forgotten, so it may read them without the lock. */
static void publish_findings(struct tiering *t, struct tier_findings *findings) {
    vec_each (finding, findings) {
        struct tier_findings earlier = {.at = findings->at, .n = (int)(finding - findings->at)};
        if (!has_finding(&t->forgotten, finding) && !has_finding(&earlier, finding))
            LOG_ERROR("tiering",
                      "the store has records in %s/%d that belong to no tiered partition. They stay, because "
                      "no record of the metadata allows their deletion. See `ottla cluster health`",
                      finding->folder, finding->partition);
    }

    mutex_lock(&t->lock);
    vec_free(&t->forgotten);
    t->forgotten = *findings;
    mutex_unlock(&t->lock);
    *findings = (struct tier_findings){0};
}

/* ---- a round ---- */

static int sweep_partition(struct sweeping *s, struct tier_findings *findings) {
    struct tiering *t = s->tiering;

    /* The topic may be newer than the image. It is older than its segments, so after the wait it is known. */
    int err = stamp_read(t, s->partition, &s->stamp, s->problem);
    if (!err) err = tiering_await_controller(t, s->problem);
    if (err) return err;

    enum fate fate = fate_of(t, s->partition, &s->stamp);
    if (is_forgotten(fate)) return report_forgotten(s, fate, findings);
    if (fate == TOPIC_STAYS || s->epoch < 0) return 0;

    /* A partition with locked objects stays a suspect, and does not hold up the others. */
    err = delete_segments(s, fate);
    return err == OE_EXISTS ? 0 : err;
}

static int find_partition(const struct remote_partitions *all, const struct remote_partition *wanted) {
    for (int i = 0; i < all->n; i++)
        if (all->at[i].partition == wanted->partition && uuid_equal(&all->at[i].topic_id, &wanted->topic_id))
            return i;
    return -1;
}

/* Brings t->suspects up to date: the partitions with segments or stamps that do not stay as they are. */
static void find_suspects(struct tiering *t, struct remote_partitions *listed) {
    struct strbuf ignored; /* the store's folder may not exist yet; other jobs report one that fails */
    strbuf_init(&ignored, TIER_PROBLEM_MAX);

    int64_t scan_at_ms = t->scan_at_ms, now_ms = clock_mono_ms();
    bool has_all = now_ms >= scan_at_ms && !stamps_list(t, listed, &ignored);
    if (has_all) atomic_compare_exchange_strong(&t->scan_at_ms, &scan_at_ms, now_ms + HOUR_MS);
    strbuf_free(&ignored);

    /* Only the broker that sweeps a partition sees it finished. The others go by the store's list. */
    for (int i = t->suspects.n; i-- > 0;) {
        const struct remote_partition *p = &t->suspects.at[i];
        bool is_swept_elsewhere =
            has_all && metadata_led_epoch(t, &p->topic_id, p->partition) < 0 && find_partition(listed, p) < 0;
        if (is_swept_elsewhere || stays(t, p)) vec_swap_remove(&t->suspects, i);
    }
    vec_each (p, listed)
        if (!stays(t, p) && find_partition(&t->suspects, p) < 0) vec_push(&t->suspects, *p);
}

/* Also while the store is unreachable: replicas wait for it. */
static void end_holds(struct tiering *t, struct remote_partitions *partitions) {
    struct strbuf ignored; /* they report it */
    strbuf_init(&ignored, TIER_PROBLEM_MAX);

    vec_each (p, partitions) {
        if (!remote_segments_held(t->segments, &p->topic_id, p->partition)) continue;
        int32_t epoch = metadata_led_epoch(t, &p->topic_id, p->partition);
        if (epoch >= 0) tiering_note_deletion(t, p, &hold, REMOTE_DELETE_FINISHED, epoch, &ignored);
    }
    strbuf_free(&ignored);
}

/* TOPIC-ID/PARTITION/FILE. Other programs may upload under the same prefix. */
static bool is_segment_object(const char *name) {
    const char *slash = strchr(name, '/');
    const char *file = slash ? strchr(slash + 1, '/') : NULL;
    if (!file || strchr(file + 1, '/')) return false;

    int64_t start_offset;
    struct uuid id;
    return remote_name_parse(file, REMOTE_LOG, &start_offset, &id) ||
           remote_name_parse(file, REMOTE_INDEXES, &start_offset, &id);
}

/* Without __remote_log_metadata nobody leads a shard, so every broker reports. */
static int sweep_suspects(struct tiering *t, bool *more, struct strbuf *problem) {
    struct tier_findings findings = {0};
    bool has_shards = tiering_is_in_use(t);
    int err = 0;

    /* The order is random, so that one partition that keeps failing does not stop the others. */
    for (int left = t->suspects.n; left > 0 && !err; left--) {
        mutex_lock(&t->lock);
        int chosen = (int)random_below(&t->random, (uint64_t)left);
        mutex_unlock(&t->lock);
        struct remote_partition p = t->suspects.at[chosen];
        t->suspects.at[chosen] = t->suspects.at[left - 1];
        t->suspects.at[left - 1] = p;

        struct sweeping s = {t, &p, metadata_led_epoch(t, &p.topic_id, p.partition), problem};
        if (s.epoch >= 0 || !has_shards) err = sweep_partition(&s, &findings);
        if (s.is_done) vec_swap_remove(&t->suspects, left - 1);
        *more |= s.more;
    }

    /* A round that was cut short ends no finding. */
    vec_each (earlier, &t->forgotten)
        if (err && !has_finding(&findings, earlier)) vec_push(&findings, *earlier);
    publish_findings(t, &findings);
    return err;
}

enum outcome tiering_sweep(struct tier_job *job) {
    struct tiering *t = job->tiering;
    struct remote_partitions partitions = {0};
    bool more = false;

    metadata_read_led(t);
    remote_segments_partitions(t->segments, &partitions);
    end_holds(t, &partitions);
    find_suspects(t, &partitions);
    int err = sweep_suspects(t, &more, &job->problem);

    /* Uploads that a kill has interrupted take space, though no list shows them. */
    if (!err && partitions.n && t->standing == STANDING_ALONE && clock_mono_ms() >= t->tidy_at_ms) {
        t->tidy_at_ms = clock_mono_ms() + DAY_MS;
        int64_t now_ms;
        if (!object_store_now(t->store, &now_ms)) now_ms = clock_wall_ms();
        object_store_clean(t->store, now_ms - DAY_MS, is_segment_object, &job->problem);
    }

    vec_free(&partitions);
    if (err) return JOB_FAILED;
    return more ? JOB_MORE : JOB_DONE;
}
