/* The rows of pg_catalog, except those of pg_proc. Each function gives the columns that definitions.c marks
 * with "*", in their order. */
#include <inttypes.h>
#include <stdlib.h>

#include "services/sql/catalog/internal.h"

enum { HEAP = 2 }; /* the row of pg_am */

/* One row, all of whose values are in its definition. */
int catalog_fill_one(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    catalog_scan_add(scan, &SQL_NULL, 0);
    return 0;
}

int catalog_fill_namespaces(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    for (int i = 0;; i++) {
        const char *name;
        if (catalog_schema_at(catalog, i, &name, error)) return OE_INVALID;
        if (!name) return 0;
        CATALOG_ADD_ROW(scan, integer_value(catalog_schema_oid(name)), text_value(name));
    }
}

int catalog_fill_collations(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    struct sql_value c = text_value("C"), posix = text_value("POSIX");
    CATALOG_ADD_ROW(scan, integer_value(CATALOG_DEFAULT_COLLATION), text_value("default"), text_value("d"),
                    SQL_NULL, SQL_NULL);
    CATALOG_ADD_ROW(scan, integer_value(CATALOG_C_COLLATION), c, text_value("c"), c, c);
    CATALOG_ADD_ROW(scan, integer_value(CATALOG_POSIX_COLLATION), posix, text_value("c"), posix, posix);
    return 0;
}

/* ---- types: how PostgreSQL would store them, which tools show ---- */

static bool is_vector(const struct sql_type_info *type) {
    return type->oid == SQL_INT2VECTOR || type->oid == SQL_OIDVECTOR;
}

static bool is_passed_by_value(const struct sql_type_info *type) {
    return type->length > 0 && type->length <= (int)sizeof(int64_t);
}

static const char *alignment_of(const struct sql_type_info *type) {
    if (type->element) return *alignment_of(sql_type_by_oid(type->element)) == 'd' ? "d" : "i";

    switch (type->oid) {
    case SQL_NAME:
    case SQL_UUID:
    case SQL_UNKNOWN:
    case SQL_BOOL:
    case SQL_CHAR: return "c";
    case SQL_INT2: return "s";
    case SQL_INTERVAL:
    case SQL_RECORD:
    case SQL_ANYARRAY: return "d";
    default: return type->length == sizeof(int64_t) ? "d" : "i";
    }
}

static const char *storage_of(const struct sql_type_info *type) {
    if (type->oid == SQL_NUMERIC) return "m";
    return type->length == -1 && !is_vector(type) ? "x" : "p";
}

static uint32_t collation_of(const struct sql_type_info *type) {
    uint32_t item = type->element ? type->element : type->oid;
    if (item == SQL_NAME) return CATALOG_C_COLLATION;
    return item == SQL_TEXT || item == SQL_VARCHAR || item == SQL_BPCHAR || item == SQL_NODE_TREE
               ? CATALOG_DEFAULT_COLLATION
               : 0;
}

int catalog_fill_types(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    int n;
    const struct sql_type_info *types = sql_types(&n);
    for (const struct sql_type_info *type = types; type < types + n; type++) {
        bool is_pseudo = type->category == 'P' || type->oid == SQL_UNKNOWN;
        struct sql_value category = {.text = {&type->category, 1}};
        CATALOG_ADD_ROW(
            scan, integer_value(type->oid), text_value(type->name), integer_value(type->length),
            bool_value(is_passed_by_value(type)), text_value(is_pseudo ? "p" : "b"), category,
            bool_value(type->is_preferred), integer_value(type->element ? CATALOG_ARRAY_SUBSCRIPT : 0),
            integer_value(type->oid == SQL_NAME ? SQL_CHAR : type->element), integer_value(type->array),
            integer_value(catalog_type_routine(type, CATALOG_INPUT)),
            integer_value(catalog_type_routine(type, CATALOG_OUTPUT)),
            integer_value(catalog_type_routine(type, CATALOG_RECEIVE)),
            integer_value(catalog_type_routine(type, CATALOG_SEND)), text_value(alignment_of(type)),
            text_value(storage_of(type)), integer_value(collation_of(type)));
    }
    return 0;
}

/* ---- tables ---- */

int catalog_fill_class(struct catalog_scan *scan, struct sql_catalog *catalog, struct catalog_table *table,
                       struct sql_error *error) {
    struct sql_value oid = integer_value(table->oid), name = text_value(table->name);
    struct sql_value schema = integer_value(catalog_schema_oid(table->schema));
    if (!catalog_scan_admits(scan, "oid", oid) || !catalog_scan_admits(scan, "relname", name) ||
        !catalog_scan_admits(scan, "relnamespace", schema))
        return 0;

    const struct sql_relation *relation = NULL;
    if (catalog_scan_wants(scan, "relnatts") && catalog_table_open(catalog, table, &relation, error))
        return OE_INVALID;

    bool is_view = catalog_table_kind(table) == 'v';
    CATALOG_ADD_ROW(scan, oid, name, schema, integer_value(is_view ? 0 : HEAP),
                    text_value(is_view ? "v" : "r"), integer_value(relation ? relation->columns_n : 0));
    return 0;
}

