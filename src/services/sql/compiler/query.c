/* Prints an analyzed SELECT, as layers from the inside out. A layer that has nothing to do is left out.
 *
 *   FROM and WHERE, groups, HAVING, windows, sets, the values that are sorted, their sort keys,
 *   DISTINCT, the sets that follow it, and last the select list with ORDER BY and LIMIT. */
#include "services/sql/compiler/guess.h"
#include "services/sql/compiler/mixed.h"

struct expr *query_add_output(struct compiler *c, struct text *list, const struct expr *e) {
    if (e->kind == EXPR_ROW) {
        struct exprs fields = {0};
        for (int i = 0; i < e->arguments.n; i++)
            PUSH(c, fields, query_add_output(c, list, coerce_unknown(c, e->arguments.at[i])));

        struct expr *row = expr_with_arguments(c, e, fields);
        row->presence = query_add_output(c, list, e->presence ? e->presence : expr_boolean(c, true));
        return row;
    }

    struct expr *column = expr_new_column(c, e->type, c->scope->level);
    column->location = e->location;
    if (e->kind == EXPR_COLUMN) {
        column->variable->relation = e->variable->relation;
        column->variable->number = e->variable->number;
    }
    stream_note_column(c, column, e);
    lineage_pass_on(c, column, e);
    compile_list(c, list, compile_format(c, "%s AS x%d", print_expr(c, e), column->variable->id));
    return column;
}

const char *query_sorted_text(struct compiler *c, const struct query *query) {
    if (!query->is_unsorted || !query->order.n) return query->text;
    return compile_format(c, "SELECT * FROM (%s)%s", query->text, print_order(c, query->order));
}

/* ---- all expressions of a SELECT as one list, which layers rewrite in place ---- */

static struct exprs gather_exprs(struct compiler *c, const struct select *select) {
    struct exprs all = {0};
    for (int i = 0; i < select->targets.n; i++) PUSH(c, all, select->targets.at[i].expr);
    for (int i = 0; i < select->order.n; i++) PUSH(c, all, select->order.at[i].expr);
    for (int i = 0; i < select->distinct.n; i++) PUSH(c, all, select->distinct.at[i]);
    if (select->having) PUSH(c, all, select->having);
    return all;
}

static void scatter_exprs(struct select *select, struct exprs all) {
    int next = 0;
    for (int i = 0; i < select->targets.n; i++) select->targets.at[i].expr = all.at[next++];
    for (int i = 0; i < select->order.n; i++) select->order.at[i].expr = all.at[next++];
    for (int i = 0; i < select->distinct.n; i++) select->distinct.at[i] = all.at[next++];
}

static struct expr *compute(struct compiler *c, struct layer *layer, struct expr *e) {
    if (e->type.oid == SQL_UNKNOWN || (e->flags & HAS_SET)) return e;

    struct expr *computed;
    if (e->kind == EXPR_ROW) {
        struct exprs fields = {0};
        for (int i = 0; i < e->arguments.n; i++) PUSH(c, fields, compute(c, layer, e->arguments.at[i]));
        computed = expr_with_arguments(c, e, fields);
    } else {
        computed = expr_copy(c, layer_add(c, layer, e));
    }
    computed->location = e->location;
    return computed;
}

/* Leaves only columns and sets in the SELECT, and sort keys in its order and its DISTINCT. */
static void compute_keys(struct compiler *c, struct select *select, struct layer *layer) {
    struct exprs all = gather_exprs(c, select);
    for (int i = 0; i < all.n; i++) all.at[i] = compute(c, layer, all.at[i]);
    layer_close(c, layer);

    for (int i = select->targets.n; i < all.n; i++) all.at[i] = layer_add(c, layer, expr_key(c, all.at[i]));
    layer_close(c, layer);
    scatter_exprs(select, all);
}

/* ---- LIMIT ---- */

static bool has_ties(const struct select *select) {
    return node_text_is(select->fields, "limitOption", "LIMIT_OPTION_WITH_TIES");
}

/* e: a column of the present level, whose FROM is one table. */
static bool is_named(struct compiler *c, const struct expr *e, const char *name) {
    return same_name(c->scope->from->relation->columns[e->variable->number - 1].name, name);
}

static bool reads_only_partition(struct compiler *c, const struct expr *e) {
    if (e->kind == EXPR_COLUMN) return e->variable->level == c->scope->level && is_named(c, e, "_partition");

    for (int i = 0; i < e->arguments.n; i++)
        if (!reads_only_partition(c, e->arguments.at[i])) return false;
    return !(e->flags & (HAS_VOLATILE | HAS_SUBQUERY));
}

