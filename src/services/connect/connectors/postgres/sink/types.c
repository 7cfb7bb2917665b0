/* A new column gets the type that Debezium's sink gives it, with these exceptions:
 *
 * 1. A decimal keeps all its digits. The original makes double precision of a variable scale, and allows no
 *    more than 38 digits.
 * 2. What the original refuses becomes jsonb: structs, and maps of anything but strings.
 * 3. Without a schema the value decides. A number becomes numeric, as the next one may have a fraction. */
#include "services/connect/connectors/postgres/sink/types.h"

#include <strings.h>

#include "base/number.h"
#include "services/connect/connectors/postgres/hints.h"

/* Debezium's sources add these if column.propagate.source.type tells them to. */
#define SOURCE_TYPE "__debezium.source.column.type"
#define SOURCE_LENGTH "__debezium.source.column.length"
#define SOURCE_SCALE "__debezium.source.column.scale"

enum { NUMERIC_DIGITS_MAX = 1000, NUMERIC_DIGITS_USUAL = 38, VARCHAR_MAX = 10485760, TIME_DECIMALS_MAX = 6 };

static const struct pgsink_logical logicals[] = {
    {CONNECT_DECIMAL, CONNECT_BYTES, PGSINK_NUMERIC, "numeric"},
    {CONNECT_DATE, CONNECT_INT32, PGSINK_DATE, "date"},
    {CONNECT_TIME, CONNECT_INT32, PGSINK_TIME, "time", 3},
    {CONNECT_TIMESTAMP, CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 3},
    {"io.debezium.time.Date", CONNECT_INT32, PGSINK_DATE, "date"},
    {"io.debezium.time.Time", CONNECT_INT32, PGSINK_TIME, "time", 3},
    {"io.debezium.time.MicroTime", CONNECT_INT64, PGSINK_TIME, "time", 6},
    {"io.debezium.time.NanoTime", CONNECT_INT64, PGSINK_TIME, "time", 9},
    {"io.debezium.time.ZonedTime", CONNECT_STRING, PGSINK_TIME, "timetz"},
    {"io.debezium.time.Timestamp", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 3},
    {"io.debezium.time.MicroTimestamp", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 6},
    {"io.debezium.time.NanoTimestamp", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 9},
    {"io.debezium.time.ZonedTimestamp", CONNECT_STRING, PGSINK_TIMESTAMPTZ, "timestamptz"},
    {"io.debezium.time.MicroDuration", CONNECT_INT64, PGSINK_INTERVAL, "interval", 6},
    {"io.debezium.time.NanoDuration", CONNECT_INT64, PGSINK_INTERVAL, "bigint", 9},
    {"io.debezium.data.VariableScaleDecimal", CONNECT_STRUCT, PGSINK_NUMERIC, "numeric"},
    {"io.debezium.data.Bits", CONNECT_BYTES, PGSINK_BIT, "bit"},
    {"io.debezium.data.Json", CONNECT_STRING, PGSINK_JSON, "json"},
    {"io.debezium.data.Uuid", CONNECT_STRING, PGSINK_OTHER, "uuid"},
    {"io.debezium.data.Xml", CONNECT_STRING, PGSINK_OTHER, "xml"},
    {"io.debezium.data.Ltree", CONNECT_STRING, PGSINK_OTHER, "ltree"},
    {"io.debezium.data.Tsvector", CONNECT_STRING, PGSINK_OTHER, "tsvector"},
    {"io.debezium.data.geometry.Point", CONNECT_STRUCT, PGSINK_POINT, "point"},
    {CONNECT_AVRO "time-micros", CONNECT_INT64, PGSINK_TIME, "time", 6},
    {CONNECT_AVRO "timestamp-micros", CONNECT_INT64, PGSINK_TIMESTAMPTZ, "timestamptz", 6},
    {CONNECT_AVRO "timestamp-nanos", CONNECT_INT64, PGSINK_TIMESTAMPTZ, "timestamptz", 9},
    {CONNECT_AVRO "local-timestamp-millis", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 3},
    {CONNECT_AVRO "local-timestamp-micros", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 6},
    {CONNECT_AVRO "local-timestamp-nanos", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 9},
    {CONNECT_AVRO "big-decimal", CONNECT_BYTES, PGSINK_OTHER, "numeric"},
    {CONNECT_AVRO "uuid", CONNECT_BYTES, PGSINK_OTHER, "uuid"},
    {CONNECT_AVRO "duration", CONNECT_BYTES, PGSINK_OTHER, "interval"},
};

