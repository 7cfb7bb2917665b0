/* The functions of log.h and log_lock.h that take and release a log's turn and its state lock. Both are
 * mutexes, and the turn is taken first. */
#include "node/storage/log_lock.h"

#include <string.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_locks.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log_internal.h"

enum { BRIEFLY_NS = 200 * 1000 }; /* a lock that is held for longer is probably held for the disk */
enum { SIM_BUSY_ONE_IN = 32 };

static bool forbids_disk(enum log_hold hold) { return hold != HOLD_NONE && hold != HOLD_EXCLUDES_READERS; }

static bool is_simulated_data(const struct log *l) {
    return simulated() && strcmp(l->name, "__cluster_metadata-0");
}

/* With the state lock. */
static void set_hold(struct log *l, enum log_hold hold) {
    if (simulated()) sim_count_log_locks(forbids_disk(hold) - forbids_disk(l->hold));
    if (is_simulated_data(l)) sim_count_data_locks((hold != HOLD_NONE) - (l->hold != HOLD_NONE));
    l->hold = (uint8_t)hold;
}

static void unlock_state(struct log *l) {
    set_hold(l, HOLD_NONE);
    atomic_store_explicit(&l->is_state_busy, false, memory_order_relaxed);
    mutex_unlock(&l->state_lock);
}

/* ---- threads that may wait ---- */

static void lock_state(struct log *l, enum log_hold hold) {
    if (simulated()) sim_check_may_wait("locks a log");
    if (is_simulated_data(l)) sim_check_may_wait_for_data(l->name);
    mutex_lock(&l->state_lock);
    set_hold(l, hold);
}

void log_lock_beside_rolls(struct log *l) {
    mutex_lock(&l->turn);
    lock_state(l, HOLD_PLAIN);
}

void log_lock(struct log *l) {
    log_lock_beside_rolls(l);
    log_await_rolls(l);
}

/* With the state lock. A reader does not wait for unfinished rolls, so it must not have the turn beside
 * them. */
static void take_free_turn(struct log *l) {
    if (!mutex_trylock(&l->turn)) return;

    if (log_has_unfinished_rolls(l))
        mutex_unlock(&l->turn);
    else
        set_hold(l, HOLD_PLAIN);
}

void log_lock_to_read(struct log *l) {
    if (atomic_exchange(&l->reader_needs_turn, false)) {
        log_lock(l);
    } else {
        lock_state(l, HOLD_STATE_ONLY);
        take_free_turn(l);
    }
}

static int64_t begin_timed_wait(const struct log *l, int ms) {
    if (ms > 0 && is_simulated_data(l)) sim_check_may_wait_for_data(l->name);
    return clock_mono_ns() + ms * INT64_C(1000000);
}

/* With both mutexes. False: it has given them up, because a job has rolls to finish. */
static bool hold_unless_rolling(struct log *l) {
    set_hold(l, HOLD_PLAIN);
    if (!log_has_unfinished_rolls(l)) return true;

    log_unlock(l);
    return false;
}

bool log_lock_within(struct log *l, int ms) {
    int64_t until_ns = begin_timed_wait(l, ms);
    while (mutex_lock_until(&l->turn, until_ns)) {
        if (!mutex_lock_until(&l->state_lock, until_ns)) {
            mutex_unlock(&l->turn);
            break;
        }
        if (hold_unless_rolling(l)) return true;
        if (clock_mono_ns() >= until_ns) break;
        clock_sleep_ms(1);
    }
    return false;
}

bool log_lock_to_read_within(struct log *l, int ms) {
    if (!mutex_lock_until(&l->state_lock, begin_timed_wait(l, ms))) return false;

    set_hold(l, HOLD_STATE_ONLY);
    take_free_turn(l);
    return true;
}

/* ---- loops ---- */

/* is_busy remembers a failure until the holder is done, so a long hold costs the loops one wait, and not one
 * for each request. */
static bool lock_briefly(struct mutex *m, _Atomic bool *is_busy) {
    if (simulated() && !(sim_draw(sim_running) % SIM_BUSY_ONE_IN)) return false;
    if (mutex_trylock(m)) return true;
    if (*is_busy) return false;

    bool is_locked = mutex_lock_until(m, clock_mono_ns() + BRIEFLY_NS);
    if (!is_locked) *is_busy = true;
    return is_locked;
}

