/* Each partition is read into a table of its own, without a lock, which is then merged into the common
 * one.
 *
 * If the keys outgrow their memory, the topic is read in several passes. The hash puts each key into one of
 * SLICES slices, and a pass looks only at some of those. A pass that runs out of memory is repeated with half
 * as many. */
#include "services/sql/tables/latest.h"

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "services/sql/tables/decoder.h"
#include "services/sql/tables/reader.h"

enum {
    SHOWN_KEY_MAX = 512 << 20, /* bytes */
    FIRST_WINDOW = 1000,       /* offsets */
    SLICES = 64,
};

struct newest {
    int64_t offset, timestamp;
    int32_t partition, key_len;
    bool is_tombstone;
    uint8_t key[];
};

struct place {
    struct newest *newest; /* NULL: free */
    uint64_t hash;
};

/* A hash table with linear probing. Unlike base/hashmap.h it survives a lack of memory. */
struct keys {
    struct place *places;
    size_t count, cap; /* cap: 0 or a power of two */
};

struct partition {
    struct arena arena; /* holds its keys */
    int64_t *offsets;   /* the result */
    int64_t offsets_n;
    int64_t rows; /* counted before their offsets are added */
};

struct sql_latest {
    const struct sql_table *table;
    const struct sql_selection *selection;
    const atomic_bool *is_cancelled;
    _Atomic int64_t *done;
    uint64_t seed;
    int64_t memory_max;
    _Atomic int64_t memory;       /* bytes of keys, their tables, and offsets */
    struct partition *partitions; /* and one more for the transaction's rows */
    struct keys pending;          /* the keys of the transaction's rows */

    struct mutex lock; /* protects the fields below */
    struct cond changed;
    int first_slice, slices; /* the slices of the current pass; they change only between two passes */
    int begun, ended;        /* partitions in that pass */
    int64_t done_before;     /* that pass */
    struct keys keys;
    atomic_bool lacks_memory, has_failed;
    struct sql_error error;
};

/* ---- the table of keys ---- */

static struct place *find_place(const struct keys *keys, uint64_t hash, const uint8_t *key, int32_t len) {
    for (size_t at = hash;; at++) {
        struct place *place = &keys->places[at & (keys->cap - 1)];
        if (!place->newest) return place;
        if (place->hash == hash && place->newest->key_len == len &&
            !memcmp(place->newest->key, key, (size_t)len))
            return place;
    }
}

static void free_places(struct sql_latest *latest, struct keys *keys) {
    latest->memory -= (int64_t)(keys->cap * sizeof *keys->places);
    free(keys->places);
    *keys = (struct keys){0};
}

/* For `more` new keys. false: there is no memory. */
static bool make_room(struct sql_latest *latest, struct keys *keys, size_t more) {
    size_t cap = keys->cap ?: 16;
    while (3 * (keys->count + more) > 2 * cap) cap *= 2;
    if (cap == keys->cap) return true;

    struct keys larger = {NULL, keys->count, cap};
    int64_t bytes = (int64_t)(cap * sizeof *larger.places);
    if (atomic_fetch_add(&latest->memory, bytes) + bytes <= latest->memory_max)
        larger.places = calloc(cap, sizeof *larger.places);
    if (!larger.places) {
        free_places(latest, &larger);
        return false;
    }

    for (const struct place *old = keys->places; keys->cap && old < keys->places + keys->cap; old++)
        if (old->newest) *find_place(&larger, old->hash, old->newest->key, old->newest->key_len) = *old;

    free_places(latest, keys);
    *keys = larger;
    return true;
}

/* One pass over a partition, or over the transaction's rows. */
struct search {
    struct sql_latest *latest;
    int32_t partition;
    struct keys keys;
    struct sql_decoder *decoder; /* decodes the keys; NULL if they have no schema */
};

static struct newest *note_lack_of_memory(struct sql_latest *latest) {
    latest->lacks_memory = true;
    return NULL;
}

