/* The functions that evaluate a path. Each node passes the values that it finds to the next one, depth first.
 *
 * A lax path takes the items of an array where it wants an object, takes any other value as an array of
 * itself, and skips what is missing. For a strict path each of these is a mismatch: an error that makes a
 * predicate unknown, and that the argument "silent" suppresses. */
#include "services/sql/functions/json/path.h"

#include <float.h>
#include <math.h>

#include "base/number.h"
#include "services/sql/functions/lists.h"
#include "services/sql/values/scalar.h"
#include "services/sql/values/numeric.h"

enum { MISMATCH = 1 }; /* returned beside 0 and OE_INVALID; the error is filled in, too */

enum truth { IS_FALSE, IS_UNKNOWN, IS_TRUE };

/* Passed by value: what a node changes holds for those after it. */
struct scope {
    struct sql_call *call;
    struct kstr root, variables, current;
    bool is_lax;
    bool skips_missing; /* also in a strict path, after "**" */
    bool is_silent;     /* the call is, or this is within a predicate */
    int32_t last;       /* the last index of the array whose subscript this is */
    int depth;
    struct sql_items *found;
    bool wants_one;
};

static int follow(struct scope scope, const struct sql_path_node *node, struct kstr value, bool unwraps);
static int decide(struct scope scope, const struct sql_path_node *predicate, enum truth *truth);

static int collect(struct scope scope, const struct sql_path_node *path, bool wants_one,
                   struct sql_items *found);
static int collect_operand(struct scope scope, const struct sql_path_node *path, bool unwraps,
                           struct sql_items *values);

static bool is_done(struct scope scope) { return scope.wants_one && scope.found->n; }

static int pass_on(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    if (node->next) return follow(scope, node->next, value, scope.is_lax);
    return sql_items_add(scope.call, scope.found, (struct sql_value){.text = value});
}

static int pass_on_integer(struct scope scope, const struct sql_path_node *node, int32_t integer) {
    struct kstr number;
    int err = sql_numeric_from_int128(integer, 0, scope.call->arena, &number, scope.call->error);
    return err ? err : pass_on(scope, node, number);
}

/* Reports an error about a value, which is an error in a lax path too. */
static int misfit(struct scope scope, const char *state, const char *message) {
    sql_fail(scope.call->error, state, "%s", message);
    return MISMATCH;
}

/* Reports an error about the structure, unless the scope skips what is missing. */
static int mismatch(struct scope scope, const char *state, const char *message) {
    return scope.skips_missing ? 0 : misfit(scope, state, message);
}

static bool is_one_number(struct sql_items values) {
    return values.n == 1 && sql_json_kind(values.at[0].text) == J_NUMBER;
}

/* ---- accessors ---- */

/* Passes on the parts with the indexes from `first` to `last`. */
static int pass_on_parts(struct scope scope, const struct sql_path_node *node, struct kstr container,
                         int64_t first, int64_t last) {
    int err = 0;
    for (struct sql_json_walk walk = sql_json_walk(container);
         !err && !is_done(scope) && sql_json_next(&walk);)
        if (walk.index >= first && walk.index <= last) err = pass_on(scope, node, walk.value);
    return err;
}

static int follow_member(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    if (sql_json_kind(value) != J_OBJECT)
        return mismatch(scope, "2203A", "jsonpath member accessor can only be applied to an object");

    struct kstr member;
    int err = sql_json_find_member(scope.call, value, node->text, &member);
    if (err) return err;
    if (member.s) return pass_on(scope, node, member);
    if (scope.skips_missing) return 0;

    sql_fail(scope.call->error, "2203A", "JSON object does not contain key \"%.*s\"", node->text.len,
             node->text.s);
    return MISMATCH;
}

