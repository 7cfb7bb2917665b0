/* PostgreSQL refuses a value that is too large for its column, but rounds one that is too precise. This finds
 * such values by their text. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_ROUNDING_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_ROUNDING_H

#include "services/connect/connectors/postgres/sink/types.h"

/* What a column of this type would lose of the value, as a phrase for a message; NULL: nothing. The text is
 * for PostgreSQL, may be an array, and ends with a NUL. */
const char *pgsink_find_rounding(const struct pgsink_type *type, const char *text);

#endif
