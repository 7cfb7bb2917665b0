/* Flushes logs that no request waits for: after a roll, by flush.ms, and for write-back. Each log directory
 * has a few jobs at a time, so that the sync of one large segment holds up no other log. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_FLUSHERS_H
#define OTTLA_NODE_SERVER_PARTITIONS_FLUSHERS_H

#include <stdint.h>

struct flushers;
struct logdir;
struct loop;
struct workers;

/* All arguments are borrowed. Their timer runs on that loop. */
struct flushers *flushers_create(struct loop *loop, struct workers *workers, struct logdir *const *dirs,
                                 int dirs_n);
/* Any thread: a log is due at this time (wall clock), perhaps before all others. */
void flushers_due(struct flushers *f, int64_t at_ms);
/* The loop's thread: begins what is due, also in logs that nobody has announced. */
void flushers_check(struct flushers *f);
/* After the loop has ended: no new job begins. */
void flushers_stop(struct flushers *f);
/* After the workers have ended, too, and their mail is delivered. */
void flushers_destroy(struct flushers *f);

#endif