static int find_index(struct scope scope, const struct sql_path_node *subscript, int64_t *index) {
    struct sql_items found = {0};
    int err = collect(scope, subscript, false, &found);
    if (err) return err;
    if (!is_one_number(found))
        return misfit(scope, "22033", "jsonpath array subscript is not a single numeric value");

    struct kstr whole;
    if (sql_numeric_round(found.at[0].text, 0, SQL_ROUND_TO_ZERO, scope.call->arena, &whole,
                          scope.call->error))
        return OE_INVALID;
    if (number_parse(whole, INT32_MIN, INT32_MAX, index))
        return misfit(scope, "22033", "jsonpath array subscript is out of integer range");
    return 0;
}

static int follow_items(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    bool is_array = sql_json_kind(value) == J_ARRAY;
    if (!is_array && !scope.is_lax)
        return mismatch(scope, "22039", "jsonpath array accessor can only be applied to an array");
    if (node->kind == PATH_ALL_ITEMS)
        return is_array ? pass_on_parts(scope, node, value, 0, INT32_MAX) : pass_on(scope, node, value);

    scope.last = is_array ? sql_json_count(value) - 1 : 0;
    int err = 0;
    for (const struct sql_path_node *range = node->left; range && !err && !is_done(scope);
         range = range->next) {
        int64_t from = 0;
        err = find_index(scope, range->left, &from);
        int64_t to = from;
        if (!err && range->right) err = find_index(scope, range->right, &to);

        if (!err && (from < 0 || from > to || to > scope.last))
            err = mismatch(scope, "22033", "jsonpath array subscript is out of bounds");
        if (!err && is_array) err = pass_on_parts(scope, node, value, from, to);
        if (!err && !is_array && from <= 0 && to >= 0) err = pass_on(scope, node, value);
    }
    return err;
}

static int follow_descendants(struct scope scope, const struct sql_path_node *node, struct kstr value,
                              int32_t level) {
    if (++scope.depth > SQL_JSON_DEPTH_MAX) return sql_json_fail_depth(scope.call->error);

    bool wants_scalars = node->first_level == PATH_LAST_LEVEL && node->last_level == PATH_LAST_LEVEL;
    bool is_wanted = level >= node->first_level || (wants_scalars && level > 0 && sql_json_is_scalar(value));
    scope.skips_missing = true;
    int err = is_wanted ? pass_on(scope, node, value) : sql_call_check_cancel(scope.call);

    /* PostgreSQL forgets a silent mismatch of the container at which it begins. */
    if (err == MISMATCH && scope.is_silent && !level && !sql_json_is_scalar(value)) err = 0;
    if (level == node->last_level) return err;

    for (struct sql_json_walk walk = sql_json_walk(value); !err && !is_done(scope) && sql_json_next(&walk);)
        err = follow_descendants(scope, node, walk.value, level + 1);
    return err;
}

static int follow_filter(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    struct scope inner = scope;
    enum truth truth;
    inner.current = value;

    int err = decide(inner, node->left, &truth);
    return err || truth != IS_TRUE ? err : pass_on(scope, node, value);
}

static int follow_size(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    bool is_array = sql_json_kind(value) == J_ARRAY;
    if (!is_array && !scope.is_lax)
        return mismatch(scope, "22039", "jsonpath item method .size() can only be applied to an array");

    return pass_on_integer(scope, node, is_array ? sql_json_count(value) : 1);
}

static int follow_type(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    const char *name = arena_printf(scope.call->arena, "\"%s\"", sql_json_kind_name(value));
    return name ? pass_on(scope, node, kstr_of(name)) : sql_fail_memory(scope.call->error);
}

static int follow_variable(struct scope scope, const struct sql_path_node *node) {
    struct kstr value;
    int err = sql_json_find_member(scope.call, scope.variables, node->text, &value);
    if (err) return err;
    if (value.s) return pass_on(scope, node, value);

    return sql_fail(scope.call->error, "42704", "could not find jsonpath variable \"%.*s\"", node->text.len,
                    node->text.s);
}

/* ---- numbers ---- */

