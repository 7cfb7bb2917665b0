/* While a follower is behind, the leader checks from time to time whether a replica in sync has been behind
 * for too long (R-233; the reference's isr-expiration, every half of replica.lag.time.max.ms). Only
 * partitions that were written are checked, until all their followers are in sync and at the end. So an idle
 * node has no timer, and the cost depends on the writes. When a broker returns, its partitions are checked at
 * once, because it may be far enough to join. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "node/replica/internal.h"
#include "node/replica/leader.h"
#include "node/storage/log.h"

enum { LOCKS_MS = 50 };

static void add(struct laggards *l, struct replica *p) {
    if (l->n == l->cap) {
        l->cap = l->cap ? 2 * l->cap : 16;
        l->all = xrealloc(l->all, l->cap * sizeof *l->all);
    }
    l->all[l->n++] = p;
}

void laggards_watch(struct replicas *rs, struct replica *p) {
    struct laggards *l = &rs->laggards;
    ASSERT(!p->watched && p->leading);
    p->watched = true;
    mutex_lock(&l->lock);
    add(l, replica_ref(p));
    bool post = !l->posted;
    l->posted = true;
    mutex_unlock(&l->lock);
    if (post) loop_post(rs->ops.control, &l->mail);
}

static void arm(struct replicas *rs) {
    struct loop *c = rs->ops.control;
    int64_t every = rs->ops.lag_max_ms / 2;
    if (!rs->laggards.stopped) loop_timer_set(c, &rs->laggards.timer, loop_now(c) + (every > 0 ? every : 1));
}

static void on_mail(struct mail *m) { arm(container_of(m, struct replicas, laggards.mail)); }

/* True: it stays in the list. */
static bool look(struct replica *p, int64_t now_ms, int wait_ms) {
    if (log_must_be_read(p->log)) return true; /* its lock may be held for long, and no follower was served */
    if (!log_lock_within(p->log, wait_ms)) return true;
    bool behind = p->leading && leading_look_for_laggards(p, now_ms);
    p->watched = behind;
    log_unlock(p->log);
    return behind;
}

void laggards_look(struct replicas *rs) {
    struct laggards *l = &rs->laggards;
    int64_t now_ms = replicas_now(rs);
    mutex_lock(&l->lock);
    struct replica **all = l->all;
    size_t n = l->n, kept = 0;
    l->all = NULL;
    l->n = l->cap = 0;
    mutex_unlock(&l->lock);
    for (size_t i = 0; i < n; i++) {
        /* Many logs may be on a disk that hangs: they share one time limit. */
        int64_t left = now_ms + LOCKS_MS - replicas_now(rs);
        if (look(all[i], now_ms, left > 0 ? (int)left : 0))
            all[kept++] = all[i];
        else
            replica_unref(all[i]);
    }
    mutex_lock(&l->lock);
    for (size_t i = 0; i < kept; i++) add(l, all[i]);
    mutex_unlock(&l->lock);
    free(all);
}

static void on_timer(struct timer *t) {
    struct replicas *rs = container_of(t, struct replicas, laggards.timer);
    struct laggards *l = &rs->laggards;
    laggards_look(rs);
    mutex_lock(&l->lock);
    bool again = l->posted = l->n > 0;
    mutex_unlock(&l->lock);
    if (again) arm(rs);
}

void laggards_init(struct replicas *rs) {
    mutex_init(&rs->laggards.lock);
    rs->laggards.timer.on_due = on_timer;
    rs->laggards.mail.deliver = on_mail;
}

void laggards_stop(struct replicas *rs) {
    rs->laggards.stopped = true;
    loop_timer_cancel(rs->ops.control, &rs->laggards.timer);
}

void laggards_free(struct replicas *rs) {
    for (size_t i = 0; i < rs->laggards.n; i++) replica_unref(rs->laggards.all[i]);
    free(rs->laggards.all);
    rs->laggards.all = NULL;
    rs->laggards.n = rs->laggards.cap = 0;
    mutex_destroy(&rs->laggards.lock);
}
