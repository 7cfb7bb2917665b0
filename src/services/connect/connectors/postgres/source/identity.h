/* Alters tables as replica.identity.autoset.values asks. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_IDENTITY_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_IDENTITY_H

#include "services/connect/connectors/postgres/source/checks.h"

/* Call it in the transaction that prepares the publication, which a validation rolls back. */
int cdc_set_identities(struct postgres *db, const struct cdc_settings *settings, struct cdc_problem *problem);
/* PostgreSQL logs what a partition's own identity asks for, and does not pass a table's identity on. So this
 * alters the partitions of the matching tables, outside a transaction. It warns of all others that lack the
 * REPLICA IDENTITY FULL of their table. A validation alters nothing. */
int cdc_review_partition_identities(const struct cdc_check *check, struct cdc_list *list,
                                    struct connect_error *error);

#endif
