/* How a loop gets work done that may wait for a disk, or for a log's lock. It never waits itself: the work is
 * a job, which runs on the threads of its log directory, and whose end comes back to the loop as mail. So a
 * slow disk fills one queue, and holds up nothing else.
 *
 * There is one shortcut. A short job of a directory that has been quick runs on the loop's own thread,
 * between two callbacks and under an alarm (loop_take_shortcut). The job cannot tell the difference, and must
 * not rely on it. If the alarm rings, the directory counts as slow until its writes are quick again.
 *
 * Jobs run in any order, so whoever needs an order submits the next job when the last one is done. That also
 * bounds the queue: a connection or a coordinator's partition has one job at a time, and is not served
 * meanwhile. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_DISK_JOBS_H
#define OTTLA_NODE_SERVER_PARTITIONS_DISK_JOBS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/worker.h"

struct logdir;
struct node;

/* Embedded in its owner, which fills in the first three fields and keeps it until `done`. */
struct disk_job {
    /* Any thread, while the loop continues. It touches nothing that the loop's callbacks may touch meanwhile,
     * and uses only replicas to which the owner has a reference. */
    void (*work)(struct disk_job *j);
    /* On the loop, but never from within the call that has submitted the job. It may submit it again. */
    void (*done)(struct disk_job *j);
    bool only_reads; /* it has the threads of readers, so it does not queue behind writes that are slow */

    /* private */
    struct job job;
    struct shortcut shortcut;
    struct node *node;
    struct logdir *dir;
};

/* Any thread. lane: the log directory that the job may wait for. A job that may wait for several, or for
 * none, names something else that its like have in common, such as their API's handler. */
void disk_job_submit(struct node *n, struct loop *reply_to, struct disk_job *j, const void *lane);

/* The loop's thread. For a job that takes about cost_ns of processor time on a quick disk, and is too
 * frequent to pay for two wake-ups each time: an append, or sending what was just appended. */
void disk_job_submit_short(struct node *n, struct loop *loop, struct disk_job *j, struct logdir *dir,
                           int64_t cost_ns);

#endif
