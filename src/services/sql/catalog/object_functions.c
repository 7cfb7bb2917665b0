/* The functions that describe an object of the catalog.
 *
 * Most are about what does not exist here: indexes, constraints, rules, comments. They give null, as
 * PostgreSQL's do for an object that is missing. So do those for sizes, which are not known. */
#include <inttypes.h>

#include "services/sql/catalog/internal.h"
#include "services/sql/functions/text/text.h"
#include "services/sql/values/numeric.h"

enum { ACLITEM_ARRAY = 1034 };

static int give_null(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = SQL_NULL;
    return 0;
}

/* Also false, and a set without rows. */
static int give_zero(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = (struct sql_value){0};
    return 0;
}

static int give_empty_text(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    *result = text_value("");
    return 0;
}

/* No ACL or list of options in the catalog has any item, so this one is the user's own. */
static int refuse_items(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = (struct sql_value){.array = {NULL, 0}};
    if (!arguments[0].array.n) return 0;
    return sql_fail(call->error, "0A000", "%s is only supported for the catalog's columns",
                    call->function->name);
}

/* ---- types ---- */

static int format_type(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->is_null = arguments[0].is_null;
    if (result->is_null) return 0;

    uint32_t oid = (uint32_t)arguments[0].integer;
    struct strbuf text = sql_string_begin(call);
    if (!sql_type_by_oid(oid))
        strbuf_adds(&text, oid ? "???" : "-");
    else if (arguments[1].is_null)
        strbuf_adds(&text, sql_type_label(oid));
    else
        sql_type_print((struct sql_type){oid, (int32_t)arguments[1].integer}, &text);
    return sql_string_end(call, &text, 0, result);
}

static int give_type(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->integer = call->types[0];
    return 0;
}

static int is_type_visible(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    *result = sql_type_by_oid((uint32_t)arguments[0].integer) ? bool_value(true) : SQL_NULL;
    return 0;
}

static int is_collation_visible(struct sql_call *call, const struct sql_value *arguments,
                                struct sql_value *result) {
    int64_t oid = arguments[0].integer;
    *result = oid == CATALOG_DEFAULT_COLLATION || oid == CATALOG_C_COLLATION || oid == CATALOG_POSIX_COLLATION
                  ? bool_value(true)
                  : SQL_NULL;
    return 0;
}

/* ---- tables and roles ---- */

static int is_table_visible(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    struct catalog_table *table;
    if (catalog_table_by_oid(call->context->catalog, arguments[0].integer, &table, call->error))
        return OE_INVALID;

    result->is_null = !table;
    return table ? catalog_table_is_visible(call->context->catalog, table, &result->boolean, call->error) : 0;
}

/* The first argument must name a table. */
static int give_null_for_table(struct sql_call *call, const struct sql_value *arguments,
                               struct sql_value *result) {
    uint32_t oid;
    *result = SQL_NULL;
    return catalog_object_names.find(call->context, SQL_REGCLASS, arguments[0].text, &oid, call->error);
}

static int give_view_text(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    uint32_t oid = 0;
    if (call->function->arguments[0] == SQL_OID)
        oid = (uint32_t)arguments[0].integer;
    else if (catalog_object_names.find(call->context, SQL_REGCLASS, arguments[0].text, &oid, call->error))
        return OE_INVALID;

    struct catalog_table *table;
    if (catalog_table_by_oid(call->context->catalog, oid, &table, call->error)) return OE_INVALID;
    *result = text_value(table && table->view ? table->view->text : NULL);
    return 0;
}

static int name_role(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf text = sql_string_begin(call);
    if (arguments[0].integer == CATALOG_ROLE)
        strbuf_adds(&text, call->context->user);
    else
        strbuf_addf(&text, "unknown (OID=%" PRId64 ")", arguments[0].integer);
    return sql_string_end(call, &text, 0, result);
}

/* ---- pg_size_pretty ---- */

