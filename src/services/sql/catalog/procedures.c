/* pg_proc: the functions that can be called here, and the names of those that read and write each type.
 *
 * Drivers know an array by `typinput = 'array_in'::regproc`, and a binary form by `typreceive <> 0`. The
 * functions for arrays have PostgreSQL's OIDs. All others are numbered in turn, so their OIDs are not
 * PostgreSQL's and may change with ottla's version. */
#include <stdlib.h>

#include "base/assert.h"
#include "services/sql/catalog/internal.h"
#include "services/sql/functions/text/text.h"

enum { FIRST_ROUTINE = 7000, FIRST_FUNCTION = 8000, ROWS_OF_A_SET = 1000 };

/* In the order of enum catalog_routine. */
static const struct catalog_procedure for_arrays[] = {
    {750, "array_in"},
    {751, "array_out"},
    {2400, "array_recv"},
    {2401, "array_send"},
    {CATALOG_ARRAY_SUBSCRIPT, "array_subscript_handler"},
};

uint32_t catalog_type_routine(const struct sql_type_info *type, enum catalog_routine routine) {
    if (type->name[0] == '_') return for_arrays[routine].oid;

    bool is_only_text = type->oid == SQL_ACLITEM || type->oid == SQL_ANY || type->oid == SQL_ANYELEMENT ||
                        type->oid == SQL_ANYNONARRAY;
    if (is_only_text && routine >= CATALOG_RECEIVE) return 0;

    int n;
    return FIRST_ROUTINE + (uint32_t)(type - sql_types(&n)) * CATALOG_ROUTINES + routine;
}

/* PostgreSQL's older types have "int4in", and its newer ones "date_in". */
static const char *name_routine(struct arena *arena, const struct sql_type_info *type,
                                enum catalog_routine routine) {
    static const char *const endings[] = {"in", "out", "recv", "send"};
    bool is_newer = type->category == 'D' || type->category == 'T' || type->category == 'P' ||
                    type->oid == SQL_NUMERIC || type->oid == SQL_UUID || type->oid == SQL_JSON ||
                    type->oid == SQL_JSONB || type->oid == SQL_NODE_TREE;
    return arena_printf(arena, "%s%s%s", type->name, is_newer ? "_" : "", endings[routine]);
}

/* Leaves operators out. Returns the new count. */
static int add_functions(struct catalog_procedure *all, int n, const struct sql_function_list *list) {
    for (const struct sql_function *row = list->rows; row < list->rows + list->n; row++) {
        if (row->name[0] != '_' && (row->name[0] < 'a' || row->name[0] > 'z')) continue;
        all[n] = (struct catalog_procedure){FIRST_FUNCTION + (uint32_t)n, row->name, row};
        n++;
    }
    return n;
}

/* Under the lock. */
static void make_procedures(struct sql_catalog *catalog) {
    int types_n, n = sizeof for_arrays / sizeof *for_arrays;
    const struct sql_type_info *types = sql_types(&types_n);
    ASSERT(FIRST_ROUTINE + types_n * CATALOG_ROUTINES <= FIRST_FUNCTION);

    int most = n + types_n * CATALOG_ROUTINES + catalog->functions.n;
    for (int i = 0; sql_builtin_functions[i]; i++) most += sql_builtin_functions[i]->n;
    struct catalog_procedure *all = arena_calloc(&catalog->arena, (size_t)most, sizeof *all);
    if (!all) return;
    memcpy(all, for_arrays, sizeof for_arrays);

    for (const struct sql_type_info *type = types; type < types + types_n; type++) {
        for (enum catalog_routine routine = CATALOG_INPUT; routine < CATALOG_ROUTINES; routine++) {
            uint32_t oid = catalog_type_routine(type, routine);
            if (oid < FIRST_ROUTINE) continue;
            all[n] = (struct catalog_procedure){oid, name_routine(&catalog->arena, type, routine)};
            if (!all[n++].name) return;
        }
    }

    for (int i = 0; sql_builtin_functions[i]; i++) n = add_functions(all, n, sql_builtin_functions[i]);
    catalog->procedures_n = add_functions(all, n, &catalog->functions);
    catalog->procedures = all;
}

const struct catalog_procedure *catalog_procedures(struct sql_catalog *catalog, int *n) {
    mutex_lock(&catalog->lock);
    if (!catalog->procedures) make_procedures(catalog);
    const struct catalog_procedure *all = catalog->procedures;
    *n = catalog->procedures_n;
    mutex_unlock(&catalog->lock);
    return all;
}

static int compare_oids(const void *key, const void *item) {
    int64_t wanted = *(const int64_t *)key, oid = ((const struct catalog_procedure *)item)->oid;
    return (wanted > oid) - (wanted < oid);
}

