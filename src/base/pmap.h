/* A persistent map: a hash trie (32-way) of reference-counted objects, copied on write. Sharing a map costs
 * one reference. Changing a shared map copies only the path to the change; an unshared one is changed in
 * place. So a snapshot is free, the cost of a change does not grow with the map, and filling a new map is as
 * cheap as with an ordinary hash table.
 *
 * A value is an object that holds its own key and a reference count (struct pmap_kind says how to reach
 * both). The map owns one reference to each of its values. While a map does not change, any number of threads
 * may read it; a `struct pmap` variable itself has one owner. Iteration is in the order of the hashes. Aborts
 * without memory. */
#ifndef OTTLA_BASE_PMAP_H
#define OTTLA_BASE_PMAP_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct pmap_node;

struct pmap_kind {
    const void *(*key)(const void *value, size_t *len);
    void (*ref)(void *value);
    void (*unref)(void *value);
};

struct pmap {
    const struct pmap_kind *kind;
    struct pmap_node *root; /* NULL when empty */
    size_t count;
};

void pmap_init(struct pmap *m, const struct pmap_kind *kind);
/* Another map with the same values; m and the copy then change independently. Thread-safe against other
 * shares of the same nodes, not against a change of m. */
struct pmap pmap_share(const struct pmap *m);
void pmap_free(struct pmap *m);
/* The value (still the map's), or NULL. */
void *pmap_get(const struct pmap *m, const void *key, size_t len);
/* Adds the value or replaces that with the same key; the caller's reference becomes the map's. */
void pmap_put(struct pmap *m, void *value);
/* Removes; does nothing when the key is not there. */
void pmap_del(struct pmap *m, const void *key, size_t len);

enum { PMAP_DEPTH = 14 }; /* levels: 13 of hash bits, one of equal hashes */

struct pmap_iter {
    struct {
        const struct pmap_node *node;
        uint32_t at;
    } stack[PMAP_DEPTH];
    int depth;
};

/* struct pmap_iter it; pmap_iterate(&m, &it); while ((v = pmap_next(&it))) … ; the map must not change
 * meanwhile. */
void pmap_iterate(const struct pmap *m, struct pmap_iter *it);
void *pmap_next(struct pmap_iter *it);

/* Calls `changed` for each key whose value differs between `from` and `to` (NULL: none), in hash order. If
 * one map derives from the other, the cost is that of the changes, because shared nodes are skipped. Both
 * must be of one kind. */
void pmap_diff(const struct pmap *from, const struct pmap *to,
               void (*changed)(void *ctx, void *before, void *after), void *ctx);

/* A loop in which `T *item` is each value in turn. The outer loop runs once, to declare the iterator. */
#define pmap_each(T, item, m)                                                                                \
    for (struct pmap_iter item##_it, *item##_at = (pmap_iterate(m, &item##_it), &item##_it); item##_at;      \
         item##_at = NULL)                                                                                   \
        for (T * item; (item = pmap_next(item##_at));)

#endif
