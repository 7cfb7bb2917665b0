#include "services/connect/data/memo.h"

#include "base/io/clock.h"

enum { MEMO_ENOUGH = 8 << 20, MEMO_MAX = 80 << 20 }; /* bytes */

void connect_memo_init(struct connect_memo *memo) {
    hashmap_init(&memo->entries, clock_entropy());
    arena_init(&memo->arena, MEMO_MAX);
}

void connect_memo_free(struct connect_memo *memo) {
    hashmap_free(&memo->entries);
    arena_free(&memo->arena);
}

void connect_memo_clear(struct connect_memo *memo) {
    connect_memo_free(memo);
    connect_memo_init(memo);
}

void *connect_memo_add(struct connect_memo *memo, const void *key, size_t key_len, size_t size) {
    if (memo->arena.used > MEMO_ENOUGH) connect_memo_clear(memo);

    const void *own_key = arena_memdup(&memo->arena, key, key_len);
    void *entry = arena_calloc(&memo->arena, 1, size);
    if (!own_key || !entry) return NULL;

    hashmap_put(&memo->entries, own_key, key_len, entry);
    return entry;
}
