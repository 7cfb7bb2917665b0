/* Comparisons, and the forms that are built from them: IN, BETWEEN, ANY, ALL, IS DISTINCT FROM and NULLIF.
 *
 * The engine reads less if it sees a plain column against a constant. So integers are compared as they
 * are, and a comparison with an array of constants becomes a list. */
#include <stdlib.h>

#include "services/sql/compiler/guess.h"
#include "services/sql/compiler/mixed.h"
#include "services/sql/functions/json/fields.h"

enum { LISTED_MAX = 2000 }; /* items of a constant array */

bool compare_is_operator(const char *name) { return name_is_among(name, " = <> < <= > >= "); }

static bool is_oid(uint32_t type) { return type == SQL_OID || sql_type_names_object(type); }
static bool is_float(uint32_t type) { return type == SQL_FLOAT4 || type == SQL_FLOAT8; }
static bool is_number(uint32_t type) {
    return type_is_integer(type) || is_float(type) || type == SQL_NUMERIC;
}

/* 0: PostgreSQL has no operator for these two. */
static uint32_t find_compared_type(uint32_t a, uint32_t b) {
    if (a == SQL_UNKNOWN) a = b;
    if (b == SQL_UNKNOWN) b = a;
    if (is_oid(a) || is_oid(b)) return type_coerces(a, SQL_OID) && type_coerces(b, SQL_OID) ? SQL_OID : 0;
    if (a == b && (a == SQL_UNKNOWN || a == SQL_VARCHAR)) return SQL_TEXT;
    if (a == b) return type_has_order(a) ? a : 0;

    if (is_number(a) && is_number(b) && (is_float(a) || is_float(b))) return SQL_FLOAT8;
    if ((a == SQL_BPCHAR && b == SQL_VARCHAR) || (a == SQL_VARCHAR && b == SQL_BPCHAR)) return SQL_BPCHAR;
    if (type_coerces(a, SQL_TEXT) && type_coerces(b, SQL_TEXT)) return SQL_TEXT;
    if (type_element(a) != type_element(b)) return 0;
    if (type_coerces(a, b)) return b;
    return type_coerces(b, a) ? a : 0;
}

static struct expr *cast_for_comparison(struct compiler *c, struct expr *e, uint32_t type) {
    return type_is_integer(e->type.oid) && type_is_integer(type) ? e : coerce_implicitly(c, e, type);
}

/* An integer constant gets the type of what it is compared with, if it fits: the engine would widen the
 * column. */
static struct expr *narrow_constant(struct compiler *c, struct expr *e, uint32_t type) {
    if (e->kind != EXPR_CONSTANT || e->type.oid != SQL_INT8 || type != SQL_INT4) return e;

    bool fits = e->value.is_null || (e->value.integer >= INT32_MIN && e->value.integer <= INT32_MAX);
    return fits ? expr_constant(c, type, e->value) : e;
}

void compare_prepare(struct compiler *c, const char *name, struct expr **left, struct expr **right,
                     int32_t location) {
    struct exprs sides = EXPRS(c, *left, *right);
    mixed_match(c, sides, name_is_among(name, " = <> "));
    *left = guess_time_for(c, sides.at[0], sides.at[1]->type.oid);
    *right = guess_time_for(c, sides.at[1], (*left)->type.oid);

    uint32_t type = find_compared_type((*left)->type.oid, (*right)->type.oid);
    if (!type) resolve_fail(c, (struct call_site){name, EXPRS(c, *left, *right), location, true}, false);

    *left = cast_for_comparison(c, *left, type);
    *right = cast_for_comparison(c, *right, type);
}

struct expr *compare_connect(struct compiler *c, const char *connective, struct exprs conditions) {
    if (!conditions.n) return expr_boolean(c, same_name(connective, "AND"));

    struct expr *e =
        expr_join(c, sql_type_of(SQL_BOOL), "", compile_format(c, " %s ", connective), "", conditions);
    e->filter_text = e->text;
    return e;
}

