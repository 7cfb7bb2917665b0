/* Every statement of the sink runs in a transaction that brings its own settings. A pooler such as PgBouncer
 * gives each transaction any session of the server, and shares those sessions with other programs. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TRANSACTION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TRANSACTION_H

#include "services/connect/connectors/postgres/sink/settings.h"

/* Begins one. Errors are those of connection.h, but never OE_MALFORMED. Roll back after an error too. */
int pgsink_transaction_begin(struct postgres *db, const struct pgsink_settings *settings,
                             struct connect_error *error);

#endif
