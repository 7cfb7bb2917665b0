/* Makes a changed copy of a value: joined with another, without a part, with a new part, or indented. */
#include "services/sql/functions/json/json.h"
#include "services/sql/functions/lists.h"

int sql_json_end(struct sql_call *call, struct strbuf *buffer, int err, struct sql_value *result) {
    if (err || !strbuf_ok(buffer) || call->function->result != SQL_JSONB)
        return sql_string_end(call, buffer, err, result);

    struct strbuf canonical = sql_string_begin(call);
    err = sql_jsonb_add_text(&canonical, (struct kstr){buffer->s, (int32_t)buffer->len}, call->error);
    strbuf_free(buffer);
    return sql_string_end(call, &canonical, err, result);
}

/* Appends a comma, unless a container has just been opened. */
static void add_comma(struct strbuf *out) {
    if (out->len && out->s[out->len - 1] != '[' && out->s[out->len - 1] != '{') strbuf_adds(out, ",");
}

/* Appends an item, or a member if the name is not null. */
static void add_part(struct strbuf *out, struct kstr name, struct kstr value) {
    add_comma(out);
    if (name.len >= 0) {
        sql_string_add(out, name);
        strbuf_adds(out, ":");
    }
    sql_string_add(out, value);
}

static void add_opening(struct strbuf *out, struct kstr container) { strbuf_add(out, container.s, 1); }
static void add_closing(struct strbuf *out, struct kstr container) {
    strbuf_add(out, container.s + container.len - 1, 1);
}

/* ---- joining and deleting ---- */

/* Two objects give one. Otherwise, what is no array counts as an array of itself. */
static int concatenate(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    bool are_objects =
        sql_json_kind(arguments[0].text) == J_OBJECT && sql_json_kind(arguments[1].text) == J_OBJECT;
    struct strbuf out = sql_string_begin(call);

    strbuf_adds(&out, are_objects ? "{" : "[");
    for (int i = 0; i < 2; i++) {
        struct kstr parts = arguments[i].text;
        if (are_objects || sql_json_kind(parts) == J_ARRAY) parts = sql_slice(parts, 1, parts.len - 1);
        if (parts.len) add_part(&out, KSTR_NULL, parts);
    }
    strbuf_adds(&out, are_objects ? "}" : "]");
    return sql_json_end(call, &out, 0, result);
}

static int is_among_keys(struct sql_call *call, struct kstr part, const struct sql_value *keys, int32_t n,
                         bool *found) {
    int err = sql_call_check_cancel(call);
    *found = false;
    for (int32_t i = 0; sql_json_kind(part) == J_STRING && i < n && !*found && !err; i++)
        if (!keys[i].is_null) err = sql_json_string_is(call, part, keys[i].text, found);
    return err;
}

/* Deletes members by their names, or the strings of an array. */
static int delete_keys(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr whole = arguments[0].text;
    if (sql_json_is_scalar(whole)) return sql_fail(call->error, "22023", "cannot delete from scalar");

    bool is_one = call->types[1] == SQL_TEXT;
    const struct sql_value *keys = is_one ? &arguments[1] : arguments[1].array.items;
    struct strbuf out = sql_string_begin(call);
    int err = 0;

    add_opening(&out, whole);
    for (struct sql_json_walk walk = sql_json_walk(whole); !err && sql_json_next(&walk);) {
        bool is_deleted;
        err = is_among_keys(call, walk.is_object ? walk.name : walk.value, keys,
                            is_one ? 1 : arguments[1].array.n, &is_deleted);
        if (!is_deleted) add_part(&out, walk.name, walk.value);
    }
    add_closing(&out, whole);
    return sql_json_end(call, &out, err, result);
}

/* ---- changing at the end of a path ---- */

enum change_kind { DELETE, REPLACE, REPLACE_OR_ADD, INSERT_BEFORE, INSERT_AFTER };

struct change {
    enum change_kind kind;
    struct kstr value;
};

static bool adds_missing(struct change change) { return change.kind != DELETE && change.kind != REPLACE; }

/* A missing item is added at the end that its index lies beyond. */
static void add_changed_array(struct strbuf *out, struct kstr array, int64_t index, struct change change) {
    int32_t n = sql_json_count(array);
    if (index < 0) index += n;

    strbuf_adds(out, "[");
    if (index < 0 && adds_missing(change)) add_part(out, KSTR_NULL, change.value);
    for (struct sql_json_walk walk = sql_json_walk(array); sql_json_next(&walk);) {
        if (walk.index != index || change.kind == INSERT_AFTER) add_part(out, KSTR_NULL, walk.value);
        if (walk.index == index && change.kind != DELETE) add_part(out, KSTR_NULL, change.value);
        if (walk.index == index && change.kind == INSERT_BEFORE) add_part(out, KSTR_NULL, walk.value);
    }
    if (index >= n && adds_missing(change)) add_part(out, KSTR_NULL, change.value);
    strbuf_adds(out, "]");
}

