/* The rows of information_schema, and the functions of that schema which drivers call. Each fill function
 * gives the columns that definitions.c marks with "*", in their order. */
#include "services/sql/catalog/internal.h"
#include "services/sql/functions/text/text.h"

/* ---- what the SQL standard asks of a type ---- */

static struct sql_value maximum_length(struct sql_type type) {
    bool has_length =
        (type.oid == SQL_VARCHAR || type.oid == SQL_BPCHAR) && type.modifier >= SQL_MODIFIER_BASE;
    return has_length ? integer_value(type.modifier - SQL_MODIFIER_BASE) : SQL_NULL;
}

static struct sql_value octet_length(struct sql_type type) {
    enum { CHARACTER_BYTES = 4, TEXT_BYTES = 1 << 30 };
    if (type.oid != SQL_TEXT && type.oid != SQL_VARCHAR && type.oid != SQL_BPCHAR) return SQL_NULL;

    struct sql_value characters = maximum_length(type);
    return integer_value(characters.is_null ? TEXT_BYTES : characters.integer * CHARACTER_BYTES);
}

static bool has_digits(struct sql_type type) {
    return type.oid == SQL_NUMERIC && type.modifier >= SQL_MODIFIER_BASE;
}

static struct sql_value numeric_precision(struct sql_type type) {
    switch (type.oid) {
    case SQL_INT2: return integer_value(16);
    case SQL_INT4: return integer_value(32);
    case SQL_INT8: return integer_value(64);
    case SQL_FLOAT4: return integer_value(24);
    case SQL_FLOAT8: return integer_value(53);
    default: return has_digits(type) ? integer_value(sql_modifier_precision(type.modifier)) : SQL_NULL;
    }
}

static struct sql_value numeric_radix(struct sql_type type) {
    if (type.oid == SQL_NUMERIC) return integer_value(10);
    return numeric_precision(type).is_null ? SQL_NULL : integer_value(2);
}

static struct sql_value numeric_scale(struct sql_type type) {
    if (type.oid == SQL_INT2 || type.oid == SQL_INT4 || type.oid == SQL_INT8) return integer_value(0);
    return has_digits(type) ? integer_value((type.modifier - SQL_MODIFIER_BASE) & UINT16_MAX) : SQL_NULL;
}

static struct sql_value datetime_precision(struct sql_type type) {
    enum { MICROSECONDS = 6 };
    if (type.oid == SQL_DATE) return integer_value(0);
    if (type.oid != SQL_TIME && type.oid != SQL_TIMESTAMP && type.oid != SQL_TIMESTAMPTZ &&
        type.oid != SQL_INTERVAL)
        return SQL_NULL;

    int digits = type.modifier & UINT16_MAX;
    return integer_value(type.modifier < 0 || digits == UINT16_MAX ? MICROSECONDS : digits);
}

/* ---- rows ---- */

static struct sql_value schema_of(const struct catalog_table *table) { return text_value(table->schema); }

static struct sql_value yes_or_no(bool is_yes) { return text_value(is_yes ? "YES" : "NO"); }

int catalog_fill_schemata(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    for (int i = 0;; i++) {
        const char *name;
        if (catalog_schema_at(catalog, i, &name, error)) return OE_INVALID;
        if (!name) return 0;
        CATALOG_ADD_ROW(scan, text_value(name));
    }
}

int catalog_fill_tables(struct catalog_scan *scan, struct sql_catalog *catalog, struct catalog_table *table,
                        struct sql_error *error) {
    CATALOG_ADD_ROW(scan, schema_of(table), text_value(table->name),
                    text_value(catalog_table_kind(table) == 'v' ? "VIEW" : "BASE TABLE"),
                    yes_or_no(catalog_table_takes_rows(table)));
    return 0;
}

int catalog_fill_views(struct catalog_scan *scan, struct sql_catalog *catalog, struct catalog_table *table,
                       struct sql_error *error) {
    if (catalog_table_kind(table) == 'v')
        CATALOG_ADD_ROW(scan, schema_of(table), text_value(table->name),
                        text_value(table->view ? table->view->text : NULL));
    return 0;
}

int catalog_fill_privileges(struct catalog_scan *scan, struct sql_catalog *catalog,
                            struct catalog_table *table, struct sql_error *error) {
    struct sql_value name = text_value(table->name);
    if (!table->lacks_read)
        CATALOG_ADD_ROW(scan, schema_of(table), name, text_value("SELECT"), yes_or_no(true));
    if (catalog_may_insert(table))
        CATALOG_ADD_ROW(scan, schema_of(table), name, text_value("INSERT"), yes_or_no(false));
    return 0;
}

