/* FROM: tables, subqueries and joins, and which of them an expression can see. */
#include "services/sql/compiler/guess.h"
#include "services/sql/compiler/mixed.h"
#include "services/sql/compiler/view.h"

enum { RANGES_MAX = 200, JOIN_COLUMNS_MAX = 32767 };

/* An item of FROM, and the names that it makes visible. */
struct item {
    struct range *range;
    struct namespace visible;
};

static struct range *new_range(struct compiler *c, const char *name) {
    if (c->scope->ranges.n >= 2 * RANGES_MAX)
        compile_fail(c, -1, "54001", "FROM has more than %d items", RANGES_MAX);

    struct range *range = compile_alloc(c, sizeof *range);
    range->name = name;
    PUSH(c, c->scope->ranges, range);
    return range;
}

/* The same column of the engine's, as one of the present level. */
static struct expr *adopt_column(struct compiler *c, const struct expr *column, const char *table,
                                 const char *name) {
    struct exprs fields = {0};
    for (int i = 0; i < column->arguments.n; i++)
        PUSH(c, fields, adopt_column(c, column->arguments.at[i], table, name));

    struct expr *e = expr_with_arguments(c, column, fields);
    if (e->presence) e->presence = adopt_column(c, e->presence, table, name);
    if (e->kind != EXPR_COLUMN) return e;

    e->variable = memcpy(compile_alloc(c, sizeof *e->variable), e->variable, sizeof *e->variable);
    e->variable->level = c->scope->level;
    e->variable->table = table;
    e->variable->name = name;
    return e;
}

struct range *range_of_query(struct compiler *c, struct query query, const char *name) {
    struct range *range = new_range(c, name);
    range->text = compile_format(c, "(%s)", query.text);
    range->presence = expr_new_column(c, sql_type_of(SQL_BOOL), c->scope->level);
    range->is_single = query.is_single;
    range->is_ordered = query.is_single || query.order.n;
    range->is_unsorted = query.is_unsorted;
    range->has_stream = query.has_stream;

    for (int i = 0; i < query.columns.n; i++) {
        struct field column = query.columns.at[i];
        PUSH(c, range->columns, (struct field){column.name, adopt_column(c, column.expr, name, column.name)});
    }
    for (int i = 0; i < query.order.n; i++) {
        PUSH(c, range->order, query.order.at[i]);
        range->order.at[i].expr = adopt_column(c, query.order.at[i].expr, name, "");
        range->order.at[i].expr->variable->is_order = true;
    }
    return range;
}

void range_apply_alias(struct compiler *c, struct range *range, const struct jvalue *alias) {
    if (!alias) return;
    const struct jvalue *names = jvalue_get(alias, "colnames");
    range->hidden_name = range->name;
    range->name = node_text(alias, "aliasname");
    range->schema = NULL;
    if (node_count(names) > range->columns.n)
        compile_fail(c, -1, "42P10", "table \"%s\" has %d columns available but %d columns specified",
                     range->name, range->columns.n, node_count(names));

    for (int i = 0; i < range->columns.n; i++) {
        struct field *column = &range->columns.at[i];
        if (i < node_count(names)) column->name = node_name_at(names, i);
        if (range->left || column->expr->kind != EXPR_COLUMN) continue;

        column->expr->variable->table = range->name;
        column->expr->variable->name = column->name;
    }
}

/* ---- tables ---- */

static struct range *scan_relation(struct compiler *c, const struct sql_relation *relation) {
    struct range *range = new_range(c, relation->name);
    range->schema = relation->schema;
    range->relation = relation;
    range->scan = c->scans.n;
    range->presence = expr_new_column(c, sql_type_of(SQL_BOOL), c->scope->level);
    PUSH(c, c->scans, (struct sql_plan_scan){relation});

    for (int i = 0; i < relation->columns_n; i++) {
        struct expr *column = expr_new_column(c, relation->columns[i].type, c->scope->level);
        column->variable->table = relation->name;
        column->variable->name = relation->columns[i].name;
        column->variable->relation = relation->oid;
        column->variable->number = (int16_t)(i + 1);
        lineage_begin(c, column, relation, i);
        PUSH(c, range->columns, (struct field){relation->columns[i].name, column});
    }
    return range;
}

