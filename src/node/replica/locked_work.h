/* How the control thread works on a replica under its log's lock. It never waits for that lock, because the
 * holder may be waiting for a disk. If the lock is busy, a worker of the log's directory waits for it and
 * does the work, so the work gets done even if the lock is hardly ever free.
 *
 * Work that was posted runs in any order, and later work that finds the lock free overtakes it. */
#ifndef OTTLA_NODE_REPLICA_LOCKED_WORK_H
#define OTTLA_NODE_REPLICA_LOCKED_WORK_H

struct replica;

typedef void replica_work(struct replica *p, void *arg);

/* Control thread. A worker calls `work` with the log's lock, even if the replica has been deleted meanwhile.
 * Later the control thread calls `done`, unless that is NULL. The replica lives until then. */
void replica_post_locked(struct replica *p, replica_work *work, replica_work *done, void *arg);
/* The same, but if the lock is free, both are called from within. */
void replica_run_locked(struct replica *p, replica_work *work, replica_work *done, void *arg);

#endif
