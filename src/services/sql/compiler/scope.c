/* What the names in an expression mean, and which name an expression gives to its column. */
#include "services/sql/compiler/guess.h"
#include "services/sql/compiler/view.h"

struct scope *scope_open(struct compiler *c) {
    compile_enter(c);
    struct scope *scope = compile_alloc(c, sizeof *scope);
    *scope = (struct scope){c->scope, c->scope ? c->scope->level + 1 : 0, .clause = {"this place", 0}};
    c->scope = scope;
    return scope;
}

void scope_close(struct compiler *c) {
    c->scope = c->scope->parent;
    compile_leave(c);
}

bool scope_sees_outer_rows(const struct compiler *c) {
    for (const struct scope *outer = c->scope->parent; outer; outer = outer->parent)
        if (outer->visible.n) return true;
    return false;
}

struct expr *scope_use(struct compiler *c, const struct expr *column, int32_t location) {
    compile_step(c);
    struct exprs arguments = {0};
    for (int i = 0; i < column->arguments.n; i++)
        PUSH(c, arguments, scope_use(c, column->arguments.at[i], location));

    struct expr *use = expr_with_arguments(c, column, arguments);
    use->location = location;
    if (use->presence) use->presence = scope_use(c, use->presence, location);
    if (use->kind != EXPR_COLUMN) return use;

    if (use->variable->number == VIEW_GONE_COLUMN) view_fail_gone_column(c, use->variable->name);
    use->variable->is_used = true;
    if (use->variable->level < c->scope->level) PUSH(c, c->references, use);
    return use;
}

/* ---- looking up ---- */

static void check_permitted(struct compiler *c, const struct visible *visible, int32_t location) {
    if (!visible->is_forbidden) return;

    sql_fail_at(c->error, location, "42P10", "invalid reference to FROM-clause entry for table \"%s\"",
                visible->range->name ? visible->range->name : "unnamed_join");
    sql_add_detail(c->error, "The combining JOIN type must be INNER or LEFT for a LATERAL reference.");
    compile_abort(c);
}

/* found: what an earlier range has under this name. */
static const struct expr *find_in_range(struct compiler *c, const struct range *range, const char *name,
                                        const struct expr *found, int32_t location) {
    for (int i = 0; i < range->columns.n; i++) {
        compile_step(c);
        if (!same_name(range->columns.at[i].name, name)) continue;

        if (found) compile_fail(c, location, "42702", "column reference \"%s\" is ambiguous", name);
        found = range->columns.at[i].expr;
    }
    return found;
}

static struct expr *find_in_scope(struct compiler *c, const struct scope *scope, const char *name,
                                  int32_t location) {
    const struct expr *found = NULL;
    for (int i = 0; i < scope->visible.n; i++) {
        const struct visible *visible = &scope->visible.at[i];
        if (!visible->by_columns) continue;

        const struct expr *earlier = found;
        found = find_in_range(c, visible->range, name, found, location);
        if (found != earlier) check_permitted(c, visible, location);
    }
    return found ? scope_use(c, found, location) : NULL;
}

struct expr *scope_find_column(struct compiler *c, const char *name, int32_t location) {
    return find_in_scope(c, c->scope, name, location);
}

/* schema: "" if none is named. NULL: there is no such range. */
static const struct range *find_range(struct compiler *c, const char *schema, const char *name,
                                      int32_t location) {
    for (const struct scope *scope = c->scope; scope; scope = scope->parent) {
        const struct range *found = NULL;
        for (int i = 0; i < scope->visible.n; i++) {
            const struct visible *visible = &scope->visible.at[i];
            if (!visible->by_name || !same_name(visible->range->name, name)) continue;
            if (*schema && !same_name(visible->range->schema, schema)) continue;

            if (found) compile_fail(c, location, "42P09", "table reference \"%s\" is ambiguous", name);
            check_permitted(c, visible, location);
            found = visible->range;
        }
        if (found) return found;
    }
    return NULL;
}

/* table: NULL for any. NULL: no column's name is like that. */
static const struct field *find_like(const struct scope *scope, const char *table, const char *name,
                                     bool (*is_like)(const char *, const char *)) {
    for (int i = 0; i < scope->visible.n; i++) {
        const struct range *range = scope->visible.at[i].range;
        if (table && !same_name(range->name, table)) continue;

        for (int k = 0; k < range->columns.n; k++)
            if (range->columns.at[k].name && is_like(name, range->columns.at[k].name))
                return &range->columns.at[k];
    }
    return NULL;
}

static _Noreturn void fail_missing_range(struct compiler *c, const char *name, int32_t location) {
    for (const struct scope *scope = c->scope; scope; scope = scope->parent) {
        for (int i = 0; i < scope->ranges.n; i++) {
            const struct range *range = scope->ranges.at[i];
            if (!same_name(range->name, name) && !same_name(range->hidden_name, name)) continue;

            sql_fail_at(c->error, location, "42P01",
                        "invalid reference to FROM-clause entry for table \"%s\"", name);
            if (same_name(range->name, name))
                sql_add_hint(c->error, "It cannot be referenced from this part of the query.");
            else
                sql_add_hint(c->error, "Perhaps you meant to reference the table alias \"%s\".", range->name);
            compile_abort(c);
        }
    }

    sql_fail_at(c->error, location, "42P01", "missing FROM-clause entry for table \"%s\"", name);
    const struct field *column = find_like(c->scope, NULL, name, same_name);
    if (column && column->expr->type.oid == SQL_JSONB)
        sql_add_hint(c->error, "The column is jsonb: write %s ->> 'name' for one of its members.", name);
    compile_abort(c);
}