static int follow_sign(struct scope scope, const struct sql_path_node *node) {
    struct sql_items operands = {0};
    int err = collect_operand(scope, node->left, scope.is_lax, &operands);

    for (int32_t i = 0; i < operands.n && !err && !is_done(scope); i++) {
        struct kstr number = operands.at[i].text;
        if (sql_json_kind(number) != J_NUMBER) {
            if (scope.wants_one && !node->next) continue;
            return misfit(scope, "2203B", "operand of unary jsonpath operator is not a numeric value");
        }

        if (node->sign == '-')
            err = sql_numeric_negate(number, scope.call->arena, &number, scope.call->error);
        if (!err) err = pass_on(scope, node, number);
    }
    return err;
}

static sql_numeric_binary *operation_of(char sign) {
    switch (sign) {
    case '+': return sql_numeric_add;
    case '-': return sql_numeric_subtract;
    case '*': return sql_numeric_multiply;
    case '/': return sql_numeric_divide;
    default: return sql_numeric_remainder;
    }
}

static int follow_arithmetic(struct scope scope, const struct sql_path_node *node) {
    struct sql_items left = {0}, right = {0};
    int err = collect_operand(scope, node->left, scope.is_lax, &left);
    if (!err) err = collect_operand(scope, node->right, scope.is_lax, &right);
    if (err) return err;
    if (!is_one_number(left) || !is_one_number(right))
        return misfit(scope, "22038", "operand of jsonpath operator is not a single numeric value");

    /* A division by zero and an overflow are mismatches; a limit of ours is not. */
    struct kstr number;
    struct sql_error *error = scope.call->error;
    if (operation_of(node->sign)(left.at[0].text, right.at[0].text, scope.call->arena, &number, error))
        return strncmp(error->state, "22", 2) ? OE_INVALID : MISMATCH;
    return pass_on(scope, node, number);
}

/* abs(), ceiling() and floor() */
static int follow_rounding(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    if (sql_json_kind(value) != J_NUMBER)
        return misfit(scope, "22036", "jsonpath item method can only be applied to a numeric value");
    if (node->kind == PATH_ABS)
        return pass_on(scope, node, sql_slice(value, sql_numeric_is_negative(value), value.len));

    enum sql_rounding rounding = node->kind == PATH_FLOOR ? SQL_ROUND_FLOOR : SQL_ROUND_CEILING;
    int err = sql_numeric_round(value, 0, rounding, scope.call->arena, &value, scope.call->error);
    return err ? err : pass_on(scope, node, value);
}

/* A number is only checked, and keeps all its digits. */
static int follow_double(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    struct sql_call *call = scope.call;
    bool is_string = sql_json_kind(value) == J_STRING;
    if (is_string && sql_json_unquote(value, call->arena, &value, call->error)) return OE_INVALID;

    double real = 0;
    int err = sql_real_read(SQL_FLOAT8, value, call->arena, &real, call->error);
    if (err && strncmp(call->error->state, "22", 2) != 0) return err;
    if (err || !isfinite(real))
        return misfit(scope, "22036",
                      "argument of jsonpath item method .double() is not a valid double precision number");

    if (is_string) err = sql_numeric_from_real(real, DBL_DIG, call->arena, &value, call->error);
    return err ? err : pass_on(scope, node, value);
}

/* ---- any node ---- */

/* As the whole path, a predicate gives true, false or null. */
static int follow_predicate(struct scope scope, const struct sql_path_node *node) {
    static const char *const names[] = {[IS_FALSE] = "false", [IS_UNKNOWN] = "null", [IS_TRUE] = "true"};
    enum truth truth;
    int err = decide(scope, node, &truth);
    return err ? err : pass_on(scope, node, kstr_of(names[truth]));
}

