/* Notices migrations that change a table's rows without logging them, and says when to send that table again.
 *
 * The source keeps a fingerprint of each table among its offsets, and compares it with the catalog.
 *
 * 1. A table is read again only once the stream has passed the migration. Older changes would undo that.
 * 2. New fingerprints are stored with the last rows of that snapshot, so a crash repeats it.
 *
 * The task's thread calls all of these. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_MIGRATIONS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_MIGRATIONS_H

#include "base/hashmap.h"
#include "services/connect/connectors/postgres/source/checks.h"
#include "services/connect/connectors/postgres/source/snapshot.h"

struct cdc_migrations {
    struct cdc_table_ids due; /* the tables to read again */
    int64_t due_lsn;          /* once the stream is here */
    bool expects_rows;        /* the user wants existing rows, and this start takes no snapshot */

    /* private */
    struct cdc_check check;
    struct cdc_hidden_columns *hidden;
    struct hashmap fingerprints; /* by their partitions */
    bool has_unstored;
    bool is_inherited; /* the connector began in Debezium, or in an ottla that sent no table again */
    int64_t catalog_version;
    int64_t next_poll_ms; /* monotonic */
};

/* It copies the fingerprints that are among the offsets. Each review adds to `hidden`, which it borrows. */
void cdc_migrations_init(struct cdc_migrations *migrations, const struct cdc_check *check,
                         struct cdc_hidden_columns *hidden, const struct source_offset *offsets,
                         int offsets_n);
void cdc_migrations_free(struct cdc_migrations *migrations); /* also if it is zeroed */
/* The past does not matter, because all tables are about to be read for a new slot. */
void cdc_migrations_forget(struct cdc_migrations *migrations);
/* Are there fingerprints to compare the catalog with? */
bool cdc_migrations_knows_past(const struct cdc_migrations *migrations);
/* Takes the events' announcements. Call it before cdc_migrations_store. */
void cdc_migrations_note_sent(struct cdc_migrations *migrations, struct cdc_events *events);

/* Looks at the catalog, unless it did a moment ago or tables are due. If that has changed, it also extends
 * the publication and repeats the checks of checks.h. */
int cdc_migrations_poll(struct cdc_migrations *migrations, struct connect_error *error);
/* Adds the new fingerprints to the batch, unless tables are due. Empty `due` when their last rows are in
 * it. */
int cdc_migrations_store(struct cdc_migrations *migrations, struct source_batch *batch,
                         struct connect_error *error);

#endif
