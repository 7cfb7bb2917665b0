/* Private to the simulation in io/: the structures that its files share. sim.c has tasks and time, sim_host.c
 * the machines, sim_net.c the network. */
#ifndef OTTLA_BASE_IO_SIM_SIM_CORE_H
#define OTTLA_BASE_IO_SIM_SIM_CORE_H

#include "base/heap.h"
#include "base/io/sim/fiber.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_host.h"
#include "base/io/thread.h"
#include "base/random.h"
#include "base/vec.h"

struct sim_net;

/* Something that happens at a given time, outside any task. node.key is the simulation's time in
 * nanoseconds. */
struct sim_event {
    struct heap_node node;
    void (*happen)(struct sim_event *e);
};

struct sim_task {
    struct sim_event timer; /* must be first; ends a wait with a time limit */
    struct fiber fiber;
    struct sim_host *host;
    struct sim_task *before, *after; /* on the list of the host's tasks */
    struct sim_queue *queue;         /* that it waits in */
    struct sim_task *next;           /* in that queue */
    struct sim_queue joiners;
    void *(*run)(void *arg);
    void *arg;
    struct thread_state saved; /* this_thread, while the task does not run */
    uint32_t id;
    int log_locks;  /* sim_count_log_locks */
    int data_locks; /* sim_count_data_locks */
    bool forbids_data_waits;
    bool timed_out, ended, detached, first; /* first: the process ends with this task */
    char name[16];
};

struct sim_host {
    struct sim *sim;
    struct sim_host *next;
    struct sim_disk *disk;
    struct fs *shared_fs; /* or NULL */
    struct random random;
    int id;
    char name[SIM_HOST_NAME], address[SIM_HOST_NAME];
    int64_t wall_offset_ns, mono_offset_ns;
    int rate_ppm;       /* how much faster its clocks run than the simulation's time */
    int64_t slow_until; /* when its disk is no longer slow, in the simulation's time */
    int slow_times;
    struct sim_slowness slowness;
    struct sim_event stutter; /* its next pause */
    int boot, life;           /* how often the machine, and a process, has started */
    bool up, paused;
    bool metered;   /* sim_host_meter */
    int64_t cpu_ns; /* real processor time of its tasks, if it is metered */
    struct sim_event resume;
    struct sim_task *tasks;
    VEC(struct sim_task *) ready;
    int exit_status;
    struct sim_queue ended;            /* tasks that wait for the process to end */
    int sockets;                       /* open */
    int descriptors, descriptors_next; /* limits of this process and the next; 0: none */
};

struct sim {
    struct random random;
    struct sim_settings settings;
    int64_t now;
    struct heap events;
    struct fiber main;
    struct fiber_stacks spare_stacks;
    struct sim_task *current; /* NULL: the scheduler */
    int64_t began_cpu_ns;     /* real_cpu_ns when that was picked, if its host is metered */
    struct sim_task *gone;    /* a task that has ended; its stack is in use until the next switch */
    struct sim_host *hosts;
    int hosts_n;
    int ready_n; /* ready tasks of hosts that are not paused */
    uint32_t next_task;
    uint64_t hash, switches;
    struct sim_net *net;
    bool over;
};

void sim_event_set(struct sim *s, struct sim_event *e, int64_t at);
void sim_event_cancel(struct sim *s, struct sim_event *e);
/* Makes a task of the host, ready to run. */
struct sim_task *sim_task_make(struct sim_host *h, const char *name, size_t stack, void *(*run)(void *arg),
                               void *arg);
/* Ends all tasks of the host where they stand. Does not return if the running task is one of them. */
void sim_tasks_kill(struct sim_host *h);
/* Adds something that happened to the hash, which must be equal for two runs of a seed. */
static inline void sim_note(struct sim *s, uint64_t what) {
    s->hash = (s->hash ^ what) * UINT64_C(0x9e3779b97f4a7c15);
    s->hash ^= s->hash >> 29;
}
struct sim_host *sim_current_host(void);
/* For how long the running task has computed since it was picked; 0 unless its host is metered. */
int64_t sim_busy_ns(const struct sim *s);
/* Converts a time of the host's monotonic clock to the simulation's time. */
int64_t sim_time_of(const struct sim_host *h, int64_t mono_ns);

void sim_net_init(struct sim *s);
void sim_net_free(struct sim *s);
/* Closes the sockets of a process that has ended. off: the machine lost power, so peers are not notified. */
void sim_net_ended(struct sim_host *h, bool off);

#endif
