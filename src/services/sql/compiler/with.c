/* WITH. Under RECURSIVE a query may name a later one, so each is analyzed when it is first needed, and
 * printed after those that it needs. */
#include "services/sql/compiler/tree.h"

static bool names_table(struct compiler *c, const struct jvalue *tree, const char *name) {
    compile_step(c);
    const struct jvalue *table = jvalue_get(tree, "RangeVar");
    if (table) return node_text_is(table, "relname", name) && !node_text(table, "schemaname");

    for (uint32_t i = 0; (tree->kind == J_ARRAY || tree->kind == J_OBJECT) && i < tree->len; i++)
        if (names_table(c, tree->kind == J_ARRAY ? &tree->items[i] : &tree->members[i].value, name))
            return true;
    return false;
}

static void set_query(struct compiler *c, struct cte *cte, struct query query) {
    const struct jvalue *names = jvalue_get(cte->fields, "aliascolnames");
    if (node_count(names) > query.columns.n)
        compile_fail(c, node_location(cte->fields), "42P10",
                     "WITH query \"%s\" has %d columns available but %d columns specified", cte->name,
                     query.columns.n, node_count(names));

    for (int i = 0; i < node_count(names); i++) query.columns.at[i].name = node_name_at(names, i);
    cte->query = query;
}

void with_begin_recursive_term(struct compiler *c, struct cte *cte, struct query first) {
    set_query(c, cte, first);
    cte->state = CTE_RECURSIVE_TERM;
    cte->subqueries_open = c->subqueries_open;
    cte->outer_joins_open = c->outer_joins_open;
}

/* The statement's own scope, or that of a view's query, above which lies one that is never printed. */
static struct scope *find_outermost(const struct compiler *c) {
    struct scope *scope = c->scope;
    while (scope->parent && (!c->view || scope->parent->parent)) scope = scope->parent;
    return scope;
}

/* The engine fails to plan some correlated queries that have a WITH of their own. So a CTE that needs nothing
 * of the queries around it moves to the outermost one. The counts are the compiler's, from before the CTE. */
static struct scope *find_home(struct compiler *c, const struct cte *cte, int references_n, int cte_uses_n) {
    struct scope *outermost = find_outermost(c);
    bool may_move = scope_sees_outer_rows(c);
    for (int i = references_n; i < c->references.n; i++)
        may_move &= c->references.at[i]->variable->level > cte->scope->level;
    for (int i = cte_uses_n; i < c->cte_uses.n; i++) {
        const struct cte *used = c->cte_uses.at[i];
        may_move &= used == cte || used->home == outermost || used->scope->level > cte->scope->level;
    }

    outermost->has_moved_recursion |= may_move && cte->is_recursive;
    return may_move ? outermost : cte->scope;
}

static void analyze_cte(struct compiler *c, struct cte *cte) {
    const struct jvalue *select = jvalue_get(jvalue_get(cte->fields, "ctequery"), "SelectStmt");
    int32_t location = node_location(cte->fields);
    if (!select) compile_refuse(c, location, "changing data in WITH");
    if (jvalue_get(cte->fields, "search_clause") || jvalue_get(cte->fields, "cycle_clause"))
        compile_refuse(c, location, "SEARCH or CYCLE");

    struct scope *asking = c->scope;
    int volatile_calls = c->volatile_calls, references_n = c->references.n, cte_uses_n = c->cte_uses.n;
    c->scope = cte->scope;
    cte->state = CTE_FIRST_TERM;
    cte->is_recursive = cte->scope->is_recursive && node_text_is(select, "op", "SETOP_UNION") &&
                        names_table(c, select, cte->name);
    set_query(c, cte,
              cte->is_recursive ? analyze_recursive_query(c, select, cte)
                                : analyze_query(c, select, UNKNOWNS_ARE_TEXT));
    cte->state = CTE_DONE;

    struct scope *home = find_home(c, cte, references_n, cte_uses_n);
    cte->home = home;
    c->scope = asking;

    /* A query with a volatile function is computed once, whatever is asked for. */
    const char *asked = node_text(cte->fields, "ctematerialized"), *how = "";
    if (same_name(asked, "CTEMaterializeNever")) how = "NOT MATERIALIZED ";
    if (same_name(asked, "CTEMaterializeAlways") || c->volatile_calls > volatile_calls) how = "MATERIALIZED ";
    compile_list(c, &home->with,
                 compile_format(c, "w%d AS %s(%s)", cte->id, cte->is_recursive ? "" : how, cte->query.text));
}

