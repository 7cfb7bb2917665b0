/* Analyzes a SELECT, clause by clause in PostgreSQL's order, so that the same error is found first. */
#include "services/sql/compiler/mixed.h"

enum { TARGETS_MAX = 1664 };

static void analyze_targets(struct compiler *c, struct select *select) {
    const struct jvalue *list = jvalue_get(select->fields, "targetList");
    c->scope->clause = (struct clause){"SELECT", HAS_AGGREGATE | HAS_WINDOW | HAS_SET};

    for (int i = 0; i < node_count(list); i++) {
        const struct jvalue *target = node_fields(node_at(list, i)), *node = jvalue_get(target, "val");
        if (!scope_expand_star(c, node, &select->targets)) {
            struct expr *e = analyze_expr(c, node);
            if (jvalue_get(node, "ColumnRef")) e = mixed_column(e);
            const char *name = node_text(target, "name");
            PUSH(c, select->targets, (struct field){name ? name : scope_name_column(c, node), e});
        }
        if (select->targets.n > TARGETS_MAX)
            compile_fail(c, -1, "54011", "target lists can have at most %d entries", TARGETS_MAX);
    }
}

/* NULL: there is none. */
static struct expr *analyze_condition(struct compiler *c, const struct jvalue *node, struct clause clause) {
    return node ? coerce_argument(c, analyze_in_clause(c, node, clause), SQL_BOOL, clause.name) : NULL;
}

static void declare_windows(struct compiler *c, const struct jvalue *list) {
    c->scope->windows = list;
    for (int i = 0; i < node_count(list); i++) {
        const struct jvalue *window = node_fields(node_at(list, i));
        for (int k = 0; k < i; k++) {
            compile_step(c);
            if (node_text_is(node_fields(node_at(list, k)), "name", node_text(window, "name")))
                compile_fail(c, node_location(window), "42P20", "window \"%s\" is already defined",
                             node_text(window, "name"));
        }
    }
}

static struct query analyze_plain_select(struct compiler *c, const struct jvalue *fields,
                                         enum unknowns unknowns) {
    const struct jvalue *group = jvalue_get(fields, "groupClause"),
                        *having = jvalue_get(fields, "havingClause");
    c->scope->is_grouped = group || having;
    for (int i = 0; i < node_count(group); i++)
        c->scope->has_grouping_sets |= jvalue_get(node_at(group, i), "GroupingSet") != NULL;

    struct select select = {fields};
    analyze_from(c, jvalue_get(fields, "fromClause"));
    declare_windows(c, jvalue_get(fields, "windowClause"));
    analyze_targets(c, &select);
    select.where = analyze_condition(c, jvalue_get(fields, "whereClause"), (struct clause){"WHERE", 0});
    select.having = analyze_condition(c, having, (struct clause){"HAVING", HAS_AGGREGATE});
    analyze_order(c, &select);
    analyze_group(c, &select);
    analyze_distinct(c, &select);
    analyze_limit(c, &select);

    for (int i = 0; unknowns == UNKNOWNS_ARE_TEXT && i < select.targets.n; i++)
        select.targets.at[i].expr = coerce_unknown(c, select.targets.at[i].expr);
    return query_of_select(c, &select);
}

/* ORDER BY and LIMIT after VALUES or a set operation. */
static struct query sort_and_limit(struct compiler *c, const struct jvalue *fields, struct query query) {
    bool is_values = jvalue_get(fields, "valuesLists") != NULL;
    struct range *range = range_of_query(c, query, "*VALUES*");
    c->scope->from = range;
    PUSH(c, c->scope->visible, (struct visible){range, .by_name = is_values, .by_columns = true});

    struct select select = {fields};
    for (int i = 0; i < range->columns.n; i++) PUSH(c, select.targets, range->columns.at[i]);
    analyze_order(c, &select);
    for (int i = 0; !is_values && i < select.order.n; i++)
        if (select.order.at[i].expr->kind != EXPR_COLUMN)
            compile_fail(c, select.order.at[i].expr->location, "0A000",
                         "invalid UNION/INTERSECT/EXCEPT ORDER BY clause");

    analyze_limit(c, &select);
    return query_of_select(c, &select);
}

static struct query analyze_level(struct compiler *c, const struct jvalue *fields, enum unknowns unknowns,
                                  struct cte *cte) {
    if (jvalue_get(fields, "intoClause")) compile_refuse(c, -1, "SELECT INTO");
    if (jvalue_get(fields, "lockingClause")) compile_refuse(c, -1, "locking rows");
    bool has_tail = jvalue_get(fields, "sortClause") || jvalue_get(fields, "limitCount") ||
                    jvalue_get(fields, "limitOffset");
    if (cte && has_tail) compile_refuse(c, -1, "ORDER BY, LIMIT or OFFSET of a recursive query");

    struct scope *scope = scope_open(c);
    analyze_with(c, jvalue_get(fields, "withClause"));

    struct query query;
    const struct jvalue *values = jvalue_get(fields, "valuesLists");
    if (values || jvalue_get(fields, "larg")) {
        query = values ? analyze_values(c, values, has_tail ? UNKNOWNS_ARE_TEXT : unknowns)
                       : analyze_set_operation(c, fields, cte);
        if (has_tail) query = sort_and_limit(c, fields, query);
    } else {
        query = analyze_plain_select(c, fields, unknowns);
    }

    if (scope->with.len) {
        const char *recursive = scope->is_recursive || scope->has_moved_recursion ? "RECURSIVE " : "";
        query.text = compile_format(c, "WITH %s%s %s", recursive, scope->with.s, query.text);
        query.is_union_all = false;
    }
    if (!query.has_stream) stream_forget_columns(query.columns);
    scope_close(c);
    return query;
}

struct query analyze_query(struct compiler *c, const struct jvalue *select, enum unknowns unknowns) {
    return analyze_level(c, select, unknowns, NULL);
}

struct query analyze_recursive_query(struct compiler *c, const struct jvalue *select, struct cte *cte) {
    return analyze_level(c, select, UNKNOWNS_ARE_TEXT, cte);
}
