/* Makes json and jsonb of other values. Each function that makes json has its own blanks in PostgreSQL, and
 * since json is kept as it is, they are part of the answer. */
#include <ctype.h>

#include "services/sql/functions/json/json.h"
#include "services/sql/functions/lists.h"

/* The type of an array's items; 0: it is no array. */
static uint32_t item_type(uint32_t type) {
    if (type & SQL_SET_OF) return type & ~SQL_SET_OF;

    const struct sql_type_info *info = sql_type_by_oid(type);
    return info->storage == SQL_STORE_ARRAY ? info->element : 0;
}

static bool is_number_type(uint32_t type) {
    return type == SQL_INT2 || type == SQL_INT4 || type == SQL_INT8 || type == SQL_FLOAT4 ||
           type == SQL_FLOAT8 || type == SQL_NUMERIC;
}

/* ---- values ---- */

/* From "2024-03-30 12:00:00+01 BC" to "2024-03-30T12:00:00+01:00 BC". */
static void add_timestamp(struct strbuf *out, struct kstr text) {
    int32_t blank = sql_find_part(text, 0, KSTR(" "));
    if (blank < 0) { /* infinity */
        sql_json_add_string(out, text);
        return;
    }

    struct kstr rest = sql_slice(text, blank + 1, text.len);
    int32_t era = sql_find_part(rest, 0, KSTR(" "));
    if (era < 0) era = rest.len;

    bool ends_with_hours = rest.s[era - 3] == '+' || rest.s[era - 3] == '-';
    strbuf_addf(out, "\"%.*sT%.*s%s%.*s\"", blank, text.s, era, rest.s, ends_with_hours ? ":00" : "",
                rest.len - era, rest.s + era);
}

/* Appends a value that is neither null nor an array, nor JSON already. */
static void add_scalar(const struct sql_call *call, struct strbuf *out, uint32_t type,
                       const struct sql_value *value, bool is_name) {
    if (type == SQL_TEXT) {
        sql_json_add_string(out, value->text);
        return;
    }

    struct strbuf form = sql_string_begin(call);
    if (type == SQL_BOOL)
        strbuf_adds(&form, value->boolean ? "true" : "false");
    else
        sql_value_write(type, SQL_FORMAT_TEXT, value, call->context, &form);
    struct kstr text = {strbuf_str(&form), (int32_t)form.len};

    /* NaN and the infinities are strings. */
    bool is_bare =
        type == SQL_BOOL || (is_number_type(type) && text.len && isdigit((uint8_t)text.s[text.len - 1]));
    if (!strbuf_ok(&form))
        out->failed = true;
    else if (is_bare && !is_name)
        sql_string_add(out, text);
    else if (type == SQL_TIMESTAMP || type == SQL_TIMESTAMPTZ)
        add_timestamp(out, text);
    else
        sql_json_add_string(out, text);
    strbuf_free(&form);
}

static void add_value(const struct sql_call *call, struct strbuf *out, uint32_t type,
                      const struct sql_value *value);

static void add_array(const struct sql_call *call, struct strbuf *out, uint32_t type,
                      const struct sql_value *array, const char *separator) {
    strbuf_adds(out, "[");
    for (int32_t i = 0; i < array->array.n && strbuf_ok(out); i++) {
        if (i) strbuf_adds(out, separator);
        add_value(call, out, item_type(type), &array->array.items[i]);
    }
    strbuf_adds(out, "]");
}

static void add_value(const struct sql_call *call, struct strbuf *out, uint32_t type,
                      const struct sql_value *value) {
    if (value->is_null)
        strbuf_adds(out, "null");
    else if (type == SQL_JSON || type == SQL_JSONB)
        sql_string_add(out, value->text);
    else if (item_type(type))
        add_array(call, out, type, value, ",");
    else
        add_scalar(call, out, type, value, false);
}

static int to_json(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf out = sql_string_begin(call);
    add_value(call, &out, call->types[0], &arguments[0]);
    return sql_json_end(call, &out, 0, result);
}

/* ---- arrays ---- */

static int array_to_json(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    bool has_lines = call->arguments_n == 2 && arguments[1].boolean;
    struct strbuf out = sql_string_begin(call);
    add_array(call, &out, call->types[0], &arguments[0], has_lines ? ",\n " : ",");
    return sql_json_end(call, &out, 0, result);
}

static int build_array(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct strbuf out = sql_string_begin(call);
    strbuf_adds(&out, "[");
    for (int i = 0; i < call->arguments_n; i++) {
        if (i) strbuf_adds(&out, ", ");
        add_value(call, &out, call->types[i], &arguments[i]);
    }
    strbuf_adds(&out, "]");
    return sql_json_end(call, &out, 0, result);
}

/* Each array after the first item begins a line. */
static int finish_array(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const struct sql_value *list = &arguments[0];
    uint32_t type = item_type(call->types[0]);
    struct strbuf out = sql_string_begin(call);

    strbuf_adds(&out, "[");
    for (int32_t i = 0; i < list->array.n && strbuf_ok(&out); i++) {
        const struct sql_value *item = &list->array.items[i];
        if (i) strbuf_adds(&out, item_type(type) && !item->is_null ? ", \n " : ", ");
        add_value(call, &out, type, item);
    }
    strbuf_adds(&out, "]");
    return sql_json_end(call, &out, 0, result);
}

/* ---- objects ---- */

