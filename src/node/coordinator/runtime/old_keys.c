/* See old_keys.h. A key is old if decoding and encoding it gives other bytes. */
#include "node/coordinator/runtime/old_keys.h"

#include <stdlib.h>

#include "base/charset.h"
#include "base/mem.h"
#include "kafka/wire/message.h"

enum { TYPE_BYTES = 2, KEY_INLINE = 512, KEY_MEMORY = 1 << 20 };

struct old_key {
    struct old_key *next; /* another one with the same repaired key */
    struct kbytes old;
    uint8_t bytes[]; /* the repaired key, then the old one */
};

static bool same_bytes(struct kbytes a, struct kbytes b) {
    return a.len == b.len && !memcmp(a.p, b.p, (size_t)a.len);
}

static struct old_key *find_old_keys(const struct old_keys *keys, struct kbytes repaired) {
    return hashmap_get(&keys->by_repaired, repaired.p, (size_t)repaired.len);
}

static void remember(struct old_keys *keys, struct kbytes repaired, struct kbytes old) {
    struct old_key *first = find_old_keys(keys, repaired);
    for (const struct old_key *k = first; k; k = k->next)
        if (same_bytes(k->old, old)) return;

    struct old_key *k = xcalloc(1, sizeof *k + (size_t)repaired.len + (size_t)old.len);
    memcpy(k->bytes, repaired.p, (size_t)repaired.len);
    k->old = (struct kbytes){memcpy(k->bytes + repaired.len, old.p, (size_t)old.len), old.len};

    if (first) {
        k->next = first->next;
        first->next = k;
    } else {
        hashmap_put(&keys->by_repaired, k->bytes, (size_t)repaired.len, k);
    }
}

/* Writes the key as this version would. False: it is of an unknown type, or does not decode. */
static bool write_repaired(const char *family, struct kbytes key, struct writer *w) {
    struct reader r = reader_of(key.p, (size_t)key.len);
    const struct message *m = message_of_record(family, MESSAGE_KEY, read_i16(&r));
    if (!m) return false;

    uint64_t memory[KEY_INLINE / sizeof(uint64_t)];
    struct arena arena;
    arena_init_with(&arena, memory, sizeof memory, KEY_MEMORY);
    void *fields = arena_alloc(&arena, m->shape->size);
    write_i16(w, m->type);
    bool written = fields && !m->decode(fields, &r, m->first, &arena) && !m->encode(fields, w, m->first);
    arena_free(&arena);
    return written;
}

void old_keys_note(struct old_keys *keys, const char *family, struct kbytes key) {
    if (key.len < TYPE_BYTES || charset_is_ascii(key.p, (size_t)key.len)) return;

    uint8_t memory[KEY_INLINE];
    struct writer w;
    writer_init_with(&w, memory, sizeof memory, KEY_MEMORY);
    if (write_repaired(family, key, &w)) {
        struct kbytes repaired = {w.buf, (int32_t)writer_len(&w)};
        if (!same_bytes(repaired, key)) remember(keys, repaired, key);
    }
    writer_free(&w);
}

/* The old keys that this record deletes. */
static const struct old_key *deleted_by(const struct old_keys *keys, const struct shard_record *record) {
    return record->value.len < 0 ? find_old_keys(keys, record->key) : NULL;
}

struct shard_record *old_keys_add_tombstones(const struct old_keys *keys, const struct shard_result *step,
                                             int32_t *n) {
    if (!keys->by_repaired.count) return NULL;

    size_t more = 0;
    for (int32_t i = 0; i < step->records_n; i++)
        for (const struct old_key *k = deleted_by(keys, &step->records[i]); k; k = k->next) more++;
    if (!more) return NULL;

    /* Each follows the tombstone that it repeats, so that replaying it changes nothing. */
    struct shard_record *all = xcalloc((size_t)step->records_n + more, sizeof *all);
    *n = 0;
    for (int32_t i = 0; i < step->records_n; i++) {
        all[(*n)++] = step->records[i];
        for (const struct old_key *k = deleted_by(keys, &step->records[i]); k; k = k->next)
            all[(*n)++] = (struct shard_record){.key = k->old, .value = KBYTES_NULL};
    }
    return all;
}

void old_keys_free(struct old_keys *keys) {
    hashmap_each (struct old_key, first, &keys->by_repaired) {
        for (struct old_key *k = first, *next; k; k = next) {
            next = k->next;
            free(k);
        }
    }
    hashmap_free(&keys->by_repaired);
    *keys = (struct old_keys){0};
}
