/* Replicas that leave this node, because their topic was deleted or other nodes have them now. Only a
 * record allows a deletion. If a snapshot merely lacks the replica, its log is put aside, as at a start.
 *
 * The disk may hang, and a hung write holds its log's lock. So the control thread only takes the
 * replica out of the tables, and its log gives up its name (log_give_up). A worker does the rest, one for
 * each log directory, with one sync for all that have left it meanwhile. */
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/replica/internal.h"
#include "node/storage/log.h"
#include "node/storage/directory/logdir.h"

struct deletion {
    struct deletion *next;
    struct replicas *all;
    struct logdir *dir;
    /* with the lock: those that wait, each with a reference; does a worker look after them? */
    struct replica *first, **last;
    bool runs;
    struct job job;
};

/* With the log's lock. */
static void end(struct replica *p) {
    if (p->deleted) return;
    p->deleted = true;
    replica_resign(p, p->moved_away ? OE_NOT_LEADER : OE_NOTFOUND);
    replica_wake(p);
    replica_check(p);
}

/* ---- a worker ---- */

static void delete_one(struct deletion *d, struct replica *p) {
    log_lock(p->log);
    end(p);
    log_unlock(p->log);
    logdir_hold(p->log); /* until replica_unref */
    if (p->keeps_log)
        LOG_WARN("storage", "%s is not in the new snapshot of the metadata: renamed with the suffix -stray",
                 log_name(p->log));
    int err = p->keeps_log ? logdir_stray_log(p->log) : logdir_begin_delete(p->log, clock_wall_ms());
    if (err) LOG_ERROR("storage", "a deleted partition's directory cannot be renamed: %s", oerr_text(err));
    if (log_dir(p->log) != d->dir) logdir_end_deletes(log_dir(p->log)); /* it was moved there just before */
}

static struct replica *dequeue_all(struct deletion *d) {
    mutex_lock(&d->all->deletions.lock);
    struct replica *first = d->first;
    d->first = NULL;
    d->last = &d->first;
    d->runs = first != NULL;
    mutex_unlock(&d->all->deletions.lock);
    return first;
}

static void work(struct job *j) {
    struct deletion *d = container_of(j, struct deletion, job);
    for (struct replica *first; (first = dequeue_all(d));) {
        for (struct replica *p = first; p; p = p->next_deleted) delete_one(d, p);
        logdir_end_deletes(d->dir); /* logs its failure */
        d->all->ops.logs_deleted(d->all->ops.arg);
        for (struct replica *next; first; first = next) {
            next = first->next_deleted;
            replica_unref(first);
        }
    }
}

/* ---- the control thread ---- */

static struct deletion *deletion_in(struct replicas *rs, struct logdir *dir) {
    struct deletion *d = rs->deletions.first;
    while (d && d->dir != dir) d = d->next;
    if (d) return d;
    d = xcalloc(1, sizeof *d);
    *d = (struct deletion){.next = rs->deletions.first,
                           .all = rs,
                           .dir = dir,
                           .last = &d->first,
                           .job = {.work = work, .lane = dir}};
    return rs->deletions.first = d;
}

void deletions_add(struct replicas *rs, struct replica *p, bool moved) {
    p->moved_away = moved; /* nobody looks at it before `deleted` is set */
    p->keeps_log = rs->deletions.keeps_logs;
    if (!p->removed) atomic_fetch_add(&p->topic->removed, 1);
    p->removed = true;
    log_give_up(p->log);
    if (log_lock_within(p->log, 0)) { /* the usual case: then waiters are notified at once */
        end(p);
        log_unlock(p->log);
    }
    struct deletion *d = deletion_in(rs, log_dir(p->log));
    mutex_lock(&rs->deletions.lock);
    *d->last = replica_ref(p);
    d->last = &p->next_deleted;
    mutex_unlock(&rs->deletions.lock);
}

void deletions_begin(struct replicas *rs) {
    for (struct deletion *d = rs->deletions.first; d; d = d->next) {
        mutex_lock(&rs->deletions.lock);
        bool begins = d->first && !d->runs;
        d->runs |= begins;
        mutex_unlock(&rs->deletions.lock);
        if (begins) workers_submit(rs->workers, &d->job);
    }
}

void deletions_free(struct replicas *rs) {
    for (struct deletion *d = rs->deletions.first, *next; d; d = next) {
        next = d->next;
        free(d);
    }
    mutex_destroy(&rs->deletions.lock);
}
