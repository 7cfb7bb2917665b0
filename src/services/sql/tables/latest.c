/* Each partition is read into a table of its own, without a lock, which is then merged into the common
 * one. */
#include "services/sql/tables/latest.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/sql/tables/decoder.h"
#include "services/sql/tables/reader.h"

enum {
    KEYS_MEMORY_MAX = 1 << 30, /* bytes, for all partitions */
    SHOWN_KEY_MAX = 512 << 20, /* bytes */
    FIRST_WINDOW = 1000,       /* offsets */
    PENDING = INT32_MAX,       /* as a partition */
};

struct newest {
    int64_t offset;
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
    struct arena arena; /* of its keys */
    int64_t *offsets;   /* the result */
    int64_t offsets_n;
};

struct sql_latest {
    const struct sql_table *table;
    struct sql_selection *selection;
    const atomic_bool *is_cancelled;
    _Atomic int64_t *done;
    uint64_t seed;
    _Atomic int64_t memory;
    struct partition *partitions; /* and one more for the transaction's rows */

    struct mutex lock; /* of the rest */
    struct cond changed;
    int begun, ended; /* partitions */
    struct keys keys;
    atomic_bool has_failed;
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

/* For `more` new keys. false: there is no memory. */
static bool make_room(struct keys *keys, size_t more) {
    size_t cap = keys->cap ?: 16;
    while (3 * (keys->count + more) > 2 * cap) cap *= 2;
    if (cap == keys->cap) return true;

    struct keys larger = {calloc(cap, sizeof *larger.places), keys->count, cap};
    if (!larger.places) return false;
    for (const struct place *old = keys->places; keys->cap && old < keys->places + keys->cap; old++)
        if (old->newest) *find_place(&larger, old->hash, old->newest->key, old->newest->key_len) = *old;

    free(keys->places);
    *keys = larger;
    return true;
}

static struct newest *find_or_add_bytes(struct keys *keys, uint64_t seed, struct kstr key,
                                        struct arena *arena) {
    if (!make_room(keys, 1)) return NULL;

    uint64_t hash = hash_bytes(key.s, (size_t)key.len, seed);
    struct place *place = find_place(keys, hash, (const uint8_t *)key.s, key.len);
    if (place->newest) return place->newest;