void analyze_with(struct compiler *c, const struct jvalue *with) {
    const struct jvalue *list = jvalue_get(with, "ctes");
    struct scope *scope = c->scope;
    scope->is_recursive = node_flag(with, "recursive");

    for (int i = 0; i < node_count(list); i++) {
        struct cte *cte = compile_alloc(c, sizeof *cte);
        const struct jvalue *fields = node_fields(node_at(list, i));
        *cte = (struct cte){node_text(fields, "ctename"), fields, scope, .id = ++c->last_id};
        for (int k = 0; k < i; k++) {
            compile_step(c);
            if (same_name(scope->ctes.at[k]->name, cte->name))
                compile_fail(c, node_location(fields), "42712",
                             "WITH query name \"%s\" specified more than once", cte->name);
        }

        if (!scope->is_recursive) analyze_cte(c, cte);
        PUSH(c, scope->ctes, cte);
    }

    for (int i = 0; i < scope->ctes.n; i++)
        if (scope->ctes.at[i]->state == CTE_WAITING) analyze_cte(c, scope->ctes.at[i]);
}

/* ---- references ---- */

static void check_recursive_reference(struct compiler *c, struct cte *cte, int32_t location) {
    if (!cte->is_recursive)
        compile_fail(
            c, node_location(cte->fields), "42P19",
            "recursive query \"%s\" does not have the form non-recursive-term UNION [ALL] recursive-term",
            cte->name);

    const char *problem = NULL;
    if (cte->is_referenced) problem = "more than once";
    if (c->outer_joins_open > cte->outer_joins_open) problem = "within an outer join";
    if (c->subqueries_open > cte->subqueries_open) problem = "within a subquery";
    if (cte->state == CTE_FIRST_TERM) problem = "within its non-recursive term";
    if (problem)
        compile_fail(c, location, "42P19", "recursive reference to query \"%s\" must not appear %s",
                     cte->name, problem);

    cte->is_referenced = true;
    c->scope->reads_itself = true;
}

/* Each reference has its own names for the columns. */
static struct query select_from_cte(struct compiler *c, const struct cte *cte) {
    struct query query = {
        .is_single = cte->query.is_single, .is_unsorted = true, .has_stream = cte->query.has_stream};
    struct text list = {0};
    for (int i = 0; i < cte->query.columns.n; i++) {
        struct field column = cte->query.columns.at[i];
        PUSH(c, query.columns, (struct field){column.name, query_add_output(c, &list, column.expr)});
    }
    for (int i = 0; i < cte->query.order.n; i++) {
        PUSH(c, query.order, cte->query.order.at[i]);
        query.order.at[i].expr = query_add_output(c, &list, query.order.at[i].expr);
    }
    if (!list.len) query_add_output(c, &list, expr_boolean(c, true));

    query.text = compile_format(c, "SELECT %s FROM w%d", list.s, cte->id);
    return query;
}

bool with_find(struct compiler *c, const char *name, int32_t location, struct query *out) {
    for (const struct scope *scope = c->scope; scope; scope = scope->parent) {
        for (int i = 0; i < scope->ctes.n; i++) {
            struct cte *cte = scope->ctes.at[i];
            compile_step(c);
            if (!same_name(cte->name, name)) continue;

            if (cte->state == CTE_WAITING) analyze_cte(c, cte);
            if (cte->state != CTE_DONE) check_recursive_reference(c, cte, location);
            if (cte->query.has_stream && cte->is_referenced)
                stream_refuse(c, location, "reading a stream twice");
            cte->is_referenced |= cte->query.has_stream;
            PUSH(c, c->cte_uses, cte);
            *out = select_from_cte(c, cte);
            return true;
        }
    }
    return false;
}
