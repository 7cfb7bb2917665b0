/* Calls of functions and operators, other than comparisons and aggregates. */
#include "services/sql/compiler/guess.h"

struct expr *call_apply(struct compiler *c, const struct sql_function *function, struct sql_type result,
                        struct exprs arguments) {
    bool is_engine = function->engine && !function->finish[0];
    struct expr e = {is_engine ? EXPR_FUNCTION : EXPR_CALL, result, -1, .function = function};
    if (is_engine) e.text = function->engine;
    if (function->flags & SQL_VOLATILE) c->volatile_calls++;
    return expr_with_arguments(c, &e, arguments);
}

struct expr *call_unnest(struct compiler *c, struct expr *array, int32_t location) {
    analyze_check_allowed(c, HAS_SET, location);

    struct sql_type element = {type_element(array->type.oid), -1};
    return expr_from(c, expr_make(c, EXPR_SET, element, NULL, EXPRS(c, array)), location);
}

static struct expr *apply_column(struct compiler *c, struct resolved resolved, uint32_t type, int column,
                                 int32_t location) {
    bool is_set = resolved.function->flags & SQL_RETURNS_SET;
    if (is_set) type |= SQL_SET_OF;

    struct expr *e = call_apply(c, resolved.function, sql_type_of(type), resolved.arguments);
    e->number = column;
    return is_set ? call_unnest(c, e, location) : expr_from(c, e, location);
}

/* A function with several columns is called once for each. */
static struct expr *apply_resolved(struct compiler *c, struct resolved resolved, int32_t location) {
    const struct sql_function *function = resolved.function;
    if (!function->columns) return apply_column(c, resolved, resolved.result, 0, location);

    struct fields fields = {0};
    for (int i = 0; function->columns[i].name; i++) {
        uint32_t type = resolve_polymorphic(c, function->columns[i].type, resolved.element);
        PUSH(c, fields,
             (struct field){function->columns[i].name, apply_column(c, resolved, type, i, location)});
    }

    struct expr *row = expr_row(c, fields);
    if (fields.n != 1) return row;
    struct expr *only = expr_copy(c, fields.at[0].expr);
    only->names = row->names;
    return only;
}

/* Texts sort by their bytes in every collation that we take, but in "C" only ASCII has a case. */
static void check_collation(struct compiler *c, struct call_site site) {
    for (int i = 0; i < site.arguments.n; i++)
        if ((site.arguments.at[i]->flags & HAS_COLLATION_C) &&
            name_is_among(site.name, " lower upper initcap ~~* !~~* ~* !~* "))
            compile_refuse(c, site.location, "changing or ignoring case in the collation \"C\"");
}

struct expr *call_function(struct compiler *c, const char *name, struct exprs arguments, int32_t location) {
    return apply_resolved(c, resolve_call(c, (struct call_site){name, arguments, location}), location);
}

struct expr *call_operator(struct compiler *c, const char *name, struct exprs arguments, int32_t location) {
    if (arguments.n == 2 && compare_is_operator(name))
        return compare_exprs(c, name, arguments.at[0], arguments.at[1], location);

    struct call_site site = {name, arguments, location, .is_operator = true};
    check_collation(c, site);
    struct expr *e = apply_resolved(c, resolve_call(c, site), location);
    if (same_name(name, "/")) guess_note_division(c, e);
    return e;
}

/* ---- arguments ---- */

static const struct {
    const char *function, *names[SQL_SIGNATURE_MAX];
} argument_names[] = {
    {"make_interval", {"years", "months", "weeks", "days", "hours", "mins", "secs"}},
    {"make_date", {"year", "month", "day"}},
    {"make_time", {"hour", "min", "sec"}},
    {"make_timestamp", {"year", "month", "mday", "hour", "min", "sec"}},
    {"make_timestamptz", {"year", "month", "mday", "hour", "min", "sec", "timezone"}},
    {"jsonb_set", {"jsonb_in", "path", "replacement", "create_if_missing"}},
    {"jsonb_insert", {"jsonb_in", "path", "replacement", "insert_after"}},
};

