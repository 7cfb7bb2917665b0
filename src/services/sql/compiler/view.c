#include "services/sql/compiler/view.h"

#include "services/sql/compiler/tree.h"

const struct sql_source sql_view_source = {0};

/* A view whose query is being analyzed. */
struct open_view {
    const struct sql_object *stored;
    const struct open_view *outer;
    int32_t location; /* position of the outermost view's name */
    bool needs_whole_stars;
};

bool sql_function_acts_on_sessions(const struct sql_function *function) {
    return function->name &&
           name_is_among(function->name, " pg_cancel_backend pg_terminate_backend set_config ");
}

const char *view_schema_of(const struct compiler *c, const char *name) {
    const struct sql_object *view = c->view->stored;
    for (int i = 0; i < view->reads_n; i++)
        if (view->reads[i].is_unqualified && same_name(view->reads[i].name, name))
            return view->reads[i].schema;
    return "public";
}

void view_explain_error(const struct compiler *c) {
    if (!c->view) return;

    c->error->location = c->view->location;
    if (!*c->error->detail)
        sql_add_detail(c->error, "The error is in the query of view %s.%s.", c->view->stored->schema,
                       c->view->stored->name);
}

/* ---- the columns of the relations that a view reads ---- */

/* NULL: the record does not list it. */
static const struct sql_reference *find_reference(const struct sql_object *view, const struct range *range) {
    for (int i = 0; i < view->reads_n; i++)
        if (same_name(view->reads[i].schema, range->schema) && same_name(view->reads[i].name, range->name))
            return &view->reads[i];
    return NULL;
}

/* The search begins at the column's old place, where it usually still is. */
static struct field restore_column(struct compiler *c, struct fields present, const char *name, int place) {
    compile_step(c);
    for (int i = 0; i < present.n; i++) {
        struct field column = present.at[(place + i) % present.n];
        if (same_name(column.name, name)) return column;
    }

    struct expr *gone = expr_new_column(c, sql_type_of(SQL_TEXT), c->scope->level);
    gone->variable->name = name;
    gone->variable->number = VIEW_GONE_COLUMN;
    return (struct field){name, gone};
}

void view_restore_columns(struct compiler *c, struct range *range) {
    const struct sql_reference *reference = find_reference(c->view->stored, range);
    if (!reference || !reference->columns_n) return;

    struct fields restored = {0};
    for (int i = 0; i < reference->columns_n; i++)
        PUSH(c, restored, restore_column(c, range->columns, reference->columns[i], i));
    range->columns = restored;
}

void view_fail_gone_column(struct compiler *c, const char *name) {
    sql_fail(c->error, "42703", "column \"%s\" does not exist", name);
    sql_add_hint(c->error, "Declare the column with ALTER TABLE, or drop the view and create it again.");
    compile_abort(c);
}

/* Does any node of the tree pass the test? The parser bounds the depth. */
static bool has_node(const struct jvalue *node, bool (*test)(const struct jvalue *)) {
    if (test(node)) return true;

    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(node, i)); i++)
        if (has_node(&member->value, test)) return true;
    const struct jvalue *item;
    for (size_t i = 0; (item = jvalue_item(node, i)); i++)
        if (has_node(item, test)) return true;
    return false;
}

static bool is_star(const struct jvalue *node) { return jvalue_get(node, "A_Star"); }
static bool is_integer(const struct jvalue *node) { return jvalue_get(node, "ival"); }

/* May this node use columns without naming them? When in doubt, it says yes. */
static bool uses_unnamed_columns(const struct jvalue *node) {
    if (jvalue_get(node, "colnames") || jvalue_get(node, "aliascolnames") || jvalue_get(node, "isNatural"))
        return true;

    bool is_compound = jvalue_get(node, "op") && jvalue_get(node, "larg");
    if (is_compound) return has_node(node, is_star);

    bool has_position = has_node(jvalue_get(node, "sortClause"), is_integer) ||
                        has_node(jvalue_get(node, "groupClause"), is_integer);
    return (has_position || jvalue_get(node, "distinctClause")) &&
           has_node(jvalue_get(node, "targetList"), is_star);
}

/* Guessed fields come and go, and that must not break `WITH t AS (SELECT * FROM topic) SELECT id FROM t`. */
bool view_star_omits(const struct compiler *c, const struct expr *column) {
    return column->kind == EXPR_COLUMN && column->variable->number == VIEW_GONE_COLUMN &&
           !c->view->needs_whole_stars;
}

/* ---- the view's own query ---- */

static struct open_view *enter_view(struct compiler *c, const struct sql_object *stored, int32_t location) {
    for (const struct open_view *open = c->view; open; open = open->outer)
        if (open->stored == stored)
            compile_fail(c, -1, "42P17", "infinite recursion detected in rules for relation \"%s\"",
                         stored->name);

    struct open_view *open = compile_alloc(c, sizeof *open);
    *open = (struct open_view){stored, c->view, c->view ? c->view->location : location};
    c->view = open;
    return open;
}

/* The plan's constants may borrow from the tree, so that is in the plan's arena. */
static const struct jvalue *parse_query(struct compiler *c, const char *text) {
    struct sql_statement *statements;
    int n;
    if (sql_parse(text, c->compilation->arena, &statements, &n, c->error)) compile_abort(c);
    if (n != 1 || !same_name(statements->kind, "SelectStmt"))
        compile_fail(c, -1, "42P17", "the stored text of a view is not a query");
    return statements->node;
}

/* Gives the columns their names in the view, and fails if `*` has left one out. */
static struct fields choose_columns(struct compiler *c, const struct sql_object *view, struct fields found) {
    struct fields chosen = {0};
    bool *is_taken = compile_alloc(c, (size_t)found.n + 1);
    for (int i = 0; i < view->columns_n; i++) {
        int k = 0;
        while (k < found.n && (is_taken[k] || !same_name(found.at[k].name, view->query_names[i]))) k++;
        if (k == found.n) view_fail_gone_column(c, view->query_names[i]);

        compile_step(c);
        is_taken[k] = true;
        PUSH(c, chosen, (struct field){view->columns[i].name, found.at[k].expr});
    }
    return chosen;
}

struct range *analyze_view(struct compiler *c, const struct sql_view *view, int32_t location) {
    struct open_view *open = enter_view(c, view->stored, location);
    const struct jvalue *select = parse_query(c, view->stored->text);
    open->needs_whole_stars = has_node(select, uses_unnamed_columns);

    /* A scope without a parent hides the reader's columns and WITH queries from the view. */
    struct scope *reader = c->scope;
    int first_call = c->calls.n;
    c->scope = compile_alloc(c, sizeof *c->scope);
    *c->scope = (struct scope){.level = reader->level, .clause = reader->clause};
    struct query query = analyze_query(c, select, UNKNOWNS_ARE_TEXT);
    c->scope = reader;

    /* CREATE VIEW refuses these too, but a record can also be written straight into the catalog's topic. */
    for (int i = first_call; i < c->calls.n; i++)
        if (sql_function_acts_on_sessions(c->calls.at[i].function))
            compile_fail(c, -1, "42501", "a view cannot call %s", c->calls.at[i].function->name);

    query.columns = choose_columns(c, view->stored, query.columns);
    c->view = c->view->outer;

    struct range *range = range_of_query(c, query, view->relation.name);
    range->schema = view->relation.schema;
    for (int i = 0; i < range->columns.n; i++) {
        const struct expr *column = range->columns.at[i].expr;
        if (column->kind != EXPR_COLUMN) continue;

        column->variable->relation = view->relation.oid;
        column->variable->number = (int16_t)(i + 1);
    }
    return range;
}
