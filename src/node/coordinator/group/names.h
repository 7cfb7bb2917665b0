/* A sorted list of distinct names. Private to group/. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_NAMES_H
#define OTTLA_NODE_COORDINATOR_GROUP_NAMES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

struct arena;

struct names {
    struct kstr *list;
    int32_t n;
};

/* A sorted list, without duplicates, of n names, which must stay where they are. The list is in the arena;
 * false: no memory. */
bool names_sort(struct arena *a, const struct kstr *list, int32_t n, struct names *out);
/* A copy in one block, including the strings; `names` must be sorted. Free with names_free. */
struct names names_own(const struct names *names);
void names_free(struct names *names);
bool names_equal(const struct names *a, const struct names *b);
bool names_has(const struct names *names, struct kstr name);

#endif
