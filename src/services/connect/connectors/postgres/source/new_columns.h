/* Finds the new columns that may have lost a hidden name before the source saw them.
 *
 * PostgreSQL keeps no former names. A new column is proven not to be a pattern's column if the catalog shows
 * that it was never renamed, or if the pattern's column was there all along. Any other one is suspected.
 *
 * Not even two plain ADD COLUMN leave such a proof. So a table that has no hidden column, and that no pattern
 * names, needs none, unless the column was visibly altered or the slot may lack changes. A row that was
 * written under a hidden name gives the column away in any case, because its change has that name.
 *
 * The task's thread calls this. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_NEW_COLUMNS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_NEW_COLUMNS_H

#include "services/connect/connectors/postgres/source/attributes.h"

struct cdc_new_columns {
    const struct cdc_table *table;
    const struct cdc_attributes *attributes;
    int last_seen;          /* the columns with higher numbers are new */
    bool has_hidden_column; /* a masked or excluded one, now or earlier */
    enum {
        CDC_NOT_HIDDEN_BEFORE, /* the connector is new, or the table has just been added to its lists */
        CDC_TAKEN_OVER,        /* Debezium or an earlier ottla has been sending the table */
        CDC_WATCHED,           /* this connector has been sending it, or it was created meanwhile */
    } history;
};

struct cdc_numbers {
    VEC_OF(int);
};

/* Appends the numbers of those that may have matched the pattern. Errors are those of connection.h. */
int cdc_new_columns_find_suspects(const struct cdc_new_columns *columns, struct postgres *db,
                                  const struct cdc_hidden_name *pattern, struct cdc_numbers *suspects,
                                  struct connect_error *error);

#endif