static struct range *analyze_table(struct compiler *c, const struct jvalue *fields) {
    const char *database = node_text(fields, "catalogname"), *schema = node_text(fields, "schemaname");
    const char *name = node_text(fields, "relname");
    int32_t location = node_location(fields);

    if (database) compile_check_database(c, location, database);

    struct query cte;
    struct range *range;
    if (!schema && with_find(c, name, location, &cte)) {
        range = range_of_query(c, cte, name);
    } else {
        const struct sql_relation *relation;
        if (!schema && c->view) schema = view_schema_of(c, name);
        if (c->compilation->environment->find_relation(c->context, schema, name, &relation, c->error)) {
            if (same_name(c->error->state, "42P01")) c->error->location = location;
            compile_abort(c);
        }
        PUSH(c, c->names, (struct sql_plan_name){relation, !schema, c->view != NULL});

        if (sql_relation_is_view(relation)) {
            range = analyze_view(c, (const struct sql_view *)relation, location);
        } else {
            range = scan_relation(c, mixed_relation(c, relation));
            stream_note_scan(c, range, location);
        }
        if (c->view) view_restore_columns(c, range);
    }

    range_apply_alias(c, range, jvalue_get(fields, "alias"));
    return range;
}

/* SYSTEM samples rows too, since a topic has no pages. */
static struct range *analyze_sample(struct compiler *c, const struct jvalue *fields) {
    const struct jvalue *table = node_fields(jvalue_get(fields, "relation")),
                        *list = jvalue_get(fields, "args");
    const char *method = node_last_name(jvalue_get(fields, "method"));
    int32_t location = node_location(fields);
    struct range *range = analyze_table(c, table);

    if (!range->relation) compile_refuse(c, node_location(table), "TABLESAMPLE of what is no table");
    if (!name_is_among(method, " system bernoulli "))
        compile_fail(c, location, "42704", "tablesample method %s does not exist", method);
    if (node_count(list) != 1)
        compile_fail(c, location, "2202H", "tablesample method %s requires 1 argument", method);
    if (jvalue_get(fields, "repeatable")) compile_refuse(c, location, "REPEATABLE");

    struct expr *percent = analyze_in_clause(c, node_at(list, 0), (struct clause){"functions in FROM", 0});
    range->condition = TEMPLATE(c, SQL_BOOL,
                                "random() * 100 < CASE WHEN $1 BETWEEN 0 AND 100 THEN $1 "
                                "ELSE error('2202H: sample percentage must be between 0 and 100') END",
                                coerce_argument(c, percent, SQL_FLOAT4, "TABLESAMPLE"));
    return range;
}

static struct range *analyze_derived_table(struct compiler *c, const struct jvalue *fields) {
    struct query query = analyze_query(c, node_fields(jvalue_get(fields, "subquery")), UNKNOWNS_ARE_TEXT);
    struct range *range = range_of_query(c, query, "");
    range_apply_alias(c, range, jvalue_get(fields, "alias"));
    return range;
}

/* ---- joins ---- */

static struct item analyze_item(struct compiler *c, const struct jvalue *node, struct namespace lateral);

static struct namespace concatenate(struct compiler *c, struct namespace a, struct namespace b) {
    struct namespace both = {0};
    for (int i = 0; i < a.n; i++) PUSH(c, both, a.at[i]);
    for (int i = 0; i < b.n; i++) PUSH(c, both, b.at[i]);
    return both;
}

static void check_names_differ(struct compiler *c, struct namespace a, struct namespace b) {
    for (int i = 0; i < a.n; i++) {
        for (int k = 0; k < b.n; k++) {
            const struct range *x = a.at[i].range, *y = b.at[k].range;
            bool are_two_tables = x->schema && y->schema && !same_name(x->schema, y->schema);
            if (a.at[i].by_name && b.at[k].by_name && same_name(x->name, y->name) && !are_two_tables)
                compile_fail(c, -1, "42712", "table name \"%s\" specified more than once", x->name);
        }
    }
}

