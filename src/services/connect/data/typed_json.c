#include "services/connect/data/typed_json.h"

#include <float.h>
#include <math.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/json/decimal.h"
#include "services/connect/data/decimal.h"
#include "services/connect/data/json.h"

static int fail_kind(const struct typed_json_reader *reader, const struct connect_schema *schema,
                     const struct jvalue *json) {
    static const char kinds[][12] = {
        [J_NULL] = "null",       [J_FALSE] = "a boolean", [J_TRUE] = "a boolean",  [J_NUMBER] = "a number",
        [J_STRING] = "a string", [J_ARRAY] = "an array",  [J_OBJECT] = "an object"};

    return connect_fail(reader->error, OE_MALFORMED, "The JSON has %s that is no value of the schema's %s.",
                        kinds[json->kind], connect_type_name(schema->type));
}

static struct kstr text_of(const struct jvalue *json) {
    return (struct kstr){json->text, (int32_t)json->len};
}

/* ---- scalars; false: it is no such value ---- */

static bool read_integer(const struct typed_json_reader *reader, const struct jvalue *json, int64_t *out) {
    if (jvalue_integer(json, INT64_MIN, INT64_MAX, out)) return true;

    /* 1.0 and 1e3 are integers, too. */
    struct kstr bytes;
    if (json->kind != J_NUMBER || fabs(connect_json_read_real(text_of(json))) > 1e19 ||
        connect_decimal_parse_scaled(text_of(json), 0, reader->arena, &bytes) || bytes.len > 8)
        return false;

    uint64_t bits = bytes.s[0] & 0x80 ? UINT64_MAX : 0;
    for (int32_t i = 0; i < bytes.len; i++) bits = bits << 8 | (uint8_t)bytes.s[i];
    *out = (int64_t)bits;
    return true;
}

static bool read_real(const struct jvalue *json, bool is_float32, double *out) {
    if (json->kind == J_NUMBER) {
        *out = connect_json_read_real(text_of(json));
        if (is_float32) *out = (float)*out;
        return isfinite(*out);
    }

    struct kstr word = jvalue_kstr(json);
    *out = NAN;
    if (kstr_is(word, "Infinity")) *out = INFINITY;
    if (kstr_is(word, "-Infinity")) *out = -INFINITY;
    return isinf(*out) || kstr_is(word, "NaN");
}

static bool double_would_round(const struct typed_json_reader *reader, const struct jvalue *number) {
    const int64_t most = INT64_C(1) << 53;
    struct connect_value value;
    if (jvalue_is_integer(number)) return !jvalue_integer(number, -most, most, &value.integer);
    if (!connect_json_read_tree(number, reader->arena, &value, reader->error) &&
        value.type == CONNECT_FLOAT64)
        return false;

    /* Some producers print a double with more digits than it needs: 0.10000000000000001. */
    enum { DIGITS_MAX = 40 };
    struct decimal written = decimal_of(number);
    double real = connect_json_read_real(text_of(number));
    if (!isfinite(real) || written.count > DIGITS_MAX) return true;

    char text[DIGITS_MAX + sizeof "-.e-308"];
    int len = snprintf(text, sizeof text, "%.*e", (int)written.count - 1, real);
    struct decimal printed = decimal_of(&(struct jvalue){J_NUMBER, (uint32_t)len, .text = text});
    return decimal_compare(&written, &printed) != 0;
}

static int read_bytes(const struct typed_json_reader *reader, const struct connect_schema *schema,
                      const struct jvalue *json, struct kstr *out) {
    if (json->kind == J_NUMBER && schema->logical == CONNECT_AS_DECIMAL) {
        int err = connect_decimal_parse_scaled(text_of(json), schema->scale, reader->arena, out);
        if (err == OE_RANGE)
            return connect_fail(reader->error, OE_MALFORMED,
                                "The number has more decimals than the %d of its schema.", schema->scale);
        return err ? connect_fail_size(reader->error) : 0;
    }
    if (json->kind != J_STRING) return fail_kind(reader, schema, json);

    /* The bytes are fewer than their text, so this buffer never has to grow. */
    struct strbuf bytes = {arena_alloc(reader->arena, json->len + 1), .cap = json->len + 1,
                           .limit = json->len};
    if (!bytes.s) return connect_fail_size(reader->error);
    if (base64_decode(json->text, json->len, &bytes))
        return connect_fail(reader->error, OE_MALFORMED, "The bytes are not in base64.");

    *out = (struct kstr){bytes.s, (int32_t)bytes.len};
    return 0;
}

