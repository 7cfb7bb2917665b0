/* schema.evolution: creates the table that a change needs, or adds the columns that it lacks. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_EVOLUTION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_EVOLUTION_H

#include "services/connect/connectors/postgres/sink/change.h"
#include "services/connect/connectors/postgres/sink/table.h"

/* A null without a schema has no type, and gets no column: the first value will add that. */
static inline bool pgsink_field_needs_column(const struct pgsink_field *field) {
    return field->is_key || field->data.schema || field->data.value.type != CONNECT_NULL;
}

/* table: NULL if there is none. Call it in an empty transaction, commit that, and read the table again. It is
 * no error if another task was faster. Errors are those of connection.h. */
int pgsink_evolve(struct postgres *db, const struct pgsink_settings *settings,
                  const struct pgsink_table *table, const struct pgsink_change *change,
                  struct connect_error *error);

#endif