int catalog_fill_attributes(struct catalog_scan *scan, struct sql_catalog *catalog,
                            struct catalog_table *table, struct sql_error *error) {
    const struct sql_relation *relation;
    if (!catalog_scan_admits(scan, "attrelid", integer_value(table->oid))) return 0;
    if (catalog_table_open(catalog, table, &relation, error)) return OE_INVALID;

    for (int i = 0; relation && i < relation->columns_n; i++) {
        const struct sql_column *column = &relation->columns[i];
        const struct sql_type_info *type = sql_type_by_oid(column->type.oid);
        CATALOG_ADD_ROW(scan, integer_value(table->oid), text_value(column->name), integer_value(type->oid),
                        integer_value(type->length), integer_value(i + 1), integer_value(type->element != 0),
                        integer_value(column->type.modifier), bool_value(is_passed_by_value(type)),
                        text_value(alignment_of(type)), text_value(storage_of(type)),
                        integer_value(collation_of(type)));
    }
    return 0;
}

int catalog_fill_pg_tables(struct catalog_scan *scan, struct sql_catalog *catalog,
                           struct catalog_table *table, struct sql_error *error) {
    if (catalog_table_kind(table) == 'r')
        CATALOG_ADD_ROW(scan, text_value(table->schema), text_value(table->name));
    return 0;
}

int catalog_fill_pg_views(struct catalog_scan *scan, struct sql_catalog *catalog, struct catalog_table *table,
                          struct sql_error *error) {
    if (catalog_table_kind(table) == 'v')
        CATALOG_ADD_ROW(scan, text_value(table->schema), text_value(table->name),
                        text_value(table->view ? table->view->owner : catalog->context->user),
                        text_value(table->view ? table->view->text : NULL));
    return 0;
}

/* Nothing is counted, so the figures are null. */
int catalog_fill_statistics(struct catalog_scan *scan, struct sql_catalog *catalog,
                            struct catalog_table *table, struct sql_error *error) {
    if (catalog_table_kind(table) == 'r')
        CATALOG_ADD_ROW(scan, integer_value(table->oid), text_value(table->schema), text_value(table->name));
    return 0;
}

int catalog_fill_user_statistics(struct catalog_scan *scan, struct sql_catalog *catalog,
                                 struct catalog_table *table, struct sql_error *error) {
    return table->definition ? 0 : catalog_fill_statistics(scan, catalog, table, error);
}

/* ---- the session ---- */

/* SHOW has a time or a size with the largest unit that fits, and pg_settings has it in the smallest. Gives
 * that unit; NULL: the setting is no such figure. */
static const char *read_figure(const struct sql_setting *setting, int64_t *figure) {
    static const struct {
        const char *name_part, *shown, *unit;
        int64_t factor;
    } units[] = {
        {"_timeout", "", "ms", 1},        {"_timeout", "ms", "ms", 1},      {"_timeout", "s", "ms", 1000},
        {"_timeout", "min", "ms", 60000}, {"_timeout", "h", "ms", 3600000}, {"_timeout", "d", "ms", 86400000},
        {"_mem", "kB", "kB", 1},          {"_mem", "MB", "kB", 1 << 10},    {"_mem", "GB", "kB", 1 << 20},
        {"_mem", "TB", "kB", 1 << 30},
    };

    char *shown;
    int64_t number = strtoll(setting->value, &shown, 10);
    for (size_t i = 0; shown != setting->value && i < sizeof units / sizeof *units; i++)
        if (strstr(setting->name, units[i].name_part) && !strcmp(shown, units[i].shown))
            return __builtin_mul_overflow(number, units[i].factor, figure) ? NULL : units[i].unit;
    return NULL;
}

int catalog_fill_settings(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    const struct sql_context *context = catalog->context;
    for (int i = 0; i < context->settings_n; i++) {
        /* As in PostgreSQL, those that an application has made up are not shown. */
        const struct sql_setting *setting = &context->settings[i];
        if (!setting->description) continue;

        int64_t figure = 0;
        const char *unit = read_figure(setting, &figure);
        const char *value =
            unit ? arena_printf(catalog_scan_arena(scan), "%" PRId64, figure) : setting->value;
        if (!value) return sql_fail_memory(error);
        CATALOG_ADD_ROW(scan, text_value(setting->name), text_value(value), text_value(unit),
                        text_value(setting->description));
    }
    return 0;
}
