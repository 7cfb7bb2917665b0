/* Rolls that leave their bookkeeping to a job.
 *
 * A roll completes the old segment's indexes, saves a snapshot of the producers, creates the new segment and
 * saves the checksums. That makes about ten calls to the disk, and the next append needs only one of them. So
 * a writer that has locked with log_lock_to_append only creates the segment. The other writes are prepared in
 * memory, and the roll is *unfinished* until they are done, which takes no lock of the log.
 *
 * Invariants:
 *  1. Only readers and such writers see unfinished rolls: log_lock finishes them first, and so does whatever
 *     saves the checksums or excludes readers.
 *  2. Rolls are written in their order, and the checksums last. So after a kill, all segments from the last
 *     one in the checksums on are read again (recover.c). */
#ifndef OTTLA_NODE_STORAGE_ROLL_H
#define OTTLA_NODE_STORAGE_ROLL_H

#include <stdbool.h>

struct log;

/* As log_lock, for a caller that appends. Before log_unlock it must ask log_wants_roll_job. */
void log_lock_to_append(struct log *l);
/* True: the caller must have log_write_rolls called soon. [locked] */
bool log_wants_roll_job(struct log *l);
/* Returns when no roll is unfinished. Appends continue meanwhile. [free] */
void log_write_rolls(struct log *l);

#endif
