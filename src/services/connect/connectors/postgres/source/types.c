#include "services/connect/connectors/postgres/source/types.h"

#include <stdio.h>

#define DATA "io.debezium.data."
#define TIME "io.debezium.time."

enum { VARBIT_OID = 1562 };

bool cdc_type_find_builtin(uint32_t oid, struct cdc_type *type) {
    /* The numbers are the same in all versions: pg_type.dat. */
    static const struct {
        uint32_t oid;
        enum cdc_kind kind;
        const char *name;
    } builtins[] = {
        {16, CDC_BOOLEAN},
        {17, CDC_BYTEA},
        {18, CDC_TEXT}, /* "char" */
        {19, CDC_TEXT}, /* name */
        {20, CDC_INT64},
        {21, CDC_INT16},
        {23, CDC_INT32},
        {25, CDC_TEXT},
        {26, CDC_INT64}, /* oid */
        {114, CDC_TEXT, DATA "Json"},
        {142, CDC_TEXT, DATA "Xml"},
        {600, CDC_POINT},
        {650, CDC_TEXT}, /* cidr */
        {700, CDC_FLOAT32},
        {701, CDC_FLOAT64},
        {774, CDC_TEXT}, /* macaddr8 */
        {790, CDC_MONEY},
        {829, CDC_TEXT},  /* macaddr */
        {869, CDC_TEXT},  /* inet */
        {1042, CDC_TEXT}, /* char(n) */
        {1043, CDC_TEXT}, /* varchar */
        {1082, CDC_DATE},
        {1083, CDC_TIME},
        {1114, CDC_TIMESTAMP},
        {1184, CDC_TIMESTAMPTZ},
        {1186, CDC_INTERVAL},
        {1266, CDC_TIMETZ},
        {1560, CDC_BITS},
        {VARBIT_OID, CDC_BITS},
        {1700, CDC_NUMERIC},
        {2950, CDC_UUID, DATA "Uuid"},
        {3614, CDC_TEXT, DATA "Tsvector"},
        {3802, CDC_TEXT, DATA "Json"}, /* jsonb */
        {3904, CDC_TEXT},              /* int4range */
        {3906, CDC_TEXT},              /* numrange */
        {3908, CDC_TEXT},              /* tsrange */
        {3910, CDC_TEXT},              /* tstzrange */
        {3912, CDC_TEXT},              /* daterange */
        {3926, CDC_TEXT},              /* int8range */
    };

    for (size_t i = 0; i < sizeof builtins / sizeof *builtins; i++) {
        if (builtins[i].oid != oid) continue;
        type->kind = builtins[i].kind;
        type->name = builtins[i].name;
        type->is_varying = oid == VARBIT_OID;
        return true;
    }
    return false;
}

bool cdc_type_find_extension(const char *name, struct cdc_type *type) {
    if (!strcmp(name, "hstore")) {
        type->kind = CDC_HSTORE;
    } else if (!strcmp(name, "ltree")) {
        type->kind = CDC_TEXT;
        type->name = DATA "Ltree";
    } else if (!strcmp(name, "citext") || !strcmp(name, "isbn")) {
        type->kind = CDC_TEXT;
    } else {
        return false;
    }
    return true;
}

bool cdc_type_has_label(const struct cdc_type *type, struct kstr text) {
    size_t len = (size_t)text.len;

    for (const char *at = type->labels;; at++) {
        if (strnlen(at, len) == len && !memcmp(at, text.s, len) && (at[len] == ',' || !at[len])) return true;
        at = strchr(at, ',');
        if (!at) return false;
    }
}

/* ---- schemas ---- */

/* A schema with the memory that it points to. */
struct draft {
    struct connect_schema schema;
    struct connect_field fields[4];
    struct connect_parameter parameters[2];
    char numbers[2][12];
};

static void set_type(struct draft *draft, enum connect_type type, const char *name) {
    draft->schema.type = type;
    draft->schema.name = name;
    draft->schema.version = name ? 1 : 0;
}

static void add_field(struct draft *draft, const char *name, enum connect_type type, bool is_optional) {
    draft->schema.fields = draft->fields;
    draft->fields[draft->schema.fields_n++] =
        (struct connect_field){name, connect_schema_plain(type, is_optional)};
}

static void add_parameter(struct draft *draft, const char *name, const char *value) {
    draft->schema.parameters = draft->parameters;
    draft->parameters[draft->schema.parameters_n++] = (struct connect_parameter){name, value};
}

static void add_number(struct draft *draft, const char *name, int32_t value) {
    char *text = draft->numbers[draft->schema.parameters_n];
    snprintf(text, sizeof *draft->numbers, "%d", value);
    add_parameter(draft, name, text);
}

static void draft_decimal(struct draft *draft, const struct cdc_type *type, const struct cdc_modes *modes) {
    if (modes->decimal == CDC_DECIMAL_STRING) {
        set_type(draft, CONNECT_STRING, NULL);
    } else if (modes->decimal == CDC_DECIMAL_DOUBLE) {
        set_type(draft, CONNECT_FLOAT64, NULL);
    } else if (type->kind == CDC_MONEY) {
        set_type(draft, CONNECT_BYTES, CONNECT_DECIMAL);
        add_number(draft, "scale", modes->money_digits);
    } else if (type->modifier >= 0) {
        set_type(draft, CONNECT_BYTES, CONNECT_DECIMAL);
        add_number(draft, "scale", cdc_numeric_scale(type->modifier));
        add_number(draft, "connect.decimal.precision", (type->modifier - 4) / 65536);
    } else {
        set_type(draft, CONNECT_STRUCT, DATA "VariableScaleDecimal");
        draft->schema.doc = "Variable scaled decimal";
        add_field(draft, "scale", CONNECT_INT32, false);
        add_field(draft, "value", CONNECT_BYTES, false);
    }
}