/* The range that a ColumnRef of several names has before its last one. */
static const struct range *find_qualifier(struct compiler *c, const struct jvalue *names, int32_t location) {
    int n = node_count(names);
    if (n > 4) compile_fail(c, location, "42601", "improper qualified name (too many dotted names)");
    if (n == 4) compile_check_database(c, location, node_name_at(names, 0));

    const struct range *range =
        find_range(c, node_name_at(names, n - 3), node_name_at(names, n - 2), location);
    if (!range) fail_missing_range(c, node_name_at(names, n - 2), location);
    return range;
}

/* For what stands for all columns of a range. */
static void check_columns_known(struct compiler *c, const struct range *range) {
    if (range->left) check_columns_known(c, range->left);
    if (range->right) check_columns_known(c, range->right);
    if (!range->relation || !range->relation->columns_error) return;

    *c->error = *range->relation->columns_error;
    compile_abort(c);
}

static struct expr *use_whole_row(struct compiler *c, const struct range *range, int32_t location) {
    check_columns_known(c, range);
    if (range->is_scalar) return scope_use(c, range->columns.at[0].expr, location);

    struct expr *row = expr_row(c, range->columns);
    row->presence = range->presence;
    return scope_use(c, row, location);
}

/* The fields of records often have capitals, which SQL keeps only in quotes. */
static bool differs_in_case_or_underscores(const char *a, const char *b) {
    for (;; a++, b++) {
        a += strspn(a, "_");
        b += strspn(b, "_");
        if (!*a || !*b || (*a | 0x20) != (*b | 0x20)) return !*a && !*b;
    }
}

/* Is one letter wrong, missing or too many, or swapped with the next? */
static bool is_mistyped(const char *typed, const char *name) {
    while (*typed && *typed == *name) typed++, name++;
    if (*typed && same_name(typed + 1, name)) return true;
    if (*name && same_name(typed, name + 1)) return true;
    if (!*typed || !*name) return false;

    bool is_swapped = typed[0] == name[1] && typed[1] == name[0] && same_name(typed + 2, name + 2);
    return is_swapped || same_name(typed + 1, name + 1);
}

