/* The publication, which says what the server sends. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_PUBLICATION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_PUBLICATION_H

#include "services/connect/connectors/postgres/source/checks.h"

/* Creates or alters it as publication.autocreate.mode says, and checks the tables. All that is one
 * transaction, which a validation rolls back. */
int cdc_publication_prepare(const struct cdc_check *check, struct cdc_problem *problem);
/* For a running task: adds new tables to a filtered publication, or warns that it cannot. */
int cdc_publication_extend(const struct cdc_check *check, struct cdc_problem *problem);

#endif
