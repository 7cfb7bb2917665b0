/* Masks and column.exclude.list match names, so renaming a column or its table would expose its values. The
 * source therefore keeps each hidden column among its offsets, by its table's OID and its number, which no
 * rename changes.
 *
 * The task's thread calls all of these. Errors are OE_INVALID. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_COLUMNS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_COLUMNS_H

#include "services/connect/connectors/postgres/source/table.h"
#include "services/connect/interfaces/source.h"

struct cdc_hidden_column {
    int64_t table_id, number;
    char *schema, *table, *name; /* when a pattern last matched it */
    bool is_unstored;
};

/* Zeroed, it is empty. */
struct cdc_hidden_columns {
    VEC(struct cdc_hidden_column) all;
    bool has_unstored;
};

/* It copies those that are among the offsets. */
void cdc_hidden_load(struct cdc_hidden_columns *hidden, const struct source_offset *offsets, int offsets_n);
void cdc_hidden_free(struct cdc_hidden_columns *hidden);
/* Adds the new ones to the batch's offsets. */
int cdc_hidden_store(struct cdc_hidden_columns *hidden, struct source_batch *batch,
                     struct connect_error *error);

/* Remembers the table's masked and excluded columns. */
void cdc_hidden_note(struct cdc_hidden_columns *hidden, const struct cdc_table *table,
                     const struct cdc_settings *settings);
/* Fails if the settings hide a column of the table less than they would under its former name. */
int cdc_hidden_check(struct cdc_hidden_columns *hidden, const struct cdc_table *table,
                     const struct cdc_settings *settings, struct connect_error *error);

#endif