/* ---- arrays, maps and structs ---- */

static int read_array(const struct typed_json_reader *reader, const struct connect_schema *schema,
                      const struct jvalue *json, struct connect_value *out) {
    if (json->kind != J_ARRAY) return fail_kind(reader, schema, json);

    struct connect_value *items = connect_value_open(CONNECT_ARRAY, json->len, reader->arena, out);
    if (!items) return connect_fail_size(reader->error);

    int err = 0;
    for (uint32_t i = 0; i < json->len && !err; i++)
        err = typed_json_read(reader, schema->items, &json->items[i], &items[i]);
    return err;
}

/* Finds the i-th key and value of a map. false: that is no pair. */
static bool find_entry(const struct typed_json_reader *reader, const struct jvalue *map, uint32_t i,
                       const struct jvalue **key, const struct jvalue **value) {
    const struct jmember *member = jvalue_member_at(map, i);
    if (member) {
        *key = &member->name;
        *value = &member->value;
        return true;
    }

    const struct jvalue *entry = &map->items[i];
    *key = reader->has_entries ? jvalue_get(entry, "key") : jvalue_item(entry, 0);
    *value = reader->has_entries ? jvalue_get(entry, "value") : jvalue_item(entry, 1);
    return *key && *value && entry->len == 2;
}

static int read_map(const struct typed_json_reader *reader, const struct connect_schema *schema,
                    const struct jvalue *json, struct connect_value *out) {
    bool is_object =
        schema->keys->type == CONNECT_STRING && !(reader->has_entries && schema->keys->is_optional);
    if (json->kind != (is_object ? J_OBJECT : J_ARRAY)) return fail_kind(reader, schema, json);

    struct connect_value *items = connect_value_open(CONNECT_MAP, 2 * (size_t)json->len, reader->arena, out);
    if (!items) return connect_fail_size(reader->error);

    int err = 0;
    for (uint32_t i = 0; i < json->len && !err; i++, items += 2) {
        const struct jvalue *key, *value;
        if (!find_entry(reader, json, i, &key, &value))
            return connect_fail(reader->error, OE_MALFORMED, "An entry of the map is not a key and a value.");

        err = typed_json_read(reader, schema->keys, key, &items[0]);
        if (!err) err = typed_json_read(reader, schema->items, value, &items[1]);
    }
    return err;
}

static int read_struct(const struct typed_json_reader *reader, const struct connect_schema *schema,
                       const struct jvalue *json, struct connect_value *out) {
    if (json->kind != J_OBJECT) return fail_kind(reader, schema, json);

    struct connect_value *items =
        connect_value_open(CONNECT_STRUCT, (size_t)schema->fields_n, reader->arena, out);
    if (!items) return connect_fail_size(reader->error);

    uint32_t found = 0;
    for (int i = 0; i < schema->fields_n; i++) {
        const struct connect_field *field = &schema->fields[i];

        /* The members are usually in the order of the fields. */
        const struct jmember *next = jvalue_member_at(json, (size_t)i);
        bool is_next = next && kstr_is(text_of(&next->name), field->name);
        const struct jvalue *member = is_next ? &next->value : jvalue_get(json, field->name);
        found += member != NULL;

        int err = typed_json_read(reader, field->schema, member, &items[i]);
        if (err) return connect_fail_within(reader->error, err, field->name);
    }

    if (reader->refuses_unknown && found < json->len)
        return connect_fail(reader->error, OE_MALFORMED, "The JSON has a member that its schema lacks.");
    if (reader->losses && found < json->len) reader->losses->has_dropped_member = true;
    return 0;
}

