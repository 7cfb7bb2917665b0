/* GROUP BY. Grouping sets are expanded here, so the engine sees only a list of sets of plain columns. */
#include "services/sql/compiler/tree.h"

enum { SETS_MAX = 4096, CUBE_MAX = 12, SET_KEYS_MAX = 64 };

struct sets LIST_OF(uint64_t);

/* ---- analyzing ---- */

/* Returns the bits of the keys that an expression or a list in brackets stands for. */
static uint64_t add_keys(struct compiler *c, struct select *select, const struct jvalue *node) {
    const struct jvalue *row = jvalue_get(node, "RowExpr"), *items = jvalue_get(row, "args");
    uint64_t bits = 0;
    if (node_text_is(row, "row_format", "COERCE_IMPLICIT_CAST")) {
        for (int i = 0; i < node_count(items); i++) bits |= add_keys(c, select, node_at(items, i));
        return bits;
    }

    struct expr *e = order_find_target(c, select, node, "GROUP BY");
    c->scope->clause = (struct clause){"GROUP BY", HAS_SET};
    if (e->flags & HAS_AGGREGATE) analyze_check_allowed(c, HAS_AGGREGATE, expr_locate(e, HAS_AGGREGATE));
    if (e->flags & HAS_WINDOW) analyze_check_allowed(c, HAS_WINDOW, expr_locate(e, HAS_WINDOW));
    order_check_equality(c, e);

    struct exprs keys = {0};
    if (e->kind != EXPR_ROW) PUSH(c, keys, e);
    for (int i = 0; e->kind == EXPR_ROW && i < e->arguments.n; i++) PUSH(c, keys, e->arguments.at[i]);
    if (e->presence) PUSH(c, keys, e->presence);

    for (int i = 0; i < keys.n; i++) {
        int index = expr_index(c, select->group, keys.at[i]);
        if (index < 0) {
            index = select->group.n;
            PUSH(c, select->group, keys.at[i]);
        }
        if (index >= SET_KEYS_MAX && c->scope->has_grouping_sets)
            compile_refuse(c, e->location, "grouping sets of more than 64 expressions");
        bits |= UINT64_C(1) << (index % SET_KEYS_MAX);
    }
    return bits;
}

static void add_set(struct compiler *c, struct sets *sets, uint64_t set) {
    if (sets->n == SETS_MAX)
        compile_fail(c, -1, "54001", "too many grouping sets present (maximum %d)", SETS_MAX);
    compile_step(c);
    PUSH(c, *sets, set);
}

static void expand_item(struct compiler *c, struct select *select, const struct jvalue *node,
                        struct sets *sets) {
    const struct jvalue *set = jvalue_get(node, "GroupingSet"), *content = jvalue_get(set, "content");
    int n = node_count(content);

    if (node_text_is(set, "kind", "GROUPING_SET_SETS")) {
        for (int i = 0; i < n; i++) expand_item(c, select, node_at(content, i), sets);
        return;
    }
    if (node_text_is(set, "kind", "GROUPING_SET_CUBE") && n > CUBE_MAX)
        compile_fail(c, node_location(set), "54011", "CUBE is limited to %d elements", CUBE_MAX);

    int first = sets->n;
    add_set(c, sets, set ? 0 : add_keys(c, select, node));
    for (int i = 0; i < n; i++) {
        /* ROLLUP adds each element to the last set, and CUBE to all that it has so far. */
        uint64_t bits = add_keys(c, select, node_at(content, i));
        int end = sets->n;
        for (int k = node_text_is(set, "kind", "GROUPING_SET_CUBE") ? first : end - 1; k < end; k++)
            add_set(c, sets, sets->at[k] | bits);
    }
}

void analyze_group(struct compiler *c, struct select *select) {
    const struct jvalue *list = jvalue_get(select->fields, "groupClause");
    struct sets all = {0};
    add_set(c, &all, 0);

    for (int i = 0; i < node_count(list); i++) {
        struct sets item = {0}, product = {0};
        expand_item(c, select, node_at(list, i), &item);
        for (int a = 0; a < all.n; a++)
            for (int b = 0; b < item.n; b++) add_set(c, &product, all.at[a] | item.at[b]);
        all = product;
    }

    for (int i = 0; all.n > 1 && i < all.n; i++) {
        bool is_repeated = false;
        for (int k = 0; k < i && node_flag(select->fields, "groupDistinct"); k++)
            is_repeated |= all.at[k] == all.at[i];
        if (!is_repeated) PUSH(c, select->sets, all.at[i]);
    }
}

