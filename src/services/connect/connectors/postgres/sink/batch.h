/* One transaction: it collects changes, reduces them, and sends them in few statements. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_BATCH_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_BATCH_H

#include "services/connect/connectors/postgres/sink/row.h"

struct pgsink_batch {
    struct postgres *db;
    const struct pgsink_settings *settings;
    bool has_begun;
    VEC(struct pgsink_table *) tables; /* those that it has changes for */

    /* What is not sent yet. */
    struct arena arena;
    struct pgsink_row *first, *last;
    struct hashmap rows_by_key; /* the latest for each */
    bool has_writes;

    /* For the change that is being added. */
    const struct postgres_placeholder *placeholder;
    struct strbuf text;
};

void pgsink_batch_init(struct pgsink_batch *batch, struct postgres *db,
                       const struct pgsink_settings *settings, uint64_t seed);
void pgsink_batch_free(struct pgsink_batch *batch);

/* Begins the transaction, unless it has begun. Call it before a table is looked up, and so before the
 * functions below. Errors are those of transaction.h. */
int pgsink_batch_begin(struct pgsink_batch *batch, struct connect_error *error);

/* Adds a write or a delete. A field without a column is left out. An error from the database ends the batch.
 * But if *is_intact is true after OE_MALFORMED, only this change is bad, and the batch is as it was.
 * Whatever sends rows has the errors of statement.h. */
int pgsink_batch_add(struct pgsink_batch *batch, struct pgsink_table *table,
                     const struct pgsink_change *change, bool *is_intact, struct connect_error *error);
int pgsink_batch_truncate(struct pgsink_batch *batch, struct pgsink_table *table,
                          struct connect_error *error);

/* Sends the rest, and commits unless one of the tables is not as it was described: then *is_stale is true. */
int pgsink_batch_commit(struct pgsink_batch *batch, bool *is_stale, struct connect_error *error);
/* Rolls back what is not committed; if that fails, it closes the connection. Call it after each commit or
 * error, before the tables are forgotten. */
void pgsink_batch_end(struct pgsink_batch *batch);

#endif
