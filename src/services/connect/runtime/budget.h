/* What the connectors of one worker may use of its machine, and whether another task fits. Pure.
 *
 * A task is admitted by what it takes while it is idle. The first task of a connector has precedence over
 * further ones, since one task of a sink can read all of its partitions. The rest of the memory is for
 * records: the more tasks are busy, the smaller are their batches. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_BUDGET_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

struct connect_budget {
    int64_t bytes;
    /* The process's limits. Tasks get half of each: the node and the web process need threads of the same
     * control group, and the node needs a descriptor for each of the tasks' connections. */
    int threads, descriptors;
    int cores;
};

/* What runs. */
struct connect_load {
    int processes, tasks;
    int64_t bytes;  /* as measured, but at least what each process was admitted with */
    int idle_tasks; /* how many of the tasks have had no records for a while */
};

enum connect_shortage {
    CONNECT_FITS,
    CONNECT_LACKS_MEMORY,
    CONNECT_LACKS_THREADS,
    CONNECT_LACKS_DESCRIPTORS,
    CONNECT_LACKS_CORES,
    CONNECT_SHORTAGES
};

/* The bytes that they take without records. */
int64_t connect_idle_bytes(int processes, int tasks);
/* May this be added to the load? */
enum connect_shortage connect_budget_check(const struct connect_budget *budget,
                                           const struct connect_load *load, const struct connect_load *more);
/* The sentence for a task that waits. The caller frees it. */
char *connect_budget_explain(const struct connect_budget *budget, enum connect_shortage shortage);

/* For each task, as in struct connect_task. is_tight: most of the memory has been in use lately. */
int64_t connect_budget_batch_bytes(const struct connect_budget *budget, const struct connect_load *load);
int64_t connect_budget_buffer_bytes(const struct connect_budget *budget, const struct connect_load *load,
                                    bool is_tight);
/* How much of the time so many starts, of processes and of tasks, are given. */
int64_t connect_budget_start_us(const struct connect_budget *budget, int starts);

#endif
