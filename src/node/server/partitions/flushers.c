/* See flushers.h. A directory keeps its logs in the order in which they are due (logdir_work.c). A job begins
 * with the first of them, and continues for as long as it finds more. */
#include "node/server/partitions/flushers.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "node/storage/directory/logdir.h"

enum { JOBS = 4, BUSY_MS = 20, LONG_MS = 60 * 1000 };

struct flush_job {
    struct job job;
    struct flushers *all;
    struct logdir *dir;
    struct log *first; /* NULL: the job is free */
};

struct flushers {
    struct loop *loop;
    struct workers *workers;
    struct timer timer;
    struct mail mail;
    _Atomic bool is_posted;
    _Atomic int64_t armed_ms; /* wall clock: the timer sees to logs that are due from then on */
    bool stopping;
    int dirs_n;
    struct flush_job jobs[][JOBS];
};

static void flush_logs(struct job *job) {
    struct flush_job *j = container_of(job, struct flush_job, job);
    int64_t now_ms = clock_wall_ms();
    for (struct log *l = j->first; l;) {
        log_flush_taken(l, now_ms);
        l = logdir_take_flush(j->dir, now_ms);

        /* The log before may be due again before this one is flushed. */
        if (l) flushers_due(j->all, logdir_next_flush(j->dir));
    }
}

/* Returns when the directory's next log is due. */
static int64_t start_jobs(struct flushers *f, struct flush_job *jobs, int64_t now_ms) {
    for (struct flush_job *j = jobs; j < jobs + JOBS && logdir_next_flush(j->dir) <= now_ms; j++) {
        if (j->first) continue;

        j->first = logdir_take_flush(j->dir, now_ms);
        if (j->first) workers_submit(f->workers, &j->job);
    }
    return logdir_next_flush(jobs->dir);
}

void flushers_check(struct flushers *f) {
    if (f->stopping) return;

    /* A log that becomes due meanwhile is either seen here, or announced by mail. */
    atomic_store(&f->armed_ms, INT64_MAX);
    int64_t now_ms = clock_wall_ms(), first_ms = INT64_MAX;
    for (int i = 0; i < f->dirs_n; i++) {
        int64_t next_ms = start_jobs(f, f->jobs[i], now_ms);
        if (next_ms < first_ms) first_ms = next_ms;
    }
    atomic_store(&f->armed_ms, first_ms);
    if (first_ms == INT64_MAX) return;

    /* While a directory has no job free, its writers send no mail. Nor do those of others, so look often. */
    int64_t wait_ms = first_ms <= now_ms ? BUSY_MS : first_ms - now_ms;
    loop_timer_set(f->loop, &f->timer, clock_mono_ms() + (wait_ms < LONG_MS ? wait_ms : LONG_MS));
}

static void on_flushed(struct mail *m) {
    struct flush_job *j = container_of(m, struct flush_job, job.mail);
    j->first = NULL;
    flushers_check(j->all);
}

static void on_timer(struct timer *t) { flushers_check(container_of(t, struct flushers, timer)); }

static void on_due(struct mail *m) {
    struct flushers *f = container_of(m, struct flushers, mail);
    atomic_store(&f->is_posted, false);
    flushers_check(f);
}

void flushers_due(struct flushers *f, int64_t at_ms) {
    if (at_ms < atomic_load(&f->armed_ms) && !atomic_exchange(&f->is_posted, true))
        loop_post(f->loop, &f->mail);
}

struct flushers *flushers_create(struct loop *loop, struct workers *workers, struct logdir *const *dirs,
                                 int dirs_n) {
    struct flushers *f = xcalloc(1, sizeof *f + (size_t)dirs_n * sizeof *f->jobs);
    f->loop = loop;
    f->workers = workers;
    f->timer.on_due = on_timer;
    f->mail.deliver = on_due;
    f->armed_ms = INT64_MAX;
    f->dirs_n = dirs_n;

    /* They have a lane of their own, and leave the directory's to flushes that clients wait for. */
    for (int i = 0; i < dirs_n; i++)
        for (int k = 0; k < JOBS; k++)
            f->jobs[i][k] = (struct flush_job){
                .job = {.work = flush_logs, .reply_to = loop, .mail.deliver = on_flushed, .lane = f->jobs[i]},
                .all = f,
                .dir = dirs[i]};
    return f;
}

void flushers_stop(struct flushers *f) {
    f->stopping = true;
    loop_timer_cancel(f->loop, &f->timer);
}

void flushers_destroy(struct flushers *f) { free(f); }
