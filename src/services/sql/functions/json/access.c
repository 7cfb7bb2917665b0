/* Takes parts out of json and jsonb: by name, by index or by path, or all of them as rows. A result of the
 * type text has a string without its quotes, and is null for JSON's null. */
#include <ctype.h>

#include "base/number.h"
#include "services/sql/functions/json/json.h"
#include "services/sql/functions/lists.h"

int sql_json_string_is(struct sql_call *call, struct kstr string, struct kstr text, bool *is_equal) {
    *is_equal = false;
    if (string.len - 2 < text.len) return 0;
    if (text.len && string.s[1] != text.s[0] && string.s[1] != '\\') return 0;

    struct kstr meant;
    int err = sql_json_unquote(string, call->arena, &meant, call->error);
    *is_equal = !err && kstr_equal(meant, text);
    return err;
}

int sql_json_find_member(struct sql_call *call, struct kstr object, struct kstr name, struct kstr *value) {
    *value = KSTR_NULL;
    for (struct sql_json_walk walk = sql_json_walk(object); walk.is_object && sql_json_next(&walk);) {
        bool is_it;
        int err = sql_json_string_is(call, walk.name, name, &is_it);
        if (err) return err;

        if (is_it) *value = walk.value;
        if (is_it && call->types[0] == SQL_JSONB) break; /* it has each name once */
    }
    return 0;
}

struct kstr sql_json_find_item(struct kstr array, int64_t index) {
    if (sql_json_kind(array) != J_ARRAY) return KSTR_NULL;
    if (index < 0) index += sql_json_count(array);

    for (struct sql_json_walk walk = sql_json_walk(array); sql_json_next(&walk);)
        if (walk.index == index) return walk.value;
    return KSTR_NULL;
}

bool sql_json_read_index(struct kstr text, int64_t *index) {
    int32_t at = 0;
    while (at < text.len && isspace((uint8_t)text.s[at])) at++;
    if (at + 1 < text.len && text.s[at] == '+' && text.s[at + 1] != '-') at++;
    return !number_parse(sql_slice(text, at, text.len), INT32_MIN, INT32_MAX, index);
}

/* A part, which may be null, as a value of the type json, jsonb or text. */
static int make_value(struct sql_call *call, struct kstr part, uint32_t type, struct sql_value *value) {
    *value = (struct sql_value){.text = part, .is_null = part.len < 0};
    if (value->is_null || type != SQL_TEXT) return 0;

    value->is_null = sql_json_kind(part) == J_NULL;
    return sql_json_kind(part) == J_STRING ? sql_json_unquote(part, call->arena, &value->text, call->error)
                                           : 0;
}

/* ---- one part ---- */

static int get_member(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr part;
    int err = sql_json_find_member(call, sql_json_trim(arguments[0].text), arguments[1].text, &part);
    return err ? err : make_value(call, part, call->function->result, result);
}

static int get_item(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr whole = sql_json_trim(arguments[0].text);
    int64_t index = arguments[1].integer;

    /* PostgreSQL stores a scalar of jsonb as an array of one item, and this operator shows it. */
    bool is_itself = call->types[0] == SQL_JSONB && sql_json_is_scalar(whole) && (index == 0 || index == -1);
    return make_value(call, is_itself ? whole : sql_json_find_item(whole, index), call->function->result,
                      result);
}

/* Sets *found to what the path leads to, if to anything. Of json's members with one name, the last that has
 * the rest of the path counts. */
static int follow_path(struct sql_call *call, struct kstr part, const struct sql_value *path, int32_t n,
                       int depth, struct kstr *found) {
    if (!n) *found = part;
    if (!n || path->is_null || sql_json_is_scalar(part)) return 0;
    if (depth >= SQL_JSON_DEPTH_MAX) return sql_json_fail_depth(call->error);

    if (sql_json_kind(part) == J_ARRAY) {
        int64_t index;
        struct kstr item =
            sql_json_read_index(path->text, &index) ? sql_json_find_item(part, index) : KSTR_NULL;
        return item.len < 0 ? 0 : follow_path(call, item, path + 1, n - 1, depth + 1, found);
    }

    for (struct sql_json_walk walk = sql_json_walk(part); sql_json_next(&walk);) {
        bool is_it;
        int err = sql_json_string_is(call, walk.name, path->text, &is_it);
        if (is_it) err = follow_path(call, walk.value, path + 1, n - 1, depth + 1, found);
        if (err || (is_it && call->types[0] == SQL_JSONB)) return err;
    }
    return 0;
}

/* The path is an array, or the other arguments. */
static int get_path(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    bool is_array = !(call->function->flags & SQL_VARIADIC);
    const struct sql_value *path = is_array ? arguments[1].array.items : arguments + 1;
    int32_t n = is_array ? arguments[1].array.n : call->arguments_n - 1;

    struct kstr part = KSTR_NULL;
    int err = follow_path(call, sql_json_trim(arguments[0].text), path, n, 0, &part);
    if (!err) err = make_value(call, part, call->function->result, result);

    /* An empty path gives a scalar of json with the blanks before it, unless it takes its quotes away. */
    if (!err && !n && sql_json_is_scalar(part) && result->text.s == part.s)
        result->text = sql_slice(arguments[0].text, 0, (int32_t)(part.s - arguments[0].text.s) + part.len);
    return err;
}

/* ---- all parts ---- */

static int check_kind(struct sql_call *call, struct kstr whole, enum jkind kind) {
    if (sql_json_kind(whole) == kind) return 0;

    const char *other = kind == J_ARRAY ? "an object" : "an array";
    return sql_fail(call->error, "22023", "cannot call %s on %s", call->function->name,
                    sql_json_is_scalar(whole) ? "a scalar" : other);
}

