/* Invariant: whoever may still settle a part, or looks at the parts, has counted itself in `pending`. When
 * that is 0, the end is on its way, and nobody else may begin one. */
#include "node/server/partitions/commit_wait.h"

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/pending.h"
#include "kafka/diagnosis/symptom.h"
#include "node/replica/brokers.h"
#include "node/replica/leader.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

enum { LOCK_AGAIN_MS = 10 };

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

/* ---- who holds it up ---- */

/* The follower in sync that is furthest from that offset; -1: all have it. With the log's lock. */
static int32_t slowest_follower(const struct replica *replica, int64_t offset) {
    int32_t id = -1;
    for (int32_t i = 0; replica->leading && i < replica->leading->n; i++) {
        const struct follower *follower = &replica->leading->followers[i];
        if (!follower->in_isr || follower->end >= offset) continue;

        id = follower->broker->id;
        offset = follower->end;
    }
    return id;
}

/* Are there several followers in sync, and all of them slow? Then the leader is what they have in common.
 * With the log's lock. */
static bool are_all_followers_slow(const struct replica *replica, int64_t offset) {
    int slow = 0;
    for (int32_t i = 0; replica->leading && i < replica->leading->n; i++) {
        const struct follower *follower = &replica->leading->followers[i];
        if (!follower->in_isr) continue;
        if (follower->end >= offset && follower->delay_ms < SYMPTOM_SLOW_MS) return false;
        slow++;
    }
    return slow > 1;
}

int32_t commit_wait_whom(const struct awaited *a) {
    if (!log_try_lock_to_read(a->replica->log)) return -1;

    int32_t id = slowest_follower(a->replica, a->in_replica.offset);
    if (are_all_followers_slow(a->replica, a->in_replica.offset)) id = a->all->request->node->id;
    log_unlock(a->replica->log);
    return id;
}

/* ---- the time limit ---- */

/* Reports to the metrics how many parts wait by now. */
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
    if (!pending_hold(&w->pending)) return; /* the end is on its way */

    /* Not w->awaited, to which a job may be adding. */
    int expired = 0;
    for (struct awaited *a = w->request->awaited; a; a = a->next) {
        if (!log_try_lock_to_read(a->replica->log)) {
            loop_timer_set(net->loop, t, loop_now(net->loop) + LOCK_AGAIN_MS);
            continue;
        }
        bool waited = replica_forget(a->replica, &a->in_replica);
        log_unlock(a->replica->log);
        if (!waited) continue;

        a->settled(a, OE_TIMEOUT);
        bool was_last = pending_settle(&w->pending);
        ASSERT(!was_last); /* this function holds a part */
        expired++;
    }

    if (net->measures) counter_add(&net->measures->expired[w->kind], expired);
    commit_wait_settle(w);
}

/* Once the wait is over, nothing shows whom it was for. */
static void on_slow(struct timer *t) {
    struct commit_wait *w = container_of(t, struct commit_wait, timer);
    struct request *r = w->request;

    /* If this broker has stood still itself, its followers have had no chance. */
    bool is_on_time = loop_now(r->net->loop) - w->limited_ms < SYMPTOM_SLOW_MS * 3 / 2;
    for (const struct awaited *a = r->awaited; is_on_time && a && !r->has_awaited_broker; a = a->next) {
        r->awaited_broker = commit_wait_whom(a);
        r->has_awaited_broker = r->awaited_broker >= 0;
    }

    t->on_due = on_timeout;
    loop_timer_set(r->net->loop, t, w->limited_ms + w->timeout_ms);
}

void commit_wait_limit(struct commit_wait *w, int32_t timeout_ms) {
    if (!w->awaited) return;

    int32_t waiting = 0;
    for (const struct awaited *a = w->awaited; a; a = a->next) waiting++;
    count_waiting(w, waiting);
    w->request->awaited = w->awaited;
    if (heap_has(&w->timer.node)) return; /* it is limited already */

    struct loop *loop = w->request->net->loop;
    bool may_be_slow = timeout_ms > SYMPTOM_SLOW_MS;
    w->limited_ms = loop_now(loop);
    w->timeout_ms = timeout_ms > 0 ? timeout_ms : 0;
    w->timer.on_due = may_be_slow ? on_slow : on_timeout;
    loop_timer_set(loop, &w->timer, w->limited_ms + (may_be_slow ? SYMPTOM_SLOW_MS : w->timeout_ms));
}

void commit_wait_end(struct commit_wait *w) {
    if (!w->awaited) return;

    count_waiting(w, 0);
    loop_timer_cancel(w->request->net->loop, &w->timer);
    for (const struct awaited *a = w->awaited; a; a = a->next) replica_unref(a->replica);
    w->request->awaited = w->awaited = NULL;
}
