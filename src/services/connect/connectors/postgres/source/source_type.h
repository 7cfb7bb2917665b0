/* Puts a column's type into its schema, for column.propagate.source.type, so that a sink can create the same
 * column. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SOURCE_TYPE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SOURCE_TYPE_H

#include "services/connect/connectors/postgres/source/table.h"

/* Do the settings ask for the type of this column? */
bool cdc_column_propagates_type(const struct cdc_table *table, const struct cdc_column *column,
                                const struct cdc_settings *settings);
/* The schema with the parameters __debezium.source.column.*. NULL: the pool is full. */
const struct connect_schema *cdc_schema_with_source_type(const struct connect_schema *schema,
                                                         const struct cdc_column *column,
                                                         struct connect_schemas *pool);

#endif
