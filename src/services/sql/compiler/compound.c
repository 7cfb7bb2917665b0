/* Queries whose columns get the common type of several parts: VALUES, UNION, INTERSECT and EXCEPT. */
#include "services/sql/compiler/guess.h"

/* ---- VALUES ---- */

struct value_columns LIST_OF(struct exprs);

enum { LISTED_ROWS_MAX = 16 };

/* For INSERT, each value is cast to its target by itself, and DEFAULT is null. */
static struct exprs analyze_values_row(struct compiler *c, const struct jvalue *items, bool is_inserted) {
    const struct sql_compilation *compilation = c->compilation;
    struct fields fields = {0};
    for (int i = 0; i < node_count(items); i++) {
        const struct jvalue *node = node_at(items, i);
        if (is_inserted && jvalue_get(node, "SetToDefault"))
            PUSH(c, fields, (struct field){"", expr_constant(c, SQL_UNKNOWN, SQL_NULL)});
        else if (!scope_expand_star(c, node, &fields))
            PUSH(c, fields, (struct field){"", analyze_expr(c, node)});
    }

    struct exprs row = {0};
    for (int i = 0; i < fields.n; i++) {
        struct expr *e = fields.at[i].expr;
        PUSH(c, row,
             is_inserted && i < compilation->targets_n ? coerce_to_target(c, e, &compilation->targets[i])
                                                       : e);
    }
    return row;
}

static bool fits_arrays(struct value_columns columns) {
    for (int i = 0; i < columns.n; i++) {
        const struct sql_type_info *type = sql_type_by_oid(columns.at[i].at[0]->type.oid);
        if (!type || !type->array || type->element) return false;

        for (int r = 0; r < columns.at[i].n; r++)
            if (columns.at[i].at[r]->kind != EXPR_CONSTANT) return false;
    }
    return true;
}

/* Each row begins with its number. The engine is slow with thousands of constants, so many rows of them
 * become one array for each column. */
static const char *print_rows(struct compiler *c, struct value_columns columns, int n) {
    struct text text = {0};
    if (n > LISTED_ROWS_MAX && fits_arrays(columns)) {
        compile_append(c, &text, "SELECT unnest(range(%d))", n);
        for (int i = 0; i < columns.n; i++) {
            const struct expr *array = array_make(c, columns.at[i].at[0]->type, columns.at[i]);
            compile_append(c, &text, ", unnest(%s)", print_expr(c, array));
        }
        return text.s;
    }

    for (int r = 0; r < n; r++) {
        compile_append(c, &text, "%s(%d", r ? ", " : "VALUES ", r);
        for (int i = 0; i < columns.n; i++)
            compile_append(c, &text, ", %s", print_expr(c, columns.at[i].at[r]));
        compile_append(c, &text, ")");
    }
    return text.s;
}

struct query analyze_values(struct compiler *c, const struct jvalue *lists, enum unknowns unknowns) {
    struct value_columns columns = {0};
    c->scope->clause = (struct clause){"VALUES", 0};
    for (int r = 0; r < node_count(lists); r++) {
        struct exprs row =
            analyze_values_row(c, node_items(node_at(lists, r)), unknowns == UNKNOWNS_ARE_INSERTED);
        for (int i = 0; r == 0 && i < row.n; i++) PUSH(c, columns, (struct exprs){0});
        if (row.n != columns.n)
            compile_fail(c, row.n ? row.at[0]->location : -1, "42601",
                         "VALUES lists must all be the same length");
        for (int i = 0; i < row.n; i++) PUSH(c, columns.at[i], row.at[i]);
    }

