/* Whether jsonb has a key (? ?| ?&), or contains other jsonb (@> <@). Neither looks deeper than the place
 * where the wanted part itself is. */
#include "services/sql/functions/json/json.h"
#include "services/sql/functions/lists.h"
#include "services/sql/values/numeric.h"

/* ---- keys: the names of an object, the strings of an array, or a string itself ---- */

static int find_key(struct sql_call *call, struct kstr whole, struct kstr key, bool *found) {
    if (sql_json_kind(whole) == J_STRING) return sql_json_string_is(call, whole, key, found);

    int err = sql_call_check_cancel(call);
    *found = false;
    for (struct sql_json_walk walk = sql_json_walk(whole); !err && !*found && sql_json_next(&walk);) {
        struct kstr part = walk.is_object ? walk.name : walk.value;
        if (sql_json_kind(part) == J_STRING) err = sql_json_string_is(call, part, key, found);
    }
    return err;
}

static int has_key(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return find_key(call, arguments[0].text, arguments[1].text, &result->boolean);
}

/* Looks for one key after the other, until the answer is `deciding`. Null keys do not count. */
static int find_keys(struct sql_call *call, const struct sql_value *arguments, bool deciding, bool *answer) {
    const struct sql_value *keys = arguments[1].array.items;
    int err = 0;

    *answer = !deciding;
    for (int32_t i = 0; i < arguments[1].array.n && *answer != deciding && !err; i++)
        if (!keys[i].is_null) err = find_key(call, arguments[0].text, keys[i].text, answer);
    return err;
}

static int has_any_key(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return find_keys(call, arguments, true, &result->boolean);
}

static int has_all_keys(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return find_keys(call, arguments, false, &result->boolean);
}

/* ---- containment ---- */

struct comparison {
    struct sql_call *call;
    int err; /* after one, nothing contains anything */
};

static bool contains(struct comparison *comparison, struct kstr whole, struct kstr part, int depth);

static bool has_item(struct comparison *comparison, struct kstr array, struct kstr wanted, int depth) {
    for (struct sql_json_walk walk = sql_json_walk(array); !comparison->err && sql_json_next(&walk);)
        if (contains(comparison, walk.value, wanted, depth + 1)) return true;
    return false;
}

static bool contains(struct comparison *comparison, struct kstr whole, struct kstr part, int depth) {
    if (sql_json_kind(whole) != sql_json_kind(part)) return false;
    if (sql_json_kind(whole) == J_NUMBER) return !sql_numeric_compare(whole, part);
    if (sql_json_is_scalar(whole)) return kstr_equal(whole, part);
    if (depth >= SQL_JSON_DEPTH_MAX) comparison->err = sql_json_fail_depth(comparison->call->error);

    /* Both objects have their names in one order, so the search continues from the last one that was
     * found. */
    struct sql_json_walk members = sql_json_walk(whole);
    for (struct sql_json_walk wanted = sql_json_walk(part); sql_json_next(&wanted);) {
        if (!comparison->err) comparison->err = sql_call_check_cancel(comparison->call);
        if (comparison->err) return false;

        if (!wanted.is_object) {
            if (!has_item(comparison, whole, wanted.value, depth)) return false;
            continue;
        }

        bool is_found = false;
        while (!is_found && sql_json_next(&members)) is_found = kstr_equal(members.name, wanted.name);
        if (!is_found || !contains(comparison, members.value, wanted.value, depth + 1)) return false;
    }
    return true;
}

/* At the top alone, an array contains its scalars. */
static int compare(struct sql_call *call, struct kstr whole, struct kstr part, struct sql_value *result) {
    struct comparison comparison = {call};
    bool wants_item = sql_json_kind(whole) == J_ARRAY && sql_json_is_scalar(part);
    result->boolean = (wants_item ? has_item : contains)(&comparison, whole, part, 0);
    return comparison.err;
}

static int contains_second(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    return compare(call, arguments[0].text, arguments[1].text, result);
}

static int contains_first(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    return compare(call, arguments[1].text, arguments[0].text, result);
}

/* The functions are for JDBC, where "?" is a parameter. */
static const struct sql_function rows[] = {
    {"?", {SQL_JSONB, SQL_TEXT}, SQL_BOOL, has_key},
    {"?|", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_BOOL, has_any_key},
    {"?&", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_BOOL, has_all_keys},
    {"@>", {SQL_JSONB, SQL_JSONB}, SQL_BOOL, contains_second},
    {"<@", {SQL_JSONB, SQL_JSONB}, SQL_BOOL, contains_first},
    {"jsonb_exists", {SQL_JSONB, SQL_TEXT}, SQL_BOOL, has_key},
    {"jsonb_exists_any", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_BOOL, has_any_key},
    {"jsonb_exists_all", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_BOOL, has_all_keys},
    {"jsonb_contains", {SQL_JSONB, SQL_JSONB}, SQL_BOOL, contains_second},
    {"jsonb_contained", {SQL_JSONB, SQL_JSONB}, SQL_BOOL, contains_first},
};

const struct sql_function_list sql_json_containment_functions = SQL_FUNCTION_LIST(rows);
