/* The simulated machine: what the files of io/ use in place of the operating system while a simulation runs.
 * Several hosts, each with its processor time, disk, clock and network, run in one OS thread. Everything that
 * happens follows from a seed.
 *
 * `sim_running` says whether a simulation runs. It is set before the first node starts, and does not change
 * while a node lives. It is the one exception to "no globals": otherwise every call that reads a clock or
 * takes a lock would need an argument for something that a process has only once.
 *
 * This header is for io/ itself: threads and locks (base/io/thread.h), clock, disk, exit. To build hosts and
 * make them fail, see base/io/sim/sim_host.h; the network is base/io/sim/sim_net.h. */
#ifndef OTTLA_BASE_IO_SIM_SIM_H
#define OTTLA_BASE_IO_SIM_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fs;
struct sim;
struct sim_task;

extern struct sim *sim_running; /* NULL: the machine is real */
static inline bool simulated(void) { return __builtin_expect(sim_running != NULL, 0); }

/* Tasks that wait for the same thing, in the order in which they came. All zero: empty. */
struct sim_queue {
    struct sim_task *first, *last;
};
struct sim_mutex {
    struct sim_task *owner;
    struct sim_queue waiting;
};
struct sim_rwlock {
    struct sim_queue waiting;
    struct sim_task *writer;
    int readers;
};

/* Makes a task on the host of the running one. It runs when the scheduler picks it. */
struct sim_task *sim_task_start(const char *name, size_t stack, void *(*run)(void *arg), void *arg);
void sim_task_join(struct sim_task *t);
void sim_task_detach(struct sim_task *t);

void sim_mutex_lock(struct sim_mutex *m);
bool sim_mutex_lock_until(struct sim_mutex *m, int64_t until); /* false: the time was over first */
bool sim_mutex_trylock(struct sim_mutex *m);
void sim_mutex_unlock(struct sim_mutex *m);
bool sim_mutex_is_held(const struct sim_mutex *m); /* by the running task */
void sim_rwlock_read(struct sim_rwlock *l);
void sim_rwlock_write(struct sim_rwlock *l);
void sim_rwlock_unlock(struct sim_rwlock *l);
/* until: in sim_mono_ns; INT64_MAX: forever. false: the time was over first. */
bool sim_cond_wait(struct sim_queue *q, struct sim_mutex *m, int64_t until);
void sim_wake_one(struct sim_queue *q);
void sim_wake_all(struct sim_queue *q);
/* Waits for a wake-up, without a lock. false: the time was over first. */
bool sim_wait(struct sim_queue *q, int64_t until);
/* Lets others run. */
void sim_yield(void);
/* The same, but only now and then. Call it where another thread could run in between. */
void sim_may_yield(void);

/* The running task does something that may have to wait for a disk. That fails the run if the task runs a
 * watched loop, and is not in a shortcut (base/io/loop_watch.h). */
void sim_check_may_wait(const char *does);

/* The clocks of the running task's host. */
int64_t sim_mono_ns(void);
int64_t sim_wall_ms(void);
void sim_sleep_ns(int64_t ns);
uint64_t sim_entropy(void);
/* How many descriptors the current host may have. *in_use gets how many it has, unless in_use is NULL. */
int sim_descriptors(int *in_use);
struct fs *sim_fs(void);
/* The process of the running task ends at once. */
_Noreturn void sim_exit(int status);

#endif