enum pgsink_kind pgsink_kind_of(const char *name) {
    static const struct {
        const char *name;
        enum pgsink_kind kind;
    } kinds[] = {
        {"int2", PGSINK_INTEGER},      {"int4", PGSINK_INTEGER},        {"int8", PGSINK_INTEGER},
        {"numeric", PGSINK_NUMERIC},   {"money", PGSINK_MONEY},         {"date", PGSINK_DATE},
        {"time", PGSINK_TIME},         {"timestamp", PGSINK_TIMESTAMP}, {"timestamptz", PGSINK_TIMESTAMPTZ},
        {"interval", PGSINK_INTERVAL}, {"bytea", PGSINK_BYTEA},         {"bit", PGSINK_BIT},
        {"varbit", PGSINK_VARBIT},     {"json", PGSINK_JSON},           {"jsonb", PGSINK_JSON},
        {"hstore", PGSINK_HSTORE},     {"point", PGSINK_POINT},         {"float4", PGSINK_REAL},
        {"float8", PGSINK_DOUBLE},     {"timetz", PGSINK_TIMETZ},
    };

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (!strcmp(name, kinds[i].name)) return kinds[i].kind;
    return PGSINK_OTHER;
}

const struct pgsink_logical *pgsink_logical_of(const struct connect_schema *schema) {
    if (!schema || !schema->name) return NULL;

    for (size_t i = 0; i < sizeof logicals / sizeof *logicals; i++)
        if (schema->type == logicals[i].type && !strcmp(schema->name, logicals[i].name)) return &logicals[i];
    return NULL;
}

struct pgsink_unit pgsink_unit_read(struct kstr header) {
    static const struct pgsink_logical times[] = {
        {"date", CONNECT_INT32, PGSINK_DATE, "date"},
        {"time-ms", CONNECT_INT32, PGSINK_TIME, "time", 3},
        {"time-us", CONNECT_INT64, PGSINK_TIME, "time", 6},
        {"timestamp-ms", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 3},
        {"timestamp-us", CONNECT_INT64, PGSINK_TIMESTAMP, "timestamp", 6},
    };
    for (size_t i = 0; i < sizeof times / sizeof *times; i++)
        if (kstr_is(header, times[i].name)) return (struct pgsink_unit){&times[i]};

    const struct kstr mark = KSTR(POSTGRES_UNIT_SCALE);
    int64_t scale;
    if (header.len <= mark.len || memcmp(header.s, mark.s, (size_t)mark.len) != 0 ||
        number_parse((struct kstr){header.s + mark.len, header.len - mark.len}, -NUMERIC_DIGITS_MAX,
                     NUMERIC_DIGITS_MAX, &scale))
        return (struct pgsink_unit){0};
    return (struct pgsink_unit){.has_scale = true, .scale = (int32_t)scale};
}

int32_t pgsink_number_parameter(const struct connect_schema *schema, const char *name, int32_t least,
                                int32_t fallback) {
    const char *text = connect_schema_parameter(schema, name);
    int64_t number;
    return text && !number_parse(kstr_of(text), least, INT32_MAX, &number) ? (int32_t)number : fallback;
}

/* ---- new columns ---- */

static bool source_type_is(const struct connect_schema *schema, const char *name) {
    const char *type = connect_schema_parameter(schema, SOURCE_TYPE);
    return type && !strcasecmp(type, name);
}

static void add_decimal_type(struct strbuf *sql, const struct connect_schema *schema) {
    int32_t scale = pgsink_number_parameter(schema, "scale", INT32_MIN, 0);
    int32_t digits = pgsink_number_parameter(schema, "connect.decimal.precision", 1, 0);
    if (!digits && scale > 0) digits = NUMERIC_DIGITS_USUAL;

    if (digits && digits <= NUMERIC_DIGITS_MAX && scale >= 0 && scale <= digits)
        strbuf_addf(sql, "numeric(%d,%d)", digits, scale);
    else
        strbuf_adds(sql, "numeric");
}

static void add_time_type(struct strbuf *sql, const struct connect_schema *schema, const char *type) {
    int32_t decimals = pgsink_number_parameter(schema, SOURCE_LENGTH, 0, 0);
    decimals = pgsink_number_parameter(schema, SOURCE_SCALE, 0, decimals);
    if (!decimals || decimals > TIME_DECIMALS_MAX) decimals = TIME_DECIMALS_MAX;
    strbuf_addf(sql, "%s(%d)", type, decimals);
}

static void add_bits_type(struct strbuf *sql, const struct connect_schema *schema) {
    int32_t length = pgsink_number_parameter(schema, "length", 1, INT32_MAX);
    if (length == INT32_MAX)
        strbuf_adds(sql, "varbit");
    else
        strbuf_addf(sql, "%s(%d)", source_type_is(schema, "varbit") ? "varbit" : "bit", length);
}