/* unwraps: where the node wants an object or a number, an array stands for its items. */
static int follow(struct scope scope, const struct sql_path_node *node, struct kstr value, bool unwraps) {
    int err = ++scope.depth > SQL_JSON_DEPTH_MAX ? sql_json_fail_depth(scope.call->error)
                                                 : sql_call_check_cancel(scope.call);
    if (err) return err;

    bool wants_object =
        node->kind == PATH_MEMBER || node->kind == PATH_ALL_MEMBERS || node->kind == PATH_FILTER;
    bool wants_number = node->kind >= PATH_ABS && node->kind <= PATH_DOUBLE;
    if ((wants_object || wants_number) && unwraps && sql_json_kind(value) == J_ARRAY) {
        for (struct sql_json_walk walk = sql_json_walk(value);
             !err && !is_done(scope) && sql_json_next(&walk);)
            err = follow(scope, node, walk.value, false);
        return err;
    }

    switch (node->kind) {
    case PATH_ROOT: return pass_on(scope, node, scope.root);
    case PATH_CURRENT: return pass_on(scope, node, scope.current);
    case PATH_VARIABLE: return follow_variable(scope, node);
    case PATH_LITERAL: return pass_on(scope, node, node->text);
    case PATH_LAST: return pass_on_integer(scope, node, scope.last);
    case PATH_SIGN: return follow_sign(scope, node);
    case PATH_ARITHMETIC: return follow_arithmetic(scope, node);
    case PATH_MEMBER: return follow_member(scope, node, value);
    case PATH_ALL_MEMBERS:
        if (sql_json_kind(value) == J_OBJECT) return pass_on_parts(scope, node, value, 0, INT32_MAX);
        return mismatch(scope, "2203C", "jsonpath wildcard member accessor can only be applied to an object");
    case PATH_DESCENDANTS: return follow_descendants(scope, node, value, 0);
    case PATH_ALL_ITEMS:
    case PATH_ITEMS: return follow_items(scope, node, value);
    case PATH_FILTER: return follow_filter(scope, node, value);
    case PATH_SIZE: return follow_size(scope, node, value);
    case PATH_TYPE: return follow_type(scope, node, value);
    case PATH_ABS:
    case PATH_CEILING:
    case PATH_FLOOR: return follow_rounding(scope, node, value);
    case PATH_DOUBLE: return follow_double(scope, node, value);
    default: return follow_predicate(scope, node);
    }
}

/* wants_one: whether there is any value is all that matters. A strict path still looks for mismatches. */
static int collect(struct scope scope, const struct sql_path_node *path, bool wants_one,
                   struct sql_items *found) {
    scope.found = found;
    scope.wants_one = wants_one && scope.is_lax;
    return follow(scope, path, scope.root, false);
}

/* ---- predicates ---- */

static enum truth truth_of(bool holds) { return holds ? IS_TRUE : IS_FALSE; }

static int collect_operand(struct scope scope, const struct sql_path_node *path, bool unwraps,
                           struct sql_items *values) {
    struct sql_items found = {0};
    int err = collect(scope, path, false, &found);

    for (int32_t i = 0; i < found.n && !err; i++) {
        if (!unwraps || sql_json_kind(found.at[i].text) != J_ARRAY) {
            err = sql_items_add(scope.call, values, found.at[i]);
            continue;
        }
        for (struct sql_json_walk walk = sql_json_walk(found.at[i].text); !err && sql_json_next(&walk);)
            err = sql_items_add(scope.call, values, (struct sql_value){.text = walk.value});
    }
    return err;
}

static enum truth truth_of_order(const struct sql_path_node *comparison, int order) {
    if (!order) return truth_of(comparison->orders & PATH_EQUAL);
    return truth_of(comparison->orders & (order < 0 ? PATH_LESS : PATH_GREATER));
}

/* Compares two values that are not both strings. */
static enum truth compare_others(const struct sql_path_node *comparison, struct kstr a, struct kstr b) {
    enum jkind first = sql_json_kind(a), second = sql_json_kind(b);
    bool are_booleans = (first == J_TRUE || first == J_FALSE) && (second == J_TRUE || second == J_FALSE);

    if (first == J_NUMBER && second == J_NUMBER) return truth_of_order(comparison, sql_numeric_compare(a, b));
    if (are_booleans || (first == J_NULL && second == J_NULL))
        return truth_of_order(comparison, (int)first - (int)second);
    if (first == J_NULL || second == J_NULL)
        return truth_of(comparison->orders == (PATH_LESS | PATH_GREATER));
    return IS_UNKNOWN;
}

