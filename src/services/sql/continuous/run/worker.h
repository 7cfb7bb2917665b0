/* The process that runs a share of one continuous query. The web process starts it (supervisor.h), and sends
 * it a setup (wire/setup.h) whose start-up message is the name of the node, a NUL, and the query's body. Any
 * byte on the control socket, or its end, tells it to stop. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_RUN_WORKER_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_RUN_WORKER_H

#include "services/sql/values/error.h"

struct config_outside;

enum sql_report_kind {
    SQL_REPORT_ALIVE,   /* it waits for its group */
    SQL_REPORT_HEALTHY, /* it has taken a step, or has no partitions */
    SQL_REPORT_FAILED,  /* and ends */
};

/* Sent on the control socket about once a second, as it is in memory: both ends are the same program. */
struct sql_report {
    int32_t kind;
    struct sql_error error;
};

/* Call it before any thread starts. 0, also after a failure that it has reported; OE_INVALID: the web process
 * has not started this process. */
int sql_worker_run(const struct config_outside *outside);

#endif
