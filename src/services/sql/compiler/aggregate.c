/* Aggregates and window functions. A row's template may have several calls of the engine's, written as
 * name{arguments}. Each becomes a node of its own, with the call's DISTINCT, ORDER BY, FILTER and OVER,
 * and what is around them is an ordinary expression over those nodes. */
#include <stdlib.h>

#include "base/assert.h"
#include "services/sql/compiler/mixed.h"

struct aggregate {
    const char *name;
    int32_t location;
    const struct jvalue *over;
    struct exprs direct;    /* the function's arguments */
    struct exprs compared;  /* the same for DISTINCT, which sees rows and not their JSON */
    struct exprs arguments; /* the arguments of each node: first the function's, then those of `suffix` */
    bool is_distinct;       /* by the engine's own DISTINCT */
    const char *order, *suffix;
};

/* Does its result show the order of its rows? */
static bool keeps_order(const char *name) { return strstr(name, "_agg") != NULL; }

static void check_form(struct compiler *c, const struct jvalue *call, const struct aggregate *a,
                       unsigned flags) {
    bool is_within = node_flag(call, "agg_within_group"), is_ordered_set = flags & SQL_ORDERED_SET;
    if (is_ordered_set && !is_within)
        compile_fail(c, a->location, "42809", "WITHIN GROUP is required for ordered-set aggregate %s",
                     a->name);
    if (is_within && !is_ordered_set)
        compile_fail(c, a->location, "42809",
                     "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", a->name);
    if ((flags & SQL_WINDOW) && !a->over)
        compile_fail(c, a->location, "42809", "window function %s requires an OVER clause", a->name);
    if (!a->over) return;

    if (is_ordered_set) compile_refuse(c, a->location, "OVER for an ordered-set aggregate");
    if (node_flag(call, "agg_distinct")) compile_refuse(c, a->location, "DISTINCT for a window function");
    if (jvalue_get(call, "agg_order"))
        compile_refuse(c, a->location, "ORDER BY within a window function's call");
    if ((flags & SQL_WINDOW) && jvalue_get(call, "agg_filter"))
        compile_refuse(c, a->location, "FILTER for a window function that is no aggregate");
}

static void check_arguments(struct compiler *c, const struct aggregate *a) {
    int level = -1;
    for (int i = 0; i < a->arguments.n; i++) {
        const struct expr *e = a->arguments.at[i];
        if (!a->over && (e->flags & HAS_AGGREGATE))
            compile_fail(c, expr_locate(e, HAS_AGGREGATE), "42803",
                         "aggregate function calls cannot be nested");
        if (e->flags & HAS_WINDOW)
            compile_fail(c, expr_locate(e, HAS_WINDOW), a->over ? "42P20" : "42803",
                         "%s function calls cannot contain window function calls",
                         a->over ? "window" : "aggregate");
        if (e->flags & HAS_SET)
            compile_fail(c, expr_locate(e, HAS_SET), "0A000",
                         "%s function calls cannot contain set-returning function calls",
                         a->over ? "window" : "aggregate");
        if (expr_level(e) > level) level = expr_level(e);
    }

    if (!a->over && level >= 0 && level < c->scope->level)
        compile_refuse(c, a->location, "this aggregate of only an outer query's columns");
    analyze_check_allowed(c, a->over ? HAS_WINDOW : HAS_AGGREGATE, a->location);
    if (!a->over && c->scope->reads_itself)
        compile_fail(c, a->location, "42P19",
                     "aggregate functions are not allowed in a recursive query's recursive term");
}

static struct sort_keys analyze_input_order(struct compiler *c, const struct jvalue *call,
                                            const struct aggregate *a) {
    const struct jvalue *list = jvalue_get(call, "agg_order");
    bool is_distinct = node_flag(call, "agg_distinct");
    struct sort_keys keys = {0};

    for (int i = 0; i < node_count(list); i++) {
        const struct jvalue *by = node_fields(node_at(list, i));
        struct expr *e = node_flag(call, "agg_within_group")
                             ? a->direct.at[a->direct.n - node_count(list) + i]
                             : coerce_unknown(c, analyze_expr(c, jvalue_get(by, "node")));
        if (is_distinct && expr_index(c, a->compared, e) < 0)
            compile_fail(c, e->location, "42P10",
                         "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list");
        PUSH(c, keys, order_key(c, by, e));
    }
    if (!keeps_order(a->name) || a->over) return keys;

    /* PostgreSQL finds distinct rows by sorting, and otherwise takes them as they come. People rely on
     * both. */
    const struct range *from = c->scope->from;
    for (int i = 0; is_distinct && i < a->direct.n; i++) PUSH(c, keys, (struct sort_key){a->compared.at[i]});
    for (int i = 0; !is_distinct && from && i < from->order.n; i++) PUSH(c, keys, from->order.at[i]);
    return keys;
}