static struct newest *find_or_add_bytes(struct search *search, struct kstr key) {
    struct sql_latest *latest = search->latest;
    uint64_t hash = hash_bytes(key.s, (size_t)key.len, latest->seed);
    int slice = (int)(hash / (UINT64_MAX / SLICES + 1)); /* the low bits choose the place */
    if (slice < latest->first_slice || slice >= latest->first_slice + latest->slices) return NULL;

    if (!make_room(latest, &search->keys, 1)) return note_lack_of_memory(latest);
    struct place *place = find_place(&search->keys, hash, (const uint8_t *)key.s, key.len);
    if (place->newest) return place->newest;

    struct newest *newest =
        arena_alloc(&latest->partitions[search->partition].arena, sizeof *newest + (size_t)key.len);
    if (!newest || latest->memory > latest->memory_max) return note_lack_of_memory(latest);
    *newest = (struct newest){.offset = -1, .partition = search->partition, .key_len = key.len};
    memcpy(newest->key, key.s, (size_t)key.len);
    *place = (struct place){newest, hash};
    search->keys.count++;
    return newest;
}

/* The bytes of a key with a schema have the id of its version, so such keys are told apart as they are shown.
 * A new key has the offset -1. NULL: the key belongs to another pass, or lacks_memory has been set. */
static struct newest *find_or_add(struct search *search, const struct record *record) {
    struct kstr key = {(const char *)record->key, record->key_len};
    if (!search->decoder) return find_or_add_bytes(search, key);

    uint64_t memory[128];
    struct arena scratch;
    arena_init_with(&scratch, memory, sizeof memory, SHOWN_KEY_MAX);
    struct newest *newest = NULL;
    if (sql_decoder_show_key(search->decoder, record, &scratch, &key))
        newest = find_or_add_bytes(search, key.len > 0 ? key : KSTR(""));
    else
        note_lack_of_memory(search->latest);
    arena_free(&scratch);
    return newest;
}

/* Leaves the result in the common table, and in `other` what is to be freed. false: there is no memory. */
static bool merge_keys(struct sql_latest *latest, struct keys *other) {
    struct keys *keys = &latest->keys;
    if (other->count > keys->count) {
        struct keys smaller = *keys;
        *keys = *other;
        *other = smaller;
    }
    if (!make_room(latest, keys, other->count)) return false;

    for (size_t i = 0; i < other->cap; i++) {
        struct newest *theirs = other->places[i].newest;
        if (!theirs) continue;

        struct place *place = find_place(keys, other->places[i].hash, theirs->key, theirs->key_len);
        const struct newest *ours = place->newest;
        if (!ours) keys->count++;
        if (!ours || sql_is_newer(theirs->timestamp, theirs->partition, ours->timestamp, ours->partition))
            *place = other->places[i];
    }
    return true;
}

/* ---- its life ---- */

struct sql_latest *sql_latest_create(const struct sql_table *table, const struct sql_selection *selection,
                                     const struct sql_scan_request *request, _Atomic int64_t *done) {
    struct sql_latest *latest = xcalloc(1, sizeof *latest);
    *latest = (struct sql_latest){table, selection, request->context->is_cancelled, done, clock_entropy()};
    latest->memory_max = request->key_bytes ?: INT64_MAX;
    latest->slices = SLICES;
    mutex_init(&latest->lock);
    cond_init(&latest->changed);

    latest->partitions = xcalloc((size_t)table->topic->partitions_n + 1, sizeof *latest->partitions);
    for (int i = 0; i <= table->topic->partitions_n; i++) {
        arena_init(&latest->partitions[i].arena, (size_t)latest->memory_max);
        latest->partitions[i].arena.meter = &latest->memory;
    }
    return latest;
}

static void free_keys(struct sql_latest *latest) {
    for (int i = 0; i < latest->table->topic->partitions_n; i++) arena_reset(&latest->partitions[i].arena);
    free_places(latest, &latest->keys);
}