/* A size takes the first unit in which it is below this, rounded half away from zero. */
enum { PRETTY_LIMIT = 10 * 1024, UNIT_BITS = 10 };

/* small: the size as it is shown in bytes. */
static int print_size(struct sql_call *call, sql_int128 size, struct kstr small, struct sql_value *result) {
    static const char *const units[] = {"kB", "MB", "GB", "TB", "PB"};
    sql_int128 magnitude = size < 0 ? -size : size, rounded = magnitude;
    const char *unit = "bytes";
    for (int i = 0; rounded >= PRETTY_LIMIT && i < (int)(sizeof units / sizeof *units); i++) {
        rounded = ((magnitude >> (UNIT_BITS * (i + 1) - 1)) + 1) / 2;
        unit = units[i];
    }

    struct kstr number = small;
    if (magnitude >= PRETTY_LIMIT &&
        sql_numeric_from_int128(size < 0 ? -rounded : rounded, 0, call->arena, &number, call->error))
        return OE_INVALID;
    struct strbuf text = sql_string_begin(call);
    strbuf_addf(&text, "%.*s %s", number.len, number.s, unit);
    return sql_string_end(call, &text, 0, result);
}

static int print_integer_size(struct sql_call *call, const struct sql_value *arguments,
                              struct sql_value *result) {
    struct kstr number;
    if (sql_numeric_from_int128(arguments[0].integer, 0, call->arena, &number, call->error))
        return OE_INVALID;
    return print_size(call, arguments[0].integer, number, result);
}

static int print_numeric_size(struct sql_call *call, const struct sql_value *arguments,
                              struct sql_value *result) {
    struct kstr whole;
    sql_int128 size;
    if (sql_numeric_round(arguments[0].text, 0, SQL_ROUND_TO_ZERO, call->arena, &whole, call->error))
        return OE_INVALID;
    if (!sql_numeric_to_int128(whole, 0, &size))
        return sql_fail(call->error, "0A000", "this size is not supported");
    return print_size(call, size, arguments[0].text, result);
}

static const struct sql_function_column privilege_columns[] = {{"grantor", SQL_OID},
                                                               {"grantee", SQL_OID},
                                                               {"privilege_type", SQL_TEXT},
                                                               {"is_grantable", SQL_BOOL},
                                                               {0}};
static const struct sql_function_column option_columns[] = {
    {"option_name", SQL_TEXT}, {"option_value", SQL_TEXT}, {0}};

static const struct sql_function_column partition_columns[] = {
    {"relid", SQL_REGCLASS}, {"parentrelid", SQL_REGCLASS}, {"isleaf", SQL_BOOL}, {"level", SQL_INT4}, {0}};

