/* The types of Kafka Connect and Debezium, and the column that is created for each. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TYPES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_TYPES_H

#include "base/strbuf.h"
#include "services/connect/data/record.h"

/* PostgreSQL's types, as far as values are written differently for them. */
enum pgsink_kind {
    PGSINK_OTHER,
    PGSINK_INTEGER,
    PGSINK_REAL,
    PGSINK_DOUBLE,
    PGSINK_NUMERIC,
    PGSINK_MONEY,
    PGSINK_DATE,
    PGSINK_TIME,
    PGSINK_TIMETZ,
    PGSINK_TIMESTAMP,
    PGSINK_TIMESTAMPTZ,
    PGSINK_INTERVAL,
    PGSINK_BYTEA,
    PGSINK_BIT,
    PGSINK_VARBIT,
    PGSINK_JSON,
    PGSINK_HSTORE,
    PGSINK_POINT,
};

/* A column's type. A domain counts as its base. */
struct pgsink_type {
    enum pgsink_kind kind; /* for an array, the kind of its items */
    int32_t modifier;      /* as in pg_attribute.atttypmod; -1: none. For money, the currency's decimals */
    bool is_array;
    char delimiter; /* between an array's items */
};

/* A numeric's modifier, less 4, has the scale in its low 11 bits, with a sign. */
static inline int32_t pgsink_numeric_scale(int32_t modifier) {
    return (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400;
}

/* What a named schema says about its values. */
struct pgsink_logical {
    const char *name;
    enum connect_type type;
    enum pgsink_kind kind;
    const char *column_type; /* without a modifier */
    int decimals;            /* decimal places of a second in a time's unit: 3 for milliseconds */
};

/* What a source's header says about a field whose schema does not (hints.h). Zeroed, it says nothing. */
struct pgsink_unit {
    const struct pgsink_logical *time;
    bool has_scale;
    int32_t scale;
};

struct pgsink_unit pgsink_unit_read(struct kstr header);

/* name: as in pg_type. */
enum pgsink_kind pgsink_kind_of(const char *name);
/* NULL: the schema, which may be NULL, is not that of a logical type. */
const struct pgsink_logical *pgsink_logical_of(const struct connect_schema *schema);
/* A parameter that is a number in [least, INT32_MAX], or else the fallback. */
int32_t pgsink_number_parameter(const struct connect_schema *schema, const char *name, int32_t least,
                                int32_t fallback);

/* Appends the type of a new column for such data. No text of a schema becomes a part of it. */
void pgsink_add_column_type(struct strbuf *sql, const struct connect_data *data, bool is_key);

#endif
