/* The scheduler. Tasks are fibers; between two of them the scheduler runs on the OS thread's own stack, and
 * picks the next task or lets time pass to the next event.
 *
 * Invariants:
 *  1. a task is running, or ready, or waits: for a queue, for its timer, or for both.
 *  2. code that wakes a task takes it out of its queue and stops its timer.
 *  3. no decision depends on the real clock, an address or uninitialised memory, so that two runs of a seed
 *     have the same hash. */
#include "base/io/sim/sim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/io/sim/sim_core.h"
#include "base/io/sim/sim_locks.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum { SWITCH_NS = 400, SWITCH_SPREAD_NS = 1600 };

struct sim *sim_running;

/* ---- events and readiness ---- */

void sim_event_set(struct sim *s, struct sim_event *e, int64_t at) {
    if (heap_has(&e->node)) heap_remove(&s->events, &e->node);
    e->node.key = at;
    heap_insert(&s->events, &e->node);
}

void sim_event_cancel(struct sim *s, struct sim_event *e) {
    if (heap_has(&e->node)) heap_remove(&s->events, &e->node);
}

static void make_ready(struct sim_task *t) {
    struct sim_host *h = t->host;
    vec_push(&h->ready, t);
    if (!h->paused) h->sim->ready_n++;
}

static void queue_add(struct sim_queue *q, struct sim_task *t) {
    t->queue = q;
    t->next = NULL;
    if (q->last)
        q->last->next = t;
    else
        q->first = t;
    q->last = t;
}

static void queue_remove(struct sim_task *t) {
    struct sim_queue *q = t->queue;
    struct sim_task *before = NULL;
    if (!q) return;
    for (struct sim_task *at = q->first; at != t; at = at->next) before = at;
    if (before)
        before->next = t->next;
    else
        q->first = t->next;
    if (q->last == t) q->last = before;
    t->queue = NULL;
    t->next = NULL;
}

static void wake(struct sim_task *t) {
    queue_remove(t);
    sim_event_cancel(t->host->sim, &t->timer);
    make_ready(t);
}

static void time_is_over(struct sim_event *e) {
    struct sim_task *t = (struct sim_task *)e;
    t->timed_out = true;
    queue_remove(t);
    make_ready(t);
}

/* ---- switching ---- */

/* Gives the processor away; returns when the scheduler picks the running task again. */
static void switch_out(struct sim *s) {
    struct sim_task *t = s->current;
    fiber_switch(&t->fiber, &s->main);
}

static void free_task(struct sim_task *t) {
    fiber_free(&t->fiber, &t->host->sim->spare_stacks);
    free(t);
}

static void unlink_task(struct sim_task *t) {
    if (t->before)
        t->before->after = t->after;
    else
        t->host->tasks = t->after;
    if (t->after) t->after->before = t->before;
}

/* The running task is never picked again. */
static _Noreturn void vanish(struct sim *s) {
    switch_out(s);
    abort();
}

static void entry(void) {
    struct sim *s = sim_running;
    struct sim_task *t = s->current;
    fiber_entered(&s->main);
    t->run(t->arg);
    if (t->first) sim_exit(0);
    t->ended = true;
    sim_wake_all(&t->joiners);
    if (t->detached) {
        unlink_task(t);
        s->gone = t;
    }
    vanish(s);
}

struct sim_task *sim_task_make(struct sim_host *h, const char *name, size_t stack, void *(*run)(void *arg),
                               void *arg) {
    struct sim_task *t = xcalloc(1, sizeof *t);
    t->timer.happen = time_is_over;
    t->host = h;
    t->run = run;
    t->arg = arg;
    t->id = ++h->sim->next_task;
    snprintf(t->name, sizeof t->name, "%s", name);
    t->after = h->tasks;
    if (t->after) t->after->before = t;
    h->tasks = t;
    fiber_init(&t->fiber, &h->sim->spare_stacks, stack, entry);
    make_ready(t);
    return t;
}

void sim_tasks_kill(struct sim_host *h) {
    struct sim *s = h->sim;
    bool own = s->current && s->current->host == h;

    /* First of all, because a task may wait in a queue that is part of another one. */
    for (struct sim_task *t = h->tasks; t; t = t->after) queue_remove(t);
    for (struct sim_task *t = h->tasks, *next; t; t = next) {
        next = t->after;
        sim_event_cancel(s, &t->timer);
        if (t != s->current) free_task(t);
    }
    h->tasks = NULL;
    if (!h->paused) s->ready_n -= h->ready.n;
    h->ready.n = 0;
    if (!own) return;
    s->gone = s->current;
    vanish(s);
}

