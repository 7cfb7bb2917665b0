/* Notices a statement that changes other rows than it should, or none, or that stores other values.
 *
 * The findings go into the rows' table, and warnings.c reports them after the commit. They stop nothing,
 * because a user may have meant a trigger to do just that. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_INSPECTION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_INSPECTION_H

#include "services/connect/connectors/postgres/sink/relation.h"

/* Call these around the statement that writes or deletes the rows. is_search: it has looked for them by their
 * key, and not by a unique index. changed: PostgreSQL's count of its rows. */
int pgsink_inspect_before(const struct pgsink_relation *relation, struct connect_error *error);
int pgsink_inspect_after(const struct pgsink_relation *relation, bool is_search, int64_t changed,
                         struct connect_error *error);

#endif