void sql_latest_destroy(struct sql_latest *latest) {
    if (!latest) return;

    free_places(latest, &latest->keys);
    free_places(latest, &latest->pending);
    for (int i = 0; i <= latest->table->topic->partitions_n; i++) {
        arena_free(&latest->partitions[i].arena);
        free(latest->partitions[i].offsets);
    }
    free(latest->partitions);
    cond_destroy(&latest->changed);
    mutex_destroy(&latest->lock);
    free(latest);
}

static int fail_too_many_keys(const struct sql_latest *latest, struct sql_error *error) {
    sql_fail_memory(error);
    sql_add_detail(error, "The keys of topic \"%s\" do not fit.", latest->table->topic->name);
    return sql_add_hint(error,
                        "Name the keys in WHERE, or raise ottla.sql.memory.bytes (--memory for ottla sql).");
}

/* *out is NULL if keys have no schema. */
static int create_key_decoder(const struct sql_latest *latest, struct sql_decoder **out,
                              struct sql_error *error) {
    *out = NULL;
    if (!latest->table->layout->key.schema) return 0;

    *out = sql_decoder_create(latest->table, NULL, 0);
    return *out ? 0 : sql_fail_memory(error);
}

int sql_latest_filter_pending(struct sql_latest *latest, const struct sql_pending_row **rows, int *n,
                              struct sql_error *error) {
    struct search search = {latest, latest->table->topic->partitions_n};
    int first_kept = *n, err = create_key_decoder(latest, &search.decoder, error);

    for (int i = *n; !err && i--;) {
        const struct sql_pending_row *row = rows[i];
        if (!row->record.key) continue;
        struct newest *newest = find_or_add(&search, &row->record);
        if (!newest) {
            err = fail_too_many_keys(latest, error);
            break;
        }

        if (newest->offset < 0 && row->record.value) rows[--first_kept] = row;
        newest->offset = INT64_MAX;
    }
    sql_decoder_destroy(search.decoder);
    latest->pending = search.keys;

    *n -= first_kept;
    memmove(rows, rows + first_kept, (size_t)*n * sizeof(struct sql_pending_row *));
    return err;
}

/* ---- searching ---- */

/* The reader need keep no record. */
static bool note_record(void *context, const struct record *record) {
    struct search *search = context;
    struct sql_latest *latest = search->latest;
    if (!record->key || latest->lacks_memory) return false;
    if (latest->selection->keys && !sql_selection_has(latest->selection, record)) return false;

    struct newest *newest = find_or_add(search, record);
    if (newest && record->offset > newest->offset) {
        newest->offset = record->offset;
        newest->timestamp = record->timestamp;
        newest->is_tombstone = !record->value;
    }
    return false;
}

/* A search for some keys goes from the end, and stops when it has found them all. */
static int search_partition(struct search *search, struct sql_error *error) {
    struct sql_latest *latest = search->latest;
    const struct sql_selection *selection = latest->selection;
    struct sql_ranges ranges = {0};
    vec_each (range, &selection->ranges[search->partition]) vec_push(&ranges, *range);

    struct sql_reader reader = {latest->table->cluster, latest->table->topic, search->partition,
                                latest->is_cancelled,   .wants = note_record, .context = search};
    int64_t span = selection->keys ? FIRST_WINDOW : INT64_MAX;
    int err = create_key_decoder(latest, &search->decoder, error);

    while (!err && !latest->has_failed && !latest->lacks_memory) {
        if (reader.next >= reader.to) {
            if (!ranges.n || (selection->keys && search->keys.count == (size_t)selection->keys_n)) break;
            struct sql_range window = sql_ranges_take_last(&ranges, span);
            reader.next = window.from;
            reader.to = window.to;
            if (span < INT32_MAX) span *= 4;
        }

        int64_t from = reader.next;
        err = sql_reader_fetch(&reader, error);
        *latest->done += (reader.next - from) * latest->slices / SLICES;
    }
    vec_free(&ranges);
    sql_reader_free(&reader);
    sql_decoder_destroy(search->decoder);
    return err;
}

