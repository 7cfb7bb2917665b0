/* A lock whose holder takes no other lock and waits for nothing, like the one inside malloc.
 *
 * The simulator does not see it, and never switches threads while it is held. So its checks may use what the
 * lock protects, even after they have killed the node. */
#ifndef OTTLA_BASE_IO_LEAF_LOCK_H
#define OTTLA_BASE_IO_LEAF_LOCK_H

#include <pthread.h>

struct leaf_lock {
    pthread_mutex_t os;
};

static inline void leaf_lock_init(struct leaf_lock *lock) { pthread_mutex_init(&lock->os, NULL); }
static inline void leaf_lock_destroy(struct leaf_lock *lock) { pthread_mutex_destroy(&lock->os); }
static inline void leaf_lock(struct leaf_lock *lock) { pthread_mutex_lock(&lock->os); }
static inline void leaf_unlock(struct leaf_lock *lock) { pthread_mutex_unlock(&lock->os); }

#endif
