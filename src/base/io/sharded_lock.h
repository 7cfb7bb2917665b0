/* A reader-writer lock for data that many threads read all the time, and that seldom changes.
 *
 * Even a reader writes to an ordinary rwlock, so its cache line moves from core to core. This one has a shard
 * for each core. A reader locks only its thread's shard, and a writer locks all of them. */
#ifndef OTTLA_BASE_IO_SHARDED_LOCK_H
#define OTTLA_BASE_IO_SHARDED_LOCK_H

#include "base/io/thread.h"

struct lock_shard;

struct sharded_lock {
    struct lock_shard *shards;
    unsigned n;
};

void sharded_lock_init(struct sharded_lock *l);
void sharded_lock_destroy(struct sharded_lock *l);

/* Gives the running thread a shard of its own in every such lock. Busy threads number themselves from 0; they
 * share shards only if there are more of them than cores. All other threads share one more shard. */
void sharded_lock_choose(unsigned number);

/* Returns the shard, which the caller releases with rwlock_unlock. */
struct rwlock *sharded_lock_read(struct sharded_lock *l);
void sharded_lock_write(struct sharded_lock *l);
void sharded_lock_end_write(struct sharded_lock *l);

#endif
