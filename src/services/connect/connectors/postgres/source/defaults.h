/* A column's default in its schema. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_DEFAULTS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_DEFAULTS_H

#include "services/connect/connectors/postgres/source/table.h"

/* The schema with the column's default and initial value, if it has any. NULL: the pool is full. */
const struct connect_schema *cdc_schema_with_defaults(const struct connect_schema *schema,
                                                      const struct cdc_column *column,
                                                      const struct cdc_modes *modes,
                                                      struct connect_schemas *pool, struct arena *scratch);

#endif
