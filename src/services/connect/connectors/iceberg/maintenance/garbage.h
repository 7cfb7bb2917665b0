/* The files of a table that are to be deleted, unless a snapshot turns out to reach them. Nothing else in the
 * sink deletes a file that a snapshot may have had. It lives within one job of the workspace. Threads and
 * errors are as in table/table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_MAINTENANCE_GARBAGE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_MAINTENANCE_GARBAGE_H

#include "base/hashmap.h"
#include "services/connect/connectors/iceberg/table/table.h"

struct iceberg_garbage {
    const struct iceberg_table *table;

    /* private */
    struct hashmap files; /* URLs, by their last part */
    struct hashmap added_manifests, spared_manifests;
    bool has_failed;
};

void iceberg_garbage_init(struct iceberg_garbage *garbage, const struct iceberg_table *table);
void iceberg_garbage_free(struct iceberg_garbage *garbage);

/* Copies the URL. A file outside the table's folders is not the sink's to delete, and is ignored. */
void iceberg_garbage_add_file(struct iceberg_garbage *garbage, const char *url);
/* Adds all that the snapshot reaches. */
int iceberg_garbage_add_snapshot(struct iceberg_garbage *garbage, const struct iceberg_snapshot *snapshot,
                                 struct connect_error *error);

/* After all additions: takes out all that the snapshot reaches. */
int iceberg_garbage_spare(struct iceberg_garbage *garbage, const struct iceberg_snapshot *snapshot,
                          struct connect_error *error);
/* Spares the current snapshot and the position's tombstones, and deletes what is left. No earlier call to
 * spare may have failed. */
int iceberg_garbage_delete(struct iceberg_garbage *garbage, struct connect_error *error);

#endif