static int add_changed_object(struct sql_call *call, struct strbuf *out, struct kstr object, struct kstr name,
                              struct change change) {
    struct kstr old;
    int err = sql_json_find_member(call, object, name, &old);
    if (err) return err;

    if (old.s && (change.kind == INSERT_BEFORE || change.kind == INSERT_AFTER)) {
        sql_fail(call->error, "22023", "cannot replace existing key");
        return sql_add_hint(call->error, "Try using the function jsonb_set to replace key value.");
    }

    strbuf_adds(out, "{");
    for (struct sql_json_walk walk = sql_json_walk(object); sql_json_next(&walk);)
        if (walk.value.s != old.s) add_part(out, walk.name, walk.value);

    if (old.s ? change.kind != DELETE : adds_missing(change)) {
        add_comma(out);
        sql_json_add_string(out, name);
        strbuf_adds(out, ":");
        sql_string_add(out, change.value);
    }
    strbuf_adds(out, "}");
    return 0;
}

/* *container: what all elements of the path but the last lead to; null if that is no container. If it is an
 * array, *index is the last element. */
static int find_container(struct sql_call *call, struct kstr whole, const struct sql_value *path,
                          struct kstr *container, int64_t *index) {
    *container = whole;
    for (int32_t i = 0; container->s; i++) {
        const struct sql_value *element = &path->array.items[i];
        if (element->is_null)
            return sql_fail(call->error, "22004", "path element at position %d is null", i + 1);
        if (sql_json_is_scalar(*container)) break;

        bool is_array = sql_json_kind(*container) == J_ARRAY;
        if (is_array && !sql_json_read_index(element->text, index))
            return sql_fail(call->error, "22P02", "path element at position %d is not an integer: \"%.*s\"",
                            i + 1, element->text.len, element->text.s);
        if (i == path->array.n - 1) return 0;

        if (is_array) *container = sql_json_find_item(*container, *index);
        int err = is_array ? 0 : sql_json_find_member(call, *container, element->text, container);
        if (err) return err;
    }

    *container = KSTR_NULL;
    return 0;
}

static int change_at_path(struct sql_call *call, const struct sql_value *arguments, struct change change,
                          struct sql_value *result) {
    struct kstr whole = result->text = arguments[0].text, container;
    const struct sql_value *path = &arguments[1];
    if (sql_json_is_scalar(whole))
        return sql_fail(call->error, "22023", "cannot %s path in scalar",
                        change.kind == DELETE ? "delete" : "set");
    if (!path->array.n || (whole.len == 2 && !adds_missing(change))) return 0;

    int64_t index = 0;
    int err = find_container(call, whole, path, &container, &index);
    if (err || !container.s) return err;

    struct strbuf out = sql_string_begin(call);
    int32_t begin = (int32_t)(container.s - whole.s);
    sql_string_add(&out, sql_slice(whole, 0, begin));
    if (sql_json_kind(container) == J_ARRAY)
        add_changed_array(&out, container, index, change);
    else
        err = add_changed_object(call, &out, container, path->array.items[path->array.n - 1].text, change);
    sql_string_add(&out, sql_slice(whole, begin + container.len, whole.len));
    return sql_json_end(call, &out, err, result);
}

static int delete_item(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (sql_json_is_scalar(arguments[0].text))
        return sql_fail(call->error, "22023", "cannot delete from scalar");
    if (sql_json_kind(arguments[0].text) == J_OBJECT)
        return sql_fail(call->error, "22023", "cannot delete from object using integer index");

    struct strbuf out = sql_string_begin(call);
    add_changed_array(&out, arguments[0].text, arguments[1].integer, (struct change){DELETE});
    return sql_json_end(call, &out, 0, result);
}

static int delete_path(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return change_at_path(call, arguments, (struct change){DELETE}, result);
}

static int set(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    bool creates = call->arguments_n == 3 || arguments[3].boolean;
    return change_at_path(call, arguments,
                          (struct change){creates ? REPLACE_OR_ADD : REPLACE, arguments[2].text}, result);
}

/* As jsonb_set, but a fifth argument says what a new value means that is null. */
static int set_lax(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    result->is_null =
        arguments[0].is_null || arguments[1].is_null || (call->arguments_n > 3 && arguments[3].is_null);
    if (result->is_null) return 0;

    struct kstr treatment = KSTR("use_json_null");
    if (call->arguments_n == 5) treatment = arguments[4].is_null ? KSTR_NULL : arguments[4].text;
    if (treatment.len >= 0 && !arguments[2].is_null) return set(call, arguments, result);

    if (kstr_is(treatment, "use_json_null")) {
        struct sql_value creates = {.boolean = call->arguments_n == 3 || arguments[3].boolean};
        return set(call, (struct sql_value[]){arguments[0], arguments[1], {.text = KSTR("null")}, creates},
                   result);
    }
    if (kstr_is(treatment, "delete_key")) return delete_path(call, arguments, result);
    if (kstr_is(treatment, "raise_exception"))
        return sql_fail(call->error, "22004", "JSON value must not be null");

    result->text = arguments[0].text;
    if (kstr_is(treatment, "return_target")) return 0;
    return sql_fail(call->error, "22023",
                    "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or "
                    "\"raise_exception\"");
}