static struct expr *negate(struct compiler *c, struct expr *e) { return TEMPLATE(c, SQL_BOOL, "NOT $1", e); }

/* ---- two values ---- */

/* An integer against a numeric constant, without making a numeric of each row. NULL: it is not that. */
static struct expr *compare_with_decimal(struct compiler *c, const char *name, struct expr *left,
                                         const struct expr *right) {
    if (!type_is_integer(left->type.oid) || right->type.oid != SQL_NUMERIC || !expr_is_value(right))
        return NULL;

    const char *text = compile_format(c, "%.*s", (int)right->value.text.len, right->value.text.s);
    char *end;
    int64_t whole = strtoll(text, &end, 10);
    if (end == text || end - text > 18) return NULL;

    if (end[strspn(end, ".0")]) {
        if (name[0] == '=' || same_name(name, "<>")) return NULL;
        whole -= text[0] == '-';
        name = name[0] == '<' ? "<=" : ">";
    }
    return TEMPLATE(c, SQL_BOOL, compile_format(c, "$1 %s $2", name), left, expr_integer(c, SQL_INT8, whole));
}

static void check_same_length(struct compiler *c, const struct expr *left, const struct expr *right,
                              int32_t location) {
    if (left->arguments.n != right->arguments.n)
        compile_fail(c, location, "42601", "unequal number of entries in row expressions");
    if (!left->arguments.n) compile_refuse(c, location, "comparing rows without fields");
}

static struct expr *test_distinct(struct compiler *c, struct expr *left, struct expr *right, bool is_negated,
                                  int32_t location);

static struct expr *presence_of(struct compiler *c, const struct expr *row) {
    return row->presence ? row->presence : expr_boolean(c, true);
}

/* A row from FROM is compared as a value: null fields are equal, and no field is cast. */
static struct expr *test_records_equal(struct compiler *c, const struct expr *left, const struct expr *right,
                                       int32_t location) {
    struct exprs a = left->arguments, b = right->arguments, pairs = {0};
    if (a.n != b.n)
        compile_fail(c, -1, "42804", "cannot compare record types with different numbers of columns");

    for (int i = 0; i < a.n; i++) {
        if (a.at[i]->type.oid != b.at[i]->type.oid)
            compile_fail(c, -1, "42804",
                         "cannot compare dissimilar column types %s and %s at record column %d",
                         sql_type_label(a.at[i]->type.oid), sql_type_label(b.at[i]->type.oid), i + 1);
        PUSH(c, pairs, test_distinct(c, a.at[i], b.at[i], true, location));
    }

    struct expr *equal = compare_connect(c, "AND", pairs);
    struct expr *e = TEMPLATE(c, SQL_BOOL, "CASE WHEN $1 AND $2 THEN $3 END", presence_of(c, left),
                              presence_of(c, right), equal);
    e->filter_text = "$1 AND $2 AND ($3)"; /* on which the engine can join by a hash */
    return e;
}

static struct expr *compare_rows(struct compiler *c, const char *name, const struct expr *left,
                                 const struct expr *right, int32_t location) {
    if (left->presence || right->presence) {
        if (!name_is_among(name, " = <> ")) compile_refuse(c, location, "ordering whole rows of tables");
        struct expr *equal = test_records_equal(c, left, right, location);
        return name[0] == '=' ? equal : negate(c, equal);
    }

    check_same_length(c, left, right, location);
    struct exprs a = left->arguments, b = right->arguments, pairs = {0};
    if (name[0] == '=' || same_name(name, "<>")) {
        for (int i = 0; i < a.n; i++) PUSH(c, pairs, compare_exprs(c, name, a.at[i], b.at[i], location));
        return compare_connect(c, name[0] == '=' ? "AND" : "OR", pairs);
    }

    /* The first pair that is not equal decides. */
    if (a.n > 32) compile_refuse(c, location, "ordering rows of so many fields");
    struct expr *rest = compare_exprs(c, name, a.at[a.n - 1], b.at[a.n - 1], location);
    for (int i = a.n - 2; i >= 0; i--)
        rest = TEMPLATE(c, SQL_BOOL, "$1 OR ($2 AND $3)",
                        compare_exprs(c, name[0] == '<' ? "<" : ">", a.at[i], b.at[i], location),
                        compare_exprs(c, "=", a.at[i], b.at[i], location), rest);
    return rest;
}