/* The engine computes the arguments of all rows, and filters afterwards. */
static struct expr *guard_argument(struct compiler *c, struct expr *e, struct expr *filter) {
    if (!filter || !e->arguments.n || (filter->flags & HAS_VOLATILE) || expr_level(e) < 0) return e;
    return expr_make(c, EXPR_TEMPLATE, e->type, "CASE WHEN $2 THEN $1 END", EXPRS(c, e, filter));
}

/* The engine's DISTINCT sees neither sort keys nor the function's own arguments, if a template computes with
 * them. Where that matters, a filter lets only the first of equal rows pass: returns it, or NULL. */
static struct expr *analyze_distinct_input(struct compiler *c, struct aggregate *a, unsigned flags,
                                           struct expr *filter) {
    struct exprs keys = {0};
    bool has_sort_key = false;
    for (int i = 0; i < a->direct.n; i++) {
        order_check_equality(c, a->compared.at[i]);
        struct expr *key = expr_key(c, a->compared.at[i]);

        /* The engine knows which intervals are equal, and grouping sets have no other way. */
        bool can_do_without = c->scope->has_grouping_sets && a->compared.at[i]->type.oid == SQL_INTERVAL;
        has_sort_key |= key != a->compared.at[i] && !can_do_without;
        PUSH(c, keys, guard_argument(c, key, filter));
    }

    bool is_plain = name_is_among(a->name, " count sum avg min max ") && !(flags & SQL_NO_DISTINCT);
    a->is_distinct = !has_sort_key && (is_plain || (c->scope->has_grouping_sets && keeps_order(a->name)));
    if (a->is_distinct) return NULL;

    if (c->scope->has_grouping_sets)
        compile_refuse(c, a->location, "this DISTINCT aggregate with grouping sets");
    if (filter) PUSH(c, keys, filter);
    return expr_make(c, EXPR_FIRST_ROW, sql_type_of(SQL_BOOL), NULL, keys);
}

static struct aggregate begin_aggregate(struct compiler *c, const struct jvalue *call, struct exprs direct,
                                        unsigned flags) {
    struct aggregate a = {node_last_name(jvalue_get(call, "funcname")), node_location(call),
                          jvalue_get(call, "over"), direct, .suffix = ""};
    check_form(c, call, &a, flags);

    struct expr *filter = NULL;
    if (jvalue_get(call, "agg_filter")) {
        filter = analyze_in_clause(c, jvalue_get(call, "agg_filter"), (struct clause){"FILTER", 0});
        filter = coerce_argument(c, filter, SQL_BOOL, "FILTER");
    }
    for (int i = 0; i < direct.n; i++) {
        PUSH(c, a.arguments, guard_argument(c, direct.at[i], filter));
        PUSH(c, a.compared, direct.at[i]->row ? direct.at[i]->row : direct.at[i]);
    }

    struct sort_keys order = analyze_input_order(c, call, &a);
    for (int i = 0; i < order.n; i++)
        order.at[i].expr = guard_argument(c, expr_key(c, order.at[i].expr), filter);
    struct expr *first =
        node_flag(call, "agg_distinct") ? analyze_distinct_input(c, &a, flags, filter) : NULL;
    a.order = order_template(c, order, &a.arguments);

    if (filter || first) {
        const char *passes = filter ? expr_argument(c, &a.arguments, filter) : "true";
        if (first) passes = compile_format(c, "%s AND %s", passes, expr_argument(c, &a.arguments, first));
        a.suffix = compile_format(c, " FILTER (WHERE %s)", passes);
    }
    check_arguments(c, &a);

    if (a.over)
        a.suffix = compile_format(c, "%s %s", a.suffix, analyze_window(c, a.over, a.name, &a.arguments));
    c->scope->has_aggregates |= !a.over;
    return a;
}

/* ---- templates ---- */

static bool is_name_character(char ch) {
    return ch == '_' || (ch >= 'a' && ch <= 'z') || (ch >= '0' && ch <= '9');
}