static int add_name(struct sql_call *call, struct strbuf *out, uint32_t type, const struct sql_value *name,
                    const char *colon) {
    if (name->is_null) return sql_fail(call->error, "22023", "the name of a JSON field must not be null");
    if (type == SQL_JSON || type == SQL_JSONB || item_type(type))
        return sql_fail(call->error, "22023", "key value must be scalar, not array, composite, or json");

    add_scalar(call, out, type, name, true);
    strbuf_adds(out, colon);
    return 0;
}

static int build_members(struct sql_call *call, const struct sql_value *arguments, const char *comma,
                         const char *colon, struct sql_value *result) {
    if (call->arguments_n % 2) {
        sql_fail(call->error, "22023", "argument list must have even number of elements");
        return sql_add_hint(call->error, "The arguments of %s() must consist of alternating keys and values.",
                            call->function->name);
    }

    struct strbuf out = sql_string_begin(call);
    int err = 0;
    strbuf_adds(&out, "{");
    for (int i = 0; i < call->arguments_n && !err; i += 2) {
        if (i) strbuf_adds(&out, comma);
        err = add_name(call, &out, call->types[i], &arguments[i], colon);
        add_value(call, &out, call->types[i + 1], &arguments[i + 1]);
    }
    strbuf_adds(&out, "}");
    return sql_json_end(call, &out, err, result);
}

static int build_object(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return build_members(call, arguments, ", ", " : ", result);
}

/* Builds an object from an array of names and an array of values, or from one array in which they
 * alternate. */
static int object_of_texts(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    bool is_one = call->arguments_n == 1;
    int32_t n = arguments[0].array.n;
    if (is_one && n % 2) return sql_fail(call->error, "2202E", "array must have even number of elements");
    if (!is_one && n != arguments[1].array.n)
        return sql_fail(call->error, "2202E", "mismatched array dimensions");

    struct strbuf out = sql_string_begin(call);
    int err = 0;
    strbuf_adds(&out, "{");
    for (int32_t i = 0; i < n && !err; i += is_one ? 2 : 1) {
        const struct sql_value *name = &arguments[0].array.items[i];
        if (i) strbuf_adds(&out, ", ");
        if (name->is_null)
            err = sql_fail(call->error, "22004", "null value not allowed for object key");
        else
            err = add_name(call, &out, SQL_TEXT, name, " : ");
        add_value(call, &out, SQL_TEXT, is_one ? name + 1 : &arguments[1].array.items[i]);
    }
    strbuf_adds(&out, "}");
    return sql_json_end(call, &out, err, result);
}

static int finish_object(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint32_t name_type = item_type(call->types[0]), value_type = item_type(call->types[1]);
    struct strbuf out = sql_string_begin(call);
    int err = 0;

    strbuf_adds(&out, "{ ");
    for (int32_t i = 0; i < arguments[0].array.n && strbuf_ok(&out) && !err; i++) {
        if (i) strbuf_adds(&out, ", ");
        err = add_name(call, &out, name_type, &arguments[0].array.items[i], " : ");
        add_value(call, &out, value_type, &arguments[1].array.items[i]);
    }
    strbuf_adds(&out, " }");
    return sql_json_end(call, &out, err, result);
}

#define OF_ANY_VALUES .flags = SQL_TAKES_NULL | SQL_VARIADIC
#define OF_ONE_LIST                                                                                          \
    "list{$1}", SQL_AGGREGATE, { SQL_ANY }
#define OF_TWO_LISTS                                                                                         \
    "list{$1};list{$2}", SQL_AGGREGATE, { SQL_ANY, SQL_ANY }

static const struct sql_function rows[] = {
    {"to_jsonb", {SQL_ANYELEMENT}, SQL_JSONB, to_json},
    {"jsonb_build_array", {SQL_ANY}, SQL_JSONB, build_array, OF_ANY_VALUES},
    {"jsonb_build_object", {SQL_ANY}, SQL_JSONB, build_object, OF_ANY_VALUES},
    {"jsonb_object", {SQL_TEXT_ARRAY}, SQL_JSONB, object_of_texts},
    {"jsonb_object", {SQL_TEXT_ARRAY, SQL_TEXT_ARRAY}, SQL_JSONB, object_of_texts},
    {"jsonb_agg", {SQL_ANYELEMENT}, SQL_JSONB, finish_array, OF_ONE_LIST},
    {"jsonb_object_agg", {SQL_ANY, SQL_ANY}, SQL_JSONB, finish_object, OF_TWO_LISTS},

    {"to_json", {SQL_ANYELEMENT}, SQL_JSON, to_json},
    {"array_to_json", {SQL_ANYARRAY}, SQL_JSON, array_to_json},
    {"array_to_json", {SQL_ANYARRAY, SQL_BOOL}, SQL_JSON, array_to_json},
    {"json_build_array", {SQL_ANY}, SQL_JSON, build_array, OF_ANY_VALUES},
    {"json_build_object", {SQL_ANY}, SQL_JSON, build_object, OF_ANY_VALUES},
    {"json_object", {SQL_TEXT_ARRAY}, SQL_JSON, object_of_texts},
    {"json_object", {SQL_TEXT_ARRAY, SQL_TEXT_ARRAY}, SQL_JSON, object_of_texts},
    {"json_agg", {SQL_ANYELEMENT}, SQL_JSON, finish_array, OF_ONE_LIST},
    {"json_object_agg", {SQL_ANY, SQL_ANY}, SQL_JSON, finish_object, OF_TWO_LISTS},
};

const struct sql_function_list sql_json_build_functions = SQL_FUNCTION_LIST(rows);
