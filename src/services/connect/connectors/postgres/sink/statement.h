/* Writes any number of rows of one shape with one statement, or empties a table. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_STATEMENT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_STATEMENT_H

#include "services/connect/connectors/postgres/sink/row.h"

/* rows: a list of n, in which no key comes twice. The arena holds the parameters. Errors are those of
 * connection.h, and OE_NOTFOUND: an upsert has a placeholder for a missing row. Roll back then. */
int pgsink_send_rows(struct postgres *db, const struct pgsink_settings *settings,
                     const struct pgsink_row *rows, int n, struct arena *arena, struct connect_error *error);
/* Errors are those of connection.h. */
int pgsink_send_truncate(struct postgres *db, const struct pgsink_settings *settings,
                         const struct pgsink_table *table, struct arena *arena, struct connect_error *error);

#endif