    /* The first column numbers the rows. */
    struct query query = {.is_single = node_count(lists) == 1};
    struct expr *number = expr_new_column(c, sql_type_of(SQL_INT4), c->scope->level);
    struct exprs names = EXPRS(c, number);
    if (!query.is_single) PUSH(c, query.order, (struct sort_key){number});
    for (int i = 0; i < columns.n; i++) {
        bool has_target = unknowns == UNKNOWNS_ARE_INSERTED && i < c->compilation->targets_n;
        if (has_target && c->compilation->targets[i].is_guessed) guess_unite_assigned(c, columns.at[i]);

        struct expr *column =
            expr_new_column(c, coerce_to_common(c, columns.at[i], "VALUES"), c->scope->level);
        for (int r = 0; r < columns.at[i].n; r++)
            query.is_unsorted |= (columns.at[i].at[r]->flags & HAS_SUBQUERY) != 0;
        if (unknowns == UNKNOWNS_ARE_INSERTED) column->location = columns.at[i].at[0]->location;
        PUSH(c, names, column);
        PUSH(c, query.columns, (struct field){compile_format(c, "column%d", i + 1), column});
    }

    const char *rows = print_rows(c, columns, node_count(lists));
    query.text =
        compile_format(c, "SELECT * FROM (%s) AS t%d(%s)", rows, ++c->last_id, print_exprs(c, names));
    return query;
}

/* ---- set operations ---- */

struct set_operation {
    const char *name;
    bool is_all;
    struct query left, right;
    struct exprs from_left, from_right; /* their columns, cast */
    struct exprs columns;
};

static const char *print_branch(struct compiler *c, const struct set_operation *s, bool is_right,
                                const char *more) {
    struct exprs values = is_right ? s->from_right : s->from_left;
    struct text list = {0};
    for (int i = 0; i < values.n; i++)
        compile_list(
            c, &list,
            compile_format(c, "%s AS x%d", print_expr(c, values.at[i]), s->columns.at[i]->variable->id));
    if (!values.n) compile_append(c, &list, "true AS x%d", ++c->last_id);

    return compile_format(c, "(SELECT %s%s FROM (%s))", list.s, more,
                          query_sorted_text(c, is_right ? &s->right : &s->left));
}

/* The engine's own operations do not know sort keys. So the rows of both sides are numbered among their
 * equals, and the number of the right side's says which of the left side's remain. */
static const char *print_by_keys(struct compiler *c, const struct set_operation *s, struct exprs keys) {
    const char *key_list = print_exprs(c, keys), *columns = print_exprs(c, s->columns);
    if (same_name(s->name, "UNION"))
        return compile_format(c, "SELECT DISTINCT ON (%s) %s FROM (%s UNION ALL %s)", key_list, columns,
                              print_branch(c, s, false, ""), print_branch(c, s, true, ""));

    const char *left = print_branch(c, s, false, ", 0 AS side"),
               *right = print_branch(c, s, true, ", 1 AS side");
    const char *test = s->is_all ? "place > on_right" : "place = 1 AND on_right = 0";
    if (same_name(s->name, "INTERSECT"))
        test = s->is_all ? "place <= on_right" : "place = 1 AND on_right > 0";
    return compile_format(
        c,
        "SELECT %s FROM (SELECT *, row_number() OVER (PARTITION BY %s, side) AS place, sum(side) OVER "
        "(PARTITION BY %s) AS on_right FROM (%s UNION ALL %s)) WHERE side = 0 AND %s",
        columns, key_list, key_list, left, right, test);
}

/* The same for a recursive UNION. Each round keeps the rows whose keys no earlier round has had. */
static const char *print_recursion_by_keys(struct compiler *c, const struct set_operation *s,
                                           struct exprs keys, const struct cte *cte) {
    const char *key = compile_format(c, "row(%s)", print_exprs(c, keys));
    return compile_format(
        c,
        "(SELECT DISTINCT ON (%s) * FROM %s) UNION ALL (SELECT DISTINCT ON (%s) * FROM %s ANTI "
        "JOIN (SELECT %s AS seen FROM recurring.w%d) ON seen IS NOT DISTINCT FROM %s)",
        key, print_branch(c, s, false, ""), key, print_branch(c, s, true, ""), key, cte->id, key);
}

