/* See disk_jobs.h. Calls io/worker and io/loop; storage/directory knows whether a disk is quick. */
#include "node/server/disk_jobs.h"

#include "base/assert.h"
#include "base/container_of.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir_watch.h"

enum { ALARM_NS = 1000 * 1000 }; /* beyond the time that the job should take */

static void run_on_worker(struct job *job) {
    struct disk_job *j = container_of(job, struct disk_job, job);
    j->work(j);
}

static void on_worker_done(struct mail *m) {
    struct disk_job *j = container_of(m, struct disk_job, job.mail);
    j->done(j);
}

void disk_job_submit(struct node *n, struct loop *reply_to, struct disk_job *j, const void *lane) {
    ASSERT(j->work && j->done);
    j->job = (struct job){
        .work = run_on_worker, .reply_to = reply_to, .mail.deliver = on_worker_done, .lane = lane};

    if (n->disk_workers) {
        workers_submit(j->only_reads ? n->disk_readers : n->disk_workers, &j->job);
    } else { /* the node stops, and reads its last mail */
        j->work(j);
        loop_post(reply_to, &j->job.mail);
    }
}

/* ---- the shortcut ---- */

/* It is decided only now, because an earlier job of the same callback may have rung the alarm. */
static bool begin_shortcut(struct shortcut *s, struct loop *loop) {
    struct disk_job *j = container_of(s, struct disk_job, shortcut);
    if (logdir_is_quick(j->dir)) return true;

    disk_job_submit(j->node, loop, j, j->dir);
    return false;
}

static void run_shortcut(struct shortcut *s) {
    struct disk_job *j = container_of(s, struct disk_job, shortcut);
    j->work(j);
}

static void on_alarm(struct shortcut *s) {
    logdir_note_stall(container_of(s, struct disk_job, shortcut)->dir);
}

static void on_shortcut_done(struct mail *m) {
    struct disk_job *j = container_of(m, struct disk_job, shortcut.done);
    j->done(j);
}

void disk_job_submit_short(struct node *n, struct loop *loop, struct disk_job *j, struct logdir *dir,
                           int64_t cost_ns) {
    ASSERT(j->work && j->done && dir);
    if (!loop_is_current(loop)) {
        disk_job_submit(n, loop, j, dir);
        return;
    }

    j->node = n;
    j->dir = dir;
    j->shortcut = (struct shortcut){.begin = begin_shortcut,
                                    .work = run_shortcut,
                                    .late = on_alarm,
                                    .done.deliver = on_shortcut_done,
                                    .limit_ns = ALARM_NS + cost_ns};
    loop_take_shortcut(loop, &j->shortcut);
}
