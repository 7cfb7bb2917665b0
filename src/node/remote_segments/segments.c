/* See segments.h. Each partition has its segments in an array that is sorted by start offset. A deleted
 * segment is freed, so memory grows with what the store holds. Of a partition's history only an offset stays.
 *
 *   state          | next states                   | lookups
 *   ---------------+-------------------------------+-----------
 *   copy started   | copy finished, delete started | pass it by
 *   copy finished  | delete started                | find it
 *   delete started | delete finished               | pass it by */
#include "node/remote_segments/segments.h"

#include <stdio.h>

#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "base/search.h"
#include "kafka/record/log_history.h"
#include "kafka/remote/record.h"

enum { MISSED_MAX = 256 };

struct entry {
    struct uuid id;
    int64_t start, last, max_timestamp;
    int64_t number; /* those that were listed later have higher ones */
    char *key;      /* NULL: the usual one */
    int32_t size, epochs_n;
    enum remote_state state;
    bool no_aborts;
    struct remote_epoch epochs[];
};

struct partition_id {
    struct uuid topic_id;
    int32_t index;
};

/* The offsets that the last search for aborts has passed. Each chunk that a read_committed consumer reads
 * searches to the end of the log, which may have tens of thousands of segments. */
struct without_aborts {
    int64_t from, to;
    uint64_t lineage; /* hash_lineage of the log that was searched */
};

struct tiered_partition {
    struct partition_id id;
    char *topic;
    VEC(struct entry *) entries;
    int gone;             /* places before entries.at, whose segments were deleted */
    struct hashmap by_id; /* the same entries */
    int64_t longest;      /* no segment has had more offsets; it bounds the search among those that overlap */
    int64_t deleted_to;
    int64_t listed; /* segments so far */
    struct without_aborts passed;
    bool held;
};

struct remote_segments {
    struct mutex lock;
    struct hashmap partitions; /* by struct partition_id */
    bool *loaded;
    int32_t shards;
    struct remote_partitions missed;
};

static int64_t lower(int64_t a, int64_t b) { return a < b ? a : b; }

struct remote_segments *remote_segments_create(uint64_t seed) {
    struct remote_segments *all = xcalloc(1, sizeof *all);
    mutex_init(&all->lock);
    hashmap_init(&all->partitions, seed);
    return all;
}

void remote_segments_destroy(struct remote_segments *all) {
    if (!all) return;
    remote_segments_reset(all, 0);
    hashmap_free(&all->partitions);
    mutex_destroy(&all->lock);
    vec_free(&all->missed);
    free(all->loaded);
    free(all);
}

static struct tiered_partition *get(struct remote_segments *all, const struct uuid *topic_id, int32_t index) {
    struct partition_id id = {*topic_id, index};
    return hashmap_get(&all->partitions, &id, sizeof id);
}

static bool is_loaded(const struct remote_segments *all, const struct uuid *topic_id, int32_t index) {
    return all->shards && all->loaded[remote_metadata_partition(topic_id, index, all->shards)];
}

/* Takes the lock, also if it fails. */
static int enter(struct remote_segments *all, const struct uuid *topic_id, int32_t index,
                 const struct tiered_partition **p) {
    mutex_lock(&all->lock);
    if (!is_loaded(all, topic_id, index)) return OE_AGAIN;
    *p = get(all, topic_id, index);
    return *p ? 0 : OE_NOTFOUND;
}

/* ---- a segment and a lineage ---- */

/* The epoch of an offset; its number is -1 below the first. *end is where the next one begins. */
static struct remote_epoch epoch_at(const struct remote_epoch *epochs, int count, int64_t offset,
                                    int64_t *end) {
    int begun = lower_bound(i, count, epochs[i].offset <= offset);
    *end = begun < count ? epochs[begun].offset : INT64_MAX;
    return begun ? epochs[begun - 1] : (struct remote_epoch){.epoch = -1};
}

