/* Kills one process shortly before a container runs out of memory. The kernel would do that itself, but
 * Kubernetes has it kill all of a container's processes (memory.oom.group). Not in a simulation.
 *
 *   1. Nothing is killed while the reserve is free: an eighth of the limit, and at most 512 MiB. The page
 *      cache counts as free, and so does swap that the container may use.
 *   2. Only this process's children and their children are killed. Those whose child has the same name are a
 *      family, such as all connectors. The largest family loses its largest process.
 *   3. A process that has less memory than is still free is left alone: it is not what fills the container.
 *      In the last quarter of the reserve, that only holds if it is true of its whole family.
 *   4. In that quarter, a process that will be restarted kills itself last, if that frees the reserve. */
#ifndef OTTLA_BASE_IO_PROCESS_EARLY_OOM_H
#define OTTLA_BASE_IO_PROCESS_EARLY_OOM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/process/cgroup.h"

/* Starts a thread that watches for as long as the process lives. Does nothing without a memory limit. */
void early_oom_start(bool is_restarted);

struct early_oom {
    const char *root; /* as for cgroup_read */
    const struct cgroup_limits *limits;
    bool is_restarted; /* rule 4 */

    /* The last kill. Its memory takes a while to come back. */
    int64_t killed_ms, killed_headroom;
};

/* One look of that thread, which may kill a process. now_ms is monotonic. Returns the ms until the next. */
int early_oom_check(struct early_oom *watch, int64_t now_ms);

#endif
