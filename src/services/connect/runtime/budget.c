#include "services/connect/runtime/budget.h"

#include <inttypes.h>

#include "base/mem.h"
#include "kafka/config/connect.h"

enum {
    /* Half as much again as an idle HttpSink takes. */
    PROCESS_BYTES = 2 << 20,
    TASK_BYTES = 128 << 10,
    PROCESS_THREADS = 6,
    PROCESS_CONNECTIONS = 2,
    TASK_CONNECTIONS = 3, /* to one broker */

    TASKS_OF_CORE = 256, /* while they are idle, they and the node's work for them take a twentieth of it */
    CORES_LEAST = 2,     /* that are assumed for that */
    START_US = 50000, /* CPU time allowed for one start: several times what a task's logins and joins take */
    IDLE_PER_BUSY = 16, /* idle tasks that count as one busy one, since some of them may wake up */

    BATCH_COPIES = 6, /* a batch is fetched, polled, converted and written, and buffers grow by doubling */
    BATCH_BYTES_LEAST = 256 << 10,
    BATCH_BYTES_MOST = 16 << 20,
};

int64_t connect_idle_bytes(int processes, int tasks) {
    return (int64_t)processes * PROCESS_BYTES + (int64_t)tasks * TASK_BYTES;
}

/* First tasks may go beyond this: the number of connectors limits them enough. */
static int count_tasks_of_cores(const struct connect_budget *budget) {
    return TASKS_OF_CORE * (budget->cores > CORES_LEAST ? budget->cores : CORES_LEAST);
}

enum connect_shortage connect_budget_check(const struct connect_budget *budget,
                                           const struct connect_load *load, const struct connect_load *more) {
    int64_t processes = load->processes + more->processes, tasks = load->tasks + more->tasks;
    /* Additional tasks must leave a third of each limit to connectors that have no task yet. */
    int eighths = more->processes ? 6 : 4;

    if (connect_idle_bytes((int)processes, (int)tasks) > budget->bytes / 8 * eighths)
        return CONNECT_LACKS_MEMORY;
    if (load->bytes + more->bytes > budget->bytes) return CONNECT_LACKS_MEMORY;
    if (processes * PROCESS_THREADS + tasks > (int64_t)budget->threads * eighths / 12)
        return CONNECT_LACKS_THREADS;
    if (processes * PROCESS_CONNECTIONS + tasks * TASK_CONNECTIONS >
        (int64_t)budget->descriptors * eighths / 12)
        return CONNECT_LACKS_DESCRIPTORS;
    if (!more->processes && tasks > count_tasks_of_cores(budget)) return CONNECT_LACKS_CORES;
    return CONNECT_FITS;
}

char *connect_budget_explain(const struct connect_budget *budget, enum connect_shortage shortage) {
    if (shortage == CONNECT_LACKS_THREADS)
        return xasprintf(
            "Waiting for a thread: tasks may use half of the %d that this worker can have. Lower "
            "tasks.max, add a worker, or raise pids.max or ulimit -u",
            budget->threads);
    if (shortage == CONNECT_LACKS_DESCRIPTORS)
        return xasprintf(
            "Waiting for file descriptors: the tasks' connections may use half of the %d that this "
            "worker can have. Lower tasks.max, add a worker, or raise ulimit -n",
            budget->descriptors);
    if (shortage == CONNECT_LACKS_CORES)
        return xasprintf(
            "Waiting for a processor: beyond %d tasks on this worker, a connector gets only its first. "
            "Lower tasks.max, or add a worker or processors",
            count_tasks_of_cores(budget));
    return xasprintf("Waiting for memory: the connectors of this worker have %" PRId64
                     " MiB, and it is taken. "
                     "Lower tasks.max, add a worker, or raise " CONFIG_CONNECT "memory.bytes",
                     budget->bytes >> 20);
}

/* A busy task's equal part of the memory for records. */
static int64_t share_of_task(const struct connect_budget *budget, const struct connect_load *load) {
    int busy = load->tasks - load->idle_tasks + load->idle_tasks / IDLE_PER_BUSY;
    return (budget->bytes - connect_idle_bytes(load->processes, load->tasks)) / (busy ? busy : 1);
}

int64_t connect_budget_batch_bytes(const struct connect_budget *budget, const struct connect_load *load) {
    int64_t bytes = share_of_task(budget, load) / BATCH_COPIES;
    if (bytes < BATCH_BYTES_LEAST) return BATCH_BYTES_LEAST;
    return bytes < BATCH_BYTES_MOST ? bytes : BATCH_BYTES_MOST;
}

/* Small buffers mean small objects, so they shrink only when they must. */
int64_t connect_budget_buffer_bytes(const struct connect_budget *budget, const struct connect_load *load,
                                    bool is_tight) {
    if (!is_tight) return 0;

    int64_t bytes = share_of_task(budget, load) / 3;
    return bytes > BATCH_BYTES_LEAST ? bytes : BATCH_BYTES_LEAST;
}

int64_t connect_budget_start_us(const struct connect_budget *budget, int starts) {
    return (int64_t)starts * START_US / budget->cores;
}
