/* `turns` grows by one with each leave and each return, so it is odd while the loop is left. The thread that
 * makes it even again has the loop, or has freed it for another. A thread that returns and finds `turns`
 * changed has lost the loop.
 *
 * In a simulation a loop is sometimes taken as soon as it is left. */
#include "base/io/relay.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/mem.h"

enum { STACK = 64 << 10, SIM_TAKEN = 16 };

struct relay_watch {
    struct mutex lock;
    struct cond wake;
    struct thread thread;
    struct relay *first;
    _Atomic bool asleep;
    bool stopping;
};

void relay_init(struct relay *r, const struct relay_ops *ops, struct relay_watch *watch) {
    *r = (struct relay){.watch = watch, .unseen = &watch->asleep, .ops = *ops};
    mutex_init(&r->lock);
    cond_init(&r->changed);
    mutex_lock(&watch->lock);
    r->next = watch->first;
    watch->first = r;
    mutex_unlock(&watch->lock);
}

void relay_free(struct relay *r) {
    mutex_destroy(&r->lock);
    cond_destroy(&r->changed);
}

/* ---- taking over; with the lock ---- */

/* True: the loop was left, and the caller has it now. */
static bool claim_loop(struct relay *r) {
    uint32_t left = atomic_load(&r->turns);
    if (!(left & 1) || !atomic_compare_exchange_strong(&r->turns, &left, left + 1)) return false;
    atomic_fetch_add(&r->away, 1);
    return true;
}

static void set_free(struct relay *r) {
    r->free = true;
    cond_broadcast(&r->changed);
}

/* Takes a loop that was left, and frees it for a waiting thread or a new one. */
static void take_over(struct relay *r) {
    mutex_lock(&r->lock);
    bool wanted = atomic_load(&r->wanted);
    if ((wanted || r->others < RELAY_MOST) && claim_loop(r)) {
        set_free(r);
        if (!wanted && !r->ops.help(r->ops.help_arg)) r->others++;
    }
    mutex_unlock(&r->lock);
}

/* ---- the watch ---- */

/* Has any loop been left since the last look? Takes over those that had already been left by then. */
static bool check_loops(struct relay_watch *w) {
    bool active = false;
    for (struct relay *r = w->first; r; r = r->next) {
        uint32_t turns = atomic_load(&r->turns);
        if (turns == r->seen && turns & 1) take_over(r);
        active |= turns != r->seen || turns & 1;
        r->seen = turns;
    }
    return active;
}

static void *run(void *arg) {
    struct relay_watch *w = arg;
    mutex_lock(&w->lock);
    while (!w->stopping) {
        if (check_loops(w)) {
            cond_wait_until(&w->wake, &w->lock, clock_mono_ns() + RELAY_MS * INT64_C(1000000));
            continue;
        }
        atomic_store(&w->asleep, true);
        if (!check_loops(w)) cond_wait(&w->wake, &w->lock); /* a loop may have been left just before */
        atomic_store(&w->asleep, false);
    }
    mutex_unlock(&w->lock);
    return NULL;
}

struct relay_watch *relay_watch_create(void) {
    struct relay_watch *w = xcalloc(1, sizeof *w);
    mutex_init(&w->lock);
    cond_init(&w->wake);
    return w;
}

void relay_watch_start(struct relay_watch *w) {
    int err = thread_start(&w->thread, "relay", STACK, run, w);
    ASSERT(err == 0);
}

void relay_watch_stop(struct relay_watch *w) {
    mutex_lock(&w->lock);
    w->stopping = true;
    cond_signal(&w->wake);
    mutex_unlock(&w->lock);
    thread_join(&w->thread);
}

void relay_watch_destroy(struct relay_watch *w) {
    mutex_destroy(&w->lock);
    cond_destroy(&w->wake);
    free(w);
}

void relay_rouse(struct relay *r) {
    struct relay_watch *w = r->watch;
    if (simulated() && !(sim_draw(sim_running) % SIM_TAKEN)) take_over(r);
    if (!atomic_exchange(&w->asleep, false)) return;
    mutex_lock(&w->lock);
    cond_signal(&w->wake);
    mutex_unlock(&w->lock);
}

/* ---- the threads ---- */

/* returning: the thread is in the middle of a callback. */
static void wait_for_it(struct relay *r, bool returning) {
    atomic_fetch_add(&r->wanted, 1);
    r->returning += returning;
    while (!(r->free && (returning || !r->returning)) && !(returning && claim_loop(r))) {
        if (returning) r->ops.wake(r->ops.wake_arg);
        cond_wait(&r->changed, &r->lock);
    }
    r->free = false;
    r->returning -= returning;
    atomic_fetch_sub(&r->wanted, 1);
}

void relay_take_back(struct relay *r) {
    mutex_lock(&r->lock);
    wait_for_it(r, true);
    atomic_fetch_sub(&r->away, 1);
    mutex_unlock(&r->lock);
}

bool relay_pass(struct relay *r, bool first) {
    mutex_lock(&r->lock);
    set_free(r);
    if (first) wait_for_it(r, false);
    mutex_unlock(&r->lock);
    return first;
}

bool relay_join(struct relay *r) {
    mutex_lock(&r->lock);
    bool needed = r->free && !atomic_load(&r->wanted);
    if (needed) r->free = false;
    mutex_unlock(&r->lock);
    return needed;
}

void relay_gone(struct relay *r) {
    mutex_lock(&r->lock);
    r->others--;
    cond_broadcast(&r->changed);
    mutex_unlock(&r->lock);
}

void relay_end(struct relay *r) {
    mutex_lock(&r->lock);
    if (r->others) set_free(r);
    while (r->others) cond_wait(&r->changed, &r->lock);
    r->free = false;
    mutex_unlock(&r->lock);
}
