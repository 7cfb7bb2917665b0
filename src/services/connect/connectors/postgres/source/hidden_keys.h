/* As in Debezium, a record's key has the real values, even of hidden columns. So a hidden column may be in
 * a key only if it has been there before, or if column.safe.list approves it. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_KEYS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_HIDDEN_KEYS_H

#include "services/connect/connectors/postgres/source/hidden_columns.h"

/* These need the table's key (cdc_table_choose_key), and return one of its columns or NULL. */

/* A column of the key that is masked or excluded, and not approved. */
const struct cdc_column *cdc_find_hidden_key(const struct cdc_table *table,
                                             const struct cdc_settings *settings);
/* Notes which columns the key may have, and returns one that it may not have. */
const struct cdc_column *cdc_hidden_keys_review(struct cdc_hidden_columns *hidden, struct cdc_table *table,
                                                const struct cdc_settings *settings,
                                                enum cdc_hidden_purpose purpose);

/* Returns OE_INVALID. */
int cdc_fail_hidden_key(const struct cdc_table *table, const struct cdc_column *column,
                        struct connect_error *error);

#endif
