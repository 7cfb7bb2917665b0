/* A growable array of any type. {0} is an empty one:
 *
 *     VEC(struct marker) markers = {0};
 *     vec_push(&markers, marker);
 *     vec_each(m, &markers) write_marker(m);
 *     vec_free(&markers);
 *
 * Growing moves the items, and aborts without memory (mem.h): do not use it for what a client's bytes can
 * make as large as they like. The macros evaluate `v` more than once. One owner, one thread. */
#ifndef OTTLA_BASE_VEC_H
#define OTTLA_BASE_VEC_H

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

/* Two VEC(T) are different types. For one that functions pass around: struct markers { VEC_OF(T); }; */
#define VEC_OF(T)                                                                                            \
    T *at;                                                                                                   \
    int n, cap
#define VEC(T)                                                                                               \
    struct {                                                                                                 \
        VEC_OF(T);                                                                                           \
    }

/* Returns the items, with room for at least `wanted` of them; for vec_reserve. */
void *vec_grow(void *items, int *cap, size_t wanted, size_t item_size);

/* Makes room for `more` items after the last. */
#define vec_reserve(v, more)                                                                                 \
    do {                                                                                                     \
        size_t wanted_ = (size_t)(v)->n + (size_t)(more);                                                    \
        if (wanted_ > (size_t)(v)->cap) (v)->at = vec_grow((v)->at, &(v)->cap, wanted_, sizeof *(v)->at);    \
    } while (0)

/* Appends a value. It is read before the items move, so it may be one of them. */
#define vec_push(v, ...)                                                                                     \
    do {                                                                                                     \
        typeof(*(v)->at) pushed_ = (__VA_ARGS__);                                                            \
        vec_reserve(v, 1);                                                                                   \
        (v)->at[(v)->n++] = pushed_;                                                                         \
    } while (0)

/* Puts a value at an index from 0 to n, and moves the later items up. */
#define vec_insert(v, index, ...)                                                                            \
    do {                                                                                                     \
        typeof(*(v)->at) inserted_ = (__VA_ARGS__);                                                          \
        int place_ = (index);                                                                                \
        ASSERT(0 <= place_ && place_ <= (v)->n);                                                             \
        vec_reserve(v, 1);                                                                                   \
        memmove((v)->at + place_ + 1, (v)->at + place_, (size_t)((v)->n++ - place_) * sizeof *(v)->at);      \
        (v)->at[place_] = inserted_;                                                                         \
    } while (0)

/* Removes an item, and keeps the order of the others. */
#define vec_remove(v, index)                                                                                 \
    do {                                                                                                     \
        int place_ = (index);                                                                                \
        ASSERT(0 <= place_ && place_ < (v)->n);                                                              \
        memmove((v)->at + place_, (v)->at + place_ + 1, (size_t)(--(v)->n - place_) * sizeof *(v)->at);      \
    } while (0)

/* Removes an item in constant time: the last one takes its place. */
#define vec_swap_remove(v, index)                                                                            \
    do {                                                                                                     \
        int place_ = (index);                                                                                \
        ASSERT(0 <= place_ && place_ < (v)->n);                                                              \
        (v)->at[place_] = (v)->at[--(v)->n];                                                                 \
    } while (0)

/* A loop in which `item` points at each item in turn. Its body must not add or remove any. */
#define vec_each(item, v) for (typeof((v)->at) item = (v)->at; item && item < (v)->at + (v)->n; item++)

/* Frees the array, but nothing that its items point at. It is empty afterwards. */
#define vec_free(v)                                                                                          \
    do {                                                                                                     \
        free((v)->at);                                                                                       \
        (v)->at = NULL;                                                                                      \
        (v)->n = (v)->cap = 0;                                                                               \
    } while (0)

#endif