struct expr *compare_exprs(struct compiler *c, const char *name, struct expr *left, struct expr *right,
                           int32_t location) {
    if (left->kind == EXPR_ROW && right->kind == EXPR_ROW) {
        for (int i = 0; i < left->arguments.n; i++)
            if (left->arguments.at[i]->kind == EXPR_ROW)
                compile_refuse(c, location, "comparing rows within rows");
        return expr_from(c, compare_rows(c, name, left, right, location), left->location);
    }

    struct expr *e = compare_with_decimal(c, name, left, right);
    if (e) return e;

    bool compares_times = guess_compares_times(c, name, left, right);
    compare_prepare(c, name, &left, &right, location);
    if (compares_times) return guess_compare_times(c, name, left, right);
    return TEMPLATE(c, SQL_BOOL, compile_format(c, "$1 %s $2", name), expr_key(c, left), expr_key(c, right));
}

static bool is_null_literal(const struct expr *e) {
    return e->kind == EXPR_CONSTANT && e->type.oid == SQL_UNKNOWN && e->value.is_null;
}

static struct expr *test_distinct(struct compiler *c, struct expr *left, struct expr *right, bool is_negated,
                                  int32_t location) {
    if (left->kind == EXPR_ROW && right->kind == EXPR_ROW && (left->presence || right->presence)) {
        struct expr *same = TEMPLATE(c, SQL_BOOL, "coalesce($1, $2 IS NULL AND $3 IS NULL)",
                                     test_records_equal(c, left, right, location), presence_of(c, left),
                                     presence_of(c, right));
        return is_negated ? same : negate(c, same);
    }

    if (left->kind == EXPR_ROW && right->kind == EXPR_ROW) {
        check_same_length(c, left, right, location);
        struct exprs pairs = {0};
        for (int i = 0; i < left->arguments.n; i++)
            PUSH(c, pairs,
                 test_distinct(c, left->arguments.at[i], right->arguments.at[i], is_negated, location));
        return compare_connect(c, is_negated ? "AND" : "OR", pairs);
    }

    if (guess_compares_times(c, "=", left, right)) {
        struct expr *equal = compare_exprs(c, "=", left, right, location);
        struct expr *same = TEMPLATE(c, SQL_BOOL, "coalesce($1, $2 IS NULL AND $3 IS NULL)", equal,
                                     coerce_unknown(c, left), coerce_unknown(c, right));
        return is_negated ? same : negate(c, same);
    }

    if (!is_null_literal(left) && !is_null_literal(right)) {
        compare_prepare(c, "=", &left, &right, location);
        return TEMPLATE(c, SQL_BOOL, is_negated ? "$1 IS NOT DISTINCT FROM $2" : "$1 IS DISTINCT FROM $2",
                        expr_key(c, left), expr_key(c, right));
    }

    struct expr *other = is_null_literal(left) ? right : left;
    if (other->kind == EXPR_ROW) other = presence_of(c, other);
    return TEMPLATE(c, SQL_BOOL, is_negated ? "$1 IS NULL" : "$1 IS NOT NULL", other);
}

