/* From the filters that DuckDB offers a scan to the bounds of its source.
 *
 * No filter is accepted, so DuckDB checks each row again, and a bound may let more pass than its filter. That
 * is needed: `a <= x AND x < b` arrives as the same node as BETWEEN. What is not understood here, or does not
 * fit into memory, just gives no bound. The engine's thread. */
#include "services/sql/engine/internal.h"

enum { BOUNDS_MAX = 32, VALUES_MAX = 10000, DEPTH_MAX = 16 };

struct finder {
    struct duck_info *info;
    struct sql_query *query;
    const struct sql_relation *relation;
    struct sql_bound bounds[BOUNDS_MAX];
    int bounds_n;
};

/* The values of which a column has one. */
struct choice {
    int column; /* -1: not known yet */
    struct sql_value *values;
    int n, room;
};

/* ---- nodes ---- */

static int kind_of(struct duck_expression *node) {
    int kind = 0;
    if (node) duck.expression_get_type(node, &kind, NULL);
    return kind;
}

static uint64_t children_of(struct duck_expression *node) {
    uint64_t n = 0;
    duck.expression_get_child_count(node, &n, NULL);
    return n;
}

static struct duck_expression *child_of(struct duck_expression *node, uint64_t i) {
    struct duck_expression *child;
    return duck.expression_get_child(node, i, &child, NULL) ? NULL : child;
}

/* The relation's column, or -1. Only types whose values compare as they are kept have bounds. */
static int column_of(const struct finder *finder, struct duck_expression *node) {
    uint64_t reference, declared;
    if (kind_of(node) != DUCK_EXPRESSION_TYPE_BOUND_COLUMN_REF ||
        duck.expression_column_ref_get_index(node, &reference, NULL) ||
        duck.table_function_filter_pushdown_get_column_index(finder->info, reference, &declared, NULL) ||
        !declared || declared > (uint64_t)finder->relation->columns_n)
        return -1;

    uint32_t type = finder->relation->columns[declared - 1].type.oid;
    enum sql_storage storage = sql_type_by_oid(type)->storage;
    bool is_exact = storage != SQL_STORE_ARRAY && storage != SQL_STORE_FLOAT4 &&
                    storage != SQL_STORE_FLOAT8 && !sql_type_needs_sort_key(type);
    return is_exact ? (int)declared - 1 : -1;
}

/* NULL: it is none. The caller destroys it. */
static struct duck_value *constant_of(struct duck_expression *node) {
    struct duck_value *value = NULL;
    if (kind_of(node) == DUCK_EXPRESSION_TYPE_VALUE_CONSTANT)
        duck.expression_constant_get_value(node, &value, NULL);
    return value;
}

/* Destroys the constant, which may be NULL. */
static bool take_constant(struct finder *finder, int column, struct duck_value *constant,
                          struct sql_value *out) {
    struct sql_query *query = finder->query;
    struct sql_error ignored;
    bool is_taken =
        constant && !vector_take_value(&query->engine->types, finder->relation->columns[column].type.oid,
                                       constant, &query->arena, out, &ignored);
    duck.value_destroy(&constant);
    return is_taken;
}

/* ---- one of some values ---- */

static bool choose_column(struct choice *choice, int column) {
    if (choice->column < 0) choice->column = column;
    return column >= 0 && column == choice->column;
}

static bool choose_value(struct finder *finder, struct choice *choice, struct duck_value *constant) {
    struct sql_value value;
    if (!take_constant(finder, choice->column, constant, &value) || choice->n == VALUES_MAX) return false;
    if (value.is_null) return true;

    if (choice->n == choice->room) {
        choice->room = 2 * choice->room + 1;
        struct sql_value *more = arena_calloc(&finder->query->arena, (size_t)choice->room, sizeof *more);
        if (!more) return false;
        if (choice->n) memcpy(more, choice->values, (size_t)choice->n * sizeof *more);
        choice->values = more;
    }
    choice->values[choice->n++] = value;
    return true;
}

/* list_contains(constant, column), which is what `= ANY` becomes. */
static bool choose_from_list(struct finder *finder, struct choice *choice, struct duck_expression *node) {
    struct duck_str name;
    if (duck.expression_function_get_name(node, &name, NULL) ||
        !kstr_is((struct kstr){name.ptr, (int32_t)name.len}, "list_contains") ||
        !choose_column(choice, column_of(finder, child_of(node, 1))))
        return false;

    struct duck_value *list = constant_of(child_of(node, 0));
    uint64_t n = 0;
    bool is_known = list && !duck.value_get_child_count(list, &n, NULL);
    for (uint64_t i = 0; is_known && i < n; i++) {
        struct duck_value *item;
        is_known = !duck.value_get_child(list, i, &item, NULL) && choose_value(finder, choice, item);
    }
    duck.value_destroy(&list);
    return is_known;
}

