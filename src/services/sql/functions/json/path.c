/* The functions that evaluate a path. Each node passes the values that it finds to the next one, depth first.
 *
 * A lax path takes the items of an array where it wants an object, takes any other value as an array of
 * itself, and skips what is missing. For a strict path each of these is a mismatch: an error that makes a
 * predicate unknown, and that the argument "silent" suppresses. */
#include "services/sql/functions/json/path.h"

#include "services/sql/functions/lists.h"
#include "services/sql/values/numeric.h"

enum { MISMATCH = 1 }; /* returned beside 0 and OE_INVALID; the error is filled in, too */

enum truth { IS_FALSE, IS_UNKNOWN, IS_TRUE };

/* Passed by value: what a node changes holds for those after it. */
struct scope {
    struct sql_call *call;
    struct kstr root, variables, current;
    bool is_lax;
    bool skips_missing; /* also in a strict path, after "**" */
    int depth;
    struct sql_items *found;
    bool wants_one;
};

static int follow(struct scope scope, const struct sql_path_node *node, struct kstr value, bool unwraps);
static int decide(struct scope scope, const struct sql_path_node *predicate, enum truth *truth);

static bool is_done(struct scope scope) { return scope.wants_one && scope.found->n; }

static int pass_on(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    if (node->next) return follow(scope, node->next, value, scope.is_lax);
    return sql_items_add(scope.call, scope.found, (struct sql_value){.text = value});
}

static int mismatch(struct scope scope, const char *state, const char *message) {
    if (scope.skips_missing) return 0;

    sql_fail(scope.call->error, state, "%s", message);
    return MISMATCH;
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

static int follow_items(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    bool is_array = sql_json_kind(value) == J_ARRAY;
    if (!is_array && !scope.is_lax)
        return mismatch(scope, "22039", "jsonpath array accessor can only be applied to an array");
    if (node->kind == PATH_ALL_ITEMS)
        return is_array ? pass_on_parts(scope, node, value, 0, INT32_MAX) : pass_on(scope, node, value);

    int64_t last = is_array ? sql_json_count(value) - 1 : 0;
    int err = 0;
    for (const struct sql_path_node *range = node->left; range && !err && !is_done(scope);
         range = range->next) {
        int64_t from = range->from.offset + (range->from.is_from_last ? last : 0);
        int64_t to = range->to.offset + (range->to.is_from_last ? last : 0);

        if (from < 0 || from > to || to > last)
            err = mismatch(scope, "22033", "jsonpath array subscript is out of bounds");
        if (!err && is_array) err = pass_on_parts(scope, node, value, from, to);
        if (!err && !is_array && from <= 0 && to >= 0) err = pass_on(scope, node, value);
    }
    return err;
}

static int follow_descendants(struct scope scope, const struct sql_path_node *node, struct kstr value) {
    scope.skips_missing = true;
    int err = pass_on(scope, node, value);

    for (struct sql_json_walk walk = sql_json_walk(value); !err && !is_done(scope) && sql_json_next(&walk);)
        err = follow(scope, node, walk.value, false);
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

    const char *size = arena_printf(scope.call->arena, "%d", is_array ? sql_json_count(value) : 1);
    return size ? pass_on(scope, node, kstr_of(size)) : sql_fail_memory(scope.call->error);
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

/* As the whole path, a predicate gives true, false or null. */
static int follow_predicate(struct scope scope, const struct sql_path_node *node) {
    static const char *const names[] = {[IS_FALSE] = "false", [IS_UNKNOWN] = "null", [IS_TRUE] = "true"};
    enum truth truth;
    int err = decide(scope, node, &truth);
    return err ? err : pass_on(scope, node, kstr_of(names[truth]));
}

/* unwraps: where the node wants an object, an array stands for its items. */
static int follow(struct scope scope, const struct sql_path_node *node, struct kstr value, bool unwraps) {
    int err = ++scope.depth > SQL_JSON_DEPTH_MAX ? sql_json_fail_depth(scope.call->error)
                                                 : sql_call_check_cancel(scope.call);
    if (err) return err;

    bool wants_object =
        node->kind == PATH_MEMBER || node->kind == PATH_ALL_MEMBERS || node->kind == PATH_FILTER;
    if (wants_object && unwraps && sql_json_kind(value) == J_ARRAY) {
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
    case PATH_MEMBER: return follow_member(scope, node, value);
    case PATH_ALL_MEMBERS:
        if (sql_json_kind(value) == J_OBJECT) return pass_on_parts(scope, node, value, 0, INT32_MAX);
        return mismatch(scope, "2203C", "jsonpath wildcard member accessor can only be applied to an object");
    case PATH_DESCENDANTS: return follow_descendants(scope, node, value);
    case PATH_ALL_ITEMS:
    case PATH_ITEMS: return follow_items(scope, node, value);
    case PATH_FILTER: return follow_filter(scope, node, value);
    case PATH_SIZE: return follow_size(scope, node, value);
    case PATH_TYPE: return follow_type(scope, node, value);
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

/* Of two values that are not both strings. */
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

    struct scope scope = {
        call, root, variables, root, .is_lax = !path->is_strict, .skips_missing = !path->is_strict};
    int err = collect(scope, path->root, wants_one, found);
    return err == MISMATCH && !is_silent(call, arguments) ? OE_INVALID : err;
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

/* The rows with and without the variables and "silent". */
#define WITH_DEFAULTS(name, ...)                                                                             \
    {name, {SQL_JSONB, SQL_TEXT}, __VA_ARGS__}, {name, {SQL_JSONB, SQL_TEXT, SQL_JSONB}, __VA_ARGS__}, {     \
        name, {SQL_JSONB, SQL_TEXT, SQL_JSONB, SQL_BOOL}, __VA_ARGS__                                        \
    }

static const struct sql_function rows[] = {
    {"@?", {SQL_JSONB, SQL_TEXT}, SQL_BOOL, path_exists},
    {"@@", {SQL_JSONB, SQL_TEXT}, SQL_BOOL, path_match},
    WITH_DEFAULTS("jsonb_path_exists", SQL_BOOL, path_exists),
    WITH_DEFAULTS("jsonb_path_match", SQL_BOOL, path_match),
    WITH_DEFAULTS("jsonb_path_query", SQL_JSONB, path_query, .flags = SQL_RETURNS_SET),
    WITH_DEFAULTS("jsonb_path_query_first", SQL_JSONB, path_query_first),
    WITH_DEFAULTS("jsonb_path_query_array", SQL_JSONB, path_query_array),
};

const struct sql_function_list sql_json_path_functions = SQL_FUNCTION_LIST(rows);
