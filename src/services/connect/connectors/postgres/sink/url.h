/* A JDBC URL of PostgreSQL, with the meaning that the driver pgJDBC gives it. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_URL_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_URL_H

#include "services/connect/connectors/postgres/sink/settings.h"

/* Reads connection.url and the keys of the login into settings->target and settings->search_path. The vendor
 * and the arena must be set. 0, or OE_INVALID, and *key is the one that is wrong. `warnings` may be NULL. */
int pgsink_url_read(struct pgsink_settings *settings, const struct connect_config *config,
                    struct connect_problems *warnings, const char **key, struct connect_error *error);

#endif
