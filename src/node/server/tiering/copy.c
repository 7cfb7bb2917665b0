/* The leader copies its oldest closed segment that the store lacks. Each step is complete before the next:
 *
 *   1. verify the segment, and make its indexes (node/storage/tiered.h)
 *   2. commit "copy started", with a new id, so that whatever reaches the store can be found and deleted
 *   3. put the .log, the .indexes, and last the manifest
 *   4. commit "copy finished"; from then on replicas may delete their own segment
 *
 * An attempt that fails before step 4 is deleted before the next one begins, so an absent store does not fill
 * the metadata. One that fails in step 4 may count or not, so it stays: see remote_segments_survey. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/log.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"

enum { QUOTA_LOOK_MS = 200 }; /* the quota may be raised meanwhile */

static int delete_failed_copy(struct tiering *t, struct tier *tier, struct strbuf *problem) {
    struct remote_partition partition = tier_partition(tier);
    struct remote_found *copy = &tier->failed_copy;

    int err = metadata_read(t, &partition.topic_id, partition.partition, clock_mono_ns(), problem);
    if (err) return err;

    /* Step 2 may have failed, or another node may have deleted it while objects were still arriving. */
    if (remote_segments_state(t->segments, &partition.topic_id, partition.partition, &copy->id, &copy->state))
        err = tiering_delete_objects(t, copy->key, problem);
    else
        err = tiering_delete_segment(t, &partition, copy, problem);
    tier->has_failed_copy = err != 0;
    return err;
}

/* If the URL names another store than before, the log would end up split between the two. */
static int check_store(struct tiering *t, const struct tier_view *view, int64_t copied_to,
                       struct strbuf *problem) {
    struct remote_found previous;
    if (copied_to > view->log.start &&
        !remote_segments_find(t->segments, &view->log, copied_to - 1, &previous)) {
        char name[REMOTE_NAME_MAX];
        int64_t size;
        int err =
            object_store_size(t->store, remote_name(previous.key, REMOTE_MANIFEST, name), &size, problem);
        return err == OE_NOTFOUND ? tiering_confirm_objects(t, &previous, problem) : err;
    }
    return tiering_prepare_store(t, problem);
}

/* false: the part stops, or the replica is gone. */
static bool await_quota(struct tiering *t, const struct tier *tier, int64_t bytes) {
    for (;;) {
        mutex_lock(&t->lock);
        int64_t now = clock_mono_ms(), ms = pace_wait_ms(&t->copy_quota, now);
        if (!ms) pace_take(&t->copy_quota, bytes, now);
        mutex_unlock(&t->lock);

        if (!ms) return true;
        if (tier->dropped || !tiering_pause(t, ms < QUOTA_LOOK_MS ? ms : QUOTA_LOOK_MS)) return false;
    }
}

static int put_objects(struct tiering *t, const struct remote_segment *segment,
                       const struct segment_export *x, const char *key, struct strbuf *problem) {
    char name[REMOTE_NAME_MAX];
    struct strbuf manifest;
    strbuf_init(&manifest, REMOTE_MANIFEST_MAX);
    remote_manifest_print(&x->manifest, segment, &manifest);

    const struct object objects[REMOTE_OBJECTS] = {
        [REMOTE_LOG] = {.name = name, .file = x->file, .len = (size_t)segment->size},
        [REMOTE_INDEXES] = {.name = name, .bytes = x->indexes.s, .len = x->indexes.len},
        [REMOTE_MANIFEST] = {.name = name, .bytes = manifest.s, .len = manifest.len}};
    int err = strbuf_ok(&manifest) ? 0 : OE_LIMIT;
    if (err) strbuf_adds(problem, "a segment has too many leader epochs for its manifest");

    for (int i = 0; i < REMOTE_OBJECTS && !err; i++) {
        remote_name(key, (enum remote_object)i, name);
        err = object_store_put(t->store, &objects[i], problem);
    }
    strbuf_free(&manifest);
    return err;
}