static int type_of(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->text = kstr_of(sql_json_kind_name(sql_json_trim(arguments[0].text)));
    return 0;
}

static int array_length(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr whole = sql_json_trim(arguments[0].text);
    result->integer = sql_json_count(whole);
    if (sql_json_kind(whole) == J_ARRAY) return 0;

    return sql_fail(call->error, "22023", "cannot get array length of %s",
                    sql_json_is_scalar(whole) ? "a scalar" : "a non-array");
}

/* The names of an object, or the values of either kind of container, as values of a type. */
static int list_parts(struct sql_call *call, struct kstr whole, enum jkind kind, bool wants_names,
                      uint32_t type, struct sql_value *result) {
    struct sql_items parts = {0};
    whole = sql_json_trim(whole);
    int err = check_kind(call, whole, kind);

    for (struct sql_json_walk walk = sql_json_walk(whole); !err && sql_json_next(&walk);) {
        struct sql_value part;
        err = make_value(call, wants_names ? walk.name : walk.value, type, &part);
        if (!err) err = sql_items_add(call, &parts, part);
    }
    *result = sql_items_value(parts);
    return err;
}

static int array_elements(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    return list_parts(call, arguments[0].text, J_ARRAY, false, call->function->result, result);
}

static int object_keys(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return list_parts(call, arguments[0].text, J_OBJECT, true, SQL_TEXT, result);
}

static int each(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint32_t type = call->function->columns[call->column].type;
    return list_parts(call, arguments[0].text, J_OBJECT, call->column == 0, type, result);
}

static const struct sql_function_column json_values[] = {{"value", SQL_JSON}, {0}};
static const struct sql_function_column jsonb_values[] = {{"value", SQL_JSONB}, {0}};
static const struct sql_function_column text_values[] = {{"value", SQL_TEXT}, {0}};
static const struct sql_function_column json_members[] = {{"key", SQL_TEXT}, {"value", SQL_JSON}, {0}};
static const struct sql_function_column jsonb_members[] = {{"key", SQL_TEXT}, {"value", SQL_JSONB}, {0}};
static const struct sql_function_column text_members[] = {{"key", SQL_TEXT}, {"value", SQL_TEXT}, {0}};

#define ROWS_OF(names) .flags = SQL_RETURNS_SET, .columns = (names)

static const struct sql_function rows[] = {
    {"->", {SQL_JSONB, SQL_TEXT}, SQL_JSONB, get_member},
    {"->", {SQL_JSONB, SQL_INT4}, SQL_JSONB, get_item},
    {"->>", {SQL_JSONB, SQL_TEXT}, SQL_TEXT, get_member},
    {"->>", {SQL_JSONB, SQL_INT4}, SQL_TEXT, get_item},
    {"#>", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_JSONB, get_path},
    {"#>>", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_TEXT, get_path},
    {"jsonb_extract_path", {SQL_JSONB, SQL_TEXT, SQL_TEXT}, SQL_JSONB, get_path, .flags = SQL_VARIADIC},
    {"jsonb_extract_path_text", {SQL_JSONB, SQL_TEXT, SQL_TEXT}, SQL_TEXT, get_path, .flags = SQL_VARIADIC},
    {"jsonb_typeof", {SQL_JSONB}, SQL_TEXT, type_of},
    {"jsonb_array_length", {SQL_JSONB}, SQL_INT4, array_length},
    {"jsonb_array_elements", {SQL_JSONB}, SQL_JSONB, array_elements, ROWS_OF(jsonb_values)},
    {"jsonb_array_elements_text", {SQL_JSONB}, SQL_TEXT, array_elements, ROWS_OF(text_values)},
    {"jsonb_object_keys", {SQL_JSONB}, SQL_TEXT, object_keys, .flags = SQL_RETURNS_SET},
    {"jsonb_each", {SQL_JSONB}, SQL_RECORD, each, ROWS_OF(jsonb_members)},
    {"jsonb_each_text", {SQL_JSONB}, SQL_RECORD, each, ROWS_OF(text_members)},

    {"->", {SQL_JSON, SQL_TEXT}, SQL_JSON, get_member},
    {"->", {SQL_JSON, SQL_INT4}, SQL_JSON, get_item},
    {"->>", {SQL_JSON, SQL_TEXT}, SQL_TEXT, get_member},
    {"->>", {SQL_JSON, SQL_INT4}, SQL_TEXT, get_item},
    {"#>", {SQL_JSON, SQL_TEXT_ARRAY}, SQL_JSON, get_path},
    {"#>>", {SQL_JSON, SQL_TEXT_ARRAY}, SQL_TEXT, get_path},
    {"json_extract_path", {SQL_JSON, SQL_TEXT, SQL_TEXT}, SQL_JSON, get_path, .flags = SQL_VARIADIC},
    {"json_extract_path_text", {SQL_JSON, SQL_TEXT, SQL_TEXT}, SQL_TEXT, get_path, .flags = SQL_VARIADIC},
    {"json_typeof", {SQL_JSON}, SQL_TEXT, type_of},
    {"json_array_length", {SQL_JSON}, SQL_INT4, array_length},
    {"json_array_elements", {SQL_JSON}, SQL_JSON, array_elements, ROWS_OF(json_values)},
    {"json_array_elements_text", {SQL_JSON}, SQL_TEXT, array_elements, ROWS_OF(text_values)},
    {"json_object_keys", {SQL_JSON}, SQL_TEXT, object_keys, .flags = SQL_RETURNS_SET},
    {"json_each", {SQL_JSON}, SQL_RECORD, each, ROWS_OF(json_members)},
    {"json_each_text", {SQL_JSON}, SQL_RECORD, each, ROWS_OF(text_members)},
};

const struct sql_function_list sql_json_access_functions = SQL_FUNCTION_LIST(rows);
