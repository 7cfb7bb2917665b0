/* Masks and the lists of columns match names, so renaming a column or its table would expose its values. The
 * source therefore keeps each hidden column among its offsets, by its table's OID and its number, which no
 * rename changes. A column is sent only if it cannot have such a number (attributes.h), if the settings hide
 * it as well as before, or if column.safe.list has it.
 *
 * The task's thread calls all of these. Errors are OE_INVALID, or those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_COLUMNS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_COLUMNS_H

#include "base/hashmap.h"
#include "services/connect/connectors/postgres/source/table.h"
#include "services/connect/interfaces/source.h"

/* Why we think that a column has had a name, the strongest reason first. Offsets have these numbers. */
enum cdc_evidence {
    CDC_NAME_SEEN,
    CDC_NAME_POSSIBLE, /* one of several columns has had it */
    CDC_NAME_MISSING,  /* the table lacked this listed name, and the column was altered before we saw it */
    CDC_NAME_UNSEEN,   /* it may have matched a pattern between two reviews; `name` is that pattern */
};

/* A column has one of these for each name under which the settings have hidden it. */
struct cdc_hidden_column {
    int64_t table_id, number;
    int64_t root_id, root_number; /* the same column in the root of its partitions, or 0 */
    char *schema, *table, *name;
    enum cdc_evidence evidence;
    int64_t known_lsn;   /* the column existed by then */
    int64_t dropped_lsn; /* it was gone by then, or 0 */
    int64_t layout;      /* a hash of the names of the columns up to this one, when we last saw it; or 0 */
    bool is_inherited;   /* `schema` and `table` name a parent of its table */
    bool is_of_parent;   /* its table is partitioned */
    bool is_unstored;
};

/* Values of newest_table before the first read of the catalog. */
#define CDC_NEW_CONNECTOR 0
#define CDC_INHERITED_CONNECTOR INT64_MAX

/* Zeroed, it is empty. */
struct cdc_hidden_columns {
    VEC(struct cdc_hidden_column) all;
    struct hashmap seen_versions; /* see cdc_attributes_settle */
    struct hashmap seen_columns;  /* see cdc_hidden_note_seen */
    bool has_unstored;
    int64_t newest_table;      /* the connector sees a table with a higher OID for the first time */
    bool allows_missing_names; /* it began in a program that ignores listed names which a table lacks */
};

/* It copies those that are among the offsets. */
void cdc_hidden_load(struct cdc_hidden_columns *hidden, const struct source_offset *offsets, int offsets_n);
void cdc_hidden_free(struct cdc_hidden_columns *hidden);
/* Adds the new ones to the batch's offsets. */
int cdc_hidden_store(struct cdc_hidden_columns *hidden, struct source_batch *batch,
                     struct connect_error *error);

/* The table's columns up to this number have been reviewed, perhaps by an earlier run of the task. */
void cdc_hidden_note_seen(struct cdc_hidden_columns *hidden, int64_t table_id, int64_t last_column);

enum cdc_hidden_purpose { CDC_HIDDEN_REMEMBER, CDC_HIDDEN_CHECK };

/* Remembers the table's hidden columns. A check then fails if the settings may hide a column less than they
 * would under a former name. It adds the table's former parents, so it comes before cdc_table_shape. */
int cdc_hidden_review(struct cdc_hidden_columns *hidden, struct postgres *db, struct cdc_table *table,
                      const struct cdc_settings *settings, enum cdc_hidden_purpose purpose,
                      struct connect_error *error);
/* Remembers the hidden columns of a partitioned table. */
int cdc_hidden_remember_parent(struct cdc_hidden_columns *hidden, struct postgres *db, uint32_t id,
                               const char *schema, const char *name, const struct cdc_settings *settings,
                               struct connect_error *error);

#endif
