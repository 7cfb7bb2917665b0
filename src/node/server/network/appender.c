/* See appender.h. handlers/produce.c adds tasks; connection.c flushes them when a burst ends. */
#include "node/server/network/appender.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/record/compress.h"
#include "node/replica/replica.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/journal/journal.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"
#include "node/storage/roll.h"

enum { WRITTEN_TOGETHER = 64 };

/* Work from this length on is left to a worker. Copying has a higher limit, above the largest request of a
 * producer with default settings: it is quick only while the bytes are in the processor's cache, and a loop
 * that receives the next request would push them out. */
enum { LONG_NS = 400 * 1000, LONG_COPY_NS = 2000 * 1000 };

struct flush {
    struct disk_job job; /* first */
    struct net *net;
    struct connection *connection; /* may be NULL */
    struct append_task *first;
    struct codec *codec;
    struct logdir *dir;   /* where the running job writes */
    int64_t queued_bytes; /* counted in that directory's queue, and as memory of requests */
    int64_t spent_ns;     /* in its jobs, if is_timed */
    bool is_timed;
    bool is_alone; /* one task is all that the loop has to do */
};

void appender_add(struct appender *a, struct append_task *t) {
    ASSERT(t->replica ? t->append != NULL : t->done != NULL);
    if (t->replica) replica_ref(t->replica);

    t->next = NULL;
    *(a->first ? &a->last->next : &a->first) = t;
    a->last = t;
}

/* ---- the job ---- */

/* Writes what the tasks from `first` up to `end` have queued, and notifies them. With the log's lock. */
static void write_queued(const struct flush *f, struct replica *p, struct append_task *first,
                         const struct append_task *end) {
    int err = log_write_queue(p->log, loop_wall(f->net->loop));
    if (!err && f->is_alone && !p->leading) log_sync_if_quick(p->log); /* followers would wait for the loop */
    if (!err) replica_advance(p);

    /* Another broker has taken over while the write hung, and these records will be truncated. */
    if (!err && p->leading && logdir_hangs(log_dir(p->log))) err = OE_NOT_LEADER;

    for (struct append_task *t = first; t != end; t = t->next)
        if (t->queued) t->written(t, err);
    if (err) return;

    struct node *node = f->net->node;
    int64_t due = log_flush_due(p->log); /* flush.ms, or a segment that has just ended */
    if (due != INT64_MAX) node->hooks->flush_due(node, due);
}

/* Appends consecutive tasks of one replica, with one lock and one write. Returns the first task that is
 * left. */
static struct append_task *append_to_one_replica(const struct flush *f, struct append_task *first) {
    struct replica *p = first->replica;
    struct append_task *t = first;
    int queued = 0;
    bool was_refused = false;

    log_lock_to_append(p->log);
    replica_open(p, loop_wall(f->net->loop)); /* a failure shows in log_append */
    log_admit_readers(p->log);
    for (; t && t->replica == p && queued < WRITTEN_TOGETHER && !was_refused; t = t->next) {
        ASSERT(t->dir == f->dir);
        t->dir = NULL;
        t->queued = t->append(t, f->codec);
        queued += t->queued;

        /* The refusal may be a failed write of the earlier batches. Their owners must learn that before
         * other batches get their offsets. */
        was_refused = queued && !t->queued;
    }
    if (queued) write_queued(f, p, first, t);
    replica_unlock_after_append(p);

    return t;
}

static void append_to_directory(struct disk_job *job) {
    struct flush *f = (struct flush *)job;
    int64_t began_ns = f->is_timed ? clock_mono_ns() : 0;
    void *before = this_thread.own;
    this_thread.own = &(struct burst){.codec = f->codec}; /* a client gets no reserved descriptor */

    for (struct append_task *t = f->first; t; t = t->next)
        if (t->dir == f->dir && t->prepare) t->prepare(t, f->codec);
    for (struct append_task *t = f->first; t;) t = t->dir == f->dir ? append_to_one_replica(f, t) : t->next;

    this_thread.own = before;
    if (f->is_timed) f->spent_ns += clock_mono_ns() - began_ns;
}

/* ---- on the loop ---- */

/* A log may be moving to another directory, and its tasks must all be in one job. So they are read until
 * nothing has changed. */
static void find_directories(struct append_task *first) {
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (struct append_task *t = first; t; t = t->next) {
            struct logdir *dir = t->replica ? log_dir(t->replica->log) : NULL;
            has_changed |= t->dir != dir;
            t->dir = dir;
        }
    }
}

/* NULL: all tasks have run. */
static struct logdir *choose_directory(const struct append_task *first) {
    struct logdir *slow = NULL;
    for (const struct append_task *t = first; t; t = t->next) {
        if (t->dir && logdir_is_quick(t->dir)) return t->dir;
        if (!slow) slow = t->dir;
    }
    return slow;
}

static void count_queued(struct flush *f, int64_t bytes) {
    f->queued_bytes += bytes;
    logdir_count_queued(f->dir, bytes);
    net_hold(f->net, bytes);
}

static void submit_job(struct flush *f) {
    int64_t bytes = 0, cost_ns = 0, copy_ns = 0;
    for (const struct append_task *t = f->first; t; t = t->next) {
        if (t->dir != f->dir) continue;
        bytes += t->bytes;
        cost_ns += t->cost_ns;
        copy_ns += t->copy_ns;
    }

    if (f->connection) f->connection->writes_to = f->dir;
    bool is_short = cost_ns - copy_ns < LONG_NS && copy_ns < LONG_COPY_NS;
    if (is_short && logdir_is_quick(f->dir)) {
        disk_job_submit_short(f->net->node, f->net->loop, &f->job, f->dir, cost_ns);
    } else {
        count_queued(f, bytes);
        disk_job_submit(f->net->node, f->net->loop, &f->job, f->dir);
    }
}

static void end_flush(struct flush *f) {
    struct net *n = f->net;
    struct connection *c = f->connection;
    codec_destroy(n->spare_codec);
    n->spare_codec = f->codec;

    if (c) connection_resume(c);
    for (struct append_task *t = f->first, *next; t; t = next) {
        struct replica *p = t->replica;
        next = t->next;
        if (t->done) t->done(t);
        if (p) replica_unref(p);
    }
    if (c) connection_end_burst(c, f->spent_ns);

    free(f);
    net_burst_end(n);
}

static void on_job_done(struct disk_job *job) {
    struct flush *f = (struct flush *)job;
    if (f->queued_bytes) count_queued(f, -f->queued_bytes);

    f->dir = choose_directory(f->first);
    if (f->dir)
        submit_job(f);
    else
        end_flush(f);
}

void appender_flush(struct appender *a, struct net *n, struct connection *c) {
    struct flush *f = xmalloc(sizeof *f);
    *f = (struct flush){.job = {.work = append_to_directory, .done = on_job_done},
                        .net = n,
                        .connection = c,
                        .first = a->first,
                        .codec = n->spare_codec ?: codec_create(),
                        .is_timed = c && connection_is_timed(c),
                        .is_alone = a->first == a->last && loop_has_one_event(n->loop)};
    n->spare_codec = NULL;
    *a = (struct appender){0};

    find_directories(f->first);
    f->dir = choose_directory(f->first);
    ASSERT(f->dir); /* a task has a replica */

    if (c) connection_pause(c);
    submit_job(f);
}