/* One of the ready tasks of hosts that are not paused; NULL: there is none. */
static struct sim_task *pick(struct sim *s) {
    if (!s->ready_n) return NULL;
    int at = s->ready_n > 1 ? (int)random_below(&s->random, (uint64_t)s->ready_n) : 0;
    struct sim_host *h = s->hosts;
    for (; h->paused || at >= h->ready.n; h = h->next) at -= h->paused ? 0 : h->ready.n;
    struct sim_task *t = h->ready.at[at];
    vec_swap_remove(&h->ready, at);
    s->ready_n--;
    return t;
}

static void run_task(struct sim *s, struct sim_task *t) {
    sim_note(s, (uint64_t)s->now << 16 ^ t->id);
    s->switches++;
    s->current = t;
    this_thread = t->saved;
    fiber_switch(&s->main, &t->fiber);
    s->current = NULL;
    if (s->gone == t) {
        s->gone = NULL;
        free_task(t);
    } else {
        t->saved = this_thread;
    }
    s->now += SWITCH_NS + (int64_t)random_below(&s->random, SWITCH_SPREAD_NS);
}

static int64_t real_cpu_ns(void) {
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * INT64_C(1000000000) + t.tv_nsec;
}

int64_t sim_busy_ns(const struct sim *s) {
    return s->current->host->metered ? real_cpu_ns() - s->began_cpu_ns : 0;
}

static void run_metered(struct sim *s, struct sim_task *t) {
    struct sim_host *h = t->host; /* the task may end */
    s->began_cpu_ns = real_cpu_ns();
    run_task(s, t);

    int64_t took = real_cpu_ns() - s->began_cpu_ns;
    h->cpu_ns += took;
    if (!h->paused) sim_host_pause(h, took);
}

static void let_happen(struct sim *s) {
    for (struct heap_node *n; (n = heap_min(&s->events)) && n->key <= s->now;) {
        heap_remove(&s->events, n);
        struct sim_event *e = (struct sim_event *)n;
        e->happen(e);
    }
}

void sim_run(struct sim *s) {
    while (!s->over) {
        let_happen(s);
        struct sim_task *t = pick(s);
        if (t) {
            if (t->host->metered)
                run_metered(s, t);
            else
                run_task(s, t);
            continue;
        }
        struct heap_node *n = heap_min(&s->events);
        if (!n) return;
        s->now = n->key;
    }
}

/* ---- waiting ---- */

bool sim_wait(struct sim_queue *q, int64_t until) {
    struct sim *s = sim_running;
    struct sim_task *t = s->current;
    ASSERT(t);
    t->timed_out = false;
    if (q) queue_add(q, t);
    if (until != INT64_MAX) sim_event_set(s, &t->timer, sim_time_of(t->host, until));
    switch_out(s);
    return !t->timed_out;
}

void sim_wake_one(struct sim_queue *q) {
    if (q->first) wake(q->first);
}

void sim_wake_all(struct sim_queue *q) {
    while (q->first) wake(q->first);
}

void sim_yield(void) {
    struct sim *s = sim_running;
    make_ready(s->current);
    switch_out(s);
}

void sim_may_yield(void) {
    struct sim *s = sim_running;
    if (s->current && s->settings.preempt && !random_below(&s->random, (uint64_t)s->settings.preempt))
        sim_yield();
}

void sim_sleep_ns(int64_t ns) { sim_wait(NULL, sim_mono_ns() + (ns > 0 ? ns : 0)); }

void sim_check_may_wait(const char *does) {
    const struct sim_task *t = simulated() ? sim_running->current : NULL;
    bool holds_up_loop = t && this_thread.loop && !this_thread.shortcut;

    if (holds_up_loop) fprintf(stderr, "thread %s %s, and holds up its loop\n", t->name, does);
    ASSERT(!holds_up_loop);

    bool waits_for_data = t && t->forbids_data_waits && t->data_locks;
    if (waits_for_data) fprintf(stderr, "thread %s %s, and holds a data log's lock\n", t->name, does);
    ASSERT(!waits_for_data);
}

/* ---- sim_locks.h ---- */

void sim_count_log_locks(int more) {
    struct sim_task *t = sim_running->current;
    if (!t) return;

    t->log_locks += more;
    ASSERT(t->log_locks >= 0);
}