static void draft_time(struct draft *draft, const struct cdc_type *type, const struct cdc_modes *modes) {
    bool is_connect = modes->time == CDC_TIME_CONNECT;

    if (type->kind == CDC_DATE)
        set_type(draft, CONNECT_INT32, is_connect ? CONNECT_DATE : TIME "Date");
    else if (!cdc_type_counts_ms(type, modes))
        set_type(draft, CONNECT_INT64, type->kind == CDC_TIME ? TIME "MicroTime" : TIME "MicroTimestamp");
    else if (type->kind == CDC_TIME)
        set_type(draft, CONNECT_INT32, is_connect ? CONNECT_TIME : TIME "Time");
    else
        set_type(draft, CONNECT_INT64, is_connect ? CONNECT_TIMESTAMP : TIME "Timestamp");
}

static void draft_bits(struct draft *draft, const struct cdc_type *type) {
    if (type->modifier == 1) {
        set_type(draft, CONNECT_BOOLEAN, NULL);
        return;
    }
    set_type(draft, CONNECT_BYTES, DATA "Bits");
    add_number(draft, "length", type->modifier < 0 ? INT32_MAX : type->modifier);
}

static void draft_hstore(struct draft *draft, const struct cdc_modes *modes) {
    if (!modes->is_hstore_map) {
        set_type(draft, CONNECT_STRING, DATA "Json");
        return;
    }
    set_type(draft, CONNECT_MAP, NULL);
    draft->schema.keys = connect_schema_plain(CONNECT_STRING, false);
    draft->schema.items = connect_schema_plain(CONNECT_STRING, true);
}

static void draft_point(struct draft *draft) {
    set_type(draft, CONNECT_STRUCT, DATA "geometry.Point");
    draft->schema.doc = "Geometry (POINT)";
    add_field(draft, "x", CONNECT_FLOAT64, false);
    add_field(draft, "y", CONNECT_FLOAT64, false);
    add_field(draft, "wkb", CONNECT_BYTES, true);
    add_field(draft, "srid", CONNECT_INT32, true);
}

static void draft_scalar(struct draft *draft, const struct cdc_type *type, const struct cdc_modes *modes) {
    enum connect_type binary = modes->binary == CDC_BINARY_BYTES ? CONNECT_BYTES : CONNECT_STRING;

    switch (type->kind) {
    case CDC_TEXT:
    case CDC_UUID: set_type(draft, CONNECT_STRING, type->name); break;
    case CDC_UNKNOWN: set_type(draft, modes->is_unknown_binary ? binary : CONNECT_STRING, NULL); break;
    case CDC_BOOLEAN: set_type(draft, CONNECT_BOOLEAN, NULL); break;
    case CDC_INT16: set_type(draft, CONNECT_INT16, NULL); break;
    case CDC_INT32: set_type(draft, CONNECT_INT32, NULL); break;
    case CDC_INT64: set_type(draft, CONNECT_INT64, NULL); break;
    case CDC_FLOAT32: set_type(draft, CONNECT_FLOAT32, NULL); break;
    case CDC_FLOAT64: set_type(draft, CONNECT_FLOAT64, NULL); break;
    case CDC_NUMERIC:
    case CDC_MONEY: draft_decimal(draft, type, modes); break;
    case CDC_ENUM:
        set_type(draft, CONNECT_STRING, DATA "Enum");
        add_parameter(draft, "allowed", type->labels);
        break;
    case CDC_BYTEA: set_type(draft, binary, NULL); break;
    case CDC_BITS: draft_bits(draft, type); break;
    case CDC_DATE:
    case CDC_TIME:
    case CDC_TIMESTAMP: draft_time(draft, type, modes); break;
    case CDC_TIMETZ: set_type(draft, CONNECT_STRING, TIME "ZonedTime"); break;
    case CDC_TIMESTAMPTZ: set_type(draft, CONNECT_STRING, TIME "ZonedTimestamp"); break;
    case CDC_INTERVAL:
        if (modes->is_interval_text)
            set_type(draft, CONNECT_STRING, TIME "Interval");
        else
            set_type(draft, CONNECT_INT64, TIME "MicroDuration");
        break;
    case CDC_HSTORE: draft_hstore(draft, modes); break;
    case CDC_POINT: draft_point(draft); break;
    }
}

const struct connect_schema *cdc_type_schema(const struct cdc_type *type, const struct cdc_modes *modes,
                                             bool is_optional, struct connect_schemas *pool) {
    struct draft draft = {.schema.is_optional = is_optional || type->is_array};
    draft_scalar(&draft, type, modes);
    if (!type->is_array) return connect_schema_keep(pool, &draft.schema);

    struct connect_schema array = {CONNECT_ARRAY, is_optional, .items = &draft.schema};
    return connect_schema_keep(pool, &array);
}
