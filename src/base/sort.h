/* Sorts arrays by up to three keys, and searches the sorted arrays. A key is a struct kstr, a pointer to a
 * C string, an int32_t or an int64_t: the items themselves, or their `member`. A count below 1 is an empty
 * array, which may be NULL. Pure. */
#ifndef OTTLA_BASE_SORT_H
#define OTTLA_BASE_SORT_H

#include <stddef.h>

#include "base/kstr.h"
#include "base/search.h"

#define sort_values(items, n) SORT(items, n, {SORT_TYPE(*(items))})
#define sort_by(items, n, member) SORT(items, n, SORT_KEY(items, member))
/* By `first`, and by `second` where that is equal. */
#define sort_by_two(items, n, first, second) SORT(items, n, SORT_KEY(items, first), SORT_KEY(items, second))
#define sort_by_three(items, n, first, second, third)                                                        \
    SORT(items, n, SORT_KEY(items, first), SORT_KEY(items, second), SORT_KEY(items, third))
/* The items point at the structs that have the member. */
#define sort_pointers_by(items, n, member)                                                                   \
    SORT(items, n, SORT_KEY(*(items), member, .is_behind_pointer = true))

/* A pointer to an item with that key, or NULL. The arguments are evaluated more than once. */
#define sorted_find_value(items, n, key) SORTED_FIND(items, n, SORT_ORDER((items)[at_], key))
#define sorted_find(items, n, member, key) SORTED_FIND(items, n, SORT_ORDER((items)[at_].member, key))
#define sorted_find_two(items, n, first, first_key, second, second_key)                                      \
    SORTED_FIND(items, n,                                                                                    \
                SORT_ORDER((items)[at_].first, first_key) ?: SORT_ORDER((items)[at_].second, second_key))

/* -1, 0 or 1, as a comparator returns it. */
static inline int compare_numbers(int64_t a, int64_t b) { return (a > b) - (a < b); }

/* ---- for these macros ---- */

struct sort_key {
    enum { SORT_NOTHING, SORT_KSTR, SORT_TEXT, SORT_INT32, SORT_INT64 } type;
    size_t offset;
    bool is_behind_pointer;
};

/* clang-format off */
/* Chooses by the key's address, so that an array of characters is not taken for a pointer. */
#define SORT_TYPE(key) \
    _Generic((const typeof(key) *)0, const struct kstr *: SORT_KSTR, char *const *: SORT_TEXT, \
             const char *const *: SORT_TEXT, const int32_t *: SORT_INT32, const int64_t *: SORT_INT64)
#define SORT_ORDER(key, wanted) \
    _Generic(key, struct kstr: kstr_compare, char *: strcmp, const char *: strcmp, int32_t: compare_numbers, \
             int64_t: compare_numbers)(key, wanted)
/* clang-format on */
#define SORT_KEY(items, member, ...)                                                                         \
    ((struct sort_key){SORT_TYPE((items)->member), offsetof(typeof(*(items)), member), __VA_ARGS__})
#define SORT(items, n, ...)                                                                                  \
    sort_items(items, (int64_t)(n), sizeof *(items), (struct sort_key[]){__VA_ARGS__, {0}})
#define SORTED_FIND(items, n, order)                                                                         \
    ({                                                                                                       \
        int64_t index_ = binary_search(at_, (int64_t)(n), order);                                            \
        index_ < 0 ? NULL : &(items)[index_];                                                                \
    })

/* keys: ended by SORT_NOTHING. */
void sort_items(void *items, int64_t n, size_t size, struct sort_key *keys);

#endif