/* Adds a comparison of _offset or _timestamp with a constant or a parameter. false: it is none. */
static bool add_range(struct compiler *c, const struct expr *e, struct sql_plan_scan *scan) {
    static const struct {
        const char *text;
        int64_t least, most; /* from the value */
    } comparisons[] = {{"$1 < $2", INT64_MIN, -1},
                       {"$1 <= $2", INT64_MIN, 0},
                       {"$1 > $2", 1, INT64_MAX},
                       {"$1 >= $2", 0, INT64_MAX}};
    if (e->arguments.n != 2 || scan->top.ranges_n == SQL_TOP_RANGES_MAX) return false;

    const struct expr *column = e->arguments.at[0], *end = e->arguments.at[1];
    if (column->kind != EXPR_COLUMN || column->variable->level != c->scope->level) return false;
    bool is_offset = is_named(c, column, "_offset") && type_is_integer(end->type.oid);
    bool is_time = is_named(c, column, "_timestamp") && end->type.oid == SQL_TIMESTAMPTZ;
    if (!(is_offset || is_time) || !(expr_is_value(end) || end->kind == EXPR_PARAMETER)) return false;

    int64_t value = end->kind == EXPR_PARAMETER ? 0 : end->value.integer;
    if (value == INT64_MIN || value == INT64_MAX) return false;

    for (size_t i = 0; i < sizeof comparisons / sizeof *comparisons; i++) {
        if (!same_name(e->text, comparisons[i].text)) continue;

        struct sql_top_range range = {column->variable->number - 1, comparisons[i].least,
                                      comparisons[i].most};
        if (range.least != INT64_MIN) range.least += value;
        if (range.most != INT64_MAX) range.most += value;
        if (end->kind == EXPR_PARAMETER) scan->range_parameters[scan->top.ranges_n] = end->number;
        scan->top.ranges[scan->top.ranges_n++] = range;
        return true;
    }
    return false;
}

/* false: the scan cannot tell exactly which rows of a partition pass. */
static bool add_condition(struct compiler *c, const struct expr *e, struct sql_plan_scan *scan) {
    if (reads_only_partition(c, e)) return true;
    if (e->kind != EXPR_TEMPLATE || !e->arguments.n) return false;
    if (!same_name(e->text, compare_connect(c, "AND", e->arguments)->text)) return add_range(c, e, scan);

    for (int i = 0; i < e->arguments.n; i++)
        if (!add_condition(c, e->arguments.at[i], scan)) return false;
    return true;
}

/* Adds a LIMIT or OFFSET to the rows, or names its parameter. false: it is computed. */
static bool add_count(const struct expr *count, int64_t *rows, int *parameter) {
    if (!count) return true;
    if (expr_is_value(count)) {
        *rows += count->value.integer;
        return true;
    }

    const struct expr *e = count->arguments.at[0]; /* within its check */
    if (e->is_cast) e = e->arguments.at[0];
    *parameter = e->number;
    return e->kind == EXPR_PARAMETER && type_is_integer(e->type.oid);
}

/* Lets a scan read only its end. A topic gives the first rows of each partition, and there no two have one
 * offset. So WHERE may choose partitions, offsets and times, and further keys may follow the offset. */
static void find_top(struct compiler *c, const struct select *select, unsigned flags) {
    const struct range *from = c->scope->from;
    if (!from->relation || from->condition || select->distinct.n || (flags & (HAS_WINDOW | HAS_SET))) return;
    if (!select->order.n || !select->limit || has_ties(select)) return;

    struct sort_key key = select->order.at[0];
    if (key.expr->kind != EXPR_COLUMN || key.expr->variable->level != c->scope->level) return;
    if (key.nulls_first != key.is_descending || (select->order.n > 1 && !is_named(c, key.expr, "_offset")))
        return;

    struct sql_plan_scan scan = {from->relation, {0, key.expr->variable->number - 1, key.is_descending}};
    if (select->where && !add_condition(c, select->where, &scan)) return;
    if (add_count(select->limit, &scan.top.rows, &scan.top_parameters[0]) &&
        add_count(select->offset, &scan.top.rows, &scan.top_parameters[1]))
        c->scans.at[from->scan] = scan;
}

static bool is_computed(const struct expr *count) { return count && !expr_is_value(count); }
static bool is_volatile(const struct expr *count) { return count && (count->flags & HAS_VOLATILE); }

/* The engine's own LIMIT knows no ties, and takes only constants where it may depend on an outer row. Row
 * numbers do not do for a volatile count, which would differ from row to row. */
