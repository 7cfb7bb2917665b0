/* Invariant: whoever may still settle a part, or looks at the parts, has counted itself in `pending`. When
 * that is 0, the end is on its way, and nobody else may begin one. */
#include "node/server/partitions/commit_wait.h"

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/pending.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/storage/log.h"

void commit_wait_init(struct commit_wait *w, struct request *r, enum measured_wait kind,
                      void (*finish)(struct request *r)) {
    *w = (struct commit_wait){.request = r, .kind = kind, .finish = finish};
    atomic_init(&w->pending, 1);
}

void commit_wait_add(struct commit_wait *w) { atomic_fetch_add(&w->pending, 1); }

void commit_wait_settle(struct commit_wait *w) {
    if (pending_settle(&w->pending)) w->finish(w->request);
}

static void on_committed(struct commit_waiter *in_replica, int err) { /* any thread */
    struct awaited *a = container_of(in_replica, struct awaited, in_replica);
    struct commit_wait *w = a->all;

    a->settled(a, err);
    if (pending_settle(&w->pending)) request_settled(w->request, w->finish);
}

void commit_wait_begin(struct commit_wait *w, struct awaited *a, struct replica *p,
                       void (*await)(struct replica *p, struct commit_waiter *in_replica)) {
    ASSERT(a->settled);
    commit_wait_add(w);

    a->all = w;
    a->replica = replica_ref(p);
    a->next = w->awaited;
    w->awaited = a;

    a->in_replica.committed = on_committed;
    await(p, &a->in_replica);
}

/* ---- the time limit ---- */

/* Tells the metrics how many parts wait by now. */
static void count_waiting(struct commit_wait *w, int32_t watched) {
    struct measures *m = w->request->net->measures;
    if (m) {
        counter_add(&m->waiting[w->kind], (watched > 0) - (w->watched > 0));
        counter_add(&m->watched[w->kind], watched - w->watched);
    }
    w->watched = watched;
}

/* Settles the parts that still wait with OE_TIMEOUT. Their records may be committed later all the same. */
static void on_timeout(struct timer *t) {
    struct commit_wait *w = container_of(t, struct commit_wait, timer);
    struct net *net = w->request->net;
    struct awaited *first = w->awaited;     /* more may be added while the loop is left */
    if (!pending_hold(&w->pending)) return; /* the end is on its way */

    int expired = 0;
    uint32_t left = loop_leave(net->loop);
    for (struct awaited *a = first; a; a = a->next) {
        log_lock(a->replica->log);
        bool waited = replica_forget(a->replica, &a->in_replica);
        log_unlock(a->replica->log);
        if (!waited) continue;

        a->settled(a, OE_TIMEOUT);
        bool was_last = pending_settle(&w->pending);
        ASSERT(!was_last); /* this function holds a part */
        expired++;
    }
    loop_return(net->loop, left);

    if (net->measures) counter_add(&net->measures->expired[w->kind], expired);
    commit_wait_settle(w);
}

void commit_wait_limit(struct commit_wait *w, int32_t timeout_ms) {
    if (!w->awaited) return;

    int32_t waiting = 0;
    for (const struct awaited *a = w->awaited; a; a = a->next) waiting++;
    count_waiting(w, waiting);
    w->request->awaited = w->awaited;
    if (heap_has(&w->timer.node)) return; /* it is limited already */

    struct loop *loop = w->request->net->loop;
    w->timer.on_due = on_timeout;
    loop_timer_set(loop, &w->timer, loop_now(loop) + (timeout_ms > 0 ? timeout_ms : 0));
}

void commit_wait_end(struct commit_wait *w) {
    if (!w->awaited) return;

    count_waiting(w, 0);
    loop_timer_cancel(w->request->net->loop, &w->timer);
    for (const struct awaited *a = w->awaited; a; a = a->next) replica_unref(a->replica);
    w->request->awaited = w->awaited = NULL;
}