bool log_try_lock_to_read(struct log *l) {
    if (!lock_briefly(&l->state_lock, &l->is_state_busy)) return false;
    set_hold(l, HOLD_STATE_ONLY);
    return true;
}

bool log_try_lock(struct log *l) {
    /* On a slow disk a brief wait would be in vain, and the caller may try each of its logs. */
    if (!logdir_is_quick(l->dir)) return log_lock_within(l, 0);

    if (!lock_briefly(&l->turn, &l->is_turn_busy)) return false;
    if (!lock_briefly(&l->state_lock, &l->is_state_busy)) {
        mutex_unlock(&l->turn);
        return false;
    }
    return hold_unless_rolling(l);
}

/* ---- with the lock ---- */

void log_unlock(struct log *l) {
    bool has_turn = log_has_turn(l);
    if (has_turn) l->may_defer_rolls = false;
    unlock_state(l);
    if (!has_turn) return;

    atomic_store_explicit(&l->is_turn_busy, false, memory_order_relaxed);
    mutex_unlock(&l->turn);
}

bool log_is_locked(const struct log *l) { return mutex_is_held(&l->state_lock); }
bool log_has_turn(const struct log *l) { return l->hold != HOLD_STATE_ONLY; }

void log_take_turn(struct log *l) {
    if (log_has_turn(l)) return;
    log_unlock(l);
    log_lock(l);
}

bool log_turns_reader_away(struct log *l) {
    if (log_has_turn(l)) return false;
    l->reader_needs_turn = true; /* it will try again, and must not spin */
    return true;
}

void log_let_others(struct log *l) {
    log_unlock(l);
    clock_sleep_ms(1); /* a lock that is taken again at once is not given to those who wait */
    log_lock(l);
}

void log_wait_for_flush_signal(struct log *l) {
    enum log_hold hold = l->hold;
    struct log_open *o = l->open;
    ASSERT(log_has_turn(l));

    o->flush_waiters++; /* the log stays open */
    l->may_defer_rolls = false;
    unlock_state(l);
    cond_wait(&o->flushed, &l->turn);
    lock_state(l, HOLD_PLAIN);
    log_await_rolls(l);
    set_hold(l, hold);
    o->flush_waiters--;
}

/* ---- writers ---- */

void log_admit_readers(struct log *l) {
    ASSERT(log_is_locked(l) && l->hold != HOLD_NONE && log_has_turn(l));
    set_hold(l, HOLD_ADMITS_READERS);
}

void log_exclude_readers(struct log *l) {
    ASSERT(log_is_locked(l) && log_has_turn(l));
    set_hold(l, HOLD_EXCLUDES_READERS);
    log_finish_rolls(l);
    l->may_defer_rolls = false;
}

enum log_hold log_change_hold(struct log *l, enum log_hold hold) {
    enum log_hold before = l->hold;
    set_hold(l, hold);
    return before;
}

/* A queued batch may have begun a segment or an epoch that lies beyond the log end. */
static bool is_as_between_appends(const struct log *l) {
    const struct log_open *o = l->open;
    if (o->count && log_active(l)->base > l->end) return false;
    return !o->epochs.n || o->epochs.at[o->epochs.n - 1].offset <= l->end;
}

bool log_release_state(struct log *l) {
    ASSERT(log_has_turn(l) && !l->is_state_released);
    if (l->hold != HOLD_ADMITS_READERS) return false;
    if (!l->open) log_exclude_readers(l);
    if (!l->open || !is_as_between_appends(l)) return false;

    l->is_state_released = true;
    unlock_state(l);
    if (simulated()) sim_may_stall();
    return true;
}

bool log_release_or_exclude(struct log *l) {
    if (log_release_state(l)) return true;
    log_exclude_readers(l);
    return false;
}

void log_retake_state(struct log *l, bool released) {
    if (!released) return;

    lock_state(l, HOLD_ADMITS_READERS);
    ASSERT(l->is_state_released);
    l->is_state_released = false;
}
