/* The mean length of some kind of wait. Any threads note waits, and one takes the result from time to time.
 *
 * Only the first wait that ends in each WAIT_METER_SLOT_MS counts. So busy threads seldom write to the shared
 * memory, and a burst of quick waits cannot hide the long one before it. */
#ifndef OTTLA_BASE_METRICS_WAIT_METER_H
#define OTTLA_BASE_METRICS_WAIT_METER_H

#include <stdatomic.h>
#include <stdint.h>

enum { WAIT_METER_SLOT_MS = 16, WAIT_METER_COUNT_BITS = 20 };

/* All zeros at first. */
struct wait_meter {
    _Atomic int64_t next_ms; /* monotonic: waits that end earlier do not count */
    _Atomic uint64_t total;  /* their milliseconds, and in the lowest bits their number */
};

/* now_ms: monotonic. */
static inline void wait_meter_note(struct wait_meter *m, int64_t waited_ms, int64_t now_ms) {
    if (now_ms < atomic_load_explicit(&m->next_ms, memory_order_relaxed) || waited_ms < 0) return;

    atomic_store_explicit(&m->next_ms, now_ms + WAIT_METER_SLOT_MS, memory_order_relaxed);
    atomic_fetch_add_explicit(&m->total, (uint64_t)waited_ms << WAIT_METER_COUNT_BITS | 1,
                              memory_order_relaxed);
}

/* The mean in milliseconds since the last call, or -1 if no wait has ended. It is wrong after four hours of
 * waits without a call. */
static inline double wait_meter_take(struct wait_meter *m) {
    uint64_t total = atomic_exchange_explicit(&m->total, 0, memory_order_relaxed);
    uint64_t count = total & ((1u << WAIT_METER_COUNT_BITS) - 1), ms = total >> WAIT_METER_COUNT_BITS;
    return count ? (double)ms / (double)count : -1;
}

#endif