/* Steps 2 to 4. */
static int upload(struct tiering *t, struct tier *tier, const struct tier_view *view,
                  const struct segment_export *x, struct strbuf *problem) {
    struct remote_segment segment = {.topic = tier->replica->topic->name,
                                     .topic_id = view->log.topic_id,
                                     .partition = view->log.partition,
                                     .start_offset = x->base,
                                     .end_offset = x->end - 1,
                                     .max_timestamp = x->max_timestamp,
                                     .event_ms = clock_wall_ms(),
                                     .broker_id = t->node->id,
                                     .size = x->manifest.log_size,
                                     .epochs = x->epochs.at,
                                     .epochs_n = x->epochs.n,
                                     .no_aborts = !x->manifest.indexes[REMOTE_TXN_INDEX].size};
    mutex_lock(&t->lock);
    segment.id = uuid_random(&t->random);
    mutex_unlock(&t->lock);

    tier->failed_copy = (struct remote_found){.id = segment.id, .start_offset = x->base};
    tier->has_failed_copy = true;
    const char *key = remote_key(&segment, tier->failed_copy.key);
    int err = metadata_write(t, &segment, problem);
    if (!err) err = put_objects(t, &segment, x, key, problem);
    if (err) return err;

    /* A follower may have truncated the file while it was being read. */
    if (!tier_still_leads(tier, view)) return OE_NOT_LEADER;

    tier->has_failed_copy = false;
    segment.state = REMOTE_COPY_FINISHED;
    segment.event_ms = clock_wall_ms();
    err = metadata_write(t, &segment, problem);
    if (err) return err;

    enum remote_state state;
    tier->has_failed_copy = remote_segments_state(t->segments, &segment.topic_id, segment.partition,
                                                  &segment.id, &state) == OE_NOTFOUND;
    return 0;
}

/* 0 also if there is nothing to copy. */
static int copy_next(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *copied,
                     struct strbuf *problem) {
    struct log *log = tier->replica->log;
    const char *topic = tier->replica->topic->name;
    int64_t offset = tier_copied_to(t, &view->log);
    struct local_segment next;
    struct segment_export x = {0};

    log_lock(log);
    bool due = tier_is_as_seen(tier, view) && log_local_segment(log, offset, &next) && !next.active &&
               next.end <= log_last_stable_offset(log);
    log_unlock(log);
    if (!due || !await_quota(t, tier, next.size)) return 0;

    tiering_count(t, topic, TIER_COPY_REQUESTS, 1);
    int err = check_store(t, view, offset, problem);
    if (!err && (err = log_export_segment(log, next.base, &t->stopping, &x)) == OE_CORRUPT)
        strbuf_addf(problem, "segment %lld is damaged, and is not copied before it is repaired",
                    (long long)next.base);
    if (!err) err = tier_still_leads(tier, view) ? upload(t, tier, view, &x, problem) : OE_NOT_LEADER;

    if (!err) {
        tiering_count(t, topic, TIER_COPY_BYTES, x.manifest.log_size);
        LOG_DEBUG("tiering", "%s: copied offsets %lld to %lld", log_name(log), (long long)x.base,
                  (long long)x.end - 1);
    } else if (problem->len && !t->stopping) {
        tiering_count(t, topic, TIER_COPY_ERRORS, 1);
    }
    segment_export_free(&x);

    /* Only if it counts, or the same segment would be copied without end. */
    *copied = !err && tier_copied_to(t, &view->log) > offset;
    return err || *copied ? err : OE_AGAIN;
}

enum outcome tier_copy(struct tier_job *job) {
    struct tiering *t = job->tiering;
    struct tier *tier = job->tier;
    struct tier_view view;
    bool copied = false;

    if (tier->has_failed_copy && delete_failed_copy(t, tier, &job->problem)) {
        tiering_count(t, tier->replica->topic->name, TIER_COPY_ERRORS, 1);
        return JOB_FAILED;
    }
    if (!tier_look(tier, &view)) return JOB_DONE;

    /* An attempt whose last step was in doubt may have counted after all. */
    bool copies = view.leads && tier->sound_in == view.leader_epoch && !view.config.remote_copy_disable;
    int64_t since_ns = job->outcome == JOB_FAILED ? clock_mono_ns() : 0;
    int err = copies ? metadata_read(t, &view.log.topic_id, view.log.partition, since_ns, &job->problem) : 0;
    if (copies && !err) err = copy_next(t, tier, &view, &copied, &job->problem);
    vec_free(&view.log);

    /* If the topic is gone, there is no later job. */
    if (err == OE_NOT_LEADER && tier->has_failed_copy) err = delete_failed_copy(t, tier, &job->problem);
    if (err) return JOB_FAILED;
    return copied ? JOB_MORE : JOB_DONE;
}
