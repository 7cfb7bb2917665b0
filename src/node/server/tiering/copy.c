/* The leader copies the closed segments that the store lacks, oldest first. Each takes these steps:
 *
 *   1. verify the segment, and make its indexes (node/storage/remote_part.h). Step 3 fails if it reads
 *      other bytes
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

enum {
    QUOTA_POLL_MS = 200, /* the quota may be raised meanwhile */
    TURN_MS = 5000,      /* after that, other partitions and local retention have their turn */
};

static int delete_failed_copy(struct tiering *t, struct tier *tier, struct strbuf *problem) {
    struct remote_partition partition = tier->stored;
    struct remote_found *copy = &tier->failed_copy;

    int err = metadata_read(t, &partition.topic_id, partition.partition, clock_mono_ns(), problem);
    if (err) return err;

    /* Step 2 may have failed, or another node may have deleted it while objects were still arriving. Or one
     * has found it whole, needs it, and has finished it (gaps.c). */
    if (remote_segments_state(t->segments, &partition.topic_id, partition.partition, &copy->id, &copy->state))
        err = tiering_delete_objects(t, copy->key, problem);
    else if (copy->state != REMOTE_COPY_FINISHED)
        err = tiering_delete_segment(t, &partition, copy, problem);

    /* Copying cannot wait for a lock to end. The deletion has started, and clean.c finishes it. */
    if (err == OE_EXISTS) err = 0;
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
        return err == OE_NOTFOUND ? tiering_confirm_objects(t, &view->log, &previous, problem) : err;
    }
    return tiering_check_store(t, problem);
}

/* 0: the bytes may be copied now. Otherwise how long to wait, in ms. */
static int64_t take_quota(struct tiering *t, int64_t bytes) {
    mutex_lock(&t->lock);
    int64_t now = clock_mono_ms(), ms = pace_wait_ms(&t->copy_quota, now);
    if (!ms) pace_take(&t->copy_quota, bytes, now);
    mutex_unlock(&t->lock);
    return ms;
}

/* false: the part stops, or the replica is gone. */
static bool await_quota(struct tiering *t, const struct tier *tier, int64_t bytes) {
    for (int64_t ms; (ms = take_quota(t, bytes));)
        if (tier->dropped || !tiering_pause(t, ms < QUOTA_POLL_MS ? ms : QUOTA_POLL_MS)) return false;
    return true;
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
    struct remote_segment segment = {.topic = tier->stored.topic,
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
                                     .history = x->history,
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

    /* A leader that is cut off must not add old records after another has truncated the mirror (rewind.c). */
    if (tier_has_source(view) && (err = tiering_await_controller(t, problem))) return err;

    /* The next leader copies these records itself. */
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

/* Step 1 for one segment. */
struct preparation {
    struct tiering *tiering;
    struct log *log;
    struct local_segment segment;
    struct segment_export result;
    int err;
};

static void *prepare(void *arg) {
    struct preparation *p = arg;
    p->err = log_export_segment(p->log, p->segment.base, &p->tiering->stopping, &p->result);
    return NULL;
}

/* false: the segment with this offset may not be copied now. */
static bool find_segment(struct tiering *t, struct tier *tier, const struct tier_view *view, int64_t offset,
                         struct preparation *p) {
    struct log *log = tier->replica->log;
    *p = (struct preparation){.tiering = t, .log = log};

    log_lock(log);
    bool found = tier_is_as_seen(tier, view) && !log_config(log)->remote_copy_disable &&
                 log_local_segment(log, offset, &p->segment) && !p->segment.active &&
                 p->segment.end <= log_last_stable_offset(log) && p->segment.end <= view->log.end &&
                 tier_copy_is_due(log, view, p->segment.base, tier_bytes_from(log, p->segment.end));
    log_unlock(log);
    return found;
}

static int copy_prepared(struct tiering *t, struct tier *tier, const struct tier_view *view,
                         const struct preparation *p, struct strbuf *problem) {
    const struct segment_export *x = &p->result;
    if (p->err == OE_CORRUPT)
        strbuf_addf(problem, "segment %lld is damaged, and is not copied before it is repaired",
                    (long long)x->base);
    if (p->err) return p->err;

    int err = tier_still_leads(tier, view) ? upload(t, tier, view, x, problem) : OE_NOT_LEADER;
    if (err) return err;

    tiering_count(t, tier->replica->topic->name, TIER_COPY_BYTES, x->manifest.log_size);
    LOG_DEBUG("tiering", "%s: copied offsets %lld to %lld", log_name(p->log), (long long)x->base,
              (long long)x->end - 1);

    /* A copy that does not count must not be repeated at once, and without end. */
    return remote_segments_reach(t->segments, &view->log, x->end - 1) >= x->end ? 0 : OE_AGAIN;
}

/* Copies for a short while. Each segment is verified while the one before is on its way to the store. */
static int copy_some(struct tiering *t, struct tier *tier, const struct tier_view *view, bool *copied,
                     struct strbuf *problem) {
    const char *topic = tier->replica->topic->name;
    int64_t offset = tier_copied_to(t, &view->log);
    struct preparation current, next;
    if (!find_segment(t, tier, view, offset, &current) || !await_quota(t, tier, current.segment.size))
        return 0;

    int64_t until_ms = clock_mono_ms() + TURN_MS;
    tiering_count(t, topic, TIER_COPY_REQUESTS, 1);
    int err = check_store(t, view, offset, problem);
    if (!err) prepare(&current);

    while (!err) {
        struct thread helper;
        bool goes_on = !current.err && clock_mono_ms() < until_ms &&
                       find_segment(t, tier, view, current.result.end, &next) &&
                       !take_quota(t, next.segment.size) &&
                       !thread_start(&helper, "tier-verify", 0, prepare, &next);
        err = copy_prepared(t, tier, view, &current, problem);
        *copied |= !err;
        if (!goes_on) break;

        thread_join(&helper);
        segment_export_free(&current.result);
        current = next;
        if (!err) tiering_count(t, topic, TIER_COPY_REQUESTS, 1);
    }

    segment_export_free(&current.result);
    if (err && problem->len && !t->stopping) tiering_count(t, topic, TIER_COPY_ERRORS, 1);
    return err;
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

    /* The stamp comes before the first segment. An attempt whose last step was in doubt may have counted. */
    bool is_ready = tier->reconciled_in == view.leader_epoch && t->standing == STANDING_ALONE;
    bool copies = is_ready && view.leads && tier->sound_in == view.leader_epoch &&
                  !view.config.remote_copy_disable && view.mirror != MIRROR_REWINDING;
    int64_t since_ns = job->outcome == JOB_FAILED ? clock_mono_ns() : 0;
    int err = copies ? metadata_read(t, &view.log.topic_id, view.log.partition, since_ns, &job->problem) : 0;
    if (copies && !err) err = copy_some(t, tier, &view, &copied, &job->problem);
    vec_free(&view.log);

    /* A wrong key or bucket is to show before a segment waits for the store, and on followers, too. */
    if (!err && !copied && !t->store_answered && tier->sound_in == view.leader_epoch) {
        err = tiering_check_store(t, &job->problem);
        if (!err && !atomic_exchange(&t->store_answered, true)) t->rounds_are_due = true;
    }
    if (!err && view.leads && tiering_may_be_clone(t)) err = tiering_check_alone(t, &job->problem);

    /* If the topic is gone, there is no later job. */
    if (err == OE_NOT_LEADER && tier->has_failed_copy) err = delete_failed_copy(t, tier, &job->problem);
    if (err) return JOB_FAILED;
    return copied ? JOB_MORE : JOB_DONE;
}
