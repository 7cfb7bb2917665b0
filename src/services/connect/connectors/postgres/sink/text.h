/* A record's value as the text that PostgreSQL reads for a column's type. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TEXT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TEXT_H

#include "services/connect/connectors/postgres/sink/settings.h"
#include "services/connect/connectors/postgres/sink/types.h"

struct pgsink_printer {
    const struct pgsink_encoding *encoding;
    bool is_envelope; /* Debezium has encoded the values */
    struct pgsink_type type;
    struct pgsink_unit unit;
    bool *has_assumed_unit; /* set if only the column's scale or precision says what a number counts */
    struct strbuf *out;
    struct arena *scratch;
    struct connect_error *error;
};

/* Appends a value that is not null. 0 or OE_MALFORMED. PostgreSQL judges whether it fits the type. */
int pgsink_print(const struct pgsink_printer *printer, const struct connect_data *data);

#endif