static _Noreturn void fail_missing_column(struct compiler *c, const char *table, const char *name,
                                          int32_t location) {
    if (table)
        sql_fail_at(c->error, location, "42703", "column %s.%s does not exist", table, name);
    else
        sql_fail_at(c->error, location, "42703", "column \"%s\" does not exist", name);

    const struct field *meant = find_like(c->scope, table, name, differs_in_case_or_underscores);
    if (!meant && strlen(name) > 2) meant = find_like(c->scope, table, name, is_mistyped);
    if (meant && !same_name(meant->name, name))
        sql_add_hint(c->error, "Perhaps you meant the column \"%s\"%s.", meant->name,
                     strpbrk(meant->name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") ? ", with the quotes" : "");
    compile_abort(c);
}

struct expr *analyze_column(struct compiler *c, const struct jvalue *fields) {
    const struct jvalue *names = jvalue_get(fields, "fields");
    const char *name = node_last_name(names);
    int32_t location = node_location(fields);

    if (node_count(names) > 1) {
        const struct range *range = find_qualifier(c, names, location);
        if (node_ends_with_star(names)) return use_whole_row(c, range, location);

        const struct expr *column = find_in_range(c, range, name, NULL, location);
        if (!column && same_name(name, "tableoid") && range->relation && range->presence) /* psql asks so */
            return TEMPLATE(c, SQL_OID, "CASE WHEN $1 THEN $2 END", scope_use(c, range->presence, location),
                            expr_integer(c, SQL_OID, range->relation->oid));
        if (!column) fail_missing_column(c, range->name, name, location);
        return scope_use(c, column, location);
    }

    for (const struct scope *scope = c->scope; scope; scope = scope->parent) {
        struct expr *column = find_in_scope(c, scope, name, location);
        if (!column) continue;

        guess_note_outer_column(c, scope, name);
        return column;
    }
    const struct range *range = find_range(c, "", name, location);
    if (!range) fail_missing_column(c, NULL, name, location);
    return use_whole_row(c, range, location);
}

/* ---- stars ---- */

static void expand_range(struct compiler *c, const struct range *range, int32_t location,
                         struct fields *out) {
    check_columns_known(c, range);
    for (int i = 0; i < range->columns.n; i++) {
        struct field column = range->columns.at[i];
        if (!view_star_omits(c, column.expr))
            PUSH(c, *out, (struct field){column.name, scope_use(c, column.expr, location)});
    }
}

static void expand_row(struct compiler *c, const struct jvalue *indirection, struct fields *out) {
    const struct jvalue *steps = jvalue_get(indirection, "indirection");
    struct expr *row = analyze_expr(c, jvalue_get(indirection, "arg"));
    for (int i = 0; i < node_count(steps) - 1; i++) row = row_field(c, row, node_name_at(steps, i));

    if (row->type.oid != SQL_RECORD)
        compile_fail(c, -1, "42809", "type %s is not composite", sql_type_label(row->type.oid));
    if (row->kind != EXPR_ROW) compile_refuse(c, row->location, "a field of a computed row");
    for (int i = 0; i < row->arguments.n; i++)
        PUSH(c, *out, (struct field){row->names.at[i], row->arguments.at[i]});
}

bool scope_expand_star(struct compiler *c, const struct jvalue *node, struct fields *out) {
    const struct jvalue *indirection = jvalue_get(node, "A_Indirection");
    if (node_ends_with_star(jvalue_get(indirection, "indirection"))) {
        expand_row(c, indirection, out);
        return true;
    }

    const struct jvalue *names = jvalue_get(jvalue_get(node, "ColumnRef"), "fields");
    int32_t location = node_location(node_fields(node));
    if (!node_ends_with_star(names)) return false;
    if (node_count(names) > 1) {
        expand_range(c, find_qualifier(c, names, location), location, out);
        return true;
    }

    struct namespace visible = c->scope->visible;
    if (!visible.n) compile_fail(c, location, "42601", "SELECT * with no tables specified is not valid");
    for (int i = 0; i < visible.n; i++)
        if (visible.at[i].by_columns) expand_range(c, visible.at[i].range, location, out);
    return true;
}

/* ---- the names of result columns ---- */

static const char *name_subquery(struct compiler *c, const struct jvalue *link) {
    if (node_text_is(link, "subLinkType", "EXISTS_SUBLINK")) return "exists";
    if (node_text_is(link, "subLinkType", "ARRAY_SUBLINK")) return "array";
    if (!node_text_is(link, "subLinkType", "EXPR_SUBLINK")) return NULL;

    for (int i = c->subquery_names.n - 1; i >= 0; i--)
        if (c->subquery_names.at[i].link == link) return c->subquery_names.at[i].name;
    return NULL;
}

/* "SVFOP_LOCALTIME_N" gives "localtime". */
static const char *name_keyword_value(struct compiler *c, const char *operation) {
    struct text name = {0};
    for (const char *at = operation + strlen("SVFOP_"); *at && !same_name(at, "_N"); at++)
        compile_append(c, &name, "%c", *at == '_' ? *at : *at | 0x20);
    return name.s;
}

/* NULL: there is none. */
static const char *find_last_string(const struct jvalue *list) {
    for (int i = node_count(list) - 1; i >= 0; i--)
        if (*node_name_at(list, i)) return node_name_at(list, i);
    return NULL;
}

/* A name that wins over those of the casts and CASEs around it. NULL: it has none. */
static const char *find_strong_name(struct compiler *c, const struct jvalue *node) {
    const char *kind = node_kind(node);
    const struct jvalue *fields = node_fields(node);

    if (same_name(kind, "ColumnRef")) return find_last_string(jvalue_get(fields, "fields"));
    if (same_name(kind, "FuncCall")) return node_last_name(jvalue_get(fields, "funcname"));
    if (same_name(kind, "SubLink")) return name_subquery(c, fields);
    if (same_name(kind, "SQLValueFunction")) return name_keyword_value(c, node_text(fields, "op"));
    if (same_name(kind, "A_Expr")) return node_text_is(fields, "kind", "AEXPR_NULLIF") ? "nullif" : NULL;
    if (same_name(kind, "MinMaxExpr")) return node_text_is(fields, "op", "IS_LEAST") ? "least" : "greatest";
    if (same_name(kind, "CoalesceExpr")) return "coalesce";
    if (same_name(kind, "GroupingFunc")) return "grouping";
    if (same_name(kind, "A_ArrayExpr")) return "array";
    if (same_name(kind, "RowExpr")) return "row";
    if (same_name(kind, "CaseExpr")) return find_strong_name(c, jvalue_get(fields, "defresult"));
    if (!name_is_among(kind, " A_Indirection TypeCast CollateClause ")) return NULL;

    const char *field = find_last_string(jvalue_get(fields, "indirection"));
    return field ? field : find_strong_name(c, jvalue_get(fields, "arg"));
}

const char *scope_name_column(struct compiler *c, const struct jvalue *node) {
    const char *name = find_strong_name(c, node), *kind = node_kind(node);
    const struct jvalue *fields = node_fields(node);
    if (name) return name;

    if (same_name(kind, "TypeCast"))
        return node_last_name(jvalue_get(jvalue_get(fields, "typeName"), "names"));
    if (name_is_among(kind, " A_Indirection CollateClause "))
        return scope_name_column(c, jvalue_get(fields, "arg"));
    return same_name(kind, "CaseExpr") ? "case" : "?column?";
}
