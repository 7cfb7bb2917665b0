#include "node/quota/pace.h"

#include <stdatomic.h>

/* FREE_US: as long as the reference's window remembers. */
enum { BURST_US = 1000000, FREE_US = 10000000 };

void pace_set(struct pace *p, int64_t rate) {
    if (atomic_exchange(&p->rate, rate) != rate) atomic_store(&p->spent_us, 0);
}

static int64_t latest(int64_t a, int64_t b) { return a > b ? a : b; }

/* most_us: how far ahead this may use up the rate. */
static void spend_bytes(struct pace *p, int64_t bytes, int64_t now_ms, int64_t most_us) {
    int64_t rate = atomic_load_explicit(&p->rate, memory_order_relaxed);
    if (rate == INT64_MAX || bytes <= 0) return;
    int64_t takes = (int64_t)((double)bytes * 1e6 / (double)(rate > 0 ? rate : 1));
    int64_t now = now_ms * 1000, before = atomic_load(&p->spent_us), after;
    do {
        after = latest(before, now - BURST_US) + takes;
        if (after > now + most_us) after = latest(before, now + most_us);
    } while (!atomic_compare_exchange_weak(&p->spent_us, &before, after));
}

void pace_take(struct pace *p, int64_t bytes, int64_t now_ms) {
    spend_bytes(p, bytes, now_ms, INT64_MAX / 2);
}

void pace_take_freely(struct pace *p, int64_t bytes, int64_t now_ms) {
    spend_bytes(p, bytes, now_ms, FREE_US);
}

int64_t pace_wait_ms(const struct pace *p, int64_t now_ms) {
    if (atomic_load_explicit(&p->rate, memory_order_relaxed) == INT64_MAX) return 0;
    int64_t left_us = atomic_load(&p->spent_us) - now_ms * 1000;
    return left_us > 0 ? (left_us + 999) / 1000 : 0;
}