/* -1: it has no such argument. */
static int find_argument(struct compiler *c, struct call_site site, const char *name) {
    for (size_t f = 0; f < sizeof argument_names / sizeof *argument_names; f++) {
        if (!same_name(argument_names[f].function, site.name)) continue;

        for (int i = 0; i < SQL_SIGNATURE_MAX; i++)
            if (same_name(argument_names[f].names[i], name)) return i;
        return -1;
    }
    compile_refuse(c, site.location, compile_format(c, "naming the arguments of %s", site.name));
}

static struct exprs place_named_arguments(struct compiler *c, struct call_site site,
                                          const struct jvalue *list) {
    struct expr *placed[SQL_SIGNATURE_MAX] = {0};
    bool has_defaults = same_name(site.name, "make_interval"), is_named = false;
    int n = has_defaults ? SQL_SIGNATURE_MAX : site.arguments.n;

    for (int i = 0; i < site.arguments.n; i++) {
        const struct jvalue *named = jvalue_get(node_at(list, i), "NamedArgExpr");
        if (is_named && !named)
            compile_fail(c, site.arguments.at[i]->location, "42601",
                         "positional argument cannot follow named argument");
        is_named = named != NULL;

        int place = named ? find_argument(c, site, node_text(named, "name")) : i;
        if (place < 0 || place >= n || n > SQL_SIGNATURE_MAX || placed[place]) resolve_fail(c, site, false);
        /* cppcheck-suppress negativeIndex ; resolve_fail does not return */
        placed[place] = site.arguments.at[i];
    }

    struct exprs arguments = {0};
    for (int i = 0; i < n; i++) PUSH(c, arguments, placed[i] ? placed[i] : expr_integer(c, SQL_INT4, 0));
    return arguments;
}

static struct exprs analyze_arguments(struct compiler *c, const struct jvalue *call, struct call_site site) {
    const struct jvalue *list = jvalue_get(call, "args");
    bool has_names = false;

    for (int i = 0; i < node_count(list); i++) {
        const struct jvalue *node = node_at(list, i), *named = jvalue_get(node, "NamedArgExpr");
        has_names |= named != NULL;
        if (strstr(site.name, "json")) c->json_argument = node_fields(node);
        if (!node_flag(call, "func_variadic") || i < node_count(list) - 1) {
            PUSH(c, site.arguments, analyze_expr(c, named ? jvalue_get(named, "arg") : node));
            continue;
        }

        if (!jvalue_get(node, "A_ArrayExpr")) compile_refuse(c, site.location, "VARIADIC without ARRAY[...]");
        struct exprs items = analyze_exprs(c, jvalue_get(node_fields(node), "elements"));
        coerce_to_common(c, items, "ARRAY");
        for (int k = 0; k < items.n; k++) PUSH(c, site.arguments, items.at[k]);
    }

    const struct jvalue *ordered = node_flag(call, "agg_within_group") ? jvalue_get(call, "agg_order") : NULL;
    for (int i = 0; i < node_count(ordered); i++)
        PUSH(c, site.arguments, analyze_expr(c, jvalue_get(node_fields(node_at(ordered, i)), "node")));

    bool needs_places = has_names || same_name(site.name, "make_interval");
    return needs_places ? place_named_arguments(c, site, list) : site.arguments;
}

/* ---- functions that the compiler has itself ---- */

static struct expr *unnest_argument(struct compiler *c, struct call_site site) {
    struct expr *array = site.arguments.at[0];
    if (!type_element(array->type.oid)) resolve_fail(c, site, array->type.oid == SQL_UNKNOWN);
    return call_unnest(c, array, site.location);
}

/* NULL: it is none of them. */
static struct expr *analyze_own_function(struct compiler *c, struct call_site site) {
    if (site.arguments.n != 1) return NULL;
    struct expr *argument = site.arguments.at[0];

