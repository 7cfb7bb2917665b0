/* The publication, which says what the server sends. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_PUBLICATION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_PUBLICATION_H

#include "services/connect/connectors/postgres/source/settings.h"

/* Creates or alters it as publication.autocreate.mode says, and checks that it gives the connector its
 * tables. All that is one transaction, which a trial rolls back. With `will_read`, the role must also be
 * allowed to read those tables. Errors are those of connection.h. */
int cdc_publication_prepare(struct postgres *db, const struct cdc_settings *settings, bool is_trial,
                            bool will_read, struct cdc_problem *problem);

#endif