static void add_logical_type(struct strbuf *sql, const struct connect_schema *schema,
                             const struct pgsink_logical *logical) {
    enum pgsink_kind kind = logical->kind;
    if (kind == PGSINK_NUMERIC)
        add_decimal_type(sql, schema);
    else if (kind == PGSINK_TIME || kind == PGSINK_TIMESTAMP || kind == PGSINK_TIMESTAMPTZ)
        add_time_type(sql, schema, logical->column_type);
    else if (kind == PGSINK_BIT)
        add_bits_type(sql, schema);
    else if (kind == PGSINK_JSON && source_type_is(schema, "jsonb"))
        strbuf_adds(sql, "jsonb");
    else if (kind == PGSINK_JSON && source_type_is(schema, "hstore"))
        strbuf_adds(sql, "hstore");
    else
        strbuf_adds(sql, logical->column_type);
}

/* false: the schema names no type of the source's column that we take over. */
static bool add_source_type(struct strbuf *sql, const struct connect_schema *schema) {
    static const char *const same[] = {
        "smallserial", "serial",    "bigserial", "oid",       "money",   "bit",
        "varbit",      "xml",       "citext",    "inet",      "cidr",    "macaddr",
        "int4range",   "int8range", "numrange",  "daterange", "tsrange", "tstzrange",
    };
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        if (!source_type_is(schema, same[i])) continue;
        strbuf_adds(sql, same[i]);
        return true;
    }

    int32_t length = pgsink_number_parameter(schema, SOURCE_LENGTH, 1, 0);
    if (schema->type != CONNECT_STRING || !length || length > VARCHAR_MAX) return false;

    bool is_padded = source_type_is(schema, "char") || source_type_is(schema, "character") ||
                     source_type_is(schema, "bpchar") || source_type_is(schema, "nchar");
    bool is_varying = source_type_is(schema, "varchar") || source_type_is(schema, "character varying") ||
                      source_type_is(schema, "nvarchar") || source_type_is(schema, "varchar2");
    if (is_padded || is_varying) strbuf_addf(sql, "%s(%d)", is_padded ? "char" : "varchar", length);
    return is_padded || is_varying;
}

static const char *plain_type(enum connect_type type) {
    switch (type) {
    case CONNECT_INT8:
    case CONNECT_INT16: return "smallint";
    case CONNECT_INT32: return "integer";
    case CONNECT_INT64: return "bigint";
    case CONNECT_FLOAT32: return "real";
    case CONNECT_FLOAT64: return "double precision";
    case CONNECT_NUMBER: return "numeric";
    case CONNECT_BOOLEAN: return "boolean";
    case CONNECT_NULL:
    case CONNECT_STRING: return "text";
    case CONNECT_BYTES: return "bytea";
    default: return "jsonb";
    }
}

static void add_item_type(struct strbuf *sql, const struct connect_schema *schema) {
    const struct pgsink_logical *logical = pgsink_logical_of(schema);
    if (logical)
        add_logical_type(sql, schema, logical);
    else if (schema->type == CONNECT_MAP && schema->keys->type == CONNECT_STRING &&
             schema->items->type == CONNECT_STRING)
        strbuf_adds(sql, "hstore");
    else if (!add_source_type(sql, schema))
        strbuf_adds(sql, plain_type(schema->type));
}

void pgsink_add_column_type(struct strbuf *sql, const struct connect_data *data, bool is_key) {
    const struct connect_schema *schema = data->schema;
    if (!schema) {
        enum connect_type type = data->value.type;
        bool may_have_fraction = type == CONNECT_FLOAT64 || (type == CONNECT_INT64 && !is_key);
        strbuf_adds(sql, may_have_fraction ? "numeric" : plain_type(type));
        return;
    }

    /* json has no equality, so it cannot be a key. */
    const struct pgsink_logical *logical = pgsink_logical_of(schema);
    if (is_key && logical && logical->kind == PGSINK_JSON && !source_type_is(schema, "hstore")) {
        strbuf_adds(sql, "jsonb");
        return;
    }
    if (schema->type != CONNECT_ARRAY) {
        add_item_type(sql, schema);
        return;
    }

    /* PostgreSQL's arrays of arrays must be rectangular, and Connect's need not be. */
    const struct connect_schema *items = schema->items;
    if (items->type == CONNECT_ARRAY || (items->type == CONNECT_STRUCT && !pgsink_logical_of(items))) {
        strbuf_adds(sql, "jsonb");
        return;
    }
    add_item_type(sql, items);
    strbuf_adds(sql, "[]");
}
