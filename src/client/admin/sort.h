/* Sorts the arrays of responses, and arrays derived from them. A count below 1 is an empty array, which may
 * be NULL. Pure. */
#ifndef OTTLA_CLIENT_ADMIN_SORT_H
#define OTTLA_CLIENT_ADMIN_SORT_H

#include <stddef.h>

#include "base/kstr.h"

/* The sort key is a struct kstr, a C string, an int32_t or an int64_t: the items themselves, or their
 * `member`. */
#define sort_values(items, n)                                                                                \
    sort_items(items, n, sizeof *(items), (struct sort_key){SORT_TYPE(*(items)), 0}, (struct sort_key){0})
#define sort_by(items, n, member)                                                                            \
    sort_items(items, n, sizeof *(items), SORT_KEY(items, member), (struct sort_key){0})
/* By `first`, and by `second` where that is equal. */
#define sort_by_two(items, n, first, second)                                                                 \
    sort_items(items, n, sizeof *(items), SORT_KEY(items, first), SORT_KEY(items, second))

/* ---- for these macros ---- */

struct sort_key {
    enum { SORT_NOTHING, SORT_KSTR, SORT_TEXT, SORT_INT32, SORT_INT64 } type;
    size_t offset;
};

/* clang-format off */
#define SORT_TYPE(value) \
    _Generic(value, struct kstr: SORT_KSTR, char *: SORT_TEXT, const char *: SORT_TEXT, int32_t: SORT_INT32, \
             int64_t: SORT_INT64)
/* clang-format on */
#define SORT_KEY(items, member)                                                                              \
    ((struct sort_key){SORT_TYPE((items)->member), offsetof(typeof(*(items)), member)})

void sort_items(void *items, int64_t n, size_t size, struct sort_key first, struct sort_key second);

#endif