/* Up to where the segment has the log's records, from the offset on. A log that had to rebuild its epochs
 * knows none below its local start, and there any earlier epoch fits. */
static int64_t agrees_until(const struct entry *e, const struct lineage *log, int64_t offset) {
    int64_t end = lower(e->last + 1, log->end);

    while (offset < end) {
        int64_t ours_end, its_end;
        struct remote_epoch ours = epoch_at(log->at, log->n, offset, &ours_end);
        struct remote_epoch its = epoch_at(e->epochs, e->epochs_n, offset, &its_end);
        bool fits = ours.epoch >= 0 ? its.epoch == ours.epoch : !log->n || its.epoch <= log->at[0].epoch;
        if (!fits || tags_contradict(ours.tag, its.tag)) break;
        offset = lower(end, lower(ours_end, its_end));
    }
    return offset;
}

static int32_t last_epoch(const struct entry *e) { return e->epochs[e->epochs_n - 1].epoch; }

/* Have two histories used the offset, in the same epoch? */
static bool are_rivals(const struct entry *a, const struct entry *b, int64_t offset) {
    int64_t end;
    struct remote_epoch in_a = epoch_at(a->epochs, a->epochs_n, offset, &end);
    struct remote_epoch in_b = epoch_at(b->epochs, b->epochs_n, offset, &end);
    return in_a.epoch == in_b.epoch && tags_contradict(in_a.tag, in_b.tag);
}

/* The finished segment that has most of the log from the offset on; NULL: none has the offset. */
static const struct entry *find(const struct tiered_partition *p, const struct lineage *log, int64_t offset,
                                int64_t *valid_to) {
    const struct entry *best = NULL;
    bool guessing = !log->n || offset < log->at[0].offset; /* then the latest leader is right */
    *valid_to = offset;

    int begun = lower_bound(i, p->entries.n, p->entries.at[i]->start <= offset);
    while (begun-- > 0 && offset - p->entries.at[begun]->start < p->longest) {
        const struct entry *e = p->entries.at[begun];
        int64_t until = e->state == REMOTE_COPY_FINISHED ? agrees_until(e, log, offset) : offset;
        if (until == offset) continue;

        /* Rivals both fit only if the log has no tag there, as with a new replica. A history that was given
         * up lists no more segments, so the later one is the leader's. */
        bool is_better = until > *valid_to;
        if (best && are_rivals(e, best, offset))
            is_better = e->number > best->number;
        else if (best && guessing && last_epoch(e) != last_epoch(best))
            is_better = last_epoch(e) > last_epoch(best);
        if (!is_better) continue;

        best = e;
        *valid_to = until;
    }
    return best;
}

static void copy_out(const struct tiered_partition *p, const struct entry *e, int64_t valid_to,
                     struct remote_found *found) {
    *found = (struct remote_found){.id = e->id,
                                   .start_offset = e->start,
                                   .end_offset = e->last,
                                   .valid_to = valid_to,
                                   .max_timestamp = e->max_timestamp,
                                   .size = e->size,
                                   .last_epoch = last_epoch(e),
                                   .last_tag = e->epochs[e->epochs_n - 1].tag,
                                   .no_aborts = e->no_aborts,
                                   .state = e->state};
    remote_key(&(struct remote_segment){.topic = p->topic,
                                        .topic_id = p->id.topic_id,
                                        .partition = p->id.index,
                                        .id = e->id,
                                        .start_offset = e->start,
                                        .key = e->key},
               found->key);
}

/* ---- for readers ---- */

bool remote_segments_ready(struct remote_segments *all, const struct uuid *topic_id, int32_t partition) {
    mutex_lock(&all->lock);
    bool ready = is_loaded(all, topic_id, partition);
    mutex_unlock(&all->lock);
    return ready;
}

static void note_miss(struct remote_segments *all, const struct lineage *log) {
    vec_each (p, &all->missed)
        if (p->partition == log->partition && uuid_equal(&p->topic_id, &log->topic_id)) return;
    if (all->missed.n < MISSED_MAX)
        vec_push(&all->missed,
                 (struct remote_partition){.topic_id = log->topic_id, .partition = log->partition});
}