const struct catalog_procedure *catalog_procedure_by_oid(struct sql_catalog *catalog, int64_t oid) {
    int n;
    const struct catalog_procedure *all = catalog_procedures(catalog, &n);
    return all ? bsearch(&oid, all, (size_t)n, sizeof *all, compare_oids) : NULL;
}

/* ---- rows ---- */

static const struct sql_function *signature_of(const struct catalog_procedure *procedure) {
    static const struct sql_function not_callable = {.result = SQL_VOID};
    return procedure->function ? procedure->function : &not_callable;
}

static int count_arguments(const struct sql_function *function) {
    int n = 0;
    while (n < SQL_SIGNATURE_MAX && function->arguments[n]) n++;
    return n;
}

static const char *kind_of(const struct sql_function *function) {
    if (function->flags & SQL_WINDOW) return "w";
    return function->flags & (SQL_AGGREGATE | SQL_ORDERED_SET) ? "a" : "f";
}

int catalog_fill_procedures(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error) {
    int n;
    const struct catalog_procedure *all = catalog_procedures(catalog, &n);
    if (!all) return sql_fail_memory(error);

    for (const struct catalog_procedure *procedure = all; procedure < all + n; procedure++) {
        const struct sql_function *function = signature_of(procedure);
        int arguments_n = count_arguments(function);
        struct sql_value *types = arena_calloc(catalog_scan_arena(scan), SQL_SIGNATURE_MAX, sizeof *types);
        if (!types) return sql_fail_memory(error);
        for (int i = 0; i < arguments_n; i++) types[i] = integer_value(function->arguments[i]);

        unsigned flags = function->flags;
        const char *schema = procedure->name[0] == '_' ? "information_schema" : "pg_catalog";
        struct sql_value name = text_value(procedure->name), arguments = {.array = {types, arguments_n}};
        struct sql_value rows = {.real = flags & SQL_RETURNS_SET ? ROWS_OF_A_SET : 0};
        uint32_t variadic = (flags & SQL_VARIADIC) && arguments_n ? function->arguments[arguments_n - 1] : 0;
        CATALOG_ADD_ROW(scan, integer_value(procedure->oid), name, integer_value(catalog_schema_oid(schema)),
                        rows, integer_value(variadic), text_value(kind_of(function)),
                        bool_value(!(flags & SQL_TAKES_NULL)), bool_value(flags & SQL_RETURNS_SET),
                        text_value(flags & SQL_VOLATILE ? "v" : "s"), integer_value(arguments_n),
                        integer_value(function->result), arguments, name);
    }
    return 0;
}

/* ---- functions; each gives null for an OID that is no function's ---- */

static int print_arguments(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    const struct catalog_procedure *procedure =
        catalog_procedure_by_oid(call->context->catalog, arguments[0].integer);
    result->is_null = !procedure;
    if (!procedure) return 0;

    const struct sql_function *function = signature_of(procedure);
    struct strbuf text = sql_string_begin(call);
    for (int i = 0, n = count_arguments(function); i < n; i++) {
        bool is_variadic = (function->flags & SQL_VARIADIC) && i == n - 1;
        strbuf_addf(&text, "%s%s%s%s", i ? ", " : "", is_variadic ? "VARIADIC " : "",
                    sql_type_label(function->arguments[i]),
                    is_variadic && function->arguments[i] != SQL_ANY ? "[]" : "");
    }
    return sql_string_end(call, &text, 0, result);
}

static int print_result(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const struct catalog_procedure *procedure =
        catalog_procedure_by_oid(call->context->catalog, arguments[0].integer);
    result->is_null = !procedure;
    if (!procedure) return 0;

    const struct sql_function *function = signature_of(procedure);
    struct strbuf text = sql_string_begin(call);
    strbuf_addf(&text, "%s%s", function->flags & SQL_RETURNS_SET ? "SETOF " : "",
                sql_type_label(function->result));
    return sql_string_end(call, &text, 0, result);
}

static int is_visible(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const struct catalog_procedure *procedure =
        catalog_procedure_by_oid(call->context->catalog, arguments[0].integer);
    *result = procedure ? bool_value(procedure->name[0] != '_') : SQL_NULL;
    return 0;
}

static const struct sql_function rows[] = {
    {"pg_function_is_visible", {SQL_OID}, SQL_BOOL, is_visible},
    {"pg_get_function_arguments", {SQL_OID}, SQL_TEXT, print_arguments},
    {"pg_get_function_identity_arguments", {SQL_OID}, SQL_TEXT, print_arguments},
    {"pg_get_function_result", {SQL_OID}, SQL_TEXT, print_result},
};

const struct sql_function_list catalog_procedure_functions = SQL_FUNCTION_LIST(rows);
