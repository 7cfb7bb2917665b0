#include "services/sql/compiler/view.h"

#include "services/sql/compiler/tree.h"

const struct sql_source sql_view_source = {0};

/* A view whose query is being analyzed. */
struct open_view {
    const struct sql_object *stored;
    const struct open_view *outer;
    int32_t location; /* of the outermost view's name */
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

static void enter_view(struct compiler *c, const struct sql_object *stored, int32_t location) {
    for (const struct open_view *open = c->view; open; open = open->outer)
        if (open->stored == stored)
            compile_fail(c, -1, "42P17", "infinite recursion detected in rules for relation \"%s\"",
                         stored->name);

    struct open_view *open = compile_alloc(c, sizeof *open);
    *open = (struct open_view){stored, c->view, c->view ? c->view->location : location};
    c->view = open;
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

/* A `*` may stand for more fields by now, or in another order. The view keeps the columns that it had. */
static struct fields choose_columns(struct compiler *c, const struct sql_object *view, struct fields found) {
    struct fields chosen = {0};
    bool *is_taken = compile_alloc(c, (size_t)found.n + 1);
    for (int i = 0; i < view->columns_n; i++) {
        int k = 0;
        while (k < found.n && (is_taken[k] || !same_name(found.at[k].name, view->query_names[i]))) k++;
        if (k == found.n) compile_fail(c, -1, "42703", "column \"%s\" does not exist", view->query_names[i]);

        compile_step(c);
        is_taken[k] = true;
        PUSH(c, chosen, (struct field){view->columns[i].name, found.at[k].expr});
    }
    return chosen;
}

struct range *analyze_view(struct compiler *c, const struct sql_view *view, int32_t location) {
    enter_view(c, view->stored, location);
    const struct jvalue *select = parse_query(c, view->stored->text);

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