static int insert(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    bool is_after = call->arguments_n == 4 && arguments[3].boolean;
    return change_at_path(
        call, arguments, (struct change){is_after ? INSERT_AFTER : INSERT_BEFORE, arguments[2].text}, result);
}

/* ---- the whole value ---- */

/* A string of json gets the escapes of jsonb. */
static int add_stripped(struct sql_call *call, struct strbuf *out, struct kstr value, int depth) {
    if (sql_json_kind(value) == J_STRING) return sql_jsonb_add_text(out, value, call->error);
    if (sql_json_is_scalar(value)) {
        sql_string_add(out, value);
        return 0;
    }

    int err = depth < SQL_JSON_DEPTH_MAX ? sql_call_check_cancel(call) : sql_json_fail_depth(call->error);
    add_opening(out, value);
    for (struct sql_json_walk walk = sql_json_walk(value); !err && sql_json_next(&walk);) {
        if (walk.is_object && sql_json_kind(walk.value) == J_NULL) continue;

        add_comma(out);
        if (walk.is_object) {
            err = sql_jsonb_add_text(out, walk.name, call->error);
            strbuf_adds(out, ":");
        }
        if (!err) err = add_stripped(call, out, walk.value, depth + 1);
    }
    add_closing(out, value);
    return err;
}

static int strip_nulls(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf out = sql_string_begin(call);
    int err = add_stripped(call, &out, sql_json_trim(arguments[0].text), 0);
    return sql_json_end(call, &out, err, result);
}

static void add_new_line(struct strbuf *out, int32_t depth) {
    strbuf_adds(out, "\n");
    for (int32_t i = 0; i < depth; i++) strbuf_adds(out, "    ");
}

/* Each part and each closing bracket begins a line. */
static int pretty(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const char *at = arguments[0].text.s, *end = at + arguments[0].text.len;
    struct strbuf out = sql_string_begin(call);

    for (int32_t depth = 0; at < end && strbuf_ok(&out);) {
        char c = *at;
        const char *next = c == '"' ? sql_json_skip_string(at, end) : at + 1;
        if (c == ']' || c == '}') add_new_line(&out, --depth);
        strbuf_add(&out, at, (size_t)(next - at));

        bool opens = c == '[' || c == '{';
        depth += opens;
        if (c == ',' || (opens && *next != ']' && *next != '}')) add_new_line(&out, depth);
        at = c == ',' ? next + 1 : next;
    }
    return sql_string_end(call, &out, 0, result);
}

#define TO_SET SQL_JSONB, SQL_TEXT_ARRAY, SQL_JSONB

static const struct sql_function rows[] = {
    {"||", {SQL_JSONB, SQL_JSONB}, SQL_JSONB, concatenate},
    {"jsonb_concat", {SQL_JSONB, SQL_JSONB}, SQL_JSONB, concatenate},
    {"-", {SQL_JSONB, SQL_TEXT}, SQL_JSONB, delete_keys},
    {"-", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_JSONB, delete_keys},
    {"-", {SQL_JSONB, SQL_INT4}, SQL_JSONB, delete_item},
    {"#-", {SQL_JSONB, SQL_TEXT_ARRAY}, SQL_JSONB, delete_path},
    {"jsonb_set", {TO_SET}, SQL_JSONB, set},
    {"jsonb_set", {TO_SET, SQL_BOOL}, SQL_JSONB, set},
    {"jsonb_set_lax", {TO_SET}, SQL_JSONB, set_lax, .flags = SQL_TAKES_NULL},
    {"jsonb_set_lax", {TO_SET, SQL_BOOL}, SQL_JSONB, set_lax, .flags = SQL_TAKES_NULL},
    {"jsonb_set_lax", {TO_SET, SQL_BOOL, SQL_TEXT}, SQL_JSONB, set_lax, .flags = SQL_TAKES_NULL},
    {"jsonb_insert", {TO_SET}, SQL_JSONB, insert},
    {"jsonb_insert", {TO_SET, SQL_BOOL}, SQL_JSONB, insert},
    {"jsonb_strip_nulls", {SQL_JSONB}, SQL_JSONB, strip_nulls},
    {"json_strip_nulls", {SQL_JSON}, SQL_JSON, strip_nulls},
    {"jsonb_pretty", {SQL_JSONB}, SQL_TEXT, pretty},
};

const struct sql_function_list sql_json_change_functions = SQL_FUNCTION_LIST(rows);