bool sim_forbid_data_waits(bool forbids) {
    struct sim_task *t = simulated() ? sim_running->current : NULL;
    bool before = t && t->forbids_data_waits;
    if (t) t->forbids_data_waits = forbids;
    return before;
}

void sim_check_may_wait_for_data(const char *log) {
    const struct sim_task *t = simulated() ? sim_running->current : NULL;
    bool is_forbidden = t && t->forbids_data_waits;

    if (is_forbidden) fprintf(stderr, "thread %s waits for the lock of %s\n", t->name, log);
    ASSERT(!is_forbidden);
}

void sim_count_data_locks(int more) {
    struct sim_task *t = simulated() ? sim_running->current : NULL;
    if (t) t->data_locks += more;
}

void sim_check_no_log_lock(const char *does, const char *path) {
    const struct sim_task *t = simulated() ? sim_running->current : NULL;
    bool holds_up_readers = t && t->log_locks;

    if (holds_up_readers) fprintf(stderr, "thread %s %s %s, and holds a log's lock\n", t->name, does, path);
    ASSERT(!holds_up_readers);
}

void sim_may_stall(void) {
    enum { ONE_IN = 4, LONGEST_NS = 4 * 1000 * 1000 };
    struct sim *s = sim_running;
    if (!s->current || random_below(&s->random, ONE_IN)) return;

    sim_sleep_ns((int64_t)random_below(&s->random, LONGEST_NS));
}

/* ---- locks ---- */

bool sim_mutex_lock_until(struct sim_mutex *m, int64_t until) {
    sim_may_yield();
    struct sim_task *t = sim_running->current;
    ASSERT(m->owner != t); /* it would wait for itself forever */
    while (m->owner)
        if (!sim_wait(&m->waiting, until)) return false;
    m->owner = t;
    return true;
}

void sim_mutex_lock(struct sim_mutex *m) { sim_mutex_lock_until(m, INT64_MAX); }

bool sim_mutex_trylock(struct sim_mutex *m) {
    if (m->owner) return false;
    m->owner = sim_running->current;
    return true;
}

bool sim_mutex_is_held(const struct sim_mutex *m) { return m->owner == sim_running->current; }

/* After waking a task this must not touch the lock: the task may have freed it. */
void sim_mutex_unlock(struct sim_mutex *m) {
    ASSERT(m->owner == sim_running->current);
    m->owner = NULL;
    sim_wake_one(&m->waiting);
    sim_may_yield();
}

bool sim_cond_wait(struct sim_queue *q, struct sim_mutex *m, int64_t until) {
    ASSERT(m->owner == sim_running->current);
    m->owner = NULL;
    sim_wake_one(&m->waiting);
    bool woken = sim_wait(q, until);
    while (m->owner) sim_wait(&m->waiting, INT64_MAX);
    m->owner = sim_running->current;
    return woken;
}

void sim_rwlock_read(struct sim_rwlock *l) {
    sim_may_yield();
    while (l->writer) sim_wait(&l->waiting, INT64_MAX);
    l->readers++;
}

void sim_rwlock_write(struct sim_rwlock *l) {
    sim_may_yield();
    while (l->writer || l->readers) sim_wait(&l->waiting, INT64_MAX);
    l->writer = sim_running->current;
}

void sim_rwlock_unlock(struct sim_rwlock *l) {
    if (l->writer) {
        ASSERT(l->writer == sim_running->current);
        l->writer = NULL;
    } else {
        ASSERT(l->readers > 0);
        l->readers--;
    }
    sim_wake_all(&l->waiting);
    sim_may_yield();
}

/* ---- tasks of the running one's host ---- */

struct sim_host *sim_current_host(void) {
    ASSERT(sim_running->current);
    return sim_running->current->host;
}

struct sim_task *sim_task_start(const char *name, size_t stack, void *(*run)(void *arg), void *arg) {
    return sim_task_make(sim_current_host(), name, stack, run, arg);
}

void sim_task_join(struct sim_task *t) {
    ASSERT(!t->detached && t->host == sim_current_host());
    while (!t->ended) sim_wait(&t->joiners, INT64_MAX);
    unlink_task(t);
    free_task(t);
}

void sim_task_detach(struct sim_task *t) {
    ASSERT(!t->ended);
    t->detached = true;
}

const char *sim_who(char text[64]) {
    const struct sim_task *t = sim_running->current;
    snprintf(text, 64, "%s/%s", t ? t->host->name : "-", t ? t->name : "-");
    return text;
}
