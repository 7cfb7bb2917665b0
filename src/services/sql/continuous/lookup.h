/* A table of the schema `latest` in memory, for a streaming query. It has only the columns that the query
 * uses, decoded. Its rules are those of tables/latest.h. One thread; the engine's threads read it between two
 * updates. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_LOOKUP_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_LOOKUP_H

#include "services/sql/continuous/problems.h"
#include "services/sql/tables/table.h"

struct sql_lookup;

struct sql_lookup *sql_lookup_create(void);
void sql_lookup_destroy(struct sql_lookup *lookup); /* NULL is allowed */

/* Reads what has been written since the last time, up to the table's ends; or all, if its columns have
 * changed. is_used: by column. *out stands for the table, and lives as long as that does. Blocks. */
int sql_lookup_update(struct sql_lookup *lookup, const struct sql_table *table, const bool *is_used,
                      int64_t bytes_max, const struct sql_relation **out, struct sql_error *error);
/* The records since it was loaded that did not fit its columns. */
struct sql_tally sql_lookup_misfits(const struct sql_lookup *lookup);

#endif
