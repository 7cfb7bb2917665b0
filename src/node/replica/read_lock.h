/* The lock of a replica's log, for requests that only read. */
#ifndef OTTLA_NODE_REPLICA_READ_LOCK_H
#define OTTLA_NODE_REPLICA_READ_LOCK_H

#include <stdbool.h>

struct replica;

/* log_lock_to_read (node/storage/log_lock.h) for a caller that also calls replica_open: it does not wait for
 * a roll, a first write or retention, unless the replica has yet to begin its role. Release the lock with
 * log_unlock. */
void replica_lock_to_read(struct replica *p);

/* The same for a loop, which must not wait. True: the log is locked and open, and the replica has begun its
 * role, so replica_open has nothing to do but to return its verdict. False: that takes a job. */
bool replica_try_lock_to_read(struct replica *p);

#endif