/* False: the node may be true for other values, too. */
static bool choose(struct finder *finder, struct choice *choice, struct duck_expression *node, int depth) {
    int kind = kind_of(node);
    if (kind == DUCK_EXPRESSION_TYPE_BOUND_FUNCTION) return choose_from_list(finder, choice, node);

    uint64_t n = children_of(node);
    if (n > VALUES_MAX) return false;
    if (kind == DUCK_EXPRESSION_TYPE_CONJUNCTION_OR && depth < DEPTH_MAX) {
        for (uint64_t i = 0; i < n; i++)
            if (!choose(finder, choice, child_of(node, i), depth + 1)) return false;
        return true;
    }
    if (kind != DUCK_EXPRESSION_TYPE_COMPARE_EQUAL && kind != DUCK_EXPRESSION_TYPE_COMPARE_IN) return false;

    /* DuckDB has moved the constant of a comparison to the right. */
    if (!choose_column(choice, column_of(finder, child_of(node, 0)))) return false;
    for (uint64_t i = 1; i < n; i++)
        if (!choose_value(finder, choice, constant_of(child_of(node, i)))) return false;
    return true;
}

/* ---- bounds ---- */

static void add_bound(struct finder *finder, struct sql_bound bound) {
    if (finder->bounds_n < BOUNDS_MAX) finder->bounds[finder->bounds_n++] = bound;
}

/* Adds a bound on the column that is the node's first child. The child `end` has the bound's value. */
static void add_end(struct finder *finder, struct duck_expression *node, uint64_t end,
                    enum sql_comparison comparison, bool is_excluded) {
    int column = column_of(finder, child_of(node, 0));
    struct sql_value *value = arena_calloc(&finder->query->arena, 1, sizeof *value);
    if (column < 0 || !value || !take_constant(finder, column, constant_of(child_of(node, end)), value) ||
        value->is_null)
        return;

    bool is_int8 = finder->relation->columns[column].type.oid == SQL_INT8;
    if (is_excluded && is_int8 && INT64_MIN < value->integer && value->integer < INT64_MAX)
        value->integer += comparison == SQL_AT_LEAST ? 1 : -1;
    add_bound(finder, (struct sql_bound){column, comparison, value, 1});
}

static void find_bounds(struct finder *finder, struct duck_expression *node, int depth) {
    int kind = kind_of(node);
    struct choice choice = {.column = -1};

    switch (kind) {
    case DUCK_EXPRESSION_TYPE_CONJUNCTION_AND:
        for (uint64_t i = 0; depth < DEPTH_MAX && i < children_of(node); i++)
            find_bounds(finder, child_of(node, i), depth + 1);
        break;
    case DUCK_EXPRESSION_TYPE_COMPARE_GREATERTHAN:
    case DUCK_EXPRESSION_TYPE_COMPARE_GREATERTHANOREQUALTO:
        add_end(finder, node, 1, SQL_AT_LEAST, kind == DUCK_EXPRESSION_TYPE_COMPARE_GREATERTHAN);
        break;
    case DUCK_EXPRESSION_TYPE_COMPARE_LESSTHAN:
    case DUCK_EXPRESSION_TYPE_COMPARE_LESSTHANOREQUALTO:
        add_end(finder, node, 1, SQL_AT_MOST, kind == DUCK_EXPRESSION_TYPE_COMPARE_LESSTHAN);
        break;
    case DUCK_EXPRESSION_TYPE_COMPARE_BETWEEN:
        add_end(finder, node, 1, SQL_AT_LEAST, false);
        add_end(finder, node, 2, SQL_AT_MOST, false);
        break;
    default:
        if (choose(finder, &choice, node, depth) && choice.n)
            add_bound(finder, (struct sql_bound){choice.column, SQL_EQUAL, choice.values, choice.n});
    }
}

void bounds_from_filters(struct duck_info *info, struct duck_context *context, struct duck_error **failure) {
    void *data;
    uint64_t n;
    if (duck.table_function_filter_pushdown_get_bind_data(info, &data, failure) ||
        duck.table_function_filter_pushdown_get_filter_count(info, &n, failure))
        return;

    struct scan_site *site = data;
    struct sql_query *query = site->query;
    struct finder finder = {info, query, .relation = query->execution.plan->scans[site->number].relation};
    for (uint64_t i = 0; i < n; i++) {
        struct duck_expression *filter;
        if (duck.table_function_filter_pushdown_get_filter(info, i, &filter, failure)) return;
        find_bounds(&finder, filter, 0);
    }

    /* A later offer has the earlier filters again, since none was accepted. */
    if (!finder.bounds_n) return;
    site->bounds =
        arena_memdup(&query->arena, finder.bounds, (size_t)finder.bounds_n * sizeof *finder.bounds);
    site->bounds_n = site->bounds ? finder.bounds_n : 0;
}
