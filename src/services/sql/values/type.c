#include "services/sql/values/type.h"

#include "base/search.h"

static const struct sql_type_info types[] = {
    {SQL_BOOL, "bool", SQL_STORE_BOOL, 1, 'B', true, 0, 1000, "boolean"},
    {SQL_BYTEA, "bytea", SQL_STORE_BYTES, -1, 'U', false, 0, 1001, "bytea"},
    {SQL_CHAR, "char", SQL_STORE_TEXT, 1, 'Z', false, 0, 1002, "\"char\""},
    {SQL_NAME, "name", SQL_STORE_TEXT, 64, 'S', false, 0, 1003, "name"},
    {SQL_INT8, "int8", SQL_STORE_INT8, 8, 'N', false, 0, 1016, "bigint"},
    {SQL_INT2, "int2", SQL_STORE_INT2, 2, 'N', false, 0, 1005, "smallint"},
    {SQL_INT2VECTOR, "int2vector", SQL_STORE_ARRAY, -1, 'A', false, SQL_INT2, 1006, "int2vector"},
    {SQL_INT4, "int4", SQL_STORE_INT4, 4, 'N', false, 0, 1007, "integer"},
    {SQL_REGPROC, "regproc", SQL_STORE_INT8, 4, 'N', false, 0, 1008, "regproc"},
    {SQL_TEXT, "text", SQL_STORE_TEXT, -1, 'S', true, 0, 1009, "text"},
    {SQL_OID, "oid", SQL_STORE_INT8, 4, 'N', true, 0, 1028, "oid"},
    {SQL_XID, "xid", SQL_STORE_INT8, 4, 'U', false, 0, 1011, "xid"},
    {SQL_OIDVECTOR, "oidvector", SQL_STORE_ARRAY, -1, 'A', false, SQL_OID, 1013, "oidvector"},
    {SQL_JSON, "json", SQL_STORE_TEXT, -1, 'U', false, 0, 199, "json"},
    {SQL_NODE_TREE, "pg_node_tree", SQL_STORE_TEXT, -1, 'Z', false, 0, 0, "pg_node_tree"},
    {199, "_json", SQL_STORE_ARRAY, -1, 'A', false, SQL_JSON, 0, "json[]"},
    {SQL_FLOAT4, "float4", SQL_STORE_FLOAT4, 4, 'N', false, 0, 1021, "real"},
    {SQL_FLOAT8, "float8", SQL_STORE_FLOAT8, 8, 'N', true, 0, 1022, "double precision"},
    {SQL_UNKNOWN, "unknown", SQL_STORE_TEXT, -2, 'X', false, 0, 0, "unknown"},
    {1000, "_bool", SQL_STORE_ARRAY, -1, 'A', false, SQL_BOOL, 0, "boolean[]"},
    {1001, "_bytea", SQL_STORE_ARRAY, -1, 'A', false, SQL_BYTEA, 0, "bytea[]"},
    {1002, "_char", SQL_STORE_ARRAY, -1, 'A', false, SQL_CHAR, 0, "\"char\"[]"},
    {1003, "_name", SQL_STORE_ARRAY, -1, 'A', false, SQL_NAME, 0, "name[]"},
    {1005, "_int2", SQL_STORE_ARRAY, -1, 'A', false, SQL_INT2, 0, "smallint[]"},
    {1006, "_int2vector", SQL_STORE_ARRAY, -1, 'A', false, SQL_INT2VECTOR, 0, "int2vector[]"},
    {1007, "_int4", SQL_STORE_ARRAY, -1, 'A', false, SQL_INT4, 0, "integer[]"},
    {1008, "_regproc", SQL_STORE_ARRAY, -1, 'A', false, SQL_REGPROC, 0, "regproc[]"},
    {1009, "_text", SQL_STORE_ARRAY, -1, 'A', false, SQL_TEXT, 0, "text[]"},
    {1011, "_xid", SQL_STORE_ARRAY, -1, 'A', false, SQL_XID, 0, "xid[]"},
    {1013, "_oidvector", SQL_STORE_ARRAY, -1, 'A', false, SQL_OIDVECTOR, 0, "oidvector[]"},
    {1014, "_bpchar", SQL_STORE_ARRAY, -1, 'A', false, SQL_BPCHAR, 0, "character[]"},
    {1015, "_varchar", SQL_STORE_ARRAY, -1, 'A', false, SQL_VARCHAR, 0, "character varying[]"},
    {1016, "_int8", SQL_STORE_ARRAY, -1, 'A', false, SQL_INT8, 0, "bigint[]"},
    {1021, "_float4", SQL_STORE_ARRAY, -1, 'A', false, SQL_FLOAT4, 0, "real[]"},
    {1022, "_float8", SQL_STORE_ARRAY, -1, 'A', false, SQL_FLOAT8, 0, "double precision[]"},
    {1028, "_oid", SQL_STORE_ARRAY, -1, 'A', false, SQL_OID, 0, "oid[]"},
    {SQL_ACLITEM, "aclitem", SQL_STORE_TEXT, 12, 'U', false, 0, 1034, "aclitem"},
    {1034, "_aclitem", SQL_STORE_ARRAY, -1, 'A', false, SQL_ACLITEM, 0, "aclitem[]"},
    {SQL_BPCHAR, "bpchar", SQL_STORE_TEXT, -1, 'S', false, 0, 1014, "character"},
    {SQL_VARCHAR, "varchar", SQL_STORE_TEXT, -1, 'S', false, 0, 1015, "character varying"},
    {SQL_DATE, "date", SQL_STORE_DATE, 4, 'D', false, 0, 1182, "date"},
    {SQL_TIME, "time", SQL_STORE_TIME, 8, 'D', false, 0, 1183, "time without time zone"},
    {SQL_TIMESTAMP, "timestamp", SQL_STORE_TIMESTAMP, 8, 'D', false, 0, 1115, "timestamp without time zone"},
    {1115, "_timestamp", SQL_STORE_ARRAY, -1, 'A', false, SQL_TIMESTAMP, 0, "timestamp without time zone[]"},
    {1182, "_date", SQL_STORE_ARRAY, -1, 'A', false, SQL_DATE, 0, "date[]"},
    {1183, "_time", SQL_STORE_ARRAY, -1, 'A', false, SQL_TIME, 0, "time without time zone[]"},
    {SQL_TIMESTAMPTZ, "timestamptz", SQL_STORE_TIMESTAMP, 8, 'D', true, 0, 1185, "timestamp with time zone"},
    {1185, "_timestamptz", SQL_STORE_ARRAY, -1, 'A', false, SQL_TIMESTAMPTZ, 0, "timestamp with time zone[]"},
    {SQL_INTERVAL, "interval", SQL_STORE_INTERVAL, 16, 'T', true, 0, 1187, "interval"},
    {1187, "_interval", SQL_STORE_ARRAY, -1, 'A', false, SQL_INTERVAL, 0, "interval[]"},
    {1231, "_numeric", SQL_STORE_ARRAY, -1, 'A', false, SQL_NUMERIC, 0, "numeric[]"},
    {SQL_NUMERIC, "numeric", SQL_STORE_TEXT, -1, 'N', false, 0, 1231, "numeric"},
    {SQL_REGCLASS, "regclass", SQL_STORE_INT8, 4, 'N', false, 0, 2210, "regclass"},
    {SQL_REGTYPE, "regtype", SQL_STORE_INT8, 4, 'N', false, 0, 2211, "regtype"},
    {2210, "_regclass", SQL_STORE_ARRAY, -1, 'A', false, SQL_REGCLASS, 0, "regclass[]"},
    {2211, "_regtype", SQL_STORE_ARRAY, -1, 'A', false, SQL_REGTYPE, 0, "regtype[]"},
    {SQL_RECORD, "record", SQL_STORE_TEXT, -1, 'P', false, 0, 2287, "record"},
    {SQL_ANY, "any", SQL_STORE_TEXT, 4, 'P', false, 0, 0, "\"any\""},
    {SQL_ANYARRAY, "anyarray", SQL_STORE_TEXT, -1, 'P', false, 0, 0, "anyarray"},
    {SQL_VOID, "void", SQL_STORE_TEXT, 4, 'P', false, 0, 0, "void"},
    {2279, "trigger", SQL_STORE_TEXT, 4, 'P', false, 0, 0, "trigger"}, /* tools filter pg_proc by it */
    {SQL_ANYELEMENT, "anyelement", SQL_STORE_TEXT, 4, 'P', false, 0, 0, "anyelement"},
    {2287, "_record", SQL_STORE_ARRAY, -1, 'P', false, SQL_RECORD, 0, "record[]"},
    {SQL_ANYNONARRAY, "anynonarray", SQL_STORE_TEXT, 4, 'P', false, 0, 0, "anynonarray"},
    {SQL_UUID, "uuid", SQL_STORE_UUID, 16, 'U', false, 0, 2951, "uuid"},
    {2951, "_uuid", SQL_STORE_ARRAY, -1, 'A', false, SQL_UUID, 0, "uuid[]"},
    {SQL_JSONB, "jsonb", SQL_STORE_TEXT, -1, 'U', false, 0, 3807, "jsonb"},
    {3807, "_jsonb", SQL_STORE_ARRAY, -1, 'A', false, SQL_JSONB, 0, "jsonb[]"},
    {SQL_REGNAMESPACE, "regnamespace", SQL_STORE_INT8, 4, 'N', false, 0, 4090, "regnamespace"},
    {4090, "_regnamespace", SQL_STORE_ARRAY, -1, 'A', false, SQL_REGNAMESPACE, 0, "regnamespace[]"},
    {SQL_REGROLE, "regrole", SQL_STORE_INT8, 4, 'N', false, 0, 4097, "regrole"},
    {4097, "_regrole", SQL_STORE_ARRAY, -1, 'A', false, SQL_REGROLE, 0, "regrole[]"},
};

