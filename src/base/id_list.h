/* Short lists of ids, such as a partition's replicas or its ISR, as messages and images hold them: a pointer
 * and a count. A count below 1 is an empty list. Pure. */
#ifndef OTTLA_BASE_ID_LIST_H
#define OTTLA_BASE_ID_LIST_H

#include <stdbool.h>
#include <stdint.h>

/* The first place of the id; -1: it is not in the list. */
static inline int32_t id_list_find(const int32_t *ids, int32_t n, int32_t id) {
    for (int32_t i = 0; i < n; i++)
        if (ids[i] == id) return i;
    return -1;
}

static inline bool id_list_has(const int32_t *ids, int32_t n, int32_t id) {
    return id_list_find(ids, n, id) >= 0;
}

#endif
