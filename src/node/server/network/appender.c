/* See appender.h. handlers/produce.c adds tasks; connection.c and net.c flush them when a burst ends. */
#include "node/server/network/appender.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/io/loop.h"
#include "base/io/relay.h"
#include "node/replica/replica.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/journal/journal.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

enum { WRITTEN_TOGETHER = 64 };

/* Work from this length on hands the loop over. Copying has a higher limit, above the largest request of a
 * producer with default settings: it is quick only while the bytes are in the processor's cache, and another
 * thread that receives the next request would push them out. */
enum { LONG_NS = 400 * 1000, LONG_COPY_NS = 2000 * 1000 };

void appender_init(struct appender *a, struct net *n) { *a = (struct appender){.net = n, .last = &a->first}; }

void appender_add(struct appender *a, struct append_task *t) {
    ASSERT(t->replica && t->append && t->written && t->done);

    t->next = NULL;
    *a->last = t;
    a->last = &t->next;
}

/* Writes what the tasks from `first` up to `end` have queued, and notifies them. With the log's lock. */
static void write_queued(const struct appender *a, struct replica *p, struct append_task *first,
                         const struct append_task *end) {
    int err = log_write_queue(p->log, loop_wall(a->net->loop));
    if (!err && a->is_alone && !p->leading) log_sync_if_quick(p->log); /* followers would wait for the loop */
    if (!err) replica_advance(p);

    /* Another broker has taken over while the write hung, and these records will be truncated. */
    if (!err && p->leading && logdir_hangs(log_dir(p->log))) err = OE_NOT_LEADER;

    for (struct append_task *t = first; t != end; t = t->next)
        if (t->queued) t->written(t, err);
    if (err) return;

    struct node *node = a->net->node;
    int64_t due = log_flush_due(p->log); /* flush.ms, or a segment that has just ended */
    if (due != INT64_MAX) node->hooks->flush_due(node, due);
}

/* Appends consecutive tasks of one replica, with one lock and one write. Returns the first task that is
 * left. */
static struct append_task *append_to_one_replica(const struct appender *a, struct append_task *first) {
    struct replica *p = first->replica;
    struct append_task *t = first;
    int queued = 0;
    bool was_refused = false;

    log_lock(p->log);
    replica_open(p, loop_wall(a->net->loop)); /* a failure shows in log_append */
    log_admit_readers(p->log);
    for (; t && t->replica == p && queued < WRITTEN_TOGETHER && !was_refused; t = t->next) {
        t->queued = t->append(t);
        queued += t->queued;

        /* The refusal may be a failed write of the earlier batches. Their owners must learn that before
         * other batches get their offsets. */
        was_refused = queued && !t->queued;
    }
    if (queued) write_queued(a, p, first, t);
    log_unlock(p->log);

    return t;
}

/* Returns the cost of all tasks, in nanoseconds. */
static int64_t prepare_tasks(struct append_task *first) {
    int64_t cost_ns = 0, copy_ns = 0;
    for (const struct append_task *t = first; t; t = t->next) {
        cost_ns += t->cost_ns;
        copy_ns += t->copy_ns;
    }

    if (cost_ns - copy_ns >= LONG_NS || copy_ns >= LONG_COPY_NS) relay_hand_over();

    for (struct append_task *t = first; t; t = t->next)
        if (t->prepare) t->prepare(t);
    return cost_ns;
}

void appender_flush(struct appender *a) {
    struct append_task *first = a->first;
    if (!first) return;
    appender_init(a, a->net); /* `done` may add tasks, or flush again */

    a->is_alone = !first->next && loop_has_one_event(a->net->loop);
    uint32_t left = loop_leave(a->net->loop);
    int64_t left_ns = relay_left_ns();
    int64_t cost_ns = prepare_tasks(first);
    for (struct append_task *t = first; t;) t = append_to_one_replica(a, t);
    relay_check_stall(left_ns + 2 * cost_ns); /* twice, because the cost is a rough estimate */
    loop_return(a->net->loop, left);

    for (struct append_task *t = first, *next; t; t = next) {
        next = t->next; /* `done` may free the task */
        t->done(t);
    }
}