/* ---- rewriting what is computed after the groups ---- */

struct grouping {
    const struct select *select;
    struct exprs values, keys; /* the columns for each of GROUP BY, and for its sort key */
    struct layer *input;
    struct layer output;    /* the aggregates */
    struct exprs requested; /* the columns by which subqueries read aggregates */
};

static _Noreturn void fail_ungrouped(struct compiler *c, const struct expr *column, bool is_in_subquery) {
    const struct variable *v = column->variable;
    if (is_in_subquery)
        compile_fail(c, column->location, "42803",
                     "subquery uses ungrouped column \"%s.%s\" from outer query", v->table, v->name);
    compile_fail(c, column->location, "42803",
                 "column \"%s.%s\" must appear in the GROUP BY clause or be used in an aggregate function",
                 v->table, v->name);
}

static struct expr *add_grouping(struct compiler *c, struct grouping *g, const struct expr *e) {
    struct exprs keys = {0};
    for (int i = 0; i < e->arguments.n; i++) {
        int index = expr_index(c, g->select->group, e->arguments.at[i]);
        if (index < 0)
            compile_fail(c, e->arguments.at[i]->location, "42803",
                         "arguments to GROUPING must be grouping expressions of the associated query level");
        PUSH(c, keys, g->keys.at[index]);
    }

    /* In a correlated subquery without rows, the engine makes the total's row of nulls. */
    const char *otherwise = compile_format(c, "), %u) AS INTEGER)", (1U << keys.n) - 1);
    return layer_add(c, &g->output, expr_join(c, e->type, "CAST(coalesce(GROUPING(", ", ", otherwise, keys));
}

/* The engine takes no correlated subquery in FILTER, nor any in the OVER that DISTINCT becomes. */
static struct expr *lift_subqueries(struct compiler *c, struct grouping *g, struct expr *e) {
    return e->flags & HAS_SUBQUERY ? layer_add(c, g->input, e) : e;
}

static struct expr *add_first_row(struct compiler *c, struct grouping *g, const struct expr *e) {
    struct exprs partition = {0};
    for (int i = 0; i < e->arguments.n; i++) PUSH(c, partition, lift_subqueries(c, g, e->arguments.at[i]));
    for (int i = 0; i < g->keys.n; i++) PUSH(c, partition, g->keys.at[i]);
    if (e->flags & HAS_SUBQUERY) layer_close(c, g->input);
    return layer_add(c, g->input,
                     expr_join(c, e->type, "row_number() OVER (PARTITION BY ", ", ", ") = 1", partition));
}

static struct expr *add_aggregate(struct compiler *c, struct grouping *g, const struct expr *e) {
    struct exprs arguments = {0};
    for (int i = 0; i < e->arguments.n; i++) {
        struct expr *argument = e->arguments.at[i];
        PUSH(c, arguments,
             argument->kind == EXPR_FIRST_ROW ? add_first_row(c, g, argument)
                                              : lift_subqueries(c, g, argument));
    }
    return layer_add(c, &g->output, expr_with_arguments(c, e, arguments));
}

/* A subquery is printed already, so what it reads of this level must be there under the same names. */
static void check_reference(struct compiler *c, struct grouping *g, struct expr *column) {
    if (column->variable->level != c->scope->level || expr_index(c, g->select->group, column) >= 0) return;
    if (!column->variable->aggregate) fail_ungrouped(c, column, true);
    if (expr_index(c, g->requested, column) < 0) PUSH(c, g->requested, column);
}

static struct expr *rewrite(struct compiler *c, struct grouping *g, struct expr *e) {
    if (e->kind == EXPR_CONSTANT && !g->select->sets.n) return e;
    int index = expr_index(c, g->select->group, e);
    if (index >= 0) return expr_from(c, g->values.at[index], e->location);

    if (e->kind == EXPR_AGGREGATE) return expr_from(c, add_aggregate(c, g, e), e->location);
    if (e->kind == EXPR_GROUPING) return add_grouping(c, g, e);
    if (e->kind == EXPR_COLUMN && e->variable->level == c->scope->level) {
        if (e->variable->is_order)
            return expr_boolean(c, true); /* groups have no order for a window to follow */
        fail_ungrouped(c, e, false);
    }

    if (e->kind == EXPR_SUBQUERY) {
        for (int i = 0; i < e->arguments.n; i++) check_reference(c, g, e->arguments.at[i]);
        return e;
    }

