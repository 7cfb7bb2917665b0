/* What the ages of a table's rows say about a migration, where the catalog does not tell. Each function reads
 * a limited number of rows, and the role must be allowed to read all of the table. The task's thread calls
 * them. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_ROW_AGES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_ROW_AGES_H

#include "services/connect/connectors/postgres/source/catalog.h"

/* A rewrite by ALTER TABLE makes all rows new, whereas VACUUM FULL and CLUSTER keep their ages. So a row from
 * before the transaction `xid` proves that ALTER TABLE has not rewritten the table since. */
int cdc_find_older_row(struct postgres *db, const struct cdc_listed *table, int64_t xid, bool *is_found,
                       struct connect_error *error);
/* Has ALTER TABLE rewritten the table since the transaction `xid`? It writes the rows into a new file first,
 * and then gives that to the table. TRUNCATE does it the other way round. */
int cdc_find_copied_row(struct postgres *db, const struct cdc_listed *table, int64_t xid, bool *is_found,
                        struct connect_error *error);
/* Was a column, or a label of its enum, altered after one of the rows was written? */
int cdc_find_row_before_alter(struct postgres *db, const struct cdc_listed *table, bool *is_found,
                              struct connect_error *error);

#endif
