/* Masks match names, so renaming a column or its table would expose its values. The source therefore keeps
 * each masked column among its offsets, by its table's OID and its number, which no rename changes.
 *
 * The task's thread calls all of these. Errors are OE_INVALID. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_MASKED_COLUMNS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_MASKED_COLUMNS_H

#include "services/connect/connectors/postgres/source/table.h"
#include "services/connect/interfaces/source.h"

struct cdc_masked_column {
    int64_t table_id, number;
    char *schema, *table, *name; /* when a mask last matched it */
    bool is_unstored;
};

/* Zeroed, it is empty. */
struct cdc_masked_columns {
    VEC(struct cdc_masked_column) all;
    bool has_unstored;
};

/* It copies those that are among the offsets. */
void cdc_masked_load(struct cdc_masked_columns *masked, const struct source_offset *offsets, int offsets_n);
void cdc_masked_free(struct cdc_masked_columns *masked);
/* Adds the new ones to the batch's offsets. */
int cdc_masked_store(struct cdc_masked_columns *masked, struct source_batch *batch,
                     struct connect_error *error);

/* Remembers the table's masked columns. */
void cdc_masked_note(struct cdc_masked_columns *masked, const struct cdc_table *table,
                     const struct cdc_settings *settings);
/* Fails if the masks hide a column of the shaped table less than they would under its former name. */
int cdc_masked_check(struct cdc_masked_columns *masked, const struct cdc_table *table,
                     const struct cdc_settings *settings, struct connect_error *error);

#endif
