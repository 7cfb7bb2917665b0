/* Alters tables as replica.identity.autoset.values asks. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_IDENTITY_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_IDENTITY_H

#include "services/connect/connectors/postgres/source/catalog.h"

/* Call it in the transaction that prepares the publication, which a validation rolls back. */
int cdc_set_identities(struct postgres *db, const struct cdc_settings *settings, struct cdc_problem *problem);

#endif
