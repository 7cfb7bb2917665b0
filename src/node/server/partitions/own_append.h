/* Appends by the broker itself: records of the coordinators, and transaction markers. As the leader, with
 * acks=all. These functions wait for the log's lock and its disk, so a loop calls them in a job
 * (disk_jobs.h). */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_OWN_APPEND_H
#define OTTLA_NODE_SERVER_PARTITIONS_OWN_APPEND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/kstr.h"

struct codec;
struct node;
struct replica;

/* A leader refuses a timestamp that is an hour ahead of its clock. A broker that writes to another one then
 * goes back in these steps, so retention takes its records for at most one step older than they are. */
enum { TIME_STEP_BACK_MS = 30 * 60 * 1000, TIME_STEPS_BACK = 48 };

struct own_append {
    uint8_t *batch; /* a single batch; its offsets are set */
    size_t n;
    int32_t leader_epoch;        /* the leader epoch in which this node must lead; -1: any */
    int16_t transaction_version; /* only for a marker */
    bool verify;                 /* this and `guard` are for a transactional batch: see log_append_args */
    uint64_t guard;
    int64_t now_ms;      /* wall clock */
    struct codec *codec; /* NULL: the batch is appended as it is */
    bool is_traffic;     /* it counts in the metrics and the history, as a producer's batch does */
    /* Called once, if the commit has to be waited for (followers; flush.messages): the high watermark has
     * passed `next`, or an oerr, as for a commit_waiter. On any thread, perhaps before own_append has
     * returned, with the log's lock held: it may post a letter or count, but must not call replicas. */
    void (*committed)(void *arg, int64_t next, int err);
    void *arg;
};

/* 0 or a Kafka error code. *next: the offset after the batch. *waits: `committed` will be called; otherwise
 * the batch is committed already. */
int16_t own_append(struct node *n, struct replica *p, struct own_append *a, int64_t *next, bool *waits);
/* For disk_job_submit_short: about how long that takes for a batch of this size, if the disk is quick. */
static inline int64_t own_append_cost_ns(size_t bytes) { return 10 * 1000 + 5 * (int64_t)bytes; }

/* ---- the disk, for durable transactions (R-309) ---- */

/* Returns a reference to the replica, with its log open and locked. NULL: this node does not lead the
 * partition, or cannot use its log now. */
struct replica *own_lock_leader(struct node *n, struct kstr topic, int32_t partition);
/* May it acknowledge a record that no other replica has? [locked] */
bool own_needs_disk(const struct replica *p);
/* Calls `done`, like `committed` and perhaps at once, when all that the log has now is on the disk, unless
 * that is not needed. [locked] */
void own_await_disk_locked(struct replica *p, void (*done)(void *arg, int64_t next, int err), void *arg);
/* The same on any thread, even a loop's, because a worker takes the lock. The name is borrowed until `done`,
 * whose err is OE_NOT_LEADER if own_lock_leader fails. */
void own_await_disk(struct node *n, struct kstr topic, int32_t partition,
                    void (*done)(void *arg, int64_t next, int err), void *arg);

#endif