static int test_pair(struct sql_call *call, const struct sql_path_node *predicate, struct kstr a,
                     struct kstr b, enum truth *truth) {
    *truth = IS_UNKNOWN;
    if (sql_json_kind(a) != J_STRING || sql_json_kind(b) != J_STRING) {
        if (predicate->kind == PATH_COMPARISON) *truth = compare_others(predicate, a, b);
        return 0;
    }

    int err = sql_json_unquote(a, call->arena, &a, call->error);
    if (!err) err = sql_json_unquote(b, call->arena, &b, call->error);
    if (err) return err;

    if (predicate->kind == PATH_COMPARISON) {
        *truth = truth_of_order(predicate, kstr_compare(a, b));
    } else if (predicate->kind == PATH_STARTS_WITH) {
        *truth = truth_of(a.len >= b.len && kstr_equal(sql_slice(a, 0, b.len), b));
    } else {
        bool occurs = false;
        err = sql_check_letters(a, call->error);
        if (!err) err = sql_regex_occurs(predicate->regex, call, a, &occurs);
        *truth = truth_of(occurs);
    }
    return err;
}

/* It holds if it does for any pair of values. In a strict path, one unknown pair makes it unknown. */
static int decide_pairs(struct scope scope, const struct sql_path_node *predicate, enum truth *truth) {
    struct sql_items left = {0}, right = {0};
    int err = collect_operand(scope, predicate->left, scope.is_lax, &left);
    if (!err && predicate->right)
        err = collect_operand(scope, predicate->right, scope.is_lax && predicate->kind == PATH_COMPARISON,
                              &right);
    else if (!err)
        err = sql_items_add(scope.call, &right, (struct sql_value){.text = KSTR("\"\"")});

    enum truth deciding = scope.is_lax ? IS_TRUE : IS_UNKNOWN;
    *truth = IS_FALSE;
    for (int64_t i = 0; i < (int64_t)left.n * right.n && *truth != deciding && !err; i++) {
        enum truth pair;
        err = test_pair(scope.call, predicate, left.at[i / right.n].text, right.at[i % right.n].text, &pair);
        if (pair != IS_FALSE) *truth = pair;
        if (!err) err = sql_call_check_cancel(scope.call);
    }
    return err;
}

static int decide_both(struct scope scope, const struct sql_path_node *predicate, enum truth *truth) {
    enum truth deciding = predicate->kind == PATH_AND ? IS_FALSE : IS_TRUE, second;
    int err = decide(scope, predicate->left, truth);
    if (err || *truth == deciding) return err;

    err = decide(scope, predicate->right, &second);
    if (second == deciding || second == IS_UNKNOWN) *truth = second;
    return err;
}

static int decide(struct scope scope, const struct sql_path_node *predicate, enum truth *truth) {
    struct sql_items found = {0};
    int err;
    scope.is_silent = true;

    switch (predicate->kind) {
    case PATH_AND:
    case PATH_OR: return decide_both(scope, predicate, truth);
    case PATH_NOT:
        err = decide(scope, predicate->left, truth);
        if (*truth != IS_UNKNOWN) *truth = truth_of(*truth == IS_FALSE);
        return err;
    case PATH_IS_UNKNOWN:
        err = decide(scope, predicate->left, truth);
        *truth = truth_of(*truth == IS_UNKNOWN);
        return err;
    case PATH_EXISTS:
        err = collect(scope, predicate->left, true, &found);
        *truth = truth_of(found.n > 0);
        break;
    default: err = decide_pairs(scope, predicate, truth);
    }

    if (err) *truth = IS_UNKNOWN;
    return err == MISMATCH ? 0 : err;
}

/* ---- functions: of a value, a path, variables and "silent" ---- */

static void free_path(void *path) { sql_path_free(path); }

/* The operators always are. */
static bool is_silent(const struct sql_call *call, const struct sql_value *arguments) {
    return call->function->name[0] == '@' || (call->arguments_n == 4 && arguments[3].boolean);
}

