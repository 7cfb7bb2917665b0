#include "base/io/clock.h"

#include <sys/random.h>
#include <errno.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>

#include "base/io/ahead.h"
#include "base/io/clock_correction.h"
#include "base/io/sim/sim.h"

static struct {
    _Atomic int64_t all, wall, skipped; /* ms */
    bool skips_pauses;
} moved;

static _Atomic int64_t correction_ms;

void clock_set_correction(int64_t ms) { atomic_store(&correction_ms, ms); }

int64_t clock_correction_ms(void) { return atomic_load_explicit(&correction_ms, memory_order_relaxed); }

int64_t clock_ahead_ms(void) { return atomic_load_explicit(&moved.all, memory_order_relaxed); }

int64_t clock_wall_ahead_ms(void) { return atomic_load_explicit(&moved.wall, memory_order_relaxed); }

void clock_advance(int64_t ms) {
    atomic_fetch_add(&moved.wall, ms);
    atomic_fetch_add(&moved.all, ms);
}

void clock_return(void) { atomic_store(&moved.wall, 0); }

void clock_skip_pauses(void) { moved.skips_pauses = true; }

int64_t clock_mono_ns(void) {
    if (simulated()) return sim_mono_ns();
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec +
           atomic_load_explicit(&moved.skipped, memory_order_relaxed) * 1000000;
}

int64_t clock_mono_ms(void) { return clock_mono_ns() / 1000000; }

int64_t clock_wall_ms(void) {
    if (simulated()) return sim_wall_ms();
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000 + clock_wall_ahead_ms() + clock_correction_ms();
}

int64_t clock_machine_ms(void) { return clock_wall_ms() - clock_correction_ms(); }

uint64_t clock_entropy(void) {
    uint64_t x;
    if (simulated()) return sim_entropy();
    if (getrandom(&x, sizeof x, 0) == (ssize_t)sizeof x) return x;
    return (uint64_t)clock_mono_ns() ^ (uint64_t)getpid() << 32;
}

void clock_sleep_ms(int ms) {
    struct timespec t = {ms / 1000, (long)(ms % 1000) * 1000000};
    if (simulated()) {
        sim_sleep_ns(ms * INT64_C(1000000));
        return;
    }
    if (moved.skips_pauses) {
        atomic_fetch_add(&moved.skipped, ms);
        return;
    }
    while (nanosleep(&t, &t) && errno == EINTR) {}
}
