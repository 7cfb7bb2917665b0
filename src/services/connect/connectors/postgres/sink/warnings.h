/* Warnings about records that a table accepts, but does not keep as they were sent. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_WARNINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_WARNINGS_H

#include "services/connect/connectors/postgres/sink/change.h"
#include "services/connect/connectors/postgres/sink/table.h"
#include "services/connect/interfaces/task.h"

/* Warns once for each column, until the table is read again. Called on the task's thread. */
void pgsink_warn_of_conversions(struct connect_task *task, const struct pgsink_settings *settings,
                                struct pgsink_table *table, const struct pgsink_change *change);
/* After a commit, for the table's findings. Likewise once for each. */
void pgsink_warn_of_findings(struct connect_task *task, struct pgsink_table *table);

#endif