/* Its rows come as from a loop over the right side within one over the left. */
static struct range *join_ranges(struct compiler *c, const struct range *left, const struct range *right,
                                 const char *kind) {
    struct range *join = new_range(c, NULL);
    *join = (struct range){.left = left, .right = right, .join = kind, .is_unsorted = true};
    if (stream_note_join(c, join) || !name_is_among(kind, " INNER LEFT ")) return join;

    join->is_single = left->is_single && right->is_single;
    join->is_ordered = left->is_ordered && right->is_ordered;
    for (int i = 0; i < left->order.n; i++) PUSH(c, join->order, left->order.at[i]);
    for (int i = 0; i < right->order.n; i++) PUSH(c, join->order, right->order.at[i]);
    return join;
}

static int find_name(struct compiler *c, struct fields fields, const char *name, int first) {
    for (int i = first; i < fields.n; i++) {
        compile_step(c);
        if (same_name(fields.at[i].name, name)) return i;
    }
    return -1;
}

static struct expr *use_common_column(struct compiler *c, const struct range *range, const char *name,
                                      const char *side) {
    int i = find_name(c, range->columns, name, 0);
    if (i < 0)
        compile_fail(c, -1, "42703", "column \"%s\" specified in USING clause does not exist in %s table",
                     name, side);
    if (find_name(c, range->columns, name, i + 1) >= 0)
        compile_fail(c, -1, "42702", "common column name \"%s\" appears more than once in %s table", name,
                     side);
    return scope_use(c, range->columns.at[i].expr, -1);
}

/* Gives the join its condition and its first columns, if it has USING or is NATURAL. */
static void merge_common_columns(struct compiler *c, struct range *join, const struct jvalue *fields) {
    const struct jvalue *using = jvalue_get(fields, "usingClause");
    struct names names = {0};
    for (int i = 0; i < node_count(using); i++) PUSH(c, names, node_name_at(using, i));
    for (int i = 0; node_flag(fields, "isNatural") && i < join->left->columns.n; i++)
        if (find_name(c, join->right->columns, join->left->columns.at[i].name, 0) >= 0)
            PUSH(c, names, join->left->columns.at[i].name);

    struct exprs conditions = {0};
    for (int i = 0; i < names.n; i++) {
        if (find_name(c, join->columns, names.at[i], 0) >= 0)
            compile_fail(c, -1, "42701", "column name \"%s\" appears more than once in USING clause",
                         names.at[i]);

        struct expr *left = use_common_column(c, join->left, names.at[i], "left");
        struct expr *right = use_common_column(c, join->right, names.at[i], "right");
        struct exprs sides = EXPRS(c, left, right);
        struct sql_type type = coerce_to_common(c, sides, "JOIN/USING");
        PUSH(c, conditions, compare_exprs(c, "=", left, right, -1));

        bool is_right =
            same_name(join->join, "RIGHT") || (same_name(join->join, "INNER") && sides.at[0] != left);
        struct expr *merged = same_name(join->join, "FULL")
                                  ? expr_join(c, type, "coalesce(", ", ", ")", sides)
                                  : sides.at[is_right];
        PUSH(c, join->columns, (struct field){names.at[i], merged});
    }
    if (conditions.n || !same_name(join->join, "INNER"))
        join->condition = compare_connect(c, "AND", conditions);
}

static void add_other_columns(struct compiler *c, struct range *join, const struct range *side,
                              int merged_n) {
    for (int i = 0; i < side->columns.n; i++)
        if (find_name(c, (struct fields){join->columns.at, merged_n}, side->columns.at[i].name, 0) < 0)
            PUSH(c, join->columns, side->columns.at[i]);
    if (join->columns.n > JOIN_COLUMNS_MAX)
        compile_fail(c, -1, "54000", "joins can have at most %d columns", JOIN_COLUMNS_MAX);
}