static bool needs_row_numbers(struct compiler *c, const struct select *select) {
    bool varies = is_volatile(select->limit) || is_volatile(select->offset);
    if (varies && has_ties(select)) compile_refuse(c, -1, "WITH TIES after a volatile count");
    if (has_ties(select)) return true;
    return !varies && (is_computed(select->limit) || is_computed(select->offset)) && scope_sees_outer_rows(c);
}

/* keys: those that the user has named. */
static const char *print_limit(struct compiler *c, const struct select *select, struct layer *layer,
                               struct sort_keys keys) {
    const char *limit = select->limit ? print_expr(c, select->limit) : NULL;
    const char *offset = select->offset ? print_expr(c, select->offset) : NULL;
    if (!needs_row_numbers(c, select))
        return compile_format(c, "%s%s", limit ? compile_format(c, " LIMIT %s", limit) : "",
                              offset ? compile_format(c, " OFFSET %s", offset) : "");

    const char *skipped = compile_format(c, "coalesce(%s, 0)", offset ? offset : "0");
    const char *number = compile_format(c, "row_number() OVER (%s)", print_order(c, select->order));
    const char *place =
        has_ties(select) ? compile_format(c, "rank() OVER (%s)", print_order(c, keys)) : number;
    layer->from = compile_format(
        c, "(SELECT * FROM %s QUALIFY %s > %s AND coalesce(%s > 0 AND %s <= %s + %s, true))", layer->from,
        number, skipped, limit ? limit : "NULL", place, limit ? limit : "NULL", skipped);
    return "";
}

/* ---- WHERE and HAVING ---- */

enum { GUARD_MAX = 50 }; /* nodes */

static bool may_fail_at_a_row(const struct expr *e) {
    if (expr_level(e) < 0) return false;

    bool fails = e->kind == EXPR_CALL || (e->function && same_name(e->function->name, "/"));
    for (int i = 0; i < e->arguments.n && !fails; i++) fails = may_fail_at_a_row(e->arguments.at[i]);
    return fails;
}

/* A condition on a computed value, which may be evaluated twice. */
static bool is_guard(const struct expr *e) {
    if (e->kind != EXPR_TEMPLATE || e->size > GUARD_MAX || (e->flags & (HAS_VOLATILE | HAS_SUBQUERY)))
        return false;

    for (int i = 0; i < e->arguments.n; i++)
        if (e->arguments.at[i]->arguments.n && expr_level(e->arguments.at[i]) >= 0) return true;
    return false;
}

/* In `_headers ->> 'type' = 'order' AND _value::jsonb ? 'id'`, the first condition keeps from the second the
 * rows at which that would fail. But the engine moves comparisons of computed values behind all other
 * conditions. So they are repeated in a form that stays in its place; the plain one still bounds the scan. */
static const char *print_where(struct compiler *c, const struct expr *where) {
    bool is_and = where->filter_text && !strncmp(where->filter_text, "$1 AND $2", strlen("$1 AND $2"));
    if (!is_and) return print_filter(c, where);

    int last_risky = where->arguments.n - 1;
    while (last_risky > 0 && !may_fail_at_a_row(where->arguments.at[last_risky])) last_risky--;

    struct text text = {0};
    for (int i = 0; i < where->arguments.n; i++) {
        const char *condition = print_filter(c, where->arguments.at[i]);
        compile_append(c, &text, "%s%s", i ? " AND " : "", condition);
        if (i < last_risky && is_guard(where->arguments.at[i]))
            compile_append(c, &text, " AND coalesce(%s, false)", condition);
    }
    return text.s;
}

/* ---- the layers ---- */

/* PostgreSQL expands the select list's sets after ORDER BY, unless it sorts or groups by one. That shows only
 * with DISTINCT ON, which then keeps all items of the row that it chooses. */
static bool expands_sets_last(const struct select *select) {
    if (!select->is_distinct_on || !jvalue_get(select->fields, "sortClause")) return false;

    unsigned flags = 0; /* the order includes the expressions of DISTINCT ON */
    for (int i = 0; i < select->order.n; i++) flags |= select->order.at[i].expr->flags;
    for (int i = 0; i < select->group.n; i++) flags |= select->group.at[i]->flags;
    return !(flags & HAS_SET);
}

