/* Keeps a table fast and small. A round merges files, expires snapshots, and now and then deletes orphans.
 * It consists of bounded steps, between which the task reads records. Threads and errors are as in
 * table/table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_MAINTENANCE_MAINTENANCE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_MAINTENANCE_MAINTENANCE_H

#include "base/hashmap.h"
#include "services/connect/connectors/iceberg/table/snapshot.h"

struct iceberg_maintenance {
    struct iceberg_table *table;
    int64_t due_ms; /* monotonic time of the next step; INT64_MAX: never */

    /* private */
    enum { MAINTENANCE_MERGE, MAINTENANCE_EXPIRE, MAINTENANCE_ORPHANS } stage;
    int64_t rounds;
    int merge_steps;            /* in this round */
    bool is_behind;             /* the round has left files to merge */
    int64_t tidy_snapshot_id;   /* it had nothing to merge */
    struct hashmap unmergeable; /* URLs of data files, which are also the values */
};

/* Borrows the table. */
void iceberg_maintenance_init(struct iceberg_maintenance *maintenance, struct iceberg_table *table);
/* Once the table is loaded: plans the first round, or warns that the table's metadata will grow. */
void iceberg_maintenance_schedule(struct iceberg_maintenance *maintenance);
void iceberg_maintenance_free(struct iceberg_maintenance *maintenance);
/* Does one step, as a job of the workspace. A step that fails becomes a warning, since records can still be
 * written; an error means that the table itself cannot be loaded. */
int iceberg_maintenance_step(struct iceberg_maintenance *maintenance, struct connect_error *error);

/* ---- the steps, for maintenance.c; *has_more asks for another of the same kind ---- */

int iceberg_merge_files(struct iceberg_maintenance *maintenance, bool *has_more, struct connect_error *error);
int iceberg_expire_snapshots(struct iceberg_table *table, bool *has_more, struct connect_error *error);
int iceberg_delete_orphans(struct iceberg_table *table, struct connect_error *error);

#endif
