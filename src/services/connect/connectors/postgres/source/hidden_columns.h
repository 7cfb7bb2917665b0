/* Masks and the lists of columns match names, and a rename changes those. So a column is hidden by its number
 * from the moment that it has, or may have had (new_columns.h), a hidden name. There is one rule:
 *
 *   A column is sent, in the value, the key or a header, only if it is proven not to be a hidden one.
 *
 * attributes.h has the proofs. Otherwise the task stops, until the settings hide that name too or
 * column.safe.list approves it. hidden_keys.h has the one exception, for keys that were being sent already.
 *
 * The task's thread calls all of these. Errors are OE_INVALID, or those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_COLUMNS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_COLUMNS_H

#include "base/hashmap.h"
#include "services/connect/connectors/postgres/source/catalog.h"
#include "services/connect/connectors/postgres/source/table.h"
#include "services/connect/interfaces/source.h"

/* A column has one of these for each name under which the settings have hidden it. */
struct cdc_hidden_column {
    int64_t table_id, number;
    char *schema, *table, *name;
    int64_t dropped_lsn; /* it was gone by then, or 0 */
    bool is_suspected;   /* `name` is a pattern that it may have matched (new_columns.h) */
    bool is_inherited;   /* `schema` and `table` name a parent of its table */
    bool is_of_parent;   /* other tables inherit from its table */
    bool is_unstored;
};

struct cdc_seen_table {
    int64_t id;
    int64_t last_column; /* the columns up to this number have been reviewed */
    char *key_columns;   /* those that keys may have (hidden_keys.c), or NULL */
    bool is_key_reviewed;
    bool was_sent;              /* the connector had been sending the table when this task started */
    bool is_stray;              /* it was new, and may have left a parent unseen (hidden_columns.c) */
    struct cdc_parents parents; /* all that it has had, if a pattern might hide a column of theirs */
    bool is_unstored;
};

/* Values of newest_table before the first read of the catalog. */
#define CDC_NEW_CONNECTOR 0
#define CDC_INHERITED_CONNECTOR INT64_MAX

/* Zeroed, it is empty. */
struct cdc_hidden_columns {
    VEC(struct cdc_hidden_column) all;
    struct hashmap tables;        /* struct cdc_seen_table, by id */
    struct hashmap seen_versions; /* see cdc_attributes_read */
    int64_t newest_table;         /* the connector sees a table with a higher OID for the first time */
    bool has_unshared;            /* a table has new entries, which its former relatives may need */
    bool has_unstored;
};

/* It copies what the offsets have. */
void cdc_hidden_load(struct cdc_hidden_columns *hidden, const struct source_offset *offsets, int offsets_n);
void cdc_hidden_free(struct cdc_hidden_columns *hidden);
/* Adds what has changed to the batch's offsets. */
int cdc_hidden_store(struct cdc_hidden_columns *hidden, struct source_batch *batch,
                     struct connect_error *error);
/* Creates it if need be. It lives as long as `hidden`. */
struct cdc_seen_table *cdc_hidden_find_table(struct cdc_hidden_columns *hidden, int64_t id);
/* Copies the names. Returns false if the table has this parent already. */
bool cdc_seen_table_add_parent(struct cdc_seen_table *seen, uint32_t id, const char *schema,
                               const char *name);

enum cdc_hidden_purpose { CDC_HIDDEN_REMEMBER, CDC_HIDDEN_CHECK };

/* Remembers the table's hidden columns. A check also fails if its records would expose one. It adds the
 * table's former parents, so it comes before cdc_table_shape. */
int cdc_hidden_review(struct cdc_hidden_columns *hidden, struct postgres *db, struct cdc_table *table,
                      const struct cdc_settings *settings, enum cdc_hidden_purpose purpose,
                      struct connect_error *error);
/* Remembers the hidden columns of a partitioned table, which need not be captured or have partitions yet. */
int cdc_hidden_remember_parent(struct cdc_hidden_columns *hidden, struct postgres *db, uint32_t id,
                               const char *schema, const char *name, const struct cdc_settings *settings,
                               struct connect_error *error);
/* Notes when parents were dropped, so that new tables stop counting as their children once the slot has
 * passed that. Call it after the review of the list's tables, which gives former children their entries. */
int cdc_hidden_note_dropped_parents(struct cdc_hidden_columns *hidden, struct postgres *db,
                                    const struct cdc_list *reviewed, struct connect_error *error);

#endif
