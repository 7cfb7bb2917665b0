/* The rows that wait for a table's next commit, in memory or in the workspace's files.
 * Threads and errors are as in table/table.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_WRITER_BATCH_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_WRITER_BATCH_H

#include "base/hashmap.h"
#include "services/connect/connectors/iceberg/rows/row.h"
#include "services/connect/connectors/iceberg/table/key_identity.h"
#include "services/connect/connectors/iceberg/table/key_index.h"

struct iceberg_batch {
    struct iceberg_schema *schema; /* the table's, with the columns that the rows have added */
    size_t bytes;                  /* in both places; 0: it is empty */
    struct key_identity last_key;  /* with upserts: that of the row which was just added */

    /* private */
    struct iceberg_workspace *workspace;
    enum object_period period;
    struct key_identifier *identifier;
    bool upserts, truncates, stays_in_memory, has_schemas;
    struct hashmap files; /* by partition: the lines of a future data file */
    struct pending_file *last_file;
    VEC(struct keyed_row) keyed_rows; /* only for upserts */
    struct arena keys;
    struct strbuf key_text;
};

/* Takes over the schema. identifier: borrowed; NULL without upserts. */
void iceberg_batch_init(struct iceberg_batch *batch, struct iceberg_workspace *workspace,
                        struct iceberg_schema *schema, enum object_period period,
                        struct key_identifier *identifier);
/* One that is all zeros is allowed, and it leaves one. */
void iceberg_batch_free(struct iceberg_batch *batch);

/* The row has its record and its place for a misfit's reason. 0, OE_MALFORMED or OE_AGAIN. */
int iceberg_batch_add(struct iceberg_batch *batch, struct iceberg_row *row, struct connect_error *error);
/* Only with upserts: deletes all rows so far, both the table's and its own. */
void iceberg_batch_truncate(struct iceberg_batch *batch);
/* Does it have a few rows for each of many partitions? A file costs as much as thousands of rows, when it is
 * written and whenever it is read. */
bool iceberg_batch_is_scattered(const struct iceberg_batch *batch);
/* Moves the rows of those partitions into one file, for the table's pool_spec. */
int iceberg_batch_pool(struct iceberg_batch *batch, struct connect_error *error);

/* Uploads a data file for each partition, and appends their entries to *added. It prepares the workspace's
 * job. With upserts it leaves out the rows that the batch itself replaces, and fills in *upserts. Afterwards
 * only the schema is left. */
int iceberg_batch_write(struct iceberg_batch *batch, const struct iceberg_table *table,
                        struct iceberg_files *added, struct iceberg_upserts *upserts,
                        struct connect_error *error);

#endif
