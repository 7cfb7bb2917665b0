/* ORDER BY, DISTINCT, LIMIT and OFFSET. */
#include "services/sql/compiler/mixed.h"

/* The engine takes no more; no table has as many rows. */
#define ROWS_MAX (INT64_C(1) << 61)

void order_check_equality(struct compiler *c, const struct expr *e) {
    if (e->kind == EXPR_ROW && !e->arguments.n)
        compile_refuse(c, e->location, "comparing rows without fields");
    for (int i = 0; e->kind == EXPR_ROW && i < e->arguments.n; i++)
        order_check_equality(c, e->arguments.at[i]);

    if (!type_has_order(e->type.oid))
        compile_fail(c, e->location, "42883", "could not identify an equality operator for type %s",
                     sql_type_label(e->type.oid));
}

struct sort_key order_key(struct compiler *c, const struct jvalue *by, struct expr *e) {
    if (!type_has_order(e->type.oid))
        compile_fail(c, e->location, "42883", "could not identify an ordering operator for type %s",
                     sql_type_label(e->type.oid));

    if (e->kind == EXPR_ROW) order_check_equality(c, e);

    const char *using = node_last_name(jvalue_get(by, "useOp"));
    if (*using && !name_is_among(using, " < > "))
        compile_fail(c, node_location(by), "42809", "operator %s is not a valid ordering operator", using);

    struct sort_key key = {e, node_text_is(by, "sortby_dir", "SORTBY_DESC") || same_name(using, ">")};
    key.nulls_first = node_text_is(by, "sortby_nulls", "SORTBY_NULLS_DEFAULT")
                          ? key.is_descending
                          : node_text_is(by, "sortby_nulls", "SORTBY_NULLS_FIRST");
    return key;
}

const char *order_template(struct compiler *c, struct sort_keys keys, struct exprs *arguments) {
    struct text text = {0};
    for (int i = 0; i < keys.n; i++) {
        if (keys.at[i].expr->kind == EXPR_CONSTANT && keys.n > 1) continue;
        compile_append(c, &text, "%s%s %s", text.len ? ", " : " ORDER BY ",
                       expr_argument(c, arguments, expr_key(c, keys.at[i].expr)),
                       print_direction(keys.at[i]));
    }
    return text_string(text);
}

/* ---- finding targets ---- */

/* -1: none has this name. */
static int find_named_target(struct compiler *c, struct fields targets, const char *name, int32_t location,
                             const char *clause) {
    int found = -1;
    for (int i = 0; i < targets.n; i++) {
        compile_step(c);
        if (!same_name(targets.at[i].name, name)) continue;

        if (found >= 0 && !expr_equal(c, targets.at[found].expr, targets.at[i].expr))
            compile_fail(c, location, "42702", "%s \"%s\" is ambiguous", clause, name);
        if (found < 0) found = i;
    }
    return found;
}

struct expr *order_find_target(struct compiler *c, struct select *select, const struct jvalue *node,
                               const char *clause) {
    const struct jvalue *names = jvalue_get(jvalue_get(node, "ColumnRef"), "fields"),
                        *constant = jvalue_get(node, "A_Const");
    int32_t location = node_location(node_fields(node));
    bool is_group = same_name(clause, "GROUP BY");
    int found = -1;

    /* GROUP BY prefers a column of FROM, and the others a name of the select list. */
    if (node_count(names) == 1 && !(is_group && scope_find_column(c, node_last_name(names), location)))
        found = find_named_target(c, select->targets, node_last_name(names), location, clause);
    if (constant) {
        if (!jvalue_get(constant, "ival"))
            compile_fail(c, location, "42601", "non-integer constant in %s", clause);
        int number = node_integer(jvalue_get(constant, "ival"), "ival");
        if (number < 1 || number > select->targets.n)
            compile_fail(c, location, "42P10", "%s position %d is not in select list", clause, number);
        found = number - 1;
    }

    if (found < 0) {
        unsigned allowed = is_group ? HAS_SET : HAS_AGGREGATE | HAS_WINDOW | HAS_SET;
        struct expr *e = analyze_in_clause(c, node, (struct clause){clause, allowed});
        if (names) e = mixed_column(e);
        for (int i = 0; i < select->targets.n && found < 0; i++)
            if (expr_equal(c, select->targets.at[i].expr, e)) found = i;
        if (found < 0) return coerce_unknown(c, e);
    }

    struct field *target = &select->targets.at[found];
    target->expr = coerce_unknown(c, target->expr);
    if (!type_has_order(target->expr->type.oid)) {
        struct expr *named = expr_copy(c, target->expr); /* for the position of the error */
        named->location = location;
        return named;
    }
    return target->expr;
}