/* *out NULL: the query excludes the table, or its columns cannot be seen. */
static int open_if_admitted(struct catalog_scan *scan, struct sql_catalog *catalog,
                            struct catalog_table *table, const struct sql_relation **out,
                            struct sql_error *error) {
    *out = NULL;
    if (!catalog_scan_admits(scan, "table_schema", schema_of(table)) ||
        !catalog_scan_admits(scan, "table_name", text_value(table->name)))
        return 0;
    return catalog_table_open(catalog, table, out, error);
}

int catalog_fill_column_privileges(struct catalog_scan *scan, struct sql_catalog *catalog,
                                   struct catalog_table *table, struct sql_error *error) {
    const struct sql_relation *relation;
    struct sql_value name = text_value(table->name);
    if (open_if_admitted(scan, catalog, table, &relation, error)) return OE_INVALID;

    for (int i = 0; relation && i < relation->columns_n; i++) {
        struct sql_value column = text_value(relation->columns[i].name);
        if (!table->lacks_read) CATALOG_ADD_ROW(scan, schema_of(table), name, column, text_value("SELECT"));
        if (catalog_may_insert(table))
            CATALOG_ADD_ROW(scan, schema_of(table), name, column, text_value("INSERT"));
    }
    return 0;
}

int catalog_fill_columns(struct catalog_scan *scan, struct sql_catalog *catalog, struct catalog_table *table,
                         struct sql_error *error) {
    const struct sql_relation *relation;
    struct sql_value name = text_value(table->name);
    if (open_if_admitted(scan, catalog, table, &relation, error)) return OE_INVALID;

    for (int i = 0; relation && i < relation->columns_n; i++) {
        struct sql_type type = relation->columns[i].type;
        const struct sql_type_info *info = sql_type_by_oid(type.oid);
        const char *number = arena_printf(catalog_scan_arena(scan), "%d", i + 1);
        if (!number) return sql_fail_memory(error);

        CATALOG_ADD_ROW(
            scan, schema_of(table), name, text_value(relation->columns[i].name), integer_value(i + 1),
            text_value(info->element ? "ARRAY" : info->label), maximum_length(type), octet_length(type),
            numeric_precision(type), numeric_radix(type), numeric_scale(type), datetime_precision(type),
            text_value(info->name), text_value(number), yes_or_no(catalog_table_takes_rows(table)));
    }
    return 0;
}

/* ---- functions ---- */

static int describe_type(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    static const struct {
        const char *name;
        struct sql_value (*describe)(struct sql_type type);
    } facts[] = {
        {"_pg_char_max_length", maximum_length},      {"_pg_char_octet_length", octet_length},
        {"_pg_numeric_precision", numeric_precision}, {"_pg_numeric_precision_radix", numeric_radix},
        {"_pg_numeric_scale", numeric_scale},         {"_pg_datetime_precision", datetime_precision},
    };

    struct sql_type type = {(uint32_t)arguments[0].integer, (int32_t)arguments[1].integer};
    for (size_t i = 0; i < sizeof facts / sizeof *facts; i++)
        if (!strcmp(facts[i].name, call->function->name)) *result = facts[i].describe(type);
    return result->is_null || result->integer <= INT32_MAX
               ? 0
               : sql_fail(call->error, "22003", "integer out of range");
}

/* A row for each item: the item, and its place from 1. */
static int expand_array(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = arguments[0];
    if (!call->column) return 0;

    struct sql_items places = {0};
    for (int32_t i = 0; i < arguments[0].array.n; i++)
        if (sql_items_add(call, &places, integer_value(i + 1))) return OE_INVALID;
    *result = sql_items_value(places);
    return 0;
}

static const struct sql_function_column expanded[] = {{"x", SQL_ANYELEMENT}, {"n", SQL_INT4}, {0}};

static const struct sql_function rows[] = {
    {"_pg_char_max_length", {SQL_OID, SQL_INT4}, SQL_INT4, describe_type},
    {"_pg_char_octet_length", {SQL_OID, SQL_INT4}, SQL_INT4, describe_type},
    {"_pg_datetime_precision", {SQL_OID, SQL_INT4}, SQL_INT4, describe_type},
    {"_pg_numeric_precision", {SQL_OID, SQL_INT4}, SQL_INT4, describe_type},
    {"_pg_numeric_precision_radix", {SQL_OID, SQL_INT4}, SQL_INT4, describe_type},
    {"_pg_numeric_scale", {SQL_OID, SQL_INT4}, SQL_INT4, describe_type},
    {"_pg_expandarray",
     {SQL_ANYARRAY},
     SQL_RECORD,
     expand_array,
     .flags = SQL_RETURNS_SET,
     .columns = expanded},
};

const struct sql_function_list catalog_information_functions = SQL_FUNCTION_LIST(rows);
