/* What the jobs share: a view of the replica, its figures, and the steps that touch the store. */
#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"
#include "node/storage/repair/loss.h"

enum { SAMPLES = 4 }; /* partitions of which a store must have at least one */

/* ---- the replica ---- */

/* With the log's lock. A log that waits for a repair may be wrong about its epochs. */
static bool open_log(struct tier *tier) {
    struct replica *p = tier->replica;
    if (tier->dropped || p->deleted || !log_config(p->log)->remote_storage) return false;
    return !replica_open(p, clock_wall_ms()) && !log_may_lack_records(p->log);
}

void tier_fill_view(const struct tier *tier, struct tier_view *view) {
    const struct replica *p = tier->replica;
    log_lineage(p->log, &view->log);
    view->log.topic_id = p->topic->id;
    view->config = *log_config(p->log);
    view->leader_epoch = p->leader_epoch;
    view->mirror = (enum mirror_state)p->mirror;
    view->leads = replica_leads(p);
}

bool tier_look(struct tier *tier, struct tier_view *view) {
    struct replica *p = tier->replica;
    *view = (struct tier_view){.leader_epoch = -1};
    if (replica_recovers(p)) return false;

    log_lock(p->log);
    bool usable = open_log(tier);
    if (usable) tier_fill_view(tier, view);
    log_unlock(p->log);
    return usable;
}

bool tier_is_as_seen(struct tier *tier, const struct tier_view *view) {
    const struct replica *p = tier->replica;
    return open_log(tier) && p->leader_epoch == view->leader_epoch && replica_leads(p) == view->leads;
}

bool tier_still_leads(struct tier *tier, const struct tier_view *view) {
    log_lock(tier->replica->log);
    bool leads = view->leads && tier_is_as_seen(tier, view);
    log_unlock(tier->replica->log);
    return leads;
}

int64_t tier_copied_to(struct tiering *t, const struct lineage *log) {
    return remote_segments_reach(t->segments, log, log->local_start);
}

int64_t tier_bytes_from(const struct log *log, int64_t offset) {
    int64_t bytes = 0;
    for (struct local_segment s; log_local_segment(log, offset, &s); offset = s.end) bytes += s.size;
    return bytes;
}

static bool copies_at_once(const struct tier_view *view) {
    /* A restore waits for its uploads, because it may bring more than the disk holds. */
    return !view->config.remote_copy_lag_ms || !view->config.remote_copy_lag_bytes ||
           view->mirror == MIRROR_RESTORING;
}

bool tier_copy_is_due(struct log *log, const struct tier_view *view, int64_t base, int64_t bytes_after) {
    int64_t lag_ms = view->config.remote_copy_lag_ms, lag_bytes = view->config.remote_copy_lag_bytes;
    if (copies_at_once(view) || (lag_bytes > 0 && bytes_after >= lag_bytes)) return true;

    /* If the age cannot be read, the copy is tried, and reports the damage. */
    int64_t now = clock_wall_ms();
    return lag_ms > 0 && log_segment_is_older(log, base, now - lag_ms, true, now) != 0;
}

/* ---- figures ---- */

/* A segment waits for the store only since it became due. That was when its age reached the lag, or when the
 * segment was written that completed the lag in bytes. With the log's lock. */
static int64_t due_since_ms(const struct log *log, const struct tier_view *view, struct local_segment s) {
    int64_t written_ms = log_segment_written_ms(log, s.base), since_ms = clock_wall_ms();
    if (copies_at_once(view) || written_ms < 0) return written_ms;

    int64_t lag_ms = view->config.remote_copy_lag_ms, bytes_left = view->config.remote_copy_lag_bytes;
    if (lag_ms > 0 && lag_ms < since_ms - written_ms) since_ms = written_ms + lag_ms;
    while (bytes_left > 0 && log_local_segment(log, s.end, &s)) {
        bytes_left -= s.size;
        written_ms = bytes_left > 0 ? -1 : log_segment_written_ms(log, s.base);
        if (written_ms >= 0 && written_ms < since_ms) since_ms = written_ms;
    }
    return since_ms;
}

static int64_t percent(int64_t bytes, int64_t limit) {
    return limit > 0 ? (int64_t)((double)bytes * 100 / (double)limit) : 0;
}

/* With the log's lock. */
static void measure_lag(struct log *log, const struct tier_view *view, int64_t copied_to,
                        struct tier_status *status) {
    struct local_segment s;
    int64_t *figures = status->figures, uncopied = tier_bytes_from(log, copied_to);
    figures[TIER_COPY_LAG_BYTES] = figures[TIER_COPY_LAG_SEGMENTS] = 0;

    for (int64_t offset = copied_to; log_local_segment(log, offset, &s); offset = s.end) {
        int64_t bytes_after = uncopied - figures[TIER_COPY_LAG_BYTES] - s.size;
        if (s.active || view->config.remote_copy_disable || !tier_copy_is_due(log, view, s.base, bytes_after))
            break;

        if (!figures[TIER_COPY_LAG_SEGMENTS]++) status->waiting_since_ms = due_since_ms(log, view, s);
        figures[TIER_COPY_LAG_BYTES] += s.size;
    }

    int64_t kept = figures[TIER_REMOTE_BYTES] + uncopied;
    figures[TIER_RETENTION_PERCENT] = percent(kept, view->config.retention_bytes);
    figures[TIER_LOCAL_RETENTION_PERCENT] = percent(log_size(log), view->config.local_retention_bytes);
}