void analyze_order(struct compiler *c, struct select *select) {
    const struct jvalue *list = jvalue_get(select->fields, "sortClause");
    for (int i = 0; i < node_count(list); i++) {
        const struct jvalue *by = node_fields(node_at(list, i));
        PUSH(c, select->order,
             order_key(c, by, order_find_target(c, select, jvalue_get(by, "node"), "ORDER BY")));
    }
}

/* ---- DISTINCT ---- */

/* ORDER BY must begin with these expressions. PostgreSQL sorts by those that it lacks, too. */
static void analyze_distinct_on(struct compiler *c, struct select *select, const struct jvalue *list) {
    for (int i = 0; i < node_count(list); i++)
        PUSH(c, select->distinct, order_find_target(c, select, node_at(list, i), "DISTINCT ON"));

    struct exprs leading = {0};
    for (int i = 0; i < select->order.n && expr_index(c, select->distinct, select->order.at[i].expr) >= 0;
         i++)
        PUSH(c, leading, select->order.at[i].expr);
    bool has_others = leading.n < select->order.n;

    for (int i = 0; i < select->distinct.n; i++) {
        struct expr *e = select->distinct.at[i];
        order_check_equality(c, e);
        if (expr_index(c, leading, e) >= 0) continue;

        const struct jvalue *node = node_at(list, i);
        bool is_name = jvalue_get(node, "ColumnRef") || jvalue_get(node, "A_Const");
        if (has_others)
            compile_fail(c,
                         is_name ? node_location(node_fields(node))
                                 : analyze_in_clause(c, node, c->scope->clause)->location,
                         "42P10", "SELECT DISTINCT ON expressions must match initial ORDER BY expressions");
        PUSH(c, select->order, (struct sort_key){e});
    }
}

void analyze_distinct(struct compiler *c, struct select *select) {
    const struct jvalue *list = jvalue_get(select->fields, "distinctClause");
    if (!list) return;

    select->is_distinct_on = node_fields(node_at(list, 0)) != NULL;
    if (select->is_distinct_on) {
        c->scope->clause = (struct clause){"DISTINCT ON", HAS_AGGREGATE | HAS_WINDOW | HAS_SET};
        analyze_distinct_on(c, select, list);
        return;
    }

    for (int i = 0; i < select->targets.n; i++) {
        select->targets.at[i].expr = coerce_unknown(c, select->targets.at[i].expr);
        PUSH(c, select->distinct, select->targets.at[i].expr);
    }
    for (int i = 0; i < select->order.n; i++)
        if (expr_index(c, select->distinct, select->order.at[i].expr) < 0)
            compile_fail(c, select->order.at[i].expr->location, "42P10",
                         "for SELECT DISTINCT, ORDER BY expressions must appear in select list");
    for (int i = 0; i < select->distinct.n; i++) order_check_equality(c, select->distinct.at[i]);
}

/* ---- LIMIT ---- */

/* NULL: there is none, or it is null. state: the SQLSTATE of a negative one. */
static struct expr *analyze_count(struct compiler *c, const struct jvalue *node, const char *clause,
                                  const char *state) {
    if (!node) return NULL;

    struct expr *e =
        coerce_argument(c, analyze_in_clause(c, node, (struct clause){clause, 0}), SQL_INT8, clause);
    if (expr_level(e) == c->scope->level)
        compile_fail(c, e->location, "42P10", "argument of %s must not contain variables", clause);

    if (e->kind == EXPR_CONSTANT && e->value.is_null) return NULL;
    if (e->kind == EXPR_CONSTANT && e->value.integer >= 0)
        return e->value.integer > ROWS_MAX ? expr_integer(c, SQL_INT8, ROWS_MAX) : e;

    const char *text = compile_format(
        c, "CASE WHEN $1 < 0 THEN error('%s: %s must not be negative') WHEN $1 > $2 THEN $2 ELSE $1 END",
        state, clause);
    return expr_make(c, EXPR_FUNCTION, e->type, text, EXPRS(c, e, expr_integer(c, SQL_INT8, ROWS_MAX)));
}

void analyze_limit(struct compiler *c, struct select *select) {
    select->offset = analyze_count(c, jvalue_get(select->fields, "limitOffset"), "OFFSET", "2201X");
    select->limit = analyze_count(c, jvalue_get(select->fields, "limitCount"), "LIMIT", "2201W");
}
