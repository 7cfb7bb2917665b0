/* PostgreSQL stores money as an integer, and only lc_monetary says where its point is. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CURRENCY_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CURRENCY_H

#include "services/connect/connectors/postgres/source/checks.h"

/* Warns if a captured table has money, and money.fraction.digits puts the point elsewhere. Call it outside a
 * transaction, on the task's thread. Errors are those of connection.h. */
int cdc_check_currency(const struct cdc_check *check, struct cdc_list *list, struct connect_error *error);

#endif