    if (same_name(site.name, "unnest")) return unnest_argument(c, site);
    if (same_name(site.name, "_pg_expandarray")) {
        struct fields fields = {0};
        struct expr *numbers =
            TEMPLATE(c, SQL_INT4_ARRAY, "CAST(range(1, len($1) + 1) AS INTEGER[])", argument);
        PUSH(c, fields, (struct field){"x", unnest_argument(c, site)});
        PUSH(c, fields, (struct field){"n", call_unnest(c, numbers, site.location)});
        return expr_row(c, fields);
    }
    if (same_name(site.name, "pg_typeof")) return expr_integer(c, SQL_REGTYPE, argument->type.oid);

    if (argument->type.oid != SQL_RECORD) return NULL;
    if (name_is_among(site.name, " row_to_json to_json ")) return row_as_json(c, argument);
    if (same_name(site.name, "to_jsonb"))
        return coerce_explicitly(c, row_as_json(c, argument), sql_type_of(SQL_JSONB), site.location);
    return NULL;
}

/* A call such as int4(x) or date(x). NULL: it is none. */
static struct expr *analyze_as_cast(struct compiler *c, struct call_site site) {
    const struct sql_type_info *type = sql_type_by_name(kstr_of(site.name));
    if (!type || site.arguments.n != 1 || type->category == 'P') return NULL;
    return coerce_try(c, site.arguments.at[0], sql_type_of(type->oid), SQL_CAST_EXPLICIT);
}

void call_check_plain(struct compiler *c, const struct jvalue *call) {
    static const struct {
        const char *field, *syntax;
    } parts[] = {
        {"agg_star", "*"},         {"agg_distinct", "DISTINCT"}, {"agg_within_group", "WITHIN GROUP"},
        {"agg_order", "ORDER BY"}, {"agg_filter", "FILTER"},     {"over", "OVER"}};

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if (jvalue_get(call, parts[i].field))
            compile_fail(c, node_location(call), "42809", "%s specified, but %s is not an aggregate function",
                         parts[i].syntax, node_last_name(jvalue_get(call, "funcname")));
}

static void check_schema(struct compiler *c, const struct jvalue *names, struct call_site site) {
    const char *schema = node_name_at(names, node_count(names) - 2);
    if (!*schema || name_is_among(schema, " pg_catalog information_schema ottla ")) return;

    if (name_is_among(schema, " public latest ")) resolve_fail(c, site, false);
    compile_fail(c, site.location, "3F000", "schema \"%s\" does not exist", schema);
}

struct expr *analyze_call(struct compiler *c, const struct jvalue *call) {
    const struct jvalue *names = jvalue_get(call, "funcname");
    struct call_site site = {node_last_name(names), .location = node_location(call)};
    int references_n = c->references.n;
    bool takes_json =
        strstr(site.name, "json") || (call == c->json_argument && same_name(site.name, "array_agg"));
    site.arguments = analyze_arguments(c, call, site);
    check_schema(c, names, site);
    check_collation(c, site);

    struct expr *e = analyze_outer_aggregate(c, call, site, references_n);
    if (!e) e = analyze_own_aggregate(c, call, site);
    if (e) return e;

    e = analyze_own_function(c, site);
    if (!e) {
        for (int i = 0; i < site.arguments.n; i++)
            if (site.arguments.at[i]->type.oid == SQL_RECORD && takes_json)
                site.arguments.at[i] = row_as_json(c, site.arguments.at[i]);

        struct resolved resolved;
        bool is_literal = site.arguments.n == 1 && site.arguments.at[0]->type.oid == SQL_UNKNOWN;
        if (is_literal) e = analyze_as_cast(c, site);
        if (!e && resolve_try(c, site, &resolved)) {
            if (resolved.function->flags & (SQL_AGGREGATE | SQL_WINDOW | SQL_ORDERED_SET))
                return analyze_aggregate(c, call, resolved);
            e = apply_resolved(c, resolved, site.location);
        }
    }
    if (!e) e = analyze_as_cast(c, site);
    if (!e) resolve_fail(c, site, false);

    call_check_plain(c, call);
    return expr_from(c, e, site.location);
}
