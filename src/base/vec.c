#include "base/vec.h"

#include <limits.h>

#include "base/mem.h"

void *vec_grow(void *items, int *cap, size_t wanted, size_t item_size) {
    ASSERT(wanted <= INT_MAX);

    /* No minimum: a node has vectors of one item for each of its 100,000 partitions. */
    size_t doubled = (size_t)*cap * 2;
    *cap = (int)(doubled > wanted && doubled <= INT_MAX ? doubled : wanted);
    return xrealloc(items, (size_t)*cap * item_size);
}