/* Adds the layers up to the sets. Returns the order that the rows have by then, if they have one. */
static struct sort_keys compute_rows(struct compiler *c, struct select *select, struct layer *layer,
                                     bool is_grouped) {
    const struct scope *scope = c->scope;
    struct exprs all = gather_exprs(c, select);
    if (is_grouped) group_rows(c, select, layer, all);
    if (select->having)
        layer->from = compile_format(c, "%s WHERE %s", layer->from, print_where(c, all.at[--all.n]));
    select->having = NULL;

    for (int i = 0; i < all.n; i++) all.at[i] = layer_lift_window_inputs(c, layer, all.at[i]);
    layer_close(c, layer);
    for (int i = 0; i < all.n; i++) all.at[i] = layer_lift(c, layer, all.at[i], EXPR_WINDOW);
    layer_close(c, layer);

    /* What orders the rows only in part still breaks the ties of ORDER BY. */
    struct sort_keys order = {0};
    bool is_ordered = is_grouped ? !select->group.n : scope->from->is_ordered && !scope->has_sorted_window;
    bool keeps_order = (is_ordered || select->order.n) && (select->is_distinct_on || !select->distinct.n);
    for (int i = 0; keeps_order && !is_grouped && i < scope->from->order.n; i++)
        PUSH(c, order, scope->from->order.at[i]);
    if (!expands_sets_last(select)) layer_expand_sets(c, layer, all, keeps_order ? &order : NULL);

    scatter_exprs(select, all);
    return order;
}

/* Also expands the sets that are left. */
static void keep_distinct(struct compiler *c, struct select *select, struct layer *layer) {
    const char *order = select->is_distinct_on ? print_order(c, select->order) : "";
    layer->from = compile_format(c, "(SELECT DISTINCT ON (%s) * FROM %s%s)", print_exprs(c, select->distinct),
                                 layer->from, order);

    struct exprs targets = {0};
    for (int i = 0; i < select->targets.n; i++) PUSH(c, targets, select->targets.at[i].expr);
    layer_expand_sets(c, layer, targets, &select->order);
    for (int i = 0; i < targets.n; i++) select->targets.at[i].expr = targets.at[i];
}

struct query query_of_select(struct compiler *c, struct select *select) {
    select->order = mixed_order(c, select->order);

    const struct range *from = c->scope->from;
    bool is_grouped = c->scope->is_grouped || c->scope->has_aggregates;
    unsigned flags = select->where ? select->where->flags : 0;
    struct exprs all = gather_exprs(c, select);
    for (int i = 0; i < all.n; i++) flags |= all.at[i]->flags;
    stream_check_select(c, select, flags);
    if (!is_grouped) find_top(c, select, flags);

    struct layer layer = {print_range(c, from), c->scope->level};
    if (select->where)
        layer.from = compile_format(c, "%s WHERE %s", layer.from, print_where(c, select->where));
    struct sort_keys inherited = compute_rows(c, select, &layer, is_grouped);
    if (select->order.n || select->distinct.n) compute_keys(c, select, &layer);

    struct sort_keys named = select->order;
    for (int i = 0; i < inherited.n; i++) PUSH(c, select->order, inherited.at[i]);
    if (select->distinct.n) keep_distinct(c, select, &layer);
    const char *limit = print_limit(c, select, &layer, named);

    /* Joins, subqueries and windows lose the order of their input. It is restored only where it matters. */
    struct query query = {.has_stream = from->has_stream};
    bool has_lost_order = from->is_unsorted || (flags & (HAS_SUBQUERY | HAS_WINDOW));
    bool sorts = named.n || (has_lost_order && *limit);
    query.is_unsorted = has_lost_order && !sorts;
    query.is_single =
        !(flags & HAS_SET) && (is_grouped ? !select->group.n && !select->sets.n : from->is_single);

    struct text list = {0};
    query.is_verbatim = from->relation && !is_grouped && select->targets.n;
    for (int i = 0; i < select->targets.n; i++) {
        struct field target = select->targets.at[i];
        query.is_verbatim &= target.expr->kind == EXPR_COLUMN && target.expr->variable->relation &&
                             target.expr->variable->level == c->scope->level;
        if (target.expr->type.oid != SQL_UNKNOWN) target.expr = query_add_output(c, &list, target.expr);
        PUSH(c, query.columns, target);
    }
    for (int i = 0; i < select->order.n; i++) {
        PUSH(c, query.order, select->order.at[i]);
        query.order.at[i].expr = query_add_output(c, &list, select->order.at[i].expr);
    }
    if (!list.len) query_add_output(c, &list, expr_boolean(c, true));

    query.text = compile_format(c, "SELECT %s FROM %s%s%s", list.s, layer.from,
                                sorts ? print_order(c, query.order) : "", limit);
    return query;
}