void tier_measure(struct tiering *t, struct tier *tier) {
    struct log *log = tier->replica->log;
    struct tier_view view;
    struct remote_totals totals;
    if (!tier_look(tier, &view)) return;

    struct tier_status status = {.waiting_since_ms = -1, .leads = view.leads};
    for (int i = 0; i < TIER_FIGURES; i++) status.figures[i] = -1;
    status.figures[TIER_LOCAL_START] = view.log.local_start;

    bool ready = remote_segments_ready(t->segments, &view.log.topic_id, view.log.partition);
    int64_t copied_to = tier_copied_to(t, &view.log);
    if (ready) {
        remote_segments_survey(t->segments, &view.log, 0, NULL, &totals);
        status.figures[TIER_REMOTE_BYTES] = totals.bytes;
        status.figures[TIER_REMOTE_SEGMENTS] = totals.count;
        status.figures[TIER_DELETE_LAG_BYTES] = totals.obsolete_bytes;
        status.figures[TIER_DELETE_LAG_SEGMENTS] = totals.obsolete_count;
    }

    log_lock(log);
    bool valid = tier_is_as_seen(tier, &view);
    status.figures[TIER_LOCAL_BYTES] = log_size(log);
    if (valid && ready) measure_lag(log, &view, copied_to, &status);
    if (valid && ready && tier->sound_in == view.leader_epoch) log_set_copied_to(log, copied_to);
    log_unlock(log);
    vec_free(&view.log);

    mutex_lock(&t->lock);
    if (valid) tier->status = status;
    mutex_unlock(&t->lock);
}

void tiering_count(struct tiering *t, const char *topic, enum tier_counter counter, int64_t amount) {
    mutex_lock(&t->lock);
    struct topic_counters *counters = hashmap_get(&t->counters, topic, strlen(topic));
    if (counters) counters->counts[counter] += amount;
    t->totals[counter] += amount;
    mutex_unlock(&t->lock);
}

/* ---- the store ---- */

static int report_missing(const char *name, struct strbuf *problem) {
    strbuf_reset(problem);
    strbuf_addf(problem, "the store does not have %s, which was copied; check ottla.remote.storage.url",
                name);
    return OE_NOTFOUND;
}

static int confirm_size(struct tiering *t, const char *name, int64_t expected, struct strbuf *problem) {
    int64_t size;
    int err = object_store_size(t->store, name, &size, problem);
    if (err || size == expected) return err;

    strbuf_addf(problem, "%s has %lld bytes in the store, and should have %lld", name, (long long)size,
                (long long)expected);
    return OE_CORRUPT;
}

/* The lookup has compared the metadata's tags, but an earlier version lists a segment again without them. */
static int confirm_history(const struct lineage *log, const struct remote_found *found,
                           const struct strbuf *manifest, struct strbuf *problem) {
    struct remote_segment segment = {.start_offset = found->start_offset};
    struct arena arena;
    arena_init(&arena, REMOTE_MANIFEST_TREE_MAX);
    remote_manifest_read_segment(strbuf_str(manifest), manifest->len, &arena, &segment);
    bool contradicts = stored_contradicts_log(&segment, log, found->valid_to - 1);
    arena_free(&arena);
    if (!contradicts) return 0;

    strbuf_addf(problem,
                "local segments stay, because the metadata lists other records than the log's as their copy. "
                "Delete the records before offset %lld when they are no longer needed (%s)",
                (long long)found->valid_to, found->key);
    return OE_INVALID;
}

int tiering_confirm_objects(struct tiering *t, const struct lineage *log, const struct remote_found *segment,
                            struct strbuf *problem) {
    char name[REMOTE_NAME_MAX];
    struct remote_manifest manifest;
    struct strbuf text;
    strbuf_init(&text, REMOTE_MANIFEST_MAX);

    int err =
        object_store_get_all(t->store, remote_name(segment->key, REMOTE_MANIFEST, name), &text, problem);
    if (!err && (err = remote_manifest_parse(strbuf_str(&text), text.len, &manifest, problem)))
        strbuf_addf(problem, " (%s)", name);
    if (!err) err = confirm_history(log, segment, &text, problem);
    strbuf_free(&text);

    if (!err) err = confirm_size(t, remote_name(segment->key, REMOTE_LOG, name), segment->size, problem);
    if (!err)
        err = confirm_size(t, remote_name(segment->key, REMOTE_INDEXES, name), remote_indexes_size(&manifest),
                           problem);

    return err == OE_NOTFOUND ? report_missing(name, problem) : err;
}