    struct exprs arguments = {0};
    for (int i = 0; i < e->arguments.n; i++) PUSH(c, arguments, rewrite(c, g, e->arguments.at[i]));
    struct expr *rewritten = expr_with_arguments(c, e, arguments);
    if (e->presence) rewritten->presence = rewrite(c, g, e->presence);
    return rewritten;
}

/* ---- printing ---- */

/* In a correlated subquery without rows, the engine makes one total however many empty sets there are. So it
 * gets only one, whose row is repeated. Returns the column that says how often; NULL: no row is repeated. */
static struct expr *count_copies(struct compiler *c, struct grouping *g) {
    int totals = 0;
    for (int i = 0; i < g->select->sets.n; i++) totals += !g->select->sets.at[i];
    if (totals < 2) return NULL;

    struct text is_total = {0};
    for (int i = 0; i < g->keys.n; i++)
        compile_append(c, &is_total, " AND coalesce(GROUPING($%d), 1) = 1", i + 1);
    const char *text =
        compile_format(c, "CASE WHEN true%s THEN %d ELSE 1 END", text_string(is_total), totals);
    return layer_add(c, &g->output, expr_make(c, EXPR_TEMPLATE, sql_type_of(SQL_INT4), text, g->keys));
}

static const char *print_sets(struct compiler *c, const struct grouping *g) {
    if (!g->select->sets.n)
        return g->keys.n ? compile_format(c, " GROUP BY %s", print_exprs(c, g->keys)) : "";

    struct text sets = {0};
    bool has_total = false;
    for (int i = 0; i < g->select->sets.n; i++) {
        if (has_total && !g->select->sets.at[i]) continue; /* see count_copies */
        has_total |= !g->select->sets.at[i];

        struct exprs keys = {0};
        for (int k = 0; k < g->keys.n; k++)
            if (g->select->sets.at[i] >> k & 1) PUSH(c, keys, g->keys.at[k]);
        compile_list(c, &sets, compile_format(c, "(%s)", print_exprs(c, keys)));
    }
    return compile_format(c, " GROUP BY GROUPING SETS (%s)", sets.s);
}

/* A value keeps its name, by which subqueries know it. Of values with one sort key, any stands for all. */
static const char *print_values(struct compiler *c, const struct grouping *g) {
    struct text list = {0};
    for (int i = 0; i < g->values.n; i++) {
        int value = g->values.at[i]->variable->id, key = g->keys.at[i]->variable->id;
        if (value == key)
            compile_append(c, &list, ", x%d", value);
        else
            compile_append(c, &list, ", CASE WHEN GROUPING(x%d) = 0 THEN first(x%d) END AS x%d", key, value,
                           value);
    }
    return text_string(list);
}

void group_rows(struct compiler *c, const struct select *select, struct layer *layer, struct exprs exprs) {
    struct grouping g = {select, .input = layer, .output = {.level = layer->level}};
    g.values = expr_list(c, select->group.at, (size_t)select->group.n * sizeof(struct expr *));
    layer_expand_sets(c, layer, g.values, NULL);
    for (int i = 0; i < g.values.n; i++)
        g.values.at[i] = layer_add(c, layer, coerce_unknown(c, g.values.at[i]));
    layer_close(c, layer);
    if (select->window)
        stream_filter_windows(c, layer, g.values.at[expr_index(c, select->group, select->window)]);
    for (int i = 0; i < g.values.n; i++) PUSH(c, g.keys, layer_add(c, layer, expr_key(c, g.values.at[i])));
    layer_close(c, layer);

    for (int i = 0; i < exprs.n; i++) exprs.at[i] = rewrite(c, &g, exprs.at[i]);
    struct text requested = {0};
    for (int i = 0; i < g.requested.n; i++) {
        const struct variable *variable = g.requested.at[i]->variable;
        const char *value = print_expr(c, rewrite(c, &g, variable->aggregate));
        compile_append(c, &requested, ", %s AS x%d", value, variable->id);
    }
    layer_close(c, layer);

    const struct expr *copies = count_copies(c, &g);
    if (copies)
        compile_append(c, &requested, ", unnest(range(x%d)) AS x%d", copies->variable->id, ++c->last_id);

    /* The count makes it a grouped query even without keys and aggregates. */
    const char *first = g.keys.n ? "true" : "count(*)";
    layer->from =
        compile_format(c, "(SELECT %s AS x%d%s%s FROM %s%s)", first, ++c->last_id, print_values(c, &g),
                       text_string(g.output.list), layer->from, print_sets(c, &g));
    layer->list = requested;
    layer_close(c, layer);
}
