/* See sharded_lock.h. Writers lock the shards in ascending order, so they cannot deadlock. A simulation has
 * one shard, because all its tasks run in one thread. */
#include "base/io/sharded_lock.h"

#include <stdlib.h>

#include "base/cache_line.h"
#include "base/io/process/machine.h"

struct lock_shard {
    _Alignas(CACHE_LINE) struct rwlock lock;
};

static unsigned count_shards(void) { return simulated() ? 1 : 1 + (unsigned)machine_cores(); }

void sharded_lock_init(struct sharded_lock *l) {
    l->n = count_shards();
    l->shards = xcalloc_lines(l->n * sizeof *l->shards);
    for (unsigned i = 0; i < l->n; i++) rwlock_init(&l->shards[i].lock);
}

void sharded_lock_destroy(struct sharded_lock *l) {
    for (unsigned i = 0; i < l->n; i++) rwlock_destroy(&l->shards[i].lock);
    free(l->shards);
}

void sharded_lock_choose(unsigned number) { this_thread.lock_shard = 1 + number % (unsigned)machine_cores(); }

struct rwlock *sharded_lock_read(struct sharded_lock *l) {
    struct rwlock *shard = &l->shards[this_thread.lock_shard < l->n ? this_thread.lock_shard : 0].lock;
    rwlock_read(shard);
    return shard;
}

void sharded_lock_write(struct sharded_lock *l) {
    for (unsigned i = 0; i < l->n; i++) rwlock_write(&l->shards[i].lock);
}

void sharded_lock_end_write(struct sharded_lock *l) {
    for (unsigned i = 0; i < l->n; i++) rwlock_unlock(&l->shards[i].lock);
}
