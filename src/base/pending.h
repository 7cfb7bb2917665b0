/* How many parts of some work are not settled yet. The thread that settles the last one ends the work. */
#ifndef OTTLA_BASE_PENDING_H
#define OTTLA_BASE_PENDING_H

#include <stdatomic.h>
#include <stdbool.h>

/* True: it was the last one. */
static inline bool pending_settle(_Atomic int *pending) { return atomic_fetch_sub(pending, 1) == 1; }

/* Adds a part, so that the work does not end before the caller settles it. False: all parts have settled, and
 * the end is on its way. */
static inline bool pending_hold(_Atomic int *pending) {
    int n = atomic_load(pending);
    while (n && !atomic_compare_exchange_weak(pending, &n, n + 1))
        ;
    return n;
}

#endif