static int read_null(const struct typed_json_reader *reader, const struct connect_schema *schema,
                     struct connect_value *out) {
    *out = (struct connect_value){0};

    if (schema->default_value && reader->uses_defaults)
        *out = *schema->default_value;
    else if (!schema->is_optional)
        return connect_fail(reader->error, OE_MALFORMED,
                            "The value is null or missing, and is not optional.");
    return 0;
}

int typed_json_read(const struct typed_json_reader *reader, const struct connect_schema *schema,
                    const struct jvalue *json, struct connect_value *out) {
    if (reader->keeps_nulls && schema->is_optional && jvalue_is(json, J_NULL)) {
        *out = (struct connect_value){0};
        return 0;
    }
    if (jvalue_is_absent(json)) return read_null(reader, schema, out);
    if (schema->logical == CONNECT_AS_JSON) {
        struct strbuf text = {.limit = CONNECT_TEXT_MAX};
        jvalue_print(json, JPRINT_AS_WRITTEN, &text);
        *out = (struct connect_value){CONNECT_STRING};
        return connect_keep_text(&text, reader->arena, &out->text, reader->error);
    }

    /* A double keeps any 15 digits, which spares most numbers the comparison. */
    bool is_double = schema->type == CONNECT_FLOAT64 && json->kind == J_NUMBER;
    if (is_double && reader->losses && !reader->keeps_json_exact && json->len > DBL_DIG)
        reader->losses->has_rounded_number |= double_would_round(reader, json);
    if (is_double && reader->keeps_json_exact && double_would_round(reader, json)) {
        *out = (struct connect_value){CONNECT_NUMBER, .text = text_of(json)};
        return 0;
    }

    bool fits;
    *out = (struct connect_value){schema->type};
    switch (schema->type) {
    case CONNECT_STRUCT: return read_struct(reader, schema, json, out);
    case CONNECT_MAP: return read_map(reader, schema, json, out);
    case CONNECT_ARRAY: return read_array(reader, schema, json, out);
    case CONNECT_BYTES: return read_bytes(reader, schema, json, &out->text);
    case CONNECT_STRING:
        fits = json->kind == J_STRING;
        out->text = jvalue_kstr(json);
        break;
    case CONNECT_BOOLEAN:
        fits = jvalue_is_bool(json);
        out->boolean = json->kind == J_TRUE;
        break;
    case CONNECT_FLOAT32:
    case CONNECT_FLOAT64: fits = read_real(json, schema->type == CONNECT_FLOAT32, &out->real); break;
    default:
        fits = read_integer(reader, json, &out->integer) && connect_integer_fits(schema->type, out->integer);
    }
    return fits ? 0 : fail_kind(reader, schema, json);
}

/* ---- the parts of a schema ---- */

const char *typed_json_text(const struct jvalue *json, struct arena *arena) {
    if (!jvalue_is(json, J_STRING) || memchr(json->text, 0, json->len)) return NULL;
    return arena_strndup(arena, json->text, json->len);
}

int typed_json_add_parameters(struct connect_schema *draft, const struct jvalue *json, struct arena *arena,
                              struct connect_error *error) {
    if (!jvalue_is(json, J_OBJECT)) return 0;

    int n = draft->parameters_n;
    struct connect_parameter *all = arena_calloc(arena, (size_t)n + json->len, sizeof *all);
    if (!all) return connect_fail_size(error);
    for (int i = 0; i < n; i++) all[i] = draft->parameters[i];

    for (uint32_t i = 0; i < json->len; i++) {
        const struct jmember *member = jvalue_member_at(json, i);
        struct connect_parameter parameter = {typed_json_text(&member->name, arena),
                                              typed_json_text(&member->value, arena)};
        if (!parameter.name || !parameter.value)
            return connect_fail(error, OE_MALFORMED, "The parameters of a schema must be strings.");
        if (!connect_schema_parameter(draft, parameter.name)) all[n++] = parameter;
    }

    draft->parameters = all;
    draft->parameters_n = n;
    return 0;
}

void typed_json_write_parameters(struct json *json, const char *key, const struct connect_schema *schema) {
    if (!schema->parameters_n) return;

    json_open_member(json, key, '{');
    for (int i = 0; i < schema->parameters_n; i++)
        json_text(json, schema->parameters[i].name, schema->parameters[i].value);
    json_close(json, '}');
}