enum { TYPES_N = sizeof types / sizeof *types };

const struct sql_type_info *sql_types(int *count) {
    *count = TYPES_N;
    return types;
}

const struct sql_type_info *sql_type_by_oid(uint32_t oid) {
    int found = binary_search(i, (int)TYPES_N, (types[i].oid > oid) - (types[i].oid < oid));
    return found < 0 ? NULL : &types[found];
}

const struct sql_type_info *sql_type_by_name(struct kstr name) {
    for (int i = 0; i < TYPES_N; i++)
        if (kstr_is(name, types[i].name)) return &types[i];
    return NULL;
}

const char *sql_type_label(uint32_t oid) {
    const struct sql_type_info *info = sql_type_by_oid(oid);
    return info ? info->label : "???";
}

/* An interval's modifier has a bit for each field in its upper half, and the precision in the lower. */
static void print_interval(int32_t modifier, struct strbuf *out) {
    static const struct {
        int bit;
        const char *name;
    } fields[] = {{2, "year"}, {1, "month"}, {3, "day"}, {10, "hour"}, {11, "minute"}, {12, "second"}};
    enum { ALL_FIELDS = 0x7fff, ANY_PRECISION = 0xffff };
    int mask = modifier >> 16, precision = modifier & 0xffff;

    const char *first = NULL, *last = NULL;
    for (size_t i = 0; mask != ALL_FIELDS && i < sizeof fields / sizeof *fields; i++) {
        if (!(mask & 1 << fields[i].bit)) continue;
        last = fields[i].name;
        if (!first) first = last;
    }

    strbuf_adds(out, "interval");
    if (first) strbuf_addf(out, " %s", first);
    if (last != first) strbuf_addf(out, " to %s", last);
    if (precision != ANY_PRECISION) strbuf_addf(out, "(%d)", precision);
}