static const struct sql_function rows[] = {
    {"format_type", {SQL_OID, SQL_INT4}, SQL_TEXT, format_type, .flags = SQL_TAKES_NULL},
    {"pg_typeof", {SQL_ANY}, SQL_REGTYPE, give_type, .flags = SQL_TAKES_NULL},
    {"pg_get_userbyid", {SQL_OID}, SQL_NAME, name_role},
    {"pg_size_pretty", {SQL_INT8}, SQL_TEXT, print_integer_size},
    {"pg_size_pretty", {SQL_NUMERIC}, SQL_TEXT, print_numeric_size},
    {"pg_is_other_temp_schema", {SQL_OID}, SQL_BOOL, give_zero},
    {"pg_relation_is_publishable", {SQL_REGCLASS}, SQL_BOOL, give_zero},
    {"pg_stat_get_numscans", {SQL_OID}, SQL_INT8, give_zero},
    {"pg_tablespace_location", {SQL_OID}, SQL_TEXT, give_empty_text},
    {"aclexplode",
     {ACLITEM_ARRAY},
     SQL_RECORD,
     refuse_items,
     .flags = SQL_RETURNS_SET,
     .columns = privilege_columns},
    {"pg_options_to_table",
     {SQL_TEXT_ARRAY},
     SQL_RECORD,
     refuse_items,
     .flags = SQL_RETURNS_SET,
     .columns = option_columns},
    {"pg_partition_tree",
     {SQL_REGCLASS},
     SQL_RECORD,
     give_zero,
     .flags = SQL_RETURNS_SET,
     .columns = partition_columns},

    {"pg_table_is_visible", {SQL_OID}, SQL_BOOL, is_table_visible},
    {"pg_type_is_visible", {SQL_OID}, SQL_BOOL, is_type_visible},
    {"pg_collation_is_visible", {SQL_OID}, SQL_BOOL, is_collation_visible},
    {"pg_conversion_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_opclass_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_operator_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_opfamily_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_statistics_obj_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_ts_config_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_ts_dict_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_ts_parser_is_visible", {SQL_OID}, SQL_BOOL, give_null},
    {"pg_ts_template_is_visible", {SQL_OID}, SQL_BOOL, give_null},

    {"col_description", {SQL_OID, SQL_INT4}, SQL_TEXT, give_null},
    {"obj_description", {SQL_OID}, SQL_TEXT, give_null},
    {"obj_description", {SQL_OID, SQL_NAME}, SQL_TEXT, give_null},
    {"shobj_description", {SQL_OID, SQL_NAME}, SQL_TEXT, give_null},

    {"pg_get_constraintdef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_constraintdef", {SQL_OID, SQL_BOOL}, SQL_TEXT, give_null},
    {"pg_get_expr", {SQL_NODE_TREE, SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_expr", {SQL_NODE_TREE, SQL_OID, SQL_BOOL}, SQL_TEXT, give_null},
    {"pg_get_function_sqlbody", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_functiondef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_indexdef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_indexdef", {SQL_OID, SQL_INT4, SQL_BOOL}, SQL_TEXT, give_null},
    {"pg_get_partition_constraintdef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_partkeydef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_ruledef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_ruledef", {SQL_OID, SQL_BOOL}, SQL_TEXT, give_null},
    {"pg_get_serial_sequence", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, give_null_for_table},
    {"pg_get_statisticsobjdef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_statisticsobjdef_columns", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_triggerdef", {SQL_OID}, SQL_TEXT, give_null},
    {"pg_get_triggerdef", {SQL_OID, SQL_BOOL}, SQL_TEXT, give_null},
    {"pg_get_viewdef", {SQL_OID}, SQL_TEXT, give_view_text},
    {"pg_get_viewdef", {SQL_OID, SQL_BOOL}, SQL_TEXT, give_view_text},
    {"pg_get_viewdef", {SQL_OID, SQL_INT4}, SQL_TEXT, give_view_text},
    {"pg_get_viewdef", {SQL_TEXT}, SQL_TEXT, give_view_text},
    {"pg_get_viewdef", {SQL_TEXT, SQL_BOOL}, SQL_TEXT, give_view_text},
    {"pg_relation_filepath", {SQL_REGCLASS}, SQL_TEXT, give_null},

    {"pg_database_size", {SQL_NAME}, SQL_INT8, give_null},
    {"pg_database_size", {SQL_OID}, SQL_INT8, give_null},
    {"pg_indexes_size", {SQL_REGCLASS}, SQL_INT8, give_zero},
    {"pg_relation_size", {SQL_REGCLASS}, SQL_INT8, give_null},
    {"pg_relation_size", {SQL_REGCLASS, SQL_TEXT}, SQL_INT8, give_null},
    {"pg_table_size", {SQL_REGCLASS}, SQL_INT8, give_null},
    {"pg_tablespace_size", {SQL_NAME}, SQL_INT8, give_null},
    {"pg_tablespace_size", {SQL_OID}, SQL_INT8, give_null},
    {"pg_total_relation_size", {SQL_REGCLASS}, SQL_INT8, give_null},
};

const struct sql_function_list catalog_object_functions = SQL_FUNCTION_LIST(rows);