enum criterion { IN_EPOCH, ANY, LATE_ENOUGH, WITH_ABORTS };

static uint64_t hash_lineage(const struct lineage *log) {
    uint64_t hash = 0;
    for (int i = 0; i < log->n; i++) {
        const int64_t fields[] = {log->at[i].offset, log->at[i].epoch, (int64_t)log->at[i].tag};
        hash = hash_bytes(fields, sizeof fields, hash);
    }
    return hash;
}

/* Begins a search for aborts at the offset, or continues the last one. The caller extends the result. */
static struct without_aborts *resume_search(struct tiered_partition *p, const struct lineage *log,
                                            int64_t offset) {
    struct without_aborts *passed = &p->passed;
    uint64_t lineage = hash_lineage(log);
    if (passed->lineage != lineage || offset < passed->from || offset > passed->to || passed->to > log->end)
        *passed = (struct without_aborts){offset, offset, lineage};
    return passed;
}

static int walk(struct remote_segments *all, const struct lineage *log, int64_t offset,
                enum criterion criterion, int64_t timestamp, struct remote_found *found) {
    const struct tiered_partition *p;
    const struct entry *e = NULL;
    int64_t until;
    int err = enter(all, &log->topic_id, log->partition, &p);

    struct without_aborts *passed = NULL;
    if (!err && criterion == WITH_ABORTS)
        passed = resume_search(get(all, &log->topic_id, log->partition), log, offset);
    if (passed) offset = passed->to;

    for (; !err && (e = find(p, log, offset, &until)); offset = until) {
        bool is_passed = criterion == LATE_ENOUGH ? e->max_timestamp < timestamp
                                                  : criterion == WITH_ABORTS && e->no_aborts;
        if (!is_passed) break;
    }
    if (passed) passed->to = offset;

    if (e)
        copy_out(p, e, until, found);
    else
        found->valid_to = offset;
    if (!e && criterion == IN_EPOCH) note_miss(all, log);
    mutex_unlock(&all->lock);
    return err || e ? err : OE_NOTFOUND;
}

int remote_segments_find(struct remote_segments *all, const struct lineage *log, int64_t offset,
                         struct remote_found *found) {
    return walk(all, log, offset, ANY, 0, found);
}

int remote_segments_find_in_epoch(struct remote_segments *all, const struct uuid *topic_id, int32_t partition,
                                  int32_t epoch, int64_t offset, struct remote_found *found) {
    struct remote_epoch only = {0, epoch};
    struct lineage log = {
        .at = &only, .n = 1, .topic_id = *topic_id, .partition = partition, .end = INT64_MAX};
    if (epoch < 0) log.n = 0;
    return walk(all, &log, offset, IN_EPOCH, 0, found);
}

int remote_segments_find_time(struct remote_segments *all, const struct lineage *log, int64_t from,
                              int64_t timestamp, struct remote_found *found) {
    return walk(all, log, from, LATE_ENOUGH, timestamp, found);
}

int remote_segments_find_aborts(struct remote_segments *all, const struct lineage *log, int64_t from,
                                struct remote_found *found) {
    return walk(all, log, from, WITH_ABORTS, 0, found);
}

int remote_segments_last_copied(struct remote_segments *all, const struct lineage *log, int64_t *offset) {
    const struct tiered_partition *p;
    int64_t end = log->start;
    int err = enter(all, &log->topic_id, log->partition, &p);

    for (int i = err ? 0 : p->entries.n; i-- > 0 && end - p->entries.at[i]->start < p->longest;) {
        const struct entry *e = p->entries.at[i];
        int64_t from = e->start > log->start ? e->start : log->start;
        int64_t until = e->state == REMOTE_COPY_FINISHED ? agrees_until(e, log, from) : from;
        if (until > from && until > end) end = until;
    }

    mutex_unlock(&all->lock);
    *offset = end > log->start ? end - 1 : -1;
    return err || *offset >= 0 ? err : OE_NOTFOUND;
}

