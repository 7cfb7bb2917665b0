/* The keys of batches that a leader appends, kept as drafts until key_index_step writes them. This runs in
 * the path of Produce, so it only copies hashes. When memory is short, batches are passed over, and are read
 * from the segment later. */
#include <stdlib.h>

#include "node/storage/keys/key_internal.h"

enum { BATCH_KEYS_MOST = 1 << 18 };

static void count(struct key_index *k, size_t before, size_t now) {
    if (now != before) atomic_fetch_add(&k->memory->used, (int64_t)now - (int64_t)before);
}

uint32_t *key_notes_room(struct key_index *k, const uint8_t *batch, size_t len) {
    if (!k->memory || k->memory->used >= k->memory->most || len < BATCH_HEADER) return NULL;
    int32_t n = batch_count(batch);
    if (n <= 0 || n > BATCH_KEYS_MOST) return NULL;
    if (n <= k->hashes_cap) return k->hashes;
    uint32_t *more = realloc(k->hashes, (size_t)n * sizeof *more);
    if (!more) return NULL;
    count(k, (size_t)k->hashes_cap * sizeof *more, (size_t)n * sizeof *more);
    k->hashes_cap = n;
    k->hashes = more;
    return more;
}

void key_notes_add(struct log *l, const uint8_t *batch, uint32_t size, int32_t n) {
    struct key_index *k = l->keys;
    const struct segment *s = log_active(l);
    uint32_t position = s->size + l->open->queued_bytes;
    struct key_draft *d = k->last;
    bool goes_on = d && d->base == s->base && d->span.to == position && !key_draft_is_full(d);
    size_t before = goes_on ? key_draft_memory(d) : 0;
    if (!goes_on) {
        uint32_t like_the_last = d && key_draft_is_full(d) ? d->keys + d->keys / 16 : 0;
        d = key_draft_new(s->base, position, like_the_last);
    }
    if (key_draft_add(d, batch, size, k->hashes, n)) {
        if (!goes_on) key_draft_free(d);
        return;
    }
    count(k, before, key_draft_memory(d));
    if (goes_on) return;
    d->first_offset = l->open->next_offset;
    *(k->last ? &k->last->next : &k->first) = d;
    k->last = d;
}

struct key_draft *key_notes_take(struct key_index *k) {
    struct key_draft *d = k->first;
    if (!(k->first = d->next)) k->last = NULL;
    count(k, key_draft_memory(d), 0);
    return d;
}

void key_notes_clear(struct key_index *k) {
    while (k->first) key_draft_free(key_notes_take(k));
    count(k, (size_t)k->hashes_cap * sizeof *k->hashes, 0);
    free(k->hashes);
    k->hashes = NULL;
    k->hashes_cap = 0;
}
