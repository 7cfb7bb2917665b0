/* Makes a table's next snapshot. Threads and errors are as in table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_SNAPSHOT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_TABLE_SNAPSHOT_H

#include "services/connect/connectors/iceberg/table/table.h"

/* All files have the table's own spec, or its pool_spec. */
struct iceberg_change {
    struct iceberg_files added;   /* they are in the store already */
    struct iceberg_files removed; /* from the current snapshot. With these, the table's rows stay the same. */
};

/* Writes the manifests and their list, and puts the snapshot into the update, which has its schema
 * already. */
int iceberg_snapshot_write(const struct iceberg_table *table, const struct iceberg_change *change,
                           struct arena *arena, struct iceberg_update *update, struct connect_error *error);

#endif