/* ---- for copying and deleting ---- */

int remote_segments_next(struct remote_segments *all, const struct lineage *log, int64_t from, int64_t *first,
                         struct remote_found *found) {
    const struct tiered_partition *p;
    const struct entry *e = NULL;
    int64_t until;
    int err = enter(all, &log->topic_id, log->partition, &p);

    *first = from;
    while (!err && !(e = find(p, log, *first, &until))) {
        int next = lower_bound(i, p->entries.n, p->entries.at[i]->start <= *first);
        if (next == p->entries.n)
            err = OE_NOTFOUND;
        else
            *first = p->entries.at[next]->start;
    }

    if (e) copy_out(p, e, until, found);
    mutex_unlock(&all->lock);
    return err;
}

/* p may be NULL. */
static struct entry *entry_of(const struct tiered_partition *p, const struct uuid *id) {
    return p ? hashmap_get(&p->by_id, id, sizeof *id) : NULL;
}

int64_t remote_segments_reach(struct remote_segments *all, const struct lineage *log, int64_t from) {
    const struct tiered_partition *p;
    int err = enter(all, &log->topic_id, log->partition, &p);
    while (!err && find(p, log, from, &from)) continue;
    mutex_unlock(&all->lock);
    return from;
}

int remote_segments_state(struct remote_segments *all, const struct uuid *topic_id, int32_t partition,
                          const struct uuid *id, enum remote_state *state) {
    mutex_lock(&all->lock);
    const struct entry *e = entry_of(get(all, topic_id, partition), id);
    if (e) *state = e->state;
    mutex_unlock(&all->lock);
    return e ? 0 : OE_NOTFOUND;
}

int64_t remote_segments_deleted_to(struct remote_segments *all, const struct uuid *topic_id,
                                   int32_t partition) {
    mutex_lock(&all->lock);
    const struct tiered_partition *p = get(all, topic_id, partition);
    int64_t offset = p ? p->deleted_to : 0;
    mutex_unlock(&all->lock);
    return offset;
}

bool remote_segments_held(struct remote_segments *all, const struct uuid *topic_id, int32_t partition) {
    mutex_lock(&all->lock);
    const struct tiered_partition *p = get(all, topic_id, partition);
    bool held = p && p->held;
    mutex_unlock(&all->lock);
    return held;
}

void remote_segments_sample(struct remote_segments *all, int most, struct remote_list *copied) {
    mutex_lock(&all->lock);
    hashmap_each (const struct tiered_partition, p, &all->partitions) {
        int last = p->entries.n - 1;
        while (last >= 0 && p->entries.at[last]->state != REMOTE_COPY_FINISHED) last--;
        if (last < 0 || most-- <= 0) continue;

        vec_reserve(copied, 1);
        copy_out(p, p->entries.at[last], p->entries.at[last]->start, &copied->at[copied->n++]);
    }
    mutex_unlock(&all->lock);
}

void remote_segments_from(struct remote_segments *all, const struct uuid *topic_id, int32_t partition,
                          int64_t offset, struct remote_list *segments) {
    const struct tiered_partition *p;
    int err = enter(all, topic_id, partition, &p);

    for (int i = 0; !err && i < p->entries.n; i++) {
        const struct entry *e = p->entries.at[i];
        if (e->last < offset) continue;
        vec_reserve(segments, 1);
        copy_out(p, e, e->start, &segments->at[segments->n++]);
    }
    mutex_unlock(&all->lock);
}

void remote_segments_take_missed(struct remote_segments *all, struct remote_partitions *partitions) {
    mutex_lock(&all->lock);
    *partitions = all->missed;
    all->missed = (struct remote_partitions){0};
    mutex_unlock(&all->lock);
}

/* A former leader may still finish its copy, and a replica may then delete its own segment because of that.
 * So an unfinished copy goes only when finished ones have all of its offsets. */
