/* Warnings about values that their columns accept, but do not keep as they were sent. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_WARNINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_WARNINGS_H

#include "services/connect/connectors/postgres/sink/change.h"
#include "services/connect/connectors/postgres/sink/table.h"
#include "services/connect/interfaces/task.h"

/* Warns once for each column, until the table is read again. Called on the task's thread. */
void pgsink_warn_of_conversions(struct connect_task *task, const struct pgsink_settings *settings,
                                struct pgsink_table *table, const struct pgsink_change *change);

#endif
