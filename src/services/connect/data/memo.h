/* Remembers what has been derived from a schema, a topic or a record. When it has grown large, it forgets
 * everything, so an entry is valid only until the next one is added. One owner. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_MEMO_H
#define OTTLA_SERVICES_CONNECT_DATA_MEMO_H

#include "base/arena.h"
#include "base/hashmap.h"

struct connect_memo {
    struct hashmap entries;
    struct arena arena;
};

void connect_memo_init(struct connect_memo *memo);
void connect_memo_free(struct connect_memo *memo);
void connect_memo_clear(struct connect_memo *memo);

/* NULL: there is none. */
static inline const void *connect_memo_get(const struct connect_memo *memo, const void *key, size_t key_len) {
    return hashmap_get(&memo->entries, key, key_len);
}
/* Copies the key, and returns `size` cleared bytes for the caller to fill. NULL: that is too much. */
void *connect_memo_add(struct connect_memo *memo, const void *key, size_t key_len, size_t size);

#endif