    struct newest *newest = arena_alloc(arena, sizeof *newest + (size_t)key.len);
    if (!newest) return NULL;
    *newest = (struct newest){.offset = -1, .key_len = key.len};
    memcpy(newest->key, key.s, (size_t)key.len);
    *place = (struct place){newest, hash};
    keys->count++;
    return newest;
}

/* The bytes of a key with a schema have the id of its version, so such keys are told apart as they are shown.
 * decoder: NULL without a schema. Returns NULL if there is no memory. A new key has the offset -1. */
static struct newest *find_or_add(struct keys *keys, uint64_t seed, struct sql_decoder *decoder,
                                  const struct record *record, struct arena *arena) {
    struct kstr key = {(const char *)record->key, record->key_len};
    if (!decoder) return find_or_add_bytes(keys, seed, key, arena);

    uint64_t memory[128];
    struct arena scratch;
    arena_init_with(&scratch, memory, sizeof memory, SHOWN_KEY_MAX);
    struct newest *newest = NULL;
    if (sql_decoder_show_key(decoder, record, &scratch, &key))
        newest = find_or_add_bytes(keys, seed, key.len > 0 ? key : KSTR(""), arena);
    arena_free(&scratch);
    return newest;
}

/* Leaves the result in `keys`, and in `other` what is to be freed. false: there is no memory. */
static bool merge_keys(struct keys *keys, struct keys *other) {
    if (other->count > keys->count) {
        struct keys smaller = *keys;
        *keys = *other;
        *other = smaller;
    }
    if (!make_room(keys, other->count)) return false;

    for (size_t i = 0; i < other->cap; i++) {
        struct newest *theirs = other->places[i].newest;
        if (!theirs) continue;

        struct place *place = find_place(keys, other->places[i].hash, theirs->key, theirs->key_len);
        const struct newest *ours = place->newest;
        if (!ours) keys->count++;
        if (!ours || theirs->offset > ours->offset ||
            (theirs->offset == ours->offset && theirs->partition > ours->partition))
            *place = other->places[i];
    }
    return true;
}

/* ---- its life ---- */

struct sql_latest *sql_latest_create(const struct sql_table *table, struct sql_selection *selection,
                                     const atomic_bool *is_cancelled, _Atomic int64_t *done) {
    struct sql_latest *latest = xcalloc(1, sizeof *latest);
    *latest = (struct sql_latest){table, selection, is_cancelled, done, clock_entropy()};
    mutex_init(&latest->lock);
    cond_init(&latest->changed);

    latest->partitions = xcalloc((size_t)table->topic->partitions_n + 1, sizeof *latest->partitions);
    for (int i = 0; i <= table->topic->partitions_n; i++) {
        arena_init(&latest->partitions[i].arena, KEYS_MEMORY_MAX);
        latest->partitions[i].arena.meter = &latest->memory;
    }
    return latest;
}

static void free_keys(struct sql_latest *latest) {
    for (int i = 0; i <= latest->table->topic->partitions_n; i++) arena_free(&latest->partitions[i].arena);
    free(latest->keys.places);
    latest->keys = (struct keys){0};
}

void sql_latest_destroy(struct sql_latest *latest) {
    if (!latest) return;

    free_keys(latest);
    for (int i = 0; i < latest->table->topic->partitions_n; i++) free(latest->partitions[i].offsets);
    free(latest->partitions);
    cond_destroy(&latest->changed);
    mutex_destroy(&latest->lock);
    free(latest);
}

static int fail_too_many_keys(const struct sql_latest *latest, struct sql_error *error) {
    sql_fail_memory(error);
    return sql_add_detail(error, "The keys of topic \"%s\" do not fit.", latest->table->topic->name);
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
    struct arena *arena = &latest->partitions[latest->table->topic->partitions_n].arena;
    struct sql_decoder *decoder;
    int first_kept = *n, err = create_key_decoder(latest, &decoder, error);

    for (int i = *n; !err && i--;) {
        const struct sql_pending_row *row = rows[i];
        if (!row->record.key) continue;
        struct newest *newest = find_or_add(&latest->keys, latest->seed, decoder, &row->record, arena);
        if (!newest) {
            err = fail_too_many_keys(latest, error);
            break;
        }

        if (newest->offset < 0 && row->record.value) rows[--first_kept] = row;
        newest->offset = INT64_MAX;
        newest->partition = PENDING;
    }
    sql_decoder_destroy(decoder);

    *n -= first_kept;
    memmove(rows, rows + first_kept, (size_t)*n * sizeof(struct sql_pending_row *));
    return err;
}

/* ---- searching ---- */

struct search {
    struct sql_latest *latest;
    int32_t partition;
    struct keys keys;
    struct sql_decoder *decoder; /* of the keys, or NULL */
    bool lacks_memory;
};

/* The reader need keep no record. */
static bool note_record(void *context, const struct record *record) {
    struct search *search = context;
    struct sql_latest *latest = search->latest;
    if (!record->key || search->lacks_memory) return false;
    if (latest->selection->keys && !sql_selection_has(latest->selection, record)) return false;

    struct newest *newest = find_or_add(&search->keys, latest->seed, search->decoder, record,
                                        &latest->partitions[search->partition].arena);
    search->lacks_memory = !newest;
    if (newest && record->offset > newest->offset) {
        newest->offset = record->offset;
        newest->partition = search->partition;
        newest->is_tombstone = !record->value;
    }
    return false;
}

/* A search for some keys goes from the end, and stops when it has found them all. */
static int search_partition(struct search *search, struct sql_error *error) {
    struct sql_latest *latest = search->latest;
    const struct sql_selection *selection = latest->selection;
    struct sql_ranges *ranges = &selection->ranges[search->partition];
    struct sql_reader reader = {latest->table->cluster, latest->table->topic, search->partition,
                                latest->is_cancelled,   .wants = note_record, .context = search};
    int64_t span = selection->keys ? FIRST_WINDOW : INT64_MAX;
    int err = create_key_decoder(latest, &search->decoder, error);

    while (!err && !latest->has_failed) {
        if (reader.next >= reader.to) {
            if (!ranges->n || (selection->keys && search->keys.count == (size_t)selection->keys_n)) break;
            struct sql_range window = sql_ranges_take_last(ranges, span);
            reader.next = window.from;
            reader.to = window.to;
            if (span < INT32_MAX) span *= 4;
        }

        int64_t from = reader.next;
        err = sql_reader_fetch(&reader, error);
        *latest->done += reader.next - from;
        if (!err && (search->lacks_memory || latest->memory > KEYS_MEMORY_MAX))
            err = fail_too_many_keys(latest, error);
    }
    sql_reader_free(&reader);
    sql_decoder_destroy(search->decoder);
    return err;
}

/* NULL: the place has no stored record that is a row. */
static struct partition *partition_of(const struct sql_latest *latest, const struct place *place) {
    const struct newest *newest = place->newest;
    if (!newest || newest->is_tombstone || newest->partition == PENDING) return NULL;
    return &latest->partitions[newest->partition];
}

/* Turns the common table into each partition's offsets. false: there is no memory. */
static bool collect_offsets(struct sql_latest *latest) {
    const struct keys *keys = &latest->keys;
    struct partition *partition;
    for (size_t i = 0; i < keys->cap; i++)
        if ((partition = partition_of(latest, &keys->places[i]))) partition->offsets_n++;

    for (int i = 0; i < latest->table->topic->partitions_n; i++) {
        partition = &latest->partitions[i];
        partition->offsets = calloc((size_t)partition->offsets_n + 1, sizeof *partition->offsets);
        if (!partition->offsets) return false;
        partition->offsets_n = 0;
    }

    for (size_t i = 0; i < keys->cap; i++)
        if ((partition = partition_of(latest, &keys->places[i])))
            partition->offsets[partition->offsets_n++] = keys->places[i].newest->offset;
    free_keys(latest);
    return true;
}

/* With the lock, which it lets go meanwhile. */
static void search_next_partition(struct sql_latest *latest) {
    struct search search = {latest, latest->begun++};
    struct sql_error error;
    mutex_unlock(&latest->lock);
    int err = search_partition(&search, &error);
    mutex_lock(&latest->lock);

    bool is_last = ++latest->ended == latest->table->topic->partitions_n;
    if (!err && !latest->has_failed &&
        (!merge_keys(&latest->keys, &search.keys) || (is_last && !collect_offsets(latest))))
        err = fail_too_many_keys(latest, &error);
    free(search.keys.places);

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
    while (!latest->has_failed && latest->begun < partitions_n) search_next_partition(latest);
    while (!latest->has_failed && latest->ended < partitions_n) cond_wait(&latest->changed, &latest->lock);

    bool has_failed = latest->has_failed;
    if (has_failed) *error = latest->error;
    mutex_unlock(&latest->lock);
    if (has_failed) return OE_INVALID;

    struct partition *found = &latest->partitions[partition];
    qsort(found->offsets, (size_t)found->offsets_n, sizeof *found->offsets, sql_compare_integers);
    *offsets = found->offsets;
    *n = found->offsets_n;
    return 0;
}