/* The length of the name if a call begins here, and otherwise 0. */
static int measure_call(const char *at) {
    int len = 0;
    while (is_name_character(at[len])) len++;
    return at[len] == '{' ? len : 0;
}

/* *at: where the call begins; it is moved past the end. */
static struct expr *read_engine_call(struct compiler *c, const struct aggregate *a, const char **at) {
    const char *name = *at, *inner = name + measure_call(name) + 1, *end = inner;
    for (int depth = 1; depth; end++) {
        ASSERT(*end);
        depth += (*end == '{') - (*end == '}');
    }
    *at = end;

    const char *text =
        compile_format(c, "%.*s(%s%.*s%s)%s", measure_call(name), name, a->is_distinct ? "DISTINCT " : "",
                       (int)(end - 1 - inner), inner, a->order, a->suffix);
    struct expr *e =
        expr_make(c, a->over ? EXPR_WINDOW : EXPR_AGGREGATE, sql_type_of(SQL_UNKNOWN), text, a->arguments);
    e->location = a->location;
    return e;
}

/* Reads up to a ";" or the end. */
static struct expr *read_part(struct compiler *c, const struct aggregate *a, const char **at, uint32_t type) {
    struct text text = {0};
    struct exprs arguments = {0};

    for (bool is_quoted = false; **at && (is_quoted || **at != ';');) {
        if (**at == '\'') is_quoted = !is_quoted;

        if (!is_quoted && measure_call(*at)) {
            compile_append(c, &text, "%s", expr_argument(c, &arguments, read_engine_call(c, a, at)));
        } else if (!is_quoted && **at == '$') {
            char *end;
            long number = strtol(*at + 1, &end, 10);
            ASSERT(number >= 1 && number <= a->direct.n);
            compile_append(c, &text, "%s", expr_argument(c, &arguments, a->direct.at[number - 1]));
            *at = end;
        } else {
            compile_append(c, &text, "%c", *(*at)++);
        }
    }

    if (**at) ++*at;
    return expr_make(c, EXPR_FUNCTION, sql_type_of(type), text_string(text), arguments);
}

static struct expr *apply_template(struct compiler *c, const struct aggregate *a, const char *template,
                                   uint32_t type) {
    return read_part(c, a, &template, type);
}

struct expr *analyze_aggregate(struct compiler *c, const struct jvalue *call, struct resolved resolved) {
    const struct sql_function *function = resolved.function;
    struct aggregate a = begin_aggregate(c, call, resolved.arguments, function->flags);
    if (!function->finish[0]) return apply_template(c, &a, function->engine, resolved.result);

    struct exprs parts = {0};
    const char *at = function->engine;
    for (size_t i = 0; i < sizeof function->finish / sizeof *function->finish && function->finish[i]; i++) {
        uint32_t type = resolve_polymorphic(c, function->finish[i], resolved.element);
        if (type == SQL_ANY) type = a.direct.at[i]->type.oid | SQL_SET_OF;
        PUSH(c, parts, read_part(c, &a, &at, type));
    }
    return call_apply(c, function, sql_type_of(resolved.result), parts);
}

/* ---- aggregates that the compiler has itself ---- */

static struct expr *analyze_count(struct compiler *c, const struct jvalue *call, struct call_site site) {
    if (!site.arguments.n && !node_flag(call, "agg_star"))
        compile_fail(c, site.location, "42809",
                     "count(*) must be used to call a parameterless aggregate function");

    if (site.arguments.n) {
        struct expr *e = coerce_unknown(c, mixed_column(site.arguments.at[0])), *counted = e;
        if (node_flag(call, "agg_distinct")) {
            order_check_equality(c, e);
            counted = expr_key(c, e);
        } else if (e->kind == EXPR_ROW) {
            if (e->flags & (HAS_SET | HAS_AGGREGATE | HAS_WINDOW))
                compile_refuse(c, e->location, "counting this row");
            counted = expr_boolean(c, true);
        }
        if (e->presence)
            counted = TEMPLATE(c, counted->type.oid, "CASE WHEN $1 THEN $2 END", e->presence, counted);
        site.arguments = EXPRS(c, counted);
    }

    struct aggregate a = begin_aggregate(c, call, site.arguments, SQL_AGGREGATE);
    return apply_template(c, &a, site.arguments.n ? "count{$1}" : "count{*}", SQL_INT8);
}

