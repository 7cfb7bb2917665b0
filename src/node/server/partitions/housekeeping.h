/* What a node does from time to time, on workers: retention (log.retention.check.interval.ms); checkpoints
 * (log.flush.offset.checkpoint.interval.ms and log.flush.start.offset.checkpoint.interval.ms, whichever is
 * shorter; of high watermarks also replica.high.watermark.checkpoint.interval.ms); deletion of files that are
 * due; closing of idle logs; flushes by time (flush.ms); and recovery of logs that were not used since a
 * crash. Each log directory has its own timer, on the control loop, and its own jobs. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_HOUSEKEEPING_H
#define OTTLA_NODE_SERVER_PARTITIONS_HOUSEKEEPING_H

#include <stdint.h>

struct housekeeping;
struct node;

struct housekeeping *housekeeping_start(struct node *n);
/* Any thread: something was deleted or has to be looked at again. A round begins, which looks at every log.
 * Writes use housekeeping_due instead. */
void housekeeping_wake(struct housekeeping *h);
/* Control thread: applies retention now in the directories that are full. */
void housekeeping_free_space(struct housekeeping *h);
/* Any thread: a log must be flushed at `at` (wall clock), perhaps earlier than all others that wait
 * (flush.ms). */
void housekeeping_due(struct housekeeping *h, int64_t at);
/* Any thread that may block: the clock was moved (node/server/lifecycle/advance.h). Deletes what is too old
 * by now, before it returns. */
void housekeeping_catch_up(struct housekeeping *h);
/* After the control loop has ended: no new job begins. */
void housekeeping_stop(struct housekeeping *h);
/* After the workers have ended too. */
void housekeeping_destroy(struct housekeeping *h);

#endif