/* OE_NOTFOUND: the store has none of them. */
static int find_any(struct tiering *t, struct remote_list *copied, struct strbuf *problem) {
    char name[REMOTE_NAME_MAX];
    int64_t size;

    vec_each (segment, copied) {
        int err =
            object_store_size(t->store, remote_name(segment->key, REMOTE_MANIFEST, name), &size, problem);
        if (err != OE_NOTFOUND) return err;
    }
    return copied->n ? report_missing(name, problem) : OE_NOTFOUND;
}

static int ignore_object(void *arg, const struct object_entry *entry) { return 0; }

/* The metadata lists no segment, but may have been lost with a disk. A folder that is not mounted would then
 * become an empty store, and the logs would take that for proof that they never had records (behind.c). */
static int prepare_store(struct tiering *t, struct strbuf *problem) {
    char folder[OWN_NAME_MAX];
    bool may_be_in_use = false;

    mutex_lock(&t->lock);
    hashmap_each (const struct tier, tier, &t->tiers)
        may_be_in_use |= (tier->needs_store || tier->has_remote_part) && !tier->dropped;
    mutex_unlock(&t->lock);

    if (!may_be_in_use) return object_store_prepare(t->store, problem);

    int err = object_store_list(t->store, tiering_own_name(t, folder, "brokers/"), OBJECT_LIST_LEVEL,
                                ignore_object, NULL, problem);
    if (err == OE_INVALID)
        strbuf_addf(
            problem,
            ". If the store is a folder that was never used, create it, with a folder .partial in it");
    return err;
}

int tiering_check_store(struct tiering *t, struct strbuf *problem) {
    struct remote_list copied = {0};
    remote_segments_sample(t->segments, SAMPLES, &copied);
    int err = find_any(t, &copied, problem);
    vec_free(&copied);
    if (err != OE_NOTFOUND) return err;

    /* The cache has only some shards, and may be behind. */
    strbuf_reset(problem);
    err = metadata_sample_all(t, SAMPLES, &copied, problem);
    if (!err) err = copied.n ? find_any(t, &copied, problem) : prepare_store(t, problem);
    vec_free(&copied);
    return err;
}

/* The manifest goes first: while it is there, the segment is complete. */
int tiering_delete_objects(struct tiering *t, const char *key, struct strbuf *problem) {
    char name[REMOTE_NAME_MAX];
    int err = 0;
    for (int object = REMOTE_MANIFEST; object >= 0 && !err; object--)
        err = object_store_delete_unless_locked(t->store, remote_name(key, (enum remote_object)object, name),
                                                problem);
    if (!err || err == OE_EXISTS) strbuf_reset(problem); /* it also mentions an object that was gone */

    if (err == OE_EXISTS && !atomic_exchange(&t->has_told_of_lock, true))
        LOG_INFO("tiering", "the store locks its objects, so segments are deleted only when their lock ends");

    const char *warning = object_store_delete_warning(t->store);
    if (warning && !atomic_exchange(&t->has_warned_of_versions, true)) LOG_WARN("tiering", "%s", warning);
    return err;
}

int tiering_note_deletion(struct tiering *t, const struct remote_partition *of,
                          const struct remote_found *segment, enum remote_state state, int32_t epoch,
                          struct strbuf *problem) {
    char usual[REMOTE_KEY_MAX];
    struct remote_segment record = {.topic = of->topic,
                                    .topic_id = of->topic_id,
                                    .partition = of->partition,
                                    .id = segment->id,
                                    .start_offset = segment->start_offset,
                                    .broker_id = t->node->id,
                                    .event_ms = clock_wall_ms(),
                                    .state = state};
    if (*segment->key && strcmp(remote_key(&record, usual), segment->key) != 0) record.key = segment->key;
    return metadata_write_as_leader(t, &record, epoch, problem);
}

int tiering_delete_segment(struct tiering *t, const struct remote_partition *of,
                           const struct remote_found *segment, struct strbuf *problem) {
    int err = tiering_check_alone(t, problem);
    if (err) return err;
    tiering_count(t, of->topic, TIER_DELETE_REQUESTS, 1);

    if (segment->state != REMOTE_DELETE_STARTED)
        err = tiering_note_deletion(t, of, segment, REMOTE_DELETE_STARTED, -1, problem);
    if (!err) err = tiering_delete_objects(t, segment->key, problem);
    if (!err) err = tiering_note_deletion(t, of, segment, REMOTE_DELETE_FINISHED, -1, problem);
    if (err && err != OE_EXISTS) tiering_count(t, of->topic, TIER_DELETE_ERRORS, 1);
    return err;
}
