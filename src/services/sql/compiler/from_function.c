/* Functions in FROM. They become a query over one row, whose sets are expanded side by side. */
#include <inttypes.h>

#include "services/sql/compiler/guess.h"

static const struct clause in_from = {"functions in FROM", HAS_SET};

/* ---- json_to_record and its siblings ---- */

static bool is_record_function(const char *name) {
    return name_is_among(name, " json_to_record jsonb_to_record json_to_recordset jsonb_to_recordset ");
}

static struct expr *check_object(struct compiler *c, struct expr *json) {
    struct expr *kind =
        call_function(c, json->type.oid == SQL_JSON ? "json_typeof" : "jsonb_typeof", EXPRS(c, json), -1);
    return TEMPLATE(c, json->type.oid,
                    "CASE WHEN $2 <> 'object' THEN error('22023: a record can only be made of a JSON "
                    "object') ELSE $1 END",
                    json, kind);
}

/* The items of a JSON array, as text[]. */
static struct expr *read_items(struct compiler *c, struct expr *json) {
    const char *prefix = json->type.oid == SQL_JSON ? "json" : "jsonb";
    struct expr *items = call_function(c, compile_format(c, "%s_array_elements", prefix), EXPRS(c, json), -1);
    struct expr *texts =
        call_function(c, compile_format(c, "%s_array_elements_text", prefix), EXPRS(c, json), -1);

    return expr_make(c, EXPR_FUNCTION, sql_type_of(SQL_TEXT_ARRAY),
                     "CASE WHEN len(list_filter($1, lambda item: item LIKE '[%')) > 0 THEN "
                     "error('0A000: arrays of more than one dimension are not supported') ELSE $2 END",
                     EXPRS(c, items->arguments.at[0], texts->arguments.at[0]));
}

static bool is_json(uint32_t type) { return type == SQL_JSON || type == SQL_JSONB; }

static struct expr *read_member(struct compiler *c, struct expr *object, const char *name,
                                struct sql_type type) {
    if (is_json(type_element(type.oid))) compile_refuse(c, -1, "an array of JSON as a column of a record");

    struct exprs arguments = EXPRS(c, object, expr_string(c, SQL_TEXT, name));
    struct expr *member = call_operator(c, "->>", arguments, -1);
    if (is_json(type.oid) || type_element(type.oid))
        member = TEMPLATE(c, object->type.oid, "CASE WHEN $1 IS NOT NULL THEN $2 END", member,
                          call_operator(c, "->", arguments, -1));
    if (type_element(type.oid)) member = read_items(c, member);

    member = coerce_explicitly(c, member, sql_type_of(type.oid), -1);
    return coerce_try(c, member, type, SQL_CAST_ASSIGNMENT);
}

static struct expr *analyze_record_function(struct compiler *c, const struct jvalue *call,
                                            const struct jvalue *definitions) {
    const char *name = node_last_name(jvalue_get(call, "funcname"));
    struct call_site site = {name, analyze_exprs(c, jvalue_get(call, "args")), node_location(call)};
    uint32_t type = name[4] == 'b' ? SQL_JSONB : SQL_JSON;
    if (site.arguments.n != 1 || !type_coerces(site.arguments.at[0]->type.oid, type))
        resolve_fail(c, site, false);
    call_check_plain(c, call);
    if (!node_count(definitions))
        compile_fail(c, site.location, "42601",
                     "a column definition list is required for functions returning \"record\"");

    struct expr *object = coerce_implicitly(c, site.arguments.at[0], type);
    if (strstr(name, "set"))
        object = call_function(c, type == SQL_JSON ? "json_array_elements" : "jsonb_array_elements",
                               EXPRS(c, object), site.location);
    object = check_object(c, object);

    struct fields fields = {0};
    for (int i = 0; i < node_count(definitions); i++) {
        const struct jvalue *definition = node_fields(node_at(definitions, i));
        const char *column = node_text(definition, "colname");
        PUSH(c, fields,
             (struct field){column, read_member(c, object, column,
                                                analyze_type_name(c, jvalue_get(definition, "typeName")))});
    }
    return expr_row(c, fields);
}

/* ---- the functions' columns ---- */

static void check_not_nested(struct compiler *c, const struct expr *e) {
    const struct expr *set = e->kind == EXPR_ROW && e->arguments.n ? e->arguments.at[0] : e;
    for (int i = 0; i < set->arguments.n; i++)
        if (set->arguments.at[i]->flags & HAS_SET)
            compile_fail(c, expr_locate(set->arguments.at[i], HAS_SET), "0A000",
                         "set-returning functions must appear at top level of FROM");
}

