/* States:
 *
 *     QUIET → CALLED (its letter is on the way) → LOOKING → QUIET
 *                                                 LOOKING → CALLED_AGAIN → LOOKING
 *
 * `look` may leave the loop (base/io/relay.h), so its connection is entered, and a call meanwhile only marks
 * the wait.
 *
 * A wait is freed when it has ended, no replica knows it, and it is QUIET. When the client has gone, a worker
 * takes the wait out of its replicas, so that closing a connection never waits for a log's lock. */
#include "node/server/network/fetch_wait.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/io/loop.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "kafka/wire/api.h"
#include "node/replica/replica.h"
#include "node/server/network/connection.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/storage/log.h"

struct fetch_waiter {
    struct waiter in_replica;
    struct fetch_wait *owner;
    struct replica *replica;
};

enum state { QUIET, CALLED, LOOKING, CALLED_AGAIN };

struct fetch_wait {
    struct request *request; /* NULL: ended */
    struct net *net;
    void (*look)(struct request *r, bool expired);
    struct timer timer;
    struct mail mail;
    _Atomic int state;
    bool expired;   /* its time is over */
    bool known;     /* to replicas */
    struct job job; /* takes it out of them */
    enum measured_wait kind;
    int n;
    struct fetch_waiter waiters[];
};

/* more: +1 or −1. */
static void measure(const struct fetch_wait *w, int more) {
    struct measures *m = w->net->measures;
    if (!m) return;
    counter_add(&m->waiting[w->kind], more);
    counter_add(&m->watched[w->kind], (int64_t)more * w->n);
}

/* ---- called ---- */

void fetch_wait_signal(struct fetch_wait *w) {
    int state = atomic_load(&w->state), next;
    do {
        if (state == CALLED || state == CALLED_AGAIN) return;
        next = state == QUIET ? CALLED : CALLED_AGAIN;
    } while (!atomic_compare_exchange_weak(&w->state, &state, next));
    if (next == CALLED) net_settled(w->net, &w->mail);
}

static void wake(struct waiter *in_replica) { /* any thread, log lock held */
    fetch_wait_signal(((struct fetch_waiter *)in_replica)->owner);
}

/* ---- looked at ---- */

static void free_if_over(struct fetch_wait *w) {
    if (!w->request && !w->known && atomic_load(&w->state) == QUIET) free(w);
}

static void on_mail(struct mail *m) {
    struct fetch_wait *w = container_of(m, struct fetch_wait, mail);
    struct connection *c = w->request ? w->request->conn : NULL;
    if (c) connection_enter(c);
    for (int state = CALLED;
         state != LOOKING;) { /* CALLED_AGAIN: no letter is on the way, so it must not be QUIET */
        atomic_store(&w->state, LOOKING);
        if (w->request) w->look(w->request, w->expired);
        state = LOOKING;
        atomic_compare_exchange_strong(&w->state, &state, QUIET);
    }
    free_if_over(w);
    if (c) connection_leave(c);
}

static void on_timer(struct timer *t) {
    struct fetch_wait *w = container_of(t, struct fetch_wait, timer);
    if (w->net->measures) counter_add(&w->net->measures->expired[w->kind], 1);
    w->expired = true;
    fetch_wait_signal(w);
}

/* ---- begin and end ---- */

struct fetch_wait *fetch_wait_begin(struct request *r, struct replica **replicas, int n, bool at_end,
                                    int64_t until, void (*look)(struct request *r, bool expired)) {
    struct fetch_wait *w = xcalloc(1, sizeof *w + (size_t)n * sizeof *w->waiters);
    w->request = r;
    w->net = r->net;
    w->look = look;
    w->timer.on_due = on_timer;
    w->mail.deliver = on_mail;
    w->n = n;
    w->kind = r->handler->key == API_SHARE_FETCH ? WAIT_SHARE_FETCH : at_end ? WAIT_FOLLOWER : WAIT_FETCH;
    atomic_init(&w->state, CALLED);
    measure(w, 1);
    uint32_t left = loop_leave(w->net->loop); /* a write that hangs has its log's lock */
    for (int i = 0; i < n; i++) {
        struct fetch_waiter *f = &w->waiters[i];
        *f = (struct fetch_waiter){
            .in_replica = {.wake = wake, .at_end = at_end}, .owner = w, .replica = replica_ref(replicas[i])};
        log_lock(replicas[i]->log);
        replica_wait(replicas[i], &f->in_replica);
        log_unlock(replicas[i]->log);
    }
    loop_return(w->net->loop, left);
    w->known = n > 0;
    loop_timer_set(w->net->loop, &w->timer, until);
    net_settled(w->net, &w->mail);
    return w;
}

static void leave_replicas(struct fetch_wait *w) {
    for (int i = 0; i < w->n; i++) {
        struct replica *p = w->waiters[i].replica;
        log_lock(p->log);
        replica_unwait(p, &w->waiters[i].in_replica);
        log_unlock(p->log);
        replica_unref(p);
    }
}

static void leave_slowly(struct job *j) { leave_replicas(container_of(j, struct fetch_wait, job)); }

static void on_left(struct mail *m) {
    struct fetch_wait *w = container_of(m, struct fetch_wait, job.mail);
    w->known = false;
    free_if_over(w);
}

void fetch_wait_end(struct fetch_wait *w) {
    bool gone = w->request->orphan;
    loop_timer_cancel(w->net->loop, &w->timer);
    measure(w, -1);
    w->request = NULL;
    if (gone && w->known && w->net->node->workers) {
        w->job = (struct job){
            .work = leave_slowly, .reply_to = w->net->loop, .mail.deliver = on_left, .lane = w->net->node};
        workers_submit(w->net->node->workers, &w->job);
        return;
    }
    if (w->known) { /* the loop is not left in the middle of a connection's end */
        uint32_t left = loop_leave(w->net->loop);
        leave_replicas(w);
        loop_return(w->net->loop, left);
    }
    w->known = false;
    free_if_over(w);
}
