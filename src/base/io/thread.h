/* Threads, locks and conditions. Code outside io/ uses only these, so that a node's threads can be the
 * system's or, in a simulation (base/io/sim/sim.h), tasks of its scheduler. Outside a simulation each call
 * costs a pthread call and one branch that is never taken.
 *
 * A lock and a condition belong to one process: in a simulation to one simulated node. */
#ifndef OTTLA_BASE_IO_THREAD_H
#define OTTLA_BASE_IO_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/io/sim/sim.h"

struct thread {
    union {
        pthread_t os;
        struct sim_task *sim;
    };
};
struct mutex {
    union {
        pthread_mutex_t os;
        struct sim_mutex sim;
    };
};
struct cond {
    union {
        pthread_cond_t os;
        struct sim_queue sim;
    };
};
struct rwlock {
    union {
        pthread_rwlock_t os;
        struct sim_rwlock sim;
    };
};

/* Starts a thread. Its name has at most 15 characters; stack is in bytes (0: the system's default). 0 or
 * OE_LIMIT. */
int thread_start(struct thread *t, const char *name, size_t stack, void *(*run)(void *arg), void *arg);
/* Waits for its end. Each started thread must be joined once. */
void thread_join(struct thread *t);
/* User and system time of a thread that has not been joined yet; 0 in a simulation. */
int64_t thread_cpu_ns(const struct thread *t);
/* Starts a thread that nobody joins. */
int thread_start_detached(const char *name, size_t stack, void *(*run)(void *arg), void *arg);
/* From now on the running thread gives way to others when there are more of them than processors. */
void thread_give_way(void);

/* What each thread keeps for itself; all zero at first. */
struct thread_state {
    void *own; /* it has one user in the program: the network loops */
    /* While this is set, the thread reads only from the page cache: reads and opens of files
     * (base/io/fs/file.h) that would need the disk fail with OE_AGAIN. The code that sets it must clear
     * it. */
    bool hurries;
    uint8_t reserve_claim; /* base/io/fs/full_disk.h */
    unsigned lock_shard;   /* base/io/sharded_lock.h */

    /* base/io/loop_watch.h */
    struct loop *loop; /* the watched loop that the thread runs; NULL: none */
    uint32_t shortcut; /* that loop's `turns` while the thread is in a shortcut; 0: it is not */
};
extern _Thread_local struct thread_state this_thread;

static inline void mutex_init(struct mutex *m) {
    if (simulated())
        m->sim = (struct sim_mutex){0};
    else
        pthread_mutex_init(&m->os, NULL);
}
static inline void mutex_destroy(struct mutex *m) {
    if (!simulated()) pthread_mutex_destroy(&m->os);
}
static inline void mutex_lock(struct mutex *m) {
    if (simulated())
        sim_mutex_lock(&m->sim);
    else
        pthread_mutex_lock(&m->os);
}
/* False: until (in clock_mono_ns) another thread held it. */
bool mutex_lock_until(struct mutex *m, int64_t mono_ns);
/* false: it is held, perhaps by the caller */
static inline bool mutex_trylock(struct mutex *m) {
    return simulated() ? sim_mutex_trylock(&m->sim) : !pthread_mutex_trylock(&m->os);
}
static inline void mutex_unlock(struct mutex *m) {
    if (simulated())
        sim_mutex_unlock(&m->sim);
    else
        pthread_mutex_unlock(&m->os);
}
/* For assertions: does the running thread have it? A simulation knows; elsewhere it is taken for granted. */
static inline bool mutex_is_held(const struct mutex *m) { return !simulated() || sim_mutex_is_held(&m->sim); }

/* Its time limits are in clock_mono_ns. */
void cond_init(struct cond *c);
static inline void cond_destroy(struct cond *c) {
    if (!simulated()) pthread_cond_destroy(&c->os);
}
/* Both may return without a signal, so check the condition in a loop. */
static inline void cond_wait(struct cond *c, struct mutex *m) {
    if (simulated())
        sim_cond_wait(&c->sim, &m->sim, INT64_MAX);
    else
        pthread_cond_wait(&c->os, &m->os);
}
/* false: the time was over first */
bool cond_wait_until(struct cond *c, struct mutex *m, int64_t mono_ns);
static inline void cond_signal(struct cond *c) {
    if (simulated())
        sim_wake_one(&c->sim);
    else
        pthread_cond_signal(&c->os);
}
static inline void cond_broadcast(struct cond *c) {
    if (simulated())
        sim_wake_all(&c->sim);
    else
        pthread_cond_broadcast(&c->os);
}

static inline void rwlock_init(struct rwlock *l) {
    if (simulated())
        l->sim = (struct sim_rwlock){0};
    else
        pthread_rwlock_init(&l->os, NULL);
}
static inline void rwlock_destroy(struct rwlock *l) {
    if (!simulated()) pthread_rwlock_destroy(&l->os);
}
static inline void rwlock_read(struct rwlock *l) {
    if (simulated())
        sim_rwlock_read(&l->sim);
    else
        pthread_rwlock_rdlock(&l->os);
}
static inline void rwlock_write(struct rwlock *l) {
    if (simulated())
        sim_rwlock_write(&l->sim);
    else
        pthread_rwlock_wrlock(&l->os);
}
static inline void rwlock_unlock(struct rwlock *l) {
    if (simulated())
        sim_rwlock_unlock(&l->sim);
    else
        pthread_rwlock_unlock(&l->os);
}

#endif