static struct expr *make_nullif(struct compiler *c, struct expr *left, struct expr *right, int32_t location) {
    /* The result is the left one as the operator takes it, and some operators take two types. */
    uint32_t a = left->type.oid, b = right->type.oid;
    bool stays = (is_float(a) && is_number(b)) || (type_category(a) == 'D' && type_category(b) == 'D') ||
                 (a == SQL_NAME && b == SQL_TEXT) ||
                 (a == SQL_TEXT && guess_compares_times(c, "=", left, right));
    if (!stays) compare_prepare(c, "=", &left, &right, location);

    struct expr *subject = expr_subject(c, left);
    struct expr *body = expr_make(c, EXPR_TEMPLATE, left->type, "CASE WHEN $2 THEN NULL ELSE $1 END",
                                  EXPRS(c, subject, compare_exprs(c, "=", subject, right, location)));
    return expr_from(c, expr_let(c, left, body), location);
}

/* ---- lists and arrays ---- */

static struct expr *test_between(struct compiler *c, const char *kind, struct expr *value,
                                 struct exprs bounds, int32_t location) {
    struct expr *subject = expr_subject(c, value);
    struct exprs ways = {0};
    for (int i = 0; i < (strstr(kind, "SYM") ? 2 : 1); i++) {
        struct expr *above = compare_exprs(c, ">=", subject, bounds.at[i], location);
        struct expr *below = compare_exprs(c, "<=", subject, bounds.at[1 - i], location);
        PUSH(c, ways, compare_connect(c, "AND", EXPRS(c, above, below)));
    }

    struct expr *between = compare_connect(c, "OR", ways);
    return expr_let(c, value, strstr(kind, "NOT") ? negate(c, between) : between);
}

/* items: at least one, and all of one type. */
static struct expr *test_in_list(struct compiler *c, struct expr *value, struct exprs items,
                                 int32_t location) {
    /* The engine makes a short list into comparisons, each with the value. */
    if (value->flags & HAS_VOLATILE)
        return expr_let(c, value, test_in_list(c, expr_subject(c, value), items, location));

    struct expr *first = items.at[0];
    compare_prepare(c, "=", &value, &first, location);

    struct exprs arguments = EXPRS(c, expr_key(c, value));
    struct text list = {0};
    for (int i = 0; i < items.n; i++) {
        struct expr *item = expr_key(c, cast_for_comparison(c, items.at[i], first->type.oid));
        compile_list(c, &list, expr_argument(c, &arguments, narrow_constant(c, item, value->type.oid)));
    }
    return expr_make(c, EXPR_TEMPLATE, sql_type_of(SQL_BOOL), compile_format(c, "$1 IN (%s)", list.s),
                     arguments);
}

/* As "=" with each of the items, which may be ISO times. It reads the value's time only once. */
static struct expr *test_in_times(struct compiler *c, struct expr *value, struct exprs items,
                                  int32_t location) {
    struct exprs texts = {0}, keys = {0};
    for (int i = 0; i < items.n; i++) {
        PUSH(c, texts, coerce_implicitly(c, items.at[i], SQL_TEXT));
        PUSH(c, keys, coerce_by(c, &sql_iso_time_function, texts.at[i]));
    }
    return TEMPLATE(c, SQL_BOOL, "$1 OR coalesce($2, false)", test_in_list(c, value, texts, location),
                    test_in_list(c, coerce_by(c, &sql_iso_time_function, value), keys, location));
}

static bool are_all_times(struct compiler *c, const struct expr *value, struct exprs items) {
    for (int i = 0; i < items.n; i++)
        if (!guess_compares_times(c, "=", value, items.at[i])) return false;
    return value->type.oid == SQL_TEXT;
}

/* As in PostgreSQL, the items that have no columns get a common type, if there are several and they have
 * one. */
