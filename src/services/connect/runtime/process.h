/* The process of one connector, from outside: its runs on this worker, and how it has fared. Only pool.c uses
 * this, with the pool's lock, and on the pool's thread unless a function says otherwise.
 *
 *   no process -> running -> ending -> killed -> no process
 *
 * It ends when its last run has, when it crashes, or when it is evicted for its memory. After the last two
 * its runs wait, and start again after a pause that grows. However it ends, it is then killed, and reaped
 * without waiting: one that is stuck in the kernel holds up only its own successor. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_PROCESS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_PROCESS_H

#include "base/io/loop.h"
#include "services/connect/runtime/channel.h"
#include "services/connect/runtime/run.h"

enum connect_phase { CONNECT_WAITS, CONNECT_RUNS, CONNECT_STOPS, CONNECT_HAS_ENDED };

/* One run of a task, as the web process sees it. */
struct connect_handle {
    struct connect_process *process;
    int number;
    struct strbuf start; /* the message */
    enum connect_phase phase;
    bool must_stop;
    int64_t busy_ms,
        stop_by_ms; /* monotonic: when it began or last moved records; the end of CONNECT_STOPS */

    struct connect_run_figures figures;
    int64_t records_before, skipped_before; /* in processes that have ended */
    char *trace;
    struct connect_names news;
};

struct connect_process {
    struct connect_worker *worker;
    char *connector;
    VEC(struct connect_handle *) handles;
    int running; /* how many of the handles have a run in the process */

    int pid; /* 0: there is no process */
    struct loop *loop;
    struct loop_fd socket;
    struct timer pulse_timer; /* the pool sets it */
    struct connect_channel channel;
    bool awaits_room;           /* in the socket */
    struct connect_pulse pulse; /* the last one */
    int64_t own_bytes, helper_bytes;
    /* Monotonic. kill_at_ms: it is meant to end; otherwise 0. killed_ms: it has no socket any more, and is
     * yet to be reaped; otherwise 0. */
    int64_t started_ms, kill_at_ms, killed_ms;
    bool is_evicted;

    char *setback;                 /* why its runs wait, after a crash or an eviction; or NULL */
    int64_t start_at_ms, pause_ms; /* time of the next start after a setback, and the pause before it */
    int crashes;                   /* in a row */
    /* After an eviction: what must be free before it starts again, and how many runs it may have then (0:
     * all; a gauge does not count). Both are relaxed from relax_at_ms on. */
    int64_t needed_bytes, relax_at_ms;
    int running_max;
    int64_t peak_bytes;      /* since they were last set */
    int evictions, overruns; /* in a row; the latter are those of one task that has most of the budget */
};

/* Any thread. A process is freed when it has no runs, and has been reaped or at least killed. */
struct connect_process *connect_process_create(struct connect_worker *worker, const char *connector);
void connect_process_free(struct connect_process *process);
struct connect_handle *connect_process_add(struct connect_process *process,
                                           const struct connect_definition *definition, int number);
void connect_process_remove(struct connect_handle *handle);

/* Starts the process, with that setup. on_events: of its socket. If that fails, it has a setback. */
void connect_process_spawn(struct connect_process *process, const struct strbuf *setup, struct loop *loop,
                           void (*on_events)(struct loop_fd *socket, uint32_t events));
/* These two only queue a message. */
void connect_process_start_run(struct connect_handle *handle);
void connect_process_pulse(struct connect_process *process, const struct connect_pulse *pulse);
/* Shows why a run has not started. */
void connect_process_keep_waiting(struct connect_handle *handle, const char *why);

/* Passes on the orders to stop, ends a process that has nothing to do or is overdue, and reaps one that has
 * been killed. free_bytes: of the budget. */
void connect_process_follow(struct connect_process *process, int64_t free_bytes);
/* Sends what is queued, and takes in the reports. Returns whether a run or the process has ended. */
bool connect_process_exchange(struct connect_process *process);

/* Counts the connector's runs in the process, apart from gauges. */
int connect_process_count_tasks(const struct connect_process *process);
/* Tells all runs to stop, because the connectors together use more than budget_bytes. */
void connect_process_evict(struct connect_process *process, int64_t budget_bytes);
void connect_process_kill(struct connect_process *process);

/* Does it have a socket? */
static inline bool connect_process_is_reachable(const struct connect_process *process) {
    return process->pid && !process->killed_ms;
}

static inline bool connect_process_is_ending(const struct connect_process *process) {
    return process->kill_at_ms || process->killed_ms;
}

static inline int64_t connect_process_bytes(const struct connect_process *process) {
    return process->own_bytes + process->helper_bytes;
}

#endif
