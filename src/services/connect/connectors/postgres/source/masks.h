/* Hides or shortens the text of a column, for column.mask.* and column.truncate.*. As in Debezium, a record's
 * key keeps the real value. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_MASKS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_MASKS_H

#include "services/connect/connectors/postgres/source/table.h"

/* Reads what the name mask->key says. 0 or OE_INVALID. */
int cdc_mask_parse(struct cdc_mask *mask, struct connect_error *error);
/* The length of its key without the salt, for messages. */
int cdc_mask_name_length(const struct cdc_mask *mask);

enum cdc_protection { CDC_UNPROTECTED, CDC_SHORTENED, CDC_HIDDEN };

/* What masks and column.exclude.list do to a column of exactly this name. */
enum cdc_protection cdc_protection_of_name(const struct cdc_settings *settings, const char *schema,
                                           const char *table, const char *column);
/* The most that they do to it under the name of the table, or of one of its parents. */
enum cdc_protection cdc_protection_in_table(const struct cdc_table *table,
                                            const struct cdc_settings *settings, const char *column);
/* How many of the table's columns are masked, shortened, or in column.exclude.list. */
int cdc_count_hidden_columns(const struct cdc_table *table, const struct cdc_settings *settings);

/* Sets column->mask. OE_INVALID: a column that must be hidden is not text. */
int cdc_mask_choose(const struct cdc_table *table, struct cdc_column *column,
                    const struct cdc_settings *settings, struct connect_error *error);
/* Replaces a value of a column that has a mask. 0, or OE_LIMIT if the arena is full. */
int cdc_mask_apply(const struct cdc_column *column, const struct cdc_modes *modes, struct arena *arena,
                   struct connect_value *value);

#endif