static struct expr *test_in(struct compiler *c, const char *name, struct expr *value, struct exprs items,
                            int32_t location) {
    struct exprs all = EXPRS(c, value);
    for (int i = 0; i < items.n; i++) PUSH(c, all, items.at[i]);
    mixed_match(c, all, true);
    value = all.at[0];

    if (are_all_times(c, value, items)) {
        struct expr *test = test_in_times(c, value, items, location);
        return name[0] == '=' ? test : negate(c, test);
    }

    struct exprs fixed = EXPRS(c, value), others = {0}, tests = {0};
    for (int i = 0; i < items.n; i++) {
        bool stands_alone =
            expr_level(items.at[i]) == c->scope->level || guess_compares_times(c, name, value, items.at[i]);
        struct exprs *list = stands_alone ? &others : &fixed;
        PUSH(c, *list, items.at[i]);
    }

    struct expr *subject = expr_subject(c, value);
    uint32_t common = fixed.n > 2 ? coerce_common_type(c, fixed, NULL) : 0;
    if (common && common != SQL_RECORD) {
        struct exprs listed = {0};
        for (int i = 1; i < fixed.n; i++) PUSH(c, listed, coerce_implicitly(c, fixed.at[i], common));
        struct expr *test = test_in_list(c, others.n ? subject : value, listed, location);
        if (!others.n) return name[0] == '=' ? test : negate(c, test);

        PUSH(c, tests, name[0] == '=' ? test : negate(c, test));
        items = others;
    }

    for (int i = 0; i < items.n; i++) PUSH(c, tests, compare_exprs(c, name, subject, items.at[i], location));
    return expr_let(c, value, compare_connect(c, name[0] == '=' ? "OR" : "AND", tests));
}

/* A literal or parameter gets the array type of what the operator wants on its right. */
static struct expr *infer_array(struct compiler *c, const char *name, struct expr *left, struct expr *array,
                                int32_t location) {
    struct expr *item = expr_constant(c, SQL_UNKNOWN, SQL_NULL);
    if (compare_is_operator(name))
        compare_prepare(c, name, &left, &item, location);
    else
        item =
            resolve_call(c, (struct call_site){name, EXPRS(c, left, item), location, true}).arguments.at[1];
    return coerce_implicitly(c, array, type_array(c, item->type.oid, location));
}

/* The items of a short constant array; none for any other. */
static struct exprs list_short_array(struct compiler *c, const struct expr *array) {
    struct exprs items = {0};
    if (!expr_is_value(array) || array->value.array.n > LISTED_MAX) return items;

    for (int32_t i = 0; i < array->value.array.n; i++)
        PUSH(c, items, expr_constant(c, type_element(array->type.oid), array->value.array.items[i]));
    return items;
}

static struct expr *test_in_array(struct compiler *c, struct expr *value, struct expr *array,
                                  struct expr *item, int32_t location) {
    struct exprs items = list_short_array(c, array);
    if (items.n) return test_in_list(c, value, items, location);

    struct expr *compared = item;
    compare_prepare(c, "=", &value, &compared, location);
    compared = expr_key(c, compared);
    if (compared != item) array = expr_make(c, EXPR_EACH, array->type, NULL, EXPRS(c, array, compared));

    struct expr *e = expr_make(c, EXPR_FUNCTION, sql_type_of(SQL_BOOL),
                               "CASE WHEN len($2) = 0 THEN false WHEN list_contains($2, $1) THEN true "
                               "WHEN $1 IS NOT NULL AND list_count($2) = len($2) THEN false END",
                               EXPRS(c, expr_key(c, value), array));
    e->filter_text = "list_contains($2, $1)";
    return e;
}

/* As test_in_times. */
static struct expr *test_in_array_of_times(struct compiler *c, struct expr *value, struct expr *array,
                                           int32_t location) {
    struct exprs items = list_short_array(c, array);
    if (items.n) return test_in_times(c, value, items, location);

    array = coerce_implicitly(c, array, type_array(c, SQL_TEXT, location));
    struct expr *item = expr_make(c, EXPR_SUBJECT, sql_type_of(SQL_TEXT), NULL, (struct exprs){0});
    struct expr *keys = expr_make(c, EXPR_EACH, array->type, NULL,
                                  EXPRS(c, array, coerce_by(c, &sql_iso_time_function, item)));
    return TEMPLATE(c, SQL_BOOL, "$1 OR coalesce(list_contains($2, $3), false)",
                    test_in_array(c, value, array, item, location), keys,
                    coerce_by(c, &sql_iso_time_function, value));
}