/* Returns MISMATCH only if the call is silent; *found then has the values before it. */
static int evaluate(struct sql_call *call, const struct sql_value *arguments, bool wants_one,
                    struct sql_items *found) {
    struct sql_path *path = call->kept;
    if (!path || !kstr_equal(path->text, arguments[1].text)) {
        int err = sql_path_parse(arguments[1].text, &path, call->error);
        if (err) return err;

        sql_path_free(call->kept);
        call->kept = path;
        call->free_kept = free_path;
    }

    struct kstr root = arguments[0].text, variables = call->arguments_n > 2 ? arguments[2].text : KSTR("{}");
    if (sql_json_kind(variables) != J_OBJECT)
        return sql_fail(call->error, "22023", "\"vars\" argument is not an object");

    struct scope scope = {call,
                          root,
                          variables,
                          root,
                          .is_lax = !path->is_strict,
                          .skips_missing = !path->is_strict,
                          .is_silent = is_silent(call, arguments)};
    int err = collect(scope, path->root, wants_one, found);
    return err == MISMATCH && !scope.is_silent ? OE_INVALID : err;
}

static int path_exists(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_items found = {0};
    int err = evaluate(call, arguments, true, &found);
    *result = (struct sql_value){.boolean = found.n > 0, .is_null = err == MISMATCH};
    return err == MISMATCH ? 0 : err;
}

static int path_query(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_items found = {0};
    int err = evaluate(call, arguments, false, &found);
    *result = sql_items_value(found);
    return err == MISMATCH ? 0 : err;
}

static int path_query_first(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    struct sql_value found;
    int err = path_query(call, arguments, &found);
    *result = found.array.n ? found.array.items[0] : SQL_NULL;
    return err;
}

static int path_query_array(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    struct sql_value found;
    int err = path_query(call, arguments, &found);

    struct strbuf out = sql_string_begin(call);
    strbuf_adds(&out, "[");
    for (int32_t i = 0; i < found.array.n && !err; i++) {
        if (i) strbuf_adds(&out, ", ");
        sql_string_add(&out, found.array.items[i].text);
    }
    strbuf_adds(&out, "]");
    return sql_json_end(call, &out, err, result);
}

static int path_match(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_value found;
    int err = path_query(call, arguments, &found);
    if (err) return err;

    enum jkind kind = found.array.n == 1 ? sql_json_kind(found.array.items[0].text) : J_ARRAY;
    *result = (struct sql_value){.boolean = kind == J_TRUE, .is_null = kind != J_TRUE && kind != J_FALSE};
    if (!result->is_null || kind == J_NULL || is_silent(call, arguments)) return 0;
    return sql_fail(call->error, "22038", "single boolean result is expected");
}

/* The rows with and without the variables and "silent". Those that end in _tz differ only in datetime(). */
// clang-format off
#define WITH_DEFAULTS(name, ...)                                                                             \
    {name, {SQL_JSONB, SQL_TEXT}, __VA_ARGS__},                                                              \
    {name, {SQL_JSONB, SQL_TEXT, SQL_JSONB}, __VA_ARGS__},                                                   \
    {name, {SQL_JSONB, SQL_TEXT, SQL_JSONB, SQL_BOOL}, __VA_ARGS__}
#define PATH_ROWS(name, ...) WITH_DEFAULTS(name, __VA_ARGS__), WITH_DEFAULTS(name "_tz", __VA_ARGS__)
// clang-format on

static const struct sql_function rows[] = {
    {"@?", {SQL_JSONB, SQL_TEXT}, SQL_BOOL, path_exists},
    {"@@", {SQL_JSONB, SQL_TEXT}, SQL_BOOL, path_match},
    PATH_ROWS("jsonb_path_exists", SQL_BOOL, path_exists),
    PATH_ROWS("jsonb_path_match", SQL_BOOL, path_match),
    PATH_ROWS("jsonb_path_query", SQL_JSONB, path_query, .flags = SQL_RETURNS_SET),
    PATH_ROWS("jsonb_path_query_first", SQL_JSONB, path_query_first),
    PATH_ROWS("jsonb_path_query_array", SQL_JSONB, path_query_array),
};

const struct sql_function_list sql_json_path_functions = SQL_FUNCTION_LIST(rows);