/* Returns whether it gives one value, and no row. */
static bool add_function(struct compiler *c, const struct jvalue *node, const struct jvalue *definitions,
                         const char *alias, struct fields *columns) {
    const struct jvalue *call = jvalue_get(node, "FuncCall"), *arguments = jvalue_get(call, "args");
    const char *name = node_last_name(jvalue_get(call, "funcname"));

    if (same_name(name, "unnest") && node_count(arguments) > 1 && !node_count(definitions)) {
        call_check_plain(c, call);
        for (int i = 0; i < node_count(arguments); i++) {
            struct call_site site = {name, EXPRS(c, analyze_expr(c, node_at(arguments, i))),
                                     node_location(call)};
            if (!type_element(site.arguments.at[0]->type.oid)) resolve_fail(c, site, false);
            PUSH(c, *columns, (struct field){name, call_unnest(c, site.arguments.at[0], site.location)});
            check_not_nested(c, columns->at[columns->n - 1].expr);
        }
        return false;
    }

    struct expr *e =
        is_record_function(name) ? analyze_record_function(c, call, definitions) : analyze_expr(c, node);
    if (!is_record_function(name)) {
        check_not_nested(c, e);
        if (node_count(definitions))
            compile_fail(c, node_location(node_fields(node_at(definitions, 0))), "42601",
                         "a column definition list is only allowed for functions returning \"record\"");
    }

    if (e->kind == EXPR_ROW) {
        for (int i = 0; i < e->arguments.n; i++)
            PUSH(c, *columns, (struct field){e->names.at[i], e->arguments.at[i]});
        return false;
    }
    if (e->names.n) alias = e->names.at[0];
    PUSH(c, *columns, (struct field){alias ? alias : scope_name_column(c, node), coerce_unknown(c, e)});
    return true;
}

/* ---- the query ---- */

/* The engine's own series needs no memory, however long it is. false: this is no series of constant
 * integers. */
static bool select_series(struct compiler *c, struct field column, struct query *query) {
    const struct expr *call = column.expr->kind == EXPR_SET ? column.expr->arguments.at[0] : NULL;
    if (!call || !call->function || !same_name(call->function->name, "generate_series")) return false;
    if (!type_is_integer(column.expr->type.oid)) return false;

    int64_t bounds[3] = {0, 0, 1};
    for (int i = 0; i < call->arguments.n && i < 3; i++) {
        if (!expr_is_value(call->arguments.at[i])) return false;
        bounds[i] = call->arguments.at[i]->value.integer;
    }
    if (!bounds[2]) return false;

    struct expr *value = expr_new_column(c, column.expr->type, c->scope->level);
    lineage_pass_on(c, value, column.expr);
    query->text =
        compile_format(c,
                       "SELECT CAST(generate_series AS %s) AS x%d FROM generate_series(%" PRId64 ", %" PRId64
                       ", %" PRId64 ")",
                       print_type(c, value->type.oid), value->variable->id, bounds[0], bounds[1], bounds[2]);
    PUSH(c, query->columns, (struct field){column.name, value});
    PUSH(c, query->order, (struct sort_key){value, .is_descending = bounds[2] < 0});
    return true;
}

static struct query select_columns(struct compiler *c, struct fields columns, bool has_ordinality) {
    struct query query = {.is_single = true};
    struct exprs exprs = {0};
    for (int i = 0; i < columns.n; i++) query.is_single &= !(columns.at[i].expr->flags & HAS_SET);
    for (int i = 0; i < columns.n; i++) {
        struct expr *e = columns.at[i].expr;
        if (!query.is_single && !(e->flags & HAS_SET))
            e = expr_make(c, EXPR_SET, e->type, NULL, EXPRS(c, TEMPLATE(c, e->type.oid, "[$1]", e)));
        PUSH(c, exprs, e);
    }

    /* The columns on the left of the function are outer ones to this query. */
    struct layer layer = {compile_format(c, "(SELECT true AS x%d)", ++c->last_id), c->scope->level + 1};
    struct sort_keys numbers = {0};
    layer_expand_sets(c, &layer, exprs, &numbers);

    struct text list = {0};
    for (int i = 0; i < exprs.n; i++)
        PUSH(c, query.columns, (struct field){columns.at[i].name, query_add_output(c, &list, exprs.at[i])});
    struct expr *number =
        query_add_output(c, &list, numbers.n ? numbers.at[0].expr : expr_integer(c, SQL_INT8, 1));
    if (has_ordinality) PUSH(c, query.columns, (struct field){"ordinality", number});
    if (numbers.n) PUSH(c, query.order, (struct sort_key){number});

    query.text = compile_format(c, "SELECT %s FROM %s", list.s, layer.from);
    return query;
}

struct range *analyze_from_function(struct compiler *c, const struct jvalue *fields) {
    const struct jvalue *list = jvalue_get(fields, "functions"), *alias = jvalue_get(fields, "alias");
    bool has_ordinality = node_flag(fields, "ordinality"), is_alone = node_count(list) == 1,
         is_scalar = false;
    struct clause outer = c->scope->clause;
    struct fields columns = {0};

    c->scope->clause = in_from;
    for (int i = 0; i < node_count(list); i++) {
        const struct jvalue *pair = node_items(node_at(list, i)), *definitions = node_items(node_at(pair, 1));
        if (!definitions) definitions = jvalue_get(fields, "coldeflist");
        is_scalar = add_function(c, node_at(pair, 0), definitions,
                                 is_alone ? node_text(alias, "aliasname") : NULL, &columns);
    }
    c->scope->clause = outer;

    struct query query = {0};
    if (has_ordinality || columns.n != 1 || !select_series(c, columns.at[0], &query))
        query = select_columns(c, columns, has_ordinality);

    struct range *range =
        range_of_query(c, query, scope_name_column(c, node_at(node_items(node_at(list, 0)), 0)));
    range->is_scalar = is_scalar && is_alone && !has_ordinality;
    range_apply_alias(c, range, alias);
    return range;
}
