/* While a follower is behind, the leader checks from time to time whether a replica in sync has been behind
 * for too long (R-233; the reference's isr-expiration, every half of replica.lag.time.max.ms). Only
 * partitions that were written are checked, until all their followers are in sync and at the end. So an idle
 * node has no timer, and the cost depends on the writes. When a broker returns, its partitions are checked at
 * once, because it may be far enough to join. */

#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/replica/internal.h"
#include "node/replica/leader.h"
#include "node/replica/locked_work.h"
#include "node/storage/log.h"

void laggards_watch(struct replicas *rs, struct replica *p) {
    struct laggards *l = &rs->laggards;
    ASSERT(!p->watched && p->leading);
    p->watched = true;
    mutex_lock(&l->lock);
    vec_push(&l->watched, replica_ref(p));
    bool post = !l->posted;
    l->posted = true;
    mutex_unlock(&l->lock);
    if (post) loop_post(rs->ops.control, &l->mail);
}

static void set_timer(struct replicas *rs) {
    struct loop *c = rs->ops.control;
    int64_t every = rs->ops.lag_max_ms / 2;
    if (!rs->laggards.stopped) loop_timer_set(c, &rs->laggards.timer, loop_now(c) + (every > 0 ? every : 1));
}

static void on_mail(struct mail *m) { set_timer(container_of(m, struct replicas, laggards.mail)); }

/* With the log's lock. The replica has been taken off the list, and returns to it if it is still behind. The
 * time is from before the wait for that lock, during which no follower was served. */
static void check_partition(struct replica *p, void *now_ms) {
    bool behind =
        p->leading && (log_must_be_read(p->log) || leading_look_for_laggards(p, *(int64_t *)now_ms));
    free(now_ms);

    p->watched = false;
    if (behind) laggards_watch(p->all, p);
}

void laggards_look(struct replicas *rs) {
    struct laggards *l = &rs->laggards;

    /* No log is locked under the list's lock: laggards_watch takes the two in the other order. */
    mutex_lock(&l->lock);
    struct replica_list taken = l->watched;
    l->watched = (struct replica_list){0};
    mutex_unlock(&l->lock);

    vec_each (p, &taken) {
        int64_t *now_ms = xmalloc(sizeof *now_ms);
        *now_ms = replicas_now(rs);
        replica_run_locked(*p, check_partition, NULL, now_ms);
        replica_unref(*p);
    }
    vec_free(&taken);
}

static void on_timer(struct timer *t) {
    struct replicas *rs = container_of(t, struct replicas, laggards.timer);
    struct laggards *l = &rs->laggards;
    laggards_look(rs);
    mutex_lock(&l->lock);
    bool again = l->posted = l->watched.n > 0;
    mutex_unlock(&l->lock);
    if (again) set_timer(rs);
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
    vec_each (p, &rs->laggards.watched) replica_unref(*p);
    vec_free(&rs->laggards.watched);
    mutex_destroy(&rs->laggards.lock);
}
