/* See locked_work.h. Calls io/worker and storage/log_lock. */
#include "node/replica/locked_work.h"

#include <stdlib.h>

#include "base/container_of.h"
#include "base/mem.h"
#include "node/replica/internal.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

struct posted_work {
    struct job job;          /* first */
    struct replica *replica; /* a reference */
    replica_work *work, *done;
    void *arg;
};

static void run(struct job *j) { /* on a worker */
    const struct posted_work *w = (struct posted_work *)j;
    log_lock(w->replica->log);
    w->work(w->replica, w->arg);
    log_unlock(w->replica->log);
}

static void on_done(struct mail *m) {
    struct posted_work *w = container_of(m, struct posted_work, job.mail);
    if (w->done) w->done(w->replica, w->arg);
    replica_unref(w->replica);
    free(w);
}

void replica_post_locked(struct replica *p, replica_work *work, replica_work *done, void *arg) {
    const struct replicas *rs = p->all;
    struct posted_work *w = xmalloc(sizeof *w);
    *w = (struct posted_work){
        .job = {.work = run, .reply_to = rs->ops.control, .mail.deliver = on_done, .lane = log_dir(p->log)},
        .replica = replica_ref(p),
        .work = work,
        .done = done,
        .arg = arg,
    };

    if (rs->disk_workers) {
        workers_submit(rs->disk_workers, &w->job);
    } else { /* the node stops, and reads its last mail */
        run(&w->job);
        loop_post(rs->ops.control, &w->job.mail);
    }
}

void replica_run_locked(struct replica *p, replica_work *work, replica_work *done, void *arg) {
    if (!log_try_lock(p->log)) {
        replica_post_locked(p, work, done, arg);
        return;
    }

    work(p, arg);
    log_unlock(p->log);
    if (done) done(p, arg);
}