static void print_with_modifier(uint32_t oid, int32_t modifier, struct strbuf *out) {
    switch (oid) {
    case SQL_BPCHAR:
    case SQL_VARCHAR:
        strbuf_adds(out, sql_type_label(oid));
        if (modifier > SQL_MODIFIER_BASE) strbuf_addf(out, "(%d)", modifier - SQL_MODIFIER_BASE);
        break;
    case SQL_NUMERIC:
        strbuf_adds(out, "numeric");
        if (modifier >= SQL_MODIFIER_BASE)
            strbuf_addf(out, "(%d,%d)", sql_modifier_precision(modifier), sql_modifier_scale(modifier));
        break;
    case SQL_TIME: strbuf_addf(out, "time(%d) without time zone", modifier); break;
    case SQL_TIMESTAMP: strbuf_addf(out, "timestamp(%d) without time zone", modifier); break;
    case SQL_TIMESTAMPTZ: strbuf_addf(out, "timestamp(%d) with time zone", modifier); break;
    case SQL_INTERVAL: print_interval(modifier, out); break;
    default: strbuf_adds(out, sql_type_label(oid));
    }
}

void sql_type_print(struct sql_type type, struct strbuf *out) {
    const struct sql_type_info *info = sql_type_by_oid(type.oid);
    bool is_array = info && info->name[0] == '_';
    uint32_t oid = is_array ? info->element : type.oid;

    /* "character" alone would mean character(1). */
    if (type.modifier < 0)
        strbuf_adds(out, oid == SQL_BPCHAR ? "bpchar" : sql_type_label(oid));
    else
        print_with_modifier(oid, type.modifier, out);
    if (is_array) strbuf_adds(out, "[]");
}
