/* States:
 *
 *     IDLE → SIGNALLED (its letter is on the way) → CHECKING → IDLE
 *                                                   CHECKING → SIGNALLED_AGAIN → CHECKING
 *
 * A signal during `check`, or while the wait is suspended for a job, only marks the wait. A wait is freed
 * when it has ended and is IDLE. */
#include "node/server/network/fetch_wait.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/io/loop.h"
#include "base/mem.h"
#include "node/replica/replica.h"
#include "node/server/network/connection.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"

struct fetch_waiter {
    struct waiter in_replica;
    struct fetch_wait *owner;
    struct replica *replica;
};

enum state { IDLE, SIGNALLED, CHECKING, SIGNALLED_AGAIN };

struct fetch_wait {
    struct request *request; /* NULL: ended */
    struct net *net;
    void (*check)(struct request *r, bool expired);
    struct timer timer;
    int64_t until; /* when the timer is due; monotonic ms */
    struct mail mail;
    _Atomic int state;
    bool expired;   /* its time is over */
    bool suspended; /* it stays CHECKING until fetch_wait_resume */
    enum measured_wait kind;
    int n, others_n;
    struct fetch_waiter waiters[];
};

/* more: +1 or −1. */
static void count_waiting(const struct fetch_wait *w, int more) {
    struct measures *m = w->net->measures;
    if (!m) return;
    counter_add(&m->waiting[w->kind], more);
    counter_add(&m->watched[w->kind], (int64_t)more * (w->n + w->others_n));
}

void fetch_wait_count_others(struct fetch_wait *w, int n) {
    w->others_n += n;
    if (w->net->measures) counter_add(&w->net->measures->watched[w->kind], n);
}

/* ---- signalling ---- */

void fetch_wait_signal(struct fetch_wait *w) {
    int state = atomic_load(&w->state), next;
    do {
        if (state == SIGNALLED || state == SIGNALLED_AGAIN) return;
        next = state == IDLE ? SIGNALLED : SIGNALLED_AGAIN;
    } while (!atomic_compare_exchange_weak(&w->state, &state, next));

    if (next == SIGNALLED) net_settled(w->net, &w->mail);
}

static void on_append(struct waiter *in_replica) { /* any thread, log lock held */
    fetch_wait_signal(container_of(in_replica, struct fetch_waiter, in_replica)->owner);
}

/* ---- checking ---- */

/* The references last until here: a `check` that ends the wait still uses the replicas for its response. */
static void free_if_unused(struct fetch_wait *w) {
    if (w->request || atomic_load(&w->state) != IDLE) return;

    for (int i = 0; i < w->n; i++) replica_unref(w->waiters[i].replica);
    free(w);
}

static void on_mail(struct mail *m) {
    struct fetch_wait *w = container_of(m, struct fetch_wait, mail);
    struct connection *c = w->request ? w->request->conn : NULL;
    ASSERT(atomic_load(&w->state) == SIGNALLED);
    if (c) connection_enter(c);

    /* A signal during the check sends no letter, so the check is repeated here. */
    int expected;
    do {
        atomic_store(&w->state, CHECKING);
        if (w->request) w->check(w->request, w->expired);
        expected = CHECKING;
    } while (!w->suspended && !atomic_compare_exchange_strong(&w->state, &expected, IDLE));

    free_if_unused(w);
    if (c) connection_leave(c);
}

void fetch_wait_suspend(struct fetch_wait *w) {
    ASSERT(w->request && !w->suspended && atomic_load(&w->state) >= CHECKING);
    w->suspended = true;
}

void fetch_wait_resume(struct fetch_wait *w) {
    ASSERT(w->request && w->suspended);
    w->suspended = false;
    if (atomic_exchange(&w->state, IDLE) == SIGNALLED_AGAIN) fetch_wait_signal(w);
}

static void on_timer(struct timer *t) {
    struct fetch_wait *w = container_of(t, struct fetch_wait, timer);
    if (w->net->measures) counter_add(&w->net->measures->expired[w->kind], 1);
    w->expired = true;
    fetch_wait_signal(w);
}

/* ---- begin and end ---- */

static enum measured_wait kind_of_wait(const struct request *r, bool at_end) {
    if (r->handler->key == API_SHARE_FETCH) return WAIT_SHARE_FETCH;
    return at_end ? WAIT_FOLLOWER : WAIT_FETCH;
}

struct fetch_wait *fetch_wait_begin(struct request *r, struct replica **replicas, int n, bool at_end,
                                    int64_t until, void (*check)(struct request *r, bool expired)) {
    /* Not calloc(): in glibc it bypasses the thread's cache, and locks the arena. */
    struct fetch_wait *w = xmalloc(sizeof *w + (size_t)n * sizeof *w->waiters);
    *w = (struct fetch_wait){.request = r,
                             .net = r->net,
                             .check = check,
                             .timer.on_due = on_timer,
                             .mail.deliver = on_mail,
                             .kind = kind_of_wait(r, at_end),
                             .n = n};
    atomic_init(&w->state, SIGNALLED); /* its first letter is sent below */
    count_waiting(w, 1);

    for (int i = 0; i < n; i++) {
        struct fetch_waiter *f = &w->waiters[i];
        *f = (struct fetch_waiter){.in_replica = {.wake = on_append, .at_end = at_end},
                                   .owner = w,
                                   .replica = replica_ref(replicas[i])};
        replica_wait(replicas[i], &f->in_replica);
    }

    if (r->conn) r->conn->fetch_wait = w;
    fetch_wait_until(w, until);
    net_settled(w->net, &w->mail);
    return w;
}

void fetch_wait_until(struct fetch_wait *w, int64_t until) {
    const struct connection *c = w->request->conn;
    w->until = c && c->fetches_end_ms < until ? c->fetches_end_ms : until;
    w->expired = false;
    loop_timer_set(w->net->loop, &w->timer, w->until);
}

void fetch_wait_limit(struct connection *c, int64_t until) {
    if (until < c->fetches_end_ms) c->fetches_end_ms = until;
    if (c->fetch_wait && until < c->fetch_wait->until) fetch_wait_until(c->fetch_wait, until);
}

void fetch_wait_end(struct fetch_wait *w) {
    ASSERT(w->request && !w->suspended);

    loop_timer_cancel(w->net->loop, &w->timer);
    count_waiting(w, -1);
    if (w->request->conn) w->request->conn->fetch_wait = NULL;
    w->request = NULL;

    for (int i = 0; i < w->n; i++) replica_unwait(w->waiters[i].replica, &w->waiters[i].in_replica);
    free_if_unused(w);
}
