/* PostgreSQL's types as Debezium's schemas (types.c), and their texts as values of those (values.c). Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_TYPES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_TYPES_H

#include "base/arena.h"
#include "services/connect/data/record.h"

/* The settings that shape values. Each enum is in the order of its key's choices. */
struct cdc_modes {
    enum { CDC_DECIMAL_PRECISE, CDC_DECIMAL_STRING, CDC_DECIMAL_DOUBLE } decimal;
    enum { CDC_TIME_ADAPTIVE, CDC_TIME_MICROSECONDS, CDC_TIME_CONNECT } time;
    enum { CDC_BINARY_BYTES, CDC_BINARY_BASE64, CDC_BINARY_BASE64_URL, CDC_BINARY_HEX } binary;
    bool is_interval_text, is_hstore_map, is_unknown_binary;
    int money_digits;
    struct kstr placeholder; /* for a large value that an update has not logged */
};

enum cdc_kind {
    CDC_TEXT,
    CDC_UNKNOWN, /* to Debezium, such as a composite type: PostgreSQL's text */
    CDC_BOOLEAN,
    CDC_INT16,
    CDC_INT32,
    CDC_INT64,
    CDC_FLOAT32,
    CDC_FLOAT64,
    CDC_NUMERIC,
    CDC_MONEY,
    CDC_UUID,
    CDC_ENUM,
    CDC_BYTEA,
    CDC_BITS,
    CDC_DATE,
    CDC_TIME,
    CDC_TIMESTAMP,
    CDC_TIMETZ,
    CDC_TIMESTAMPTZ,
    CDC_INTERVAL,
    CDC_HSTORE,
    CDC_POINT,
};

/* A domain is its base type. Zeroed, it is plain text. */
struct cdc_type {
    enum cdc_kind kind;
    bool is_array;      /* a one-dimensional array; the other fields describe its items */
    int32_t modifier;   /* pg_attribute.atttypmod; -1: none */
    const char *name;   /* the schema name for a value that is sent as text, or NULL */
    const char *labels; /* an enum's labels, separated by commas */
    bool is_varying;    /* a bit string has no fixed length */
};

/* These set kind and name. false: they do not know it, and nothing is changed. */
bool cdc_type_find_builtin(uint32_t oid, struct cdc_type *type);
bool cdc_type_find_extension(const char *name, struct cdc_type *type);

/* NULL: the pool is full. */
const struct connect_schema *cdc_type_schema(const struct cdc_type *type, const struct cdc_modes *modes,
                                             bool is_optional, struct connect_schemas *pool);

/* Returns the scale of a numeric with a modifier. */
static inline int32_t cdc_numeric_scale(int32_t modifier) {
    return (int32_t)((((uint32_t)modifier - 4) & 0x7ff) ^ 0x400) - 0x400;
}

/* Are the values of this time or timestamp type in milliseconds, and not microseconds? */
static inline bool cdc_type_counts_ms(const struct cdc_type *type, const struct cdc_modes *modes) {
    if (modes->time == CDC_TIME_CONNECT) return true;
    if (modes->time == CDC_TIME_MICROSECONDS && type->kind == CDC_TIME) return false;
    return type->modifier >= 0 && type->modifier <= 3;
}

/* ---- values ---- */

/* Each gives a value that is in the arena, or borrows from the text or the modes. OE_RANGE: the type's schema
 * cannot express it, such as an array of two dimensions. OE_LIMIT: the arena is full. */

/* As in Debezium, NaN and the infinities are null where a decimal is expected. */
int cdc_value_read(const struct cdc_type *type, const struct cdc_modes *modes, struct kstr text,
                   struct arena *arena, struct connect_value *value);
/* For a column that cannot be null, and that an old row lacks: 0, "", [] and so on. */
int cdc_value_zero(const struct cdc_type *type, const struct cdc_modes *modes, struct arena *arena,
                   struct connect_value *value);
/* The placeholder, in the shape of the type. Unless it must fit a schema, some types give OE_RANGE, so that
 * it is sent as text. */
int cdc_value_unchanged(const struct cdc_type *type, const struct cdc_modes *modes, bool must_fit,
                        struct arena *arena, struct connect_value *value);

/* Is the text one of an enum's labels? */
bool cdc_type_has_label(const struct cdc_type *type, struct kstr text);

#endif
