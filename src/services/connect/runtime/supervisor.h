/* The thread that runs this worker's share of the tasks, and reports their statuses. One thread starts and
 * stops it. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SUPERVISOR_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SUPERVISOR_H

#include "services/connect/runtime/worker.h"

struct connect_supervisor;

/* NULL: there is no thread. */
struct connect_supervisor *connect_supervisor_start(struct connect_worker *worker);
/* Ends the tasks, leaves the group, and frees it. NULL is allowed. */
void connect_supervisor_stop(struct connect_supervisor *supervisor);

#endif