static bool is_obsolete(const struct tiered_partition *p, const struct entry *e, const struct lineage *log) {
    if (e->last < log->start || e->state == REMOTE_DELETE_STARTED) return true;
    if (e->state == REMOTE_COPY_FINISHED) return false;

    int64_t offset = e->start > log->start ? e->start : log->start;
    while (offset <= e->last)
        if (!find(p, log, offset, &offset)) return false;
    return true;
}

void remote_segments_survey(struct remote_segments *all, const struct lineage *log, int most,
                            struct remote_list *obsolete, struct remote_totals *totals) {
    const struct tiered_partition *p;
    int err = enter(all, &log->topic_id, log->partition, &p);

    *totals = (struct remote_totals){0};
    for (int i = 0; !err && i < p->entries.n; i++) {
        const struct entry *e = p->entries.at[i];
        totals->count++;
        if (e->state != REMOTE_COPY_STARTED) totals->bytes += e->size;
        if (!is_obsolete(p, e, log)) continue;

        totals->obsolete_bytes += e->size;
        if (totals->obsolete_count++ >= most) continue;
        vec_reserve(obsolete, 1);
        copy_out(p, e, e->start, &obsolete->at[obsolete->n++]);
    }
    mutex_unlock(&all->lock);
}

void remote_segments_partitions(struct remote_segments *all, struct remote_partitions *partitions) {
    mutex_lock(&all->lock);
    hashmap_each (const struct tiered_partition, p, &all->partitions) {
        if (!p->entries.n && !p->held) continue;

        struct remote_partition one = {.topic_id = p->id.topic_id, .partition = p->id.index};
        snprintf(one.topic, sizeof one.topic, "%s", p->topic);
        vec_push(partitions, one);
    }
    mutex_unlock(&all->lock);
}

/* ---- for the follower of the topic ---- */

static void free_entry(struct entry *e) {
    free(e->key);
    free(e);
}

/* Moves the entries back to the beginning of their memory, where the vec_ macros expect them. */
static void close_gap(struct tiered_partition *p) {
    if (!p->gone) return;

    p->entries.at =
        memmove(p->entries.at - p->gone, p->entries.at, (size_t)p->entries.n * sizeof(struct entry *));
    p->entries.cap += p->gone;
    p->gone = 0;
}

static void free_entries(struct tiered_partition *p) {
    close_gap(p);
    vec_each (e, &p->entries) free_entry(*e);
    vec_free(&p->entries);
    hashmap_free(&p->by_id);
}

/* Retention deletes the oldest, so the entries before it move, and not the many after it. */
static void remove_entry(struct tiered_partition *p, struct entry *e) {
    int index = lower_bound(i, p->entries.n, p->entries.at[i]->start < e->start);
    while (p->entries.at[index] != e) index++;
    memmove(p->entries.at + 1, p->entries.at, (size_t)index * sizeof(struct entry *));
    p->entries.at++;
    p->entries.n--;
    p->entries.cap--;
    p->gone++;

    hashmap_del(&p->by_id, &e->id, sizeof e->id);
    free_entry(e);
    ASSERT(p->by_id.count == (size_t)p->entries.n);
    if (!p->entries.n) free_entries(p);
}

static void remove_partition(struct remote_segments *all, struct tiered_partition *p) {
    hashmap_del(&all->partitions, &p->id, sizeof p->id);
    free_entries(p);
    free(p->topic);
    free(p);
}

/* shard -1: all of them. */
static void remove_partitions(struct remote_segments *all, int32_t shard) {
    VEC(struct tiered_partition *) gone = {0};
    hashmap_each (struct tiered_partition, p, &all->partitions)
        if (shard < 0 || remote_metadata_partition(&p->id.topic_id, p->id.index, all->shards) == shard)
            vec_push(&gone, p);

    vec_each (p, &gone) remove_partition(all, *p);
    vec_free(&gone);
}

