/* The entry point: sets a compilation up, and turns its outermost query into the plan. */
#include "services/sql/compiler/mixed.h"
#include "services/sql/compiler/view.h"

enum { SCRATCH_MAX = 256 << 20, PARAMETERS_MAX = 65535 };

/* The constants are numbered after the parameters, so these are counted first. */
static int find_last_parameter(const struct jvalue *tree) {
    int last = node_integer(jvalue_get(tree, "ParamRef"), "number");
    if (last > PARAMETERS_MAX) return 0;

    for (uint32_t i = 0; (tree->kind == J_ARRAY || tree->kind == J_OBJECT) && i < tree->len; i++) {
        int found = find_last_parameter(tree->kind == J_ARRAY ? &tree->items[i] : &tree->members[i].value);
        if (found > last) last = found;
    }
    return last;
}

static void declare_parameters(struct compiler *c, const struct jvalue *select) {
    const struct sql_compilation *compilation = c->compilation;
    int used = compilation->takes_parameters ? find_last_parameter(select) : 0;
    c->parameters_n = used > compilation->parameters_n ? used : compilation->parameters_n;
    c->parameters = compile_alloc(c, (size_t)c->parameters_n * sizeof *c->parameters);
    c->parameter_guesses = compile_alloc(c, (size_t)c->parameters_n * sizeof *c->parameter_guesses);

    for (int i = 0; i < compilation->parameters_n; i++) {
        uint32_t type = compilation->parameters[i];
        if (!type || type == SQL_UNKNOWN) continue;

        if (!sql_type_by_oid(type) || (type_category(type) == 'P' && type != SQL_VOID))
            compile_refuse(c, -1, compile_format(c, "a parameter of the type with OID %u", type));
        c->parameters[i] = type;
    }
}

static struct sql_result_column describe_column(struct compiler *c, const char *name, const struct expr *e) {
    struct sql_result_column column = {compile_keep(c, name, strlen(name) + 1), e->type};
    if (e->kind == EXPR_COLUMN) {
        column.relation = e->variable->relation;
        column.number = e->variable->number;
    }
    return column;
}

static void plan_query(struct compiler *c, const struct query *query, struct sql_plan *plan) {
    const struct sql_compilation *compilation = c->compilation;
    struct LIST_OF(struct sql_result_column) columns = {0};
    struct text list = {0};

    for (int i = 0; i < query->columns.n; i++) {
        struct expr *e = query->columns.at[i].expr;
        if (compilation->targets && i == compilation->targets_n)
            compile_fail(c, e->location, "42601", "INSERT has more expressions than target columns");
        bool is_left_out = compilation->targets && !compilation->targets[i].type.oid;
        if (compilation->targets && !is_left_out) e = coerce_to_target(c, e, &compilation->targets[i]);

        const char *printed = is_left_out ? "NULL" : print_expr(c, e);
        compile_list(c, &list,
                     compile_format(c, "CAST(%s AS %s) AS r%d", printed, print_type(c, e->type.oid), i));
        PUSH(c, columns, describe_column(c, query->columns.at[i].name, e));
    }

    /* The casts would double the engine's time to plan a lookup, and a table's columns need none. */
    const char *text = query_sorted_text(c, query);
    if (!query->is_verbatim || compilation->targets)
        text = compile_format(c, "SELECT %s FROM (%s)", list.len ? list.s : "true", text);
    plan->text = compile_keep(c, text, strlen(text) + 1);
    plan->columns = compile_keep(c, columns.at, (size_t)columns.n * sizeof *columns.at);
    plan->columns_n = columns.n;
}

static void make_plan(struct compiler *c, const struct jvalue *select, struct sql_plan *plan) {
    declare_parameters(c, select);
    struct query query =
        analyze_query(c, select, c->compilation->targets ? UNKNOWNS_ARE_INSERTED : UNKNOWNS_ARE_TEXT);
    if (c->compilation->passes_deletes) origin_add_deletes(c, &query);
    plan_query(c, &query, plan);
    stream_finish_plan(c, &query, plan);
    mixed_finish_plan(c);

    for (int i = 0; i < c->parameters_n; i++)
        if (!c->parameters[i])
            compile_fail(c, -1, "42P18", "could not determine data type of parameter $%d", i + 1);

    plan->parameters = compile_keep(c, c->parameters, (size_t)c->parameters_n * sizeof *c->parameters);
    plan->parameter_guesses =
        compile_keep(c, c->parameter_guesses, (size_t)c->parameters_n * sizeof *c->parameter_guesses);
    plan->parameters_n = c->parameters_n;
    plan->constants = compile_keep(c, c->constants.at, (size_t)c->constants.n * sizeof *c->constants.at);
    plan->constants_n = c->constants.n;
    plan->scans = compile_keep(c, c->scans.at, (size_t)c->scans.n * sizeof *c->scans.at);
    plan->scans_n = c->scans.n;
    plan->names = compile_keep(c, c->names.at, (size_t)c->names.n * sizeof *c->names.at);
    plan->names_n = c->names.n;
    plan->calls = compile_keep(c, c->calls.at, (size_t)c->calls.n * sizeof *c->calls.at);
    plan->calls_n = c->calls.n;
    plan->guesses = compile_keep(c, c->guesses.at, (size_t)c->guesses.n * sizeof *c->guesses.at);
    plan->guesses_n = c->guesses.n;
}

/* The compiler is not a local of the function that calls setjmp, so it keeps its values after the jump. */
static int try_plan(struct compiler *c, const struct jvalue *select, struct sql_plan *plan) {
    if (setjmp(c->failure)) return OE_INVALID;

    make_plan(c, select, plan);
    return 0;
}

int sql_compile(const struct sql_compilation *compilation, const struct jvalue *select, struct sql_plan *plan,
                struct sql_error *error) {
    for (struct text_table *text_tables = NULL;;) {
        struct compiler c = {.compilation = compilation,
                             .context = compilation->environment->context,
                             .error = error,
                             .text_tables = text_tables};
        arena_init(&c.scratch, SCRATCH_MAX);

        *plan = (struct sql_plan){0};
        int result = try_plan(&c, select, plan);
        if (result && !c.must_restart) view_explain_error(&c);
        arena_free(&c.scratch);
        if (!c.must_restart) return result;
        text_tables = c.text_tables;
    }
}

/* false: an end overflows. */
static bool move_range(struct sql_top_range *range, int64_t by) {
    return (range->least == INT64_MIN || !__builtin_add_overflow(range->least, by, &range->least)) &&
           (range->most == INT64_MAX || !__builtin_add_overflow(range->most, by, &range->most));
}

struct sql_top sql_plan_top(const struct sql_plan_scan *scan, const struct sql_value *parameters) {
    struct sql_top top = scan->top;
    for (int i = 0; i < 2; i++) {
        if (!scan->top_parameters[i]) continue;

        const struct sql_value *count = parameters ? &parameters[scan->top_parameters[i] - 1] : NULL;
        if (!count || count->is_null || count->integer < 0 || count->integer > INT32_MAX)
            return (struct sql_top){0};
        top.rows += count->integer;
    }

    for (int i = 0; i < top.ranges_n; i++) {
        if (!scan->range_parameters[i]) continue;

        const struct sql_value *end = parameters ? &parameters[scan->range_parameters[i] - 1] : NULL;
        if (!end || end->is_null || !move_range(&top.ranges[i], end->integer)) return (struct sql_top){0};
    }
    return top;
}