/* Does the place have a stored record that is a row? */
static bool has_row(const struct sql_latest *latest, const struct place *place) {
    const struct newest *newest = place->newest;
    if (!newest || newest->is_tombstone) return false;
    return !latest->pending.count ||
           !find_place(&latest->pending, place->hash, newest->key, newest->key_len)->newest;
}

/* Adds the common table's rows to each partition's offsets. false: there is no memory. */
static bool collect_offsets(struct sql_latest *latest) {
    const struct keys *keys = &latest->keys;
    for (size_t i = 0; i < keys->cap; i++)
        if (has_row(latest, &keys->places[i])) latest->partitions[keys->places[i].newest->partition].rows++;

    for (int i = 0; i < latest->table->topic->partitions_n; i++) {
        struct partition *partition = &latest->partitions[i];
        int64_t *offsets = realloc(partition->offsets, ((size_t)partition->rows + 1) * sizeof *offsets);
        if (!offsets) return false;
        partition->offsets = offsets;
        latest->memory += (partition->rows - partition->offsets_n) * (int64_t)sizeof *offsets;
    }

    for (size_t i = 0; i < keys->cap; i++) {
        if (!has_row(latest, &keys->places[i])) continue;
        struct partition *partition = &latest->partitions[keys->places[i].newest->partition];
        partition->offsets[partition->offsets_n++] = keys->places[i].newest->offset;
    }
    return true;
}

/* With the lock, when all partitions have been read. Prepares the next pass. */
static int end_pass(struct sql_latest *latest, struct sql_error *error) {
    if (latest->lacks_memory) {
        if (latest->slices == 1) return fail_too_many_keys(latest, error);
        latest->slices /= 2;
        *latest->done = latest->done_before;
    } else {
        if (!collect_offsets(latest)) return fail_too_many_keys(latest, error);
        latest->first_slice += latest->slices;
        latest->done_before = *latest->done;
    }
    ASSERT(latest->first_slice <= SLICES && latest->first_slice % latest->slices == 0);

    free_keys(latest);
    latest->lacks_memory = false;
    latest->begun = latest->ended = 0;
    return 0;
}

/* With the lock, which it lets go meanwhile. */
static void search_next_partition(struct sql_latest *latest) {
    struct search search = {latest, latest->begun++};
    struct sql_error error;
    mutex_unlock(&latest->lock);
    int err = search_partition(&search, &error);
    mutex_lock(&latest->lock);

    bool is_sound = !err && !latest->has_failed;
    if (is_sound && !latest->lacks_memory && !merge_keys(latest, &search.keys)) latest->lacks_memory = true;
    free_places(latest, &search.keys);
    if (++latest->ended == latest->table->topic->partitions_n && is_sound) err = end_pass(latest, &error);

    if (err && !latest->has_failed) {
        latest->error = error;
        latest->has_failed = true;
    }
    cond_broadcast(&latest->changed);
}

int sql_latest_search(struct sql_latest *latest, int32_t partition, const int64_t **offsets, int64_t *n,
                      struct sql_error *error) {
    int partitions_n = latest->table->topic->partitions_n;
    mutex_lock(&latest->lock);
    while (!latest->has_failed && latest->first_slice < SLICES) {
        if (latest->begun < partitions_n)
            search_next_partition(latest);
        else
            cond_wait(&latest->changed, &latest->lock);
    }

    bool has_failed = latest->has_failed;
    if (has_failed) *error = latest->error;
    mutex_unlock(&latest->lock);
    if (has_failed) return OE_INVALID;

    struct partition *found = &latest->partitions[partition];
    sort_values(found->offsets, found->offsets_n);
    *offsets = found->offsets;
    *n = found->offsets_n;
    return 0;
}
