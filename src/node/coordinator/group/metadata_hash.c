/* A group remembers its topics' metadata as a hash (KIP-1101) in its record. When the hash no longer matches,
 * the group gets a new epoch. The hash is computed as in the reference, so that a group keeps its epoch when
 * the coordinator moves: XXH3-64 over a topic's id, name, partitions and their racks, and over the topics'
 * hashes in order of names. Numbers are little-endian; a string is its UTF-16 units followed by their number
 * (hash4j). Source: Utils.computeTopicHash, computeGroupHash. */
#include <stdlib.h>

#define XXH_NO_INLINE_HINTS 1 /* GCC cannot obey them at -Og */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/sort.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/modern.h"

enum { FEW_REPLICAS = 8 };

static void put_number(XXH3_state_t *h, uint64_t v, size_t bytes) {
    uint8_t le[8];
    for (size_t i = 0; i < bytes; i++) le[i] = (uint8_t)(v >> (8 * i));
    XXH3_64bits_update(h, le, bytes);
}

static void put_uuid_half(XXH3_state_t *h, const uint8_t *half) {
    uint64_t v = 0;
    for (int i = 0; i < 8; i++) v = v << 8 | half[i];
    put_number(h, v, 8);
}

/* The next code point of UTF-8 that was checked when it was written; anything else counts as U+FFFD. */
static uint32_t next_code_point(const uint8_t **p, const uint8_t *end) {
    uint32_t c = *(*p)++;
    int more = c < 0x80 ? 0 : c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : c >= 0xc0 ? 1 : -1;
    if (more < 0 || end - *p < more) return 0xfffd;
    if (more) c &= 0x3fu >> more;
    for (; more; more--) c = c << 6 | (*(*p)++ & 0x3f);
    return c;
}

/* Returns how many UTF-16 units it has. */
static uint32_t put_units(XXH3_state_t *h, const char *s, size_t n) {
    const uint8_t *p = (const uint8_t *)s, *end = p + n;
    uint32_t units = 0;
    while (p < end) {
        uint32_t c = next_code_point(&p, end);
        units += 1 + (c >= 0x10000);
        if (!h) continue;
        if (c >= 0x10000) {
            put_number(h, 0xd800 + ((c - 0x10000) >> 10), 2);
            put_number(h, 0xdc00 + ((c - 0x10000) & 0x3ff), 2);
        } else {
            put_number(h, c, 2);
        }
    }
    return units;
}

static void put_text(XXH3_state_t *h, const char *s, size_t n) { put_number(h, put_units(h, s, n), 4); }

static void put_racks(XXH3_state_t *h, const struct image *image, const struct partition *p) {
    const char *few[FEW_REPLICAS], **racks = few;
    size_t n = 0;
    if (p->replicas_n > FEW_REPLICAS) racks = xcalloc((size_t)p->replicas_n, sizeof *racks);
    for (int32_t i = 0; i < p->replicas_n; i++) {
        const struct broker *b = image_broker(image, p->replicas[i]);
        if (b && b->rack) racks[n++] = b->rack;
    }
    sort_values(racks, n);
    for (size_t i = 0; i < n; i++) {
        put_number(h, put_units(NULL, racks[i], strlen(racks[i])), 4);
        put_text(h, racks[i], strlen(racks[i]));
    }
    if (racks != few) free(racks);
}

static uint64_t hash_topic(const struct image *image, const struct topic *t) {
    XXH3_state_t state, *h = &state;
    XXH3_64bits_reset(h);
    put_number(h, 0, 1); /* the version of this hash */
    put_uuid_half(h, t->id.b);
    put_uuid_half(h, t->id.b + 8);
    put_text(h, t->name, (size_t)t->name_len);
    put_number(h, (uint32_t)t->partitions_n, 4);
    for (int32_t i = 0; i < t->partitions_n; i++) {
        put_number(h, (uint32_t)i, 4);
        if (topic_partition(t, i)) put_racks(h, image, topic_partition(t, i));
    }
    return XXH3_64bits_digest(h);
}

uint64_t topic_hash(const struct image *image, const struct topic *t) {
    _Atomic uint64_t *known = (_Atomic uint64_t *)(uintptr_t)&t->hash;
    uint64_t hash = atomic_load_explicit(known, memory_order_relaxed);
    if (hash) return hash;
    hash = hash_topic(image, t);
    atomic_store_explicit(known, hash,
                          memory_order_relaxed); /* a concurrent caller computes the same value */
    return hash;
}

static int compare_names(const void *a, const void *b) {
    const struct topic *const *x = a, *const *y = b;
    return kstr_compare((struct kstr){(*x)->name, (*x)->name_len}, (struct kstr){(*y)->name, (*y)->name_len});
}

/* In order of names, each once. Most lists are that already. */
static size_t in_order(const struct topic **topics, size_t n) {
    size_t i = 1, kept = 0;
    while (i < n && compare_names(&topics[i - 1], &topics[i]) < 0) i++;
    if (i >= n) return n;
    qsort(topics, n, sizeof *topics, compare_names);
    for (i = 0; i < n; i++)
        if (!kept || topics[i] != topics[kept - 1]) topics[kept++] = topics[i];
    return kept;
}

int64_t metadata_hash_of(const struct image *image, const struct topic **topics, size_t n) {
    n = in_order(topics, n);
    uint8_t *all = xcalloc(n + 1, 8);
    for (size_t i = 0; i < n; i++) {
        uint64_t hash = topic_hash(image, topics[i]);
        for (int b = 0; b < 8; b++) all[i * 8 + (size_t)b] = (uint8_t)(hash >> (8 * b));
    }
    int64_t hash = n ? (int64_t)XXH3_64bits(all, n * 8) : 0;
    free(all);
    return hash;
}

int64_t metadata_hash(struct group_shard *s, const struct hashmap *topics) {
    const struct topic **known = xcalloc(topics->count + 1, sizeof *known);
    struct hashmap_entry *e;
    size_t n = 0;
    for (size_t i = 0; s->image && (e = hashmap_next(topics, &i));) {
        const struct subscription *wanted = e->value;
        const struct topic *t = image_topic_by_name(s->image, wanted->name.s, (size_t)wanted->name.len);
        if (t) known[n++] = t;
    }
    ASSERT(n <= topics->count);
    int64_t hash = metadata_hash_of(s->image, known, n);
    free(known);
    return hash;
}

enum { REFRESH_MS = INT32_MAX }; /* changes are announced; this catches any that were missed */

bool modern_metadata_expired(const struct group_shard *s, const struct modern *m) {
    return s->now.wall >= m->refresh_ms || m->epoch < m->refresh_epoch;
}

int64_t modern_metadata_hash(struct group_shard *s, const struct modern *m) {
    return modern_metadata_expired(s, m) ? metadata_hash(s, &m->topics) : m->metadata_hash;
}

void modern_metadata_checked(const struct group_shard *s, struct modern *m, int32_t epoch) {
    m->refresh_ms = s->now.wall + REFRESH_MS;
    m->refresh_epoch = epoch;
}