void remote_segments_reset(struct remote_segments *all, int32_t shards) {
    mutex_lock(&all->lock);
    remove_partitions(all, -1);
    free(all->loaded);
    all->loaded = xcalloc((size_t)shards + 1, sizeof *all->loaded);
    all->shards = shards;
    mutex_unlock(&all->lock);
}

void remote_segments_unload(struct remote_segments *all, int32_t shard) {
    mutex_lock(&all->lock);
    ASSERT(shard >= 0 && shard < all->shards);
    all->loaded[shard] = false;
    remove_partitions(all, shard);
    mutex_unlock(&all->lock);
}

void remote_segments_set_loaded(struct remote_segments *all, int32_t shard) {
    mutex_lock(&all->lock);
    ASSERT(shard >= 0 && shard < all->shards);
    all->loaded[shard] = true;
    mutex_unlock(&all->lock);
}

static void add_entry(struct remote_segments *all, struct tiered_partition *p,
                      const struct remote_segment *s) {
    ASSERT(s->epochs_n > 0 && s->start_offset <= s->end_offset);
    if (!p) {
        p = xcalloc(1, sizeof *p);
        p->id = (struct partition_id){s->topic_id, s->partition};
        p->topic = xstrdup(s->topic);
        hashmap_init(&p->by_id, all->partitions.seed);
        hashmap_put(&all->partitions, &p->id, sizeof p->id, p);
    }

    struct entry *e = xmalloc(sizeof *e + (size_t)s->epochs_n * sizeof *e->epochs);
    *e = (struct entry){.id = s->id,
                        .start = s->start_offset,
                        .last = s->end_offset,
                        .max_timestamp = s->max_timestamp,
                        .number = p->listed++,
                        .key = s->key ? xstrdup(s->key) : NULL,
                        .size = s->size,
                        .epochs_n = s->epochs_n,
                        .no_aborts = s->no_aborts};
    memcpy(e->epochs, s->epochs, (size_t)s->epochs_n * sizeof *e->epochs);

    if (e->start < p->deleted_to) p->deleted_to = e->start; /* a mirror was truncated, and has grown again */
    if (e->last - e->start >= p->longest) p->longest = e->last - e->start + 1;

    if (p->entries.n == p->entries.cap) {
        close_gap(p);
        vec_reserve(&p->entries, p->entries.n / 2); /* so that the gap is seldom closed */
    }
    int place = lower_bound(i, p->entries.n, p->entries.at[i]->start <= e->start);
    vec_insert(&p->entries, place, e);
    hashmap_put(&p->by_id, &e->id, sizeof e->id, e);
}

static void change_state(struct tiered_partition *p, struct entry *e, const struct remote_segment *record) {
    if (record->state <= e->state) return;

    /* A segment that begins or ends to count may change what a search finds. */
    if (e->start < p->passed.to && e->last >= p->passed.from) p->passed = (struct without_aborts){0};

    if (record->state != REMOTE_DELETE_FINISHED) {
        if (e->state == REMOTE_COPY_FINISHED && e->last >= p->deleted_to) p->deleted_to = e->last + 1;
        e->state = record->state;
        if (record->key && !e->key) e->key = xstrdup(record->key);
    } else if (e->state == REMOTE_DELETE_STARTED) {
        remove_entry(p, e);
    }
}

int remote_segments_apply(struct remote_segments *all, const struct remote_segment *record) {
    mutex_lock(&all->lock);
    struct tiered_partition *p = get(all, &record->topic_id, record->partition);
    struct entry *e = entry_of(p, &record->id);
    bool is_listed = e != NULL;

    if (is_listed)
        change_state(p, e, record);
    else if (record->state == REMOTE_COPY_STARTED)
        add_entry(all, p, record);
    else if (p && uuid_is_zero(&record->id))
        p->held = record->state == REMOTE_DELETE_STARTED;
    mutex_unlock(&all->lock);
    return !is_listed && record->state == REMOTE_COPY_FINISHED ? OE_NOTFOUND : 0;
}
