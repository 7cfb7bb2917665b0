/* A log's lock: the functions of log.h and log_lock.h that take, lend and release it.
 *
 * The lock is a mutex and the flag `is_lent`. A lender sets the flag and releases the mutex. Readers need
 * only the mutex; all others also wait until the flag is clear. */
#include "node/storage/log_lock.h"

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/relay.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_locks.h"
#include "node/storage/log_internal.h"

/* A lock that is held for longer is probably held for the disk. */
enum { BRIEFLY_NS = 200 * 1000 };
enum { SIM_BUSY_ONE_IN = 32 };

static bool forbids_disk(enum log_hold hold) { return hold == HOLD_PLAIN || hold == HOLD_ADMITS_READERS; }

/* With the mutex. */
static void set_hold(struct log *l, enum log_hold hold) {
    if (simulated()) sim_count_log_locks(forbids_disk(hold) - forbids_disk(l->hold));
    l->hold = (uint8_t)hold;
}

/* ---- taking and releasing ---- */

static void take_mutex(struct log *l) {
    if (simulated())
        sim_check_may_wait("locks a log");
    else if (mutex_trylock(&l->lock))
        return;
    if (relay_waits_for_thread() && mutex_lock_until(&l->lock, clock_mono_ns() + BRIEFLY_NS)) return;

    relay_hand_over();
    mutex_lock(&l->lock);
}

static bool must_wait(const struct log *l, bool reads) {
    return l->is_lent && (!reads || l->open->turns_readers_away);
}

/* With the mutex, which it releases while it waits. */
static void await_turn(struct log *l, bool reads) {
    while (must_wait(l, reads)) {
        relay_hand_over();
        cond_wait(&l->open->reclaimed, &l->lock);
    }
}

static void lock(struct log *l, bool reads) {
    take_mutex(l);
    await_turn(l, reads);
    set_hold(l, HOLD_PLAIN);
}

static bool lock_within(struct log *l, bool reads, int ms) {
    int64_t until_ns = clock_mono_ns() + ms * INT64_C(1000000);
    if (!mutex_lock_until(&l->lock, until_ns)) return false;

    bool has_time = ms > 0;
    while (has_time && must_wait(l, reads))
        has_time = cond_wait_until(&l->open->reclaimed, &l->lock, until_ns);
    if (must_wait(l, reads)) {
        mutex_unlock(&l->lock);
        return false;
    }
    set_hold(l, HOLD_PLAIN);
    return true;
}

void log_lock(struct log *l) { lock(l, false); }
void log_lock_to_read(struct log *l) { lock(l, true); }
bool log_lock_within(struct log *l, int ms) { return lock_within(l, false, ms); }
bool log_lock_to_read_within(struct log *l, int ms) { return lock_within(l, true, ms); }

bool log_try_lock_to_read(struct log *l) {
    if (simulated() && !(sim_draw(sim_running) % SIM_BUSY_ONE_IN)) return false;
    if (!mutex_trylock(&l->lock) && !mutex_lock_until(&l->lock, clock_mono_ns() + BRIEFLY_NS)) return false;
    set_hold(l, HOLD_PLAIN);
    return true;
}

void log_unlock(struct log *l) {
    set_hold(l, HOLD_NONE);
    mutex_unlock(&l->lock);
}

bool log_is_locked(const struct log *l) { return mutex_is_held(&l->lock); }

void log_let_others(struct log *l) {
    log_unlock(l);
    clock_sleep_ms(1); /* a lock that is taken again at once is not given to those who wait */
    log_lock(l);
}

void log_wait_for_flush_signal(struct log *l) {
    enum log_hold hold = l->hold;
    struct log_open *o = l->open;
    ASSERT(!l->is_lent);

    o->flush_waiters++; /* the log stays open */
    set_hold(l, HOLD_NONE);
    cond_wait(&o->flushed, &l->lock);
    await_turn(l, false);
    set_hold(l, hold);
    o->flush_waiters--;
}

/* ---- readers ---- */

bool log_is_lent(const struct log *l) { return l->is_lent; }

void log_await_lender(struct log *l) {
    if (!l->is_lent) return;

    set_hold(l, HOLD_NONE);
    await_turn(l, false);
    set_hold(l, HOLD_PLAIN);
}

bool log_turns_reader_away(struct log *l) {
    if (l->is_lent) l->open->turns_readers_away = true; /* it will try again, and must not spin */
    return l->is_lent;
}

/* ---- holders ---- */

void log_admit_readers(struct log *l) {
    ASSERT(log_is_locked(l) && l->hold != HOLD_NONE && !l->is_lent);
    set_hold(l, HOLD_ADMITS_READERS);
}

void log_keep_lock(struct log *l, enum keep_reason why) {
    ASSERT(log_is_locked(l) && !l->is_lent);
    set_hold(l, HOLD_KEPT);
}

bool log_lend(struct log *l) {
    const struct log_open *o = l->open;
    ASSERT(!l->is_lent);
    if (l->hold != HOLD_ADMITS_READERS) return false;
    if (!o) log_keep_lock(l, KEEP_TO_OPEN_OR_CLOSE);
    if (!o || o->queued || (o->count && log_active(l)->base > l->end)) return false;

    l->is_lent = true;
    log_unlock(l);
    if (simulated()) sim_may_stall();
    return true;
}

bool log_lend_or_keep(struct log *l, enum keep_reason why) {
    if (log_lend(l)) return true;
    log_keep_lock(l, why);
    return false;
}

void log_reclaim(struct log *l, bool lent) {
    if (!lent) return;

    take_mutex(l);
    ASSERT(l->is_lent);
    l->is_lent = l->open->turns_readers_away = false;
    set_hold(l, HOLD_ADMITS_READERS);
    cond_broadcast(&l->open->reclaimed);
}