/* The engine's string_agg takes only a constant. So each text follows its separator, and the first is cut
 * off. */
static struct expr *analyze_varying_separator(struct compiler *c, const struct jvalue *call,
                                              struct call_site site) {
    struct resolved resolved = resolve_call(c, site);
    if (resolved.result != SQL_TEXT)
        compile_refuse(c, site.location, "a separator of bytes that is no constant");

    struct aggregate a = begin_aggregate(c, call, resolved.arguments, SQL_AGGREGATE);
    return apply_template(c, &a,
                          "substr(string_agg{coalesce($2, '') || $1, ''}, "
                          "any_value{CASE WHEN $1 IS NOT NULL THEN length(coalesce($2, '')) END} + 1)",
                          SQL_TEXT);
}

struct expr *analyze_own_aggregate(struct compiler *c, const struct jvalue *call, struct call_site site) {
    if (same_name(site.name, "count") && site.arguments.n <= 1) return analyze_count(c, call, site);
    if (node_flag(call, "agg_within_group") &&
        name_is_among(site.name, " rank dense_rank percent_rank cume_dist "))
        compile_refuse(c, site.location, "a hypothetical-set aggregate");
    if (same_name(site.name, "string_agg") && site.arguments.n == 2 && expr_varies(site.arguments.at[1]))
        return analyze_varying_separator(c, call, site);
    if (site.arguments.n != 1) return NULL;
    struct expr *e = site.arguments.at[0];

    /* PostgreSQL takes the number from a partition's first row, and the engine from each row. */
    if (same_name(site.name, "ntile") && expr_level(e) == c->scope->level)
        compile_refuse(c, site.location, "a column as the argument of ntile");

    bool is_min = same_name(site.name, "min"), is_max = same_name(site.name, "max");
    if ((is_min || is_max) && e->kind != EXPR_ROW && sql_type_needs_sort_key(e->type.oid)) {
        if (e->type.oid == SQL_JSONB) resolve_fail(c, site, false);
        struct aggregate a = begin_aggregate(c, call, EXPRS(c, e, expr_key(c, e)), SQL_AGGREGATE);
        return apply_template(c, &a, is_min ? "arg_min{$1, $2}" : "arg_max{$1, $2}", e->type.oid);
    }

    /* Between rows, unlike between other values, PostgreSQL breaks the line. */
    if (same_name(site.name, "json_agg") && e->kind == EXPR_ROW) {
        struct aggregate a = begin_aggregate(c, call, EXPRS(c, row_as_json(c, e)), SQL_AGGREGATE);
        return apply_template(
            c, &a,
            "'[' || ltrim(string_agg{coalesce(', ' || chr(10) || ' ' || $1, ', null'), ''}, "
            "', ' || chr(10)) || ']'",
            SQL_JSON);
    }
    return NULL;
}

struct expr *analyze_outer_aggregate(struct compiler *c, const struct jvalue *call, struct call_site site,
                                     int references_n) {
    const struct expr *all = expr_make(c, EXPR_ROW, sql_type_of(SQL_RECORD), NULL, site.arguments);
    int level = expr_level(all);
    if (level < 0 || level == c->scope->level || (all->flags & HAS_SUBQUERY)) return NULL;
    if (jvalue_get(call, "over") || jvalue_get(call, "agg_filter") || jvalue_get(call, "agg_order"))
        return NULL;
    if (!resolve_is_aggregate(site.name)) return NULL;

    /* It is analyzed again where it belongs. The subquery then reads its value, and not its arguments. */
    struct scope *inner = c->scope;
    c->references.n = references_n;
    while (c->scope->level > level) c->scope = c->scope->parent;
    struct expr *aggregate = analyze_call(c, call);
    c->scope = inner;

    struct expr *column = expr_new_column(c, aggregate->type, level);
    column->variable->aggregate = aggregate;
    return scope_use(c, column, site.location);
}

struct expr *analyze_grouping(struct compiler *c, const struct jvalue *fields) {
    int32_t location = node_location(fields);
    struct exprs arguments = analyze_exprs(c, jvalue_get(fields, "args"));
    if (arguments.n > 31) compile_fail(c, location, "54023", "GROUPING must have fewer than 32 arguments");

    analyze_check_allowed(c, HAS_AGGREGATE, location);
    c->scope->has_aggregates = true;
    return expr_from(c, expr_make(c, EXPR_GROUPING, sql_type_of(SQL_INT4), NULL, arguments), location);
}
