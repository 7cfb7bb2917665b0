/* Runs heartbeat.action.query, on the task's thread. It has its own connection, with the role's search path,
 * so the user's SQL cannot change the sessions that read the tables. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HEARTBEAT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HEARTBEAT_H

#include "services/connect/connectors/postgres/source/settings.h"
#include "services/connect/interfaces/task.h"

/* Zeroed, it is ready. */
struct cdc_heartbeat {
    struct postgres db;
    int64_t last_run_ms; /* monotonic; 0 if it has not run yet */
};

/* Runs the query if it is due. A failure is only a warning, because the changes do not depend on it. */
void cdc_heartbeat_poll(struct cdc_heartbeat *heartbeat, const struct cdc_settings *settings,
                        struct connect_task *task);
void cdc_heartbeat_close(struct cdc_heartbeat *heartbeat);

#endif