static struct item analyze_join(struct compiler *c, const struct jvalue *fields, struct namespace lateral) {
    const char *kind = node_text(fields, "jointype") + strlen("JOIN_");
    bool keeps_left = name_is_among(kind, " INNER LEFT "), keeps_right = name_is_among(kind, " INNER RIGHT ");

    c->outer_joins_open += !keeps_left;
    struct item left = analyze_item(c, jvalue_get(fields, "larg"), lateral);
    c->outer_joins_open += !keeps_right - !keeps_left;
    struct namespace before = concatenate(c, lateral, left.visible);
    for (int i = lateral.n; i < before.n; i++) before.at[i].is_forbidden = !keeps_left;
    struct item right = analyze_item(c, jvalue_get(fields, "rarg"), before);
    c->outer_joins_open -= !keeps_right;

    check_names_differ(c, left.visible, right.visible);
    struct item item = {join_ranges(c, left.range, right.range, kind),
                        concatenate(c, left.visible, right.visible)};
    struct range *join = item.range;
    merge_common_columns(c, join, fields);
    struct fields merged = join->columns;
    add_other_columns(c, join, left.range, merged.n);
    add_other_columns(c, join, right.range, merged.n);

    if (jvalue_get(fields, "quals")) {
        c->scope->visible = item.visible;
        struct expr *on =
            analyze_in_clause(c, jvalue_get(fields, "quals"), (struct clause){"JOIN conditions", 0});
        join->condition = coerce_argument(c, on, SQL_BOOL, "JOIN/ON");
    }

    /* From here on, a name without its table is one of the join's. An alias hides the tables. */
    for (int i = 0; i < item.visible.n; i++) item.visible.at[i].by_columns = false;
    if (jvalue_get(fields, "join_using_alias")) {
        struct range *common = new_range(c, node_text(jvalue_get(fields, "join_using_alias"), "aliasname"));
        common->columns = merged;
        PUSH(c, item.visible, (struct visible){common, .by_name = true});
    }
    range_apply_alias(c, join, jvalue_get(fields, "alias"));
    if (join->name) item.visible = (struct namespace){0};
    PUSH(c, item.visible, (struct visible){join, .by_name = join->name != NULL, .by_columns = true});
    return item;
}

/* lateral: what is on its left. */
static struct item analyze_item(struct compiler *c, const struct jvalue *node, struct namespace lateral) {
    const char *kind = node_kind(node);
    const struct jvalue *fields = node_fields(node);
    bool is_lateral = node_flag(fields, "lateral") || same_name(kind, "RangeFunction");
    c->scope->visible = is_lateral ? lateral : (struct namespace){0};

    struct item item = {0};
    compile_enter(c);
    if (same_name(kind, "JoinExpr")) item = analyze_join(c, fields, lateral);
    if (same_name(kind, "RangeVar")) item.range = analyze_table(c, fields);
    if (same_name(kind, "RangeTableSample")) item.range = analyze_sample(c, fields);
    if (same_name(kind, "RangeSubselect")) item.range = analyze_derived_table(c, fields);
    if (same_name(kind, "RangeFunction")) item.range = analyze_from_function(c, fields);
    if (!item.range) compile_refuse(c, node_location(fields), "this item of FROM");
    compile_leave(c);

    if (!item.visible.n)
        PUSH(c, item.visible, (struct visible){item.range, .by_name = true, .by_columns = true});
    return item;
}

void analyze_from(struct compiler *c, const struct jvalue *list) {
    struct namespace visible = {0};
    const struct range *all = NULL;

    for (int i = 0; i < node_count(list); i++) {
        struct item item = analyze_item(c, node_at(list, i), visible);
        check_names_differ(c, visible, item.visible);
        visible = concatenate(c, visible, item.visible);
        all = all ? join_ranges(c, all, item.range, "INNER") : item.range;
    }

    if (!all)
        all = range_of_query(
            c, (struct query){compile_format(c, "SELECT true AS x%d", ++c->last_id), .is_single = true}, "");
    c->scope->visible = visible;
    c->scope->from = all;
}