struct expr *compare_with_array(struct compiler *c, const char *name, struct expr *left, struct expr *array,
                                bool is_all, int32_t location) {
    if (array->type.oid == SQL_UNKNOWN && name_is_among(name, " = <> ")) left = mixed_prefer_text(c, left);
    if (array->type.oid == SQL_UNKNOWN) array = infer_array(c, name, left, array, location);
    if (!type_element(array->type.oid))
        compile_fail(c, location, "42809", "op ANY/ALL (array) requires array on right side");

    struct expr *item =
        expr_make(c, EXPR_SUBJECT, sql_type_of(type_element(array->type.oid)), NULL, (struct exprs){0});
    if (same_name(name, is_all ? "<>" : "=")) {
        struct expr *is_in = guess_looks_up_times(c, left, array)
                                 ? test_in_array_of_times(c, left, array, location)
                                 : test_in_array(c, left, array, item, location);
        return is_all ? negate(c, is_in) : is_in;
    }

    struct expr *test = call_operator(c, name, EXPRS(c, left, item), location);
    if (test->type.oid != SQL_BOOL)
        compile_fail(c, location, "42809", "op ANY/ALL (array) requires operator to yield boolean");
    if (left->flags & HAS_VOLATILE)
        compile_refuse(c, location, "a volatile function on the left of this ANY or ALL");

    const char *text =
        is_all ? "CASE WHEN list_contains($1, false) THEN false WHEN list_count($1) = len($1) THEN true END"
               : "CASE WHEN list_contains($1, true) THEN true WHEN list_count($1) = len($1) THEN false END";
    struct expr *results = expr_make(c, EXPR_EACH, array->type, NULL, EXPRS(c, array, test));
    return expr_make(c, EXPR_FUNCTION, sql_type_of(SQL_BOOL), text, EXPRS(c, results));
}

/* ---- the node A_Expr ---- */

struct expr *analyze_operator(struct compiler *c, const struct jvalue *fields) {
    const char *kind = node_text(fields, "kind"), *name = node_last_name(jvalue_get(fields, "name"));
    const struct jvalue *on_left = jvalue_get(fields, "lexpr"), *on_right = jvalue_get(fields, "rexpr");
    int32_t location = node_location(fields);
    if (!on_left) return call_operator(c, name, EXPRS(c, analyze_expr(c, on_right)), location);

    struct expr *left = analyze_expr(c, on_left);
    if (same_name(kind, "AEXPR_IN"))
        return test_in(c, name, left, analyze_exprs(c, node_items(on_right)), location);
    if (node_items(on_right))
        return test_between(c, kind, left, analyze_exprs(c, node_items(on_right)), location);

    const struct jvalue *link = jvalue_get(on_right, "SubLink");
    bool is_row_subquery = left->kind == EXPR_ROW && node_text_is(link, "subLinkType", "EXPR_SUBLINK");
    struct expr *right = is_row_subquery ? analyze_row_subquery(c, link) : analyze_expr(c, on_right);

    if (name_is_among(kind, " AEXPR_OP_ANY AEXPR_OP_ALL "))
        return compare_with_array(c, name, left, right, same_name(kind, "AEXPR_OP_ALL"), location);
    if (name_is_among(kind, " AEXPR_DISTINCT AEXPR_NOT_DISTINCT "))
        return test_distinct(c, left, right, same_name(kind, "AEXPR_NOT_DISTINCT"), location);
    if (same_name(kind, "AEXPR_NULLIF")) return make_nullif(c, left, right, location);
    return call_operator(c, name, EXPRS(c, left, right), location);
}