/* cte: NULL unless it is recursive. */
static const char *print_set_operation(struct compiler *c, const struct set_operation *s,
                                       const struct cte *cte) {
    struct exprs keys = {0};
    bool has_sort_key = false, compares = !(s->is_all && same_name(s->name, "UNION"));
    for (int i = 0; compares && i < s->columns.n; i++) {
        order_check_equality(c, s->columns.at[i]);
        PUSH(c, keys, expr_key(c, s->columns.at[i]));
        has_sort_key |= keys.at[i] != s->columns.at[i];
    }

    if (has_sort_key && cte && cte->is_referenced) return print_recursion_by_keys(c, s, keys, cte);
    if (has_sort_key) return print_by_keys(c, s, keys);

    /* A long chain stays flat, if no column of its left side is cast. */
    bool continues = !compares && s->left.is_union_all && !cte;
    for (int i = 0; i < s->columns.n; i++)
        continues &= s->columns.at[i]->variable == s->left.columns.at[i].expr->variable;
    const char *left = continues ? s->left.text : print_branch(c, s, false, "");
    return compile_format(c, "%s %s%s %s", left, s->name, s->is_all ? " ALL" : "",
                          print_branch(c, s, true, ""));
}

/* The columns of a recursive query are known before its right side is analyzed. */
static struct query declare_recursive_columns(struct compiler *c, struct query *left) {
    struct query declared = {0};
    for (int i = 0; i < left->columns.n; i++) {
        struct field *first = &left->columns.at[i];
        first->expr = coerce_unknown(c, first->expr);
        PUSH(c, declared.columns,
             (struct field){first->name, expr_new_column(c, first->expr->type, c->scope->level)});
    }
    return declared;
}

/* declared: NULL unless the query is recursive. */
static void unite_column(struct compiler *c, struct set_operation *s, int i, const struct expr *declared) {
    struct expr *left = s->left.columns.at[i].expr, *right = s->right.columns.at[i].expr;
    struct exprs sides = EXPRS(c, left, right);
    struct sql_type type = coerce_to_common(c, sides, s->name);
    if (declared && (type.oid != declared->type.oid || type.modifier != declared->type.modifier))
        compile_fail(c, left->location, "42804",
                     "recursive query column %d has type %s in non-recursive term but type %s overall", i + 1,
                     sql_type_label(left->type.oid), sql_type_label(type.oid));

    struct expr *column = expr_new_column(c, type, c->scope->level);
    column->location =
        left->type.oid == type.oid || right->type.oid != type.oid ? left->location : right->location;
    if (s->left.is_union_all && sides.at[0] == left) column->variable = left->variable;
    if (declared) column->variable = declared->variable;
    for (int side = 0; side < sides.n; side++) lineage_pass_on(c, column, sides.at[side]);

    PUSH(c, s->from_left, sides.at[0]);
    PUSH(c, s->from_right, sides.at[1]);
    PUSH(c, s->columns, column);
}

struct query analyze_set_operation(struct compiler *c, const struct jvalue *fields, struct cte *cte) {
    struct set_operation s = {node_text(fields, "op") + strlen("SETOP_"), node_flag(fields, "all")};
    struct query declared = {0}, query = {0};
    s.left = analyze_query(c, jvalue_get(fields, "larg"), UNKNOWNS_STAY);
    if (cte) {
        declared = declare_recursive_columns(c, &s.left);
        with_begin_recursive_term(c, cte, declared);
    }
    s.right = analyze_query(c, jvalue_get(fields, "rarg"), UNKNOWNS_STAY);
    if (s.left.has_stream || s.right.has_stream) stream_refuse(c, -1, s.name);

    if (s.left.columns.n != s.right.columns.n)
        compile_fail(c, s.right.columns.n ? s.right.columns.at[0].expr->location : -1, "42601",
                     "each %s query must have the same number of columns", s.name);
    for (int i = 0; i < s.left.columns.n; i++) {
        unite_column(c, &s, i, cte ? declared.columns.at[i].expr : NULL);
        PUSH(c, query.columns, (struct field){s.left.columns.at[i].name, s.columns.at[i]});
    }

    query.text = print_set_operation(c, &s, cte);
    query.is_union_all = s.is_all && same_name(s.name, "UNION");
    return query;
}
