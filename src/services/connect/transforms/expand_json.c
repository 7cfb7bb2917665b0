/* Finds a schema for the JSON in an outbox's payload, as Debezium's JsonSchemaData does. All is optional. The
 * items of an array must have one type; if they are objects, it has the members of all. */
#include "services/connect/data/json.h"
#include "services/connect/data/typed_json.h"
#include "services/connect/transforms/debezium.h"

enum { MERGED_FIELDS_MAX = 1000 }; /* merging takes time by the square of them */

/* In both of these, false means that no schema describes it, and *out NULL that it is left out. */
static bool describe(const struct json_expansion *expansion, const char *name, const struct jvalue *json,
                     const struct connect_schema **out);

static bool merge_schemas(const struct json_expansion *expansion, const struct connect_schema *other,
                          const struct connect_schema **out) {
    const struct connect_schema *own = *out;

    /* Bytes stand for null. */
    if (!other || other == own || (own && other->type == CONNECT_BYTES)) return true;
    if (!own || own->type == CONNECT_BYTES) {
        *out = other;
        return true;
    }
    if (own->type != other->type || own->fields_n + other->fields_n > MERGED_FIELDS_MAX) return false;

    struct connect_schema draft = *own;
    struct connect_field *fields =
        arena_calloc(expansion->arena, (size_t)own->fields_n + (size_t)other->fields_n, sizeof *fields);
    if (!fields || !merge_schemas(expansion, other->items, &draft.items)) return false;

    for (int i = 0; i < own->fields_n; i++) fields[i] = own->fields[i];
    for (int i = 0; i < other->fields_n; i++) {
        int at = connect_schema_find_field(own, kstr_of(other->fields[i].name));
        if (at < 0)
            fields[draft.fields_n++] = other->fields[i];
        else if (!merge_schemas(expansion, other->fields[i].schema, &fields[at].schema))
            return false;
    }

    draft.fields = fields;
    *out = connect_schema_keep(expansion->pool, &draft);
    return *out != NULL;
}

static bool describe_array(const struct json_expansion *expansion, const char *name,
                           const struct jvalue *json, const struct connect_schema **out) {
    struct connect_schema draft = {CONNECT_ARRAY, true};

    if (!json->len && !expansion->keeps_empty_arrays) return true;
    if (!json->len) draft.items = connect_schema_plain(CONNECT_STRING, true);

    for (uint32_t i = 0; i < json->len; i++) {
        const struct jvalue *item = &json->items[i];
        const struct connect_schema *schema;
        if (!describe(expansion, item->kind == J_OBJECT ? name : NULL, item, &schema) ||
            !merge_schemas(expansion, schema, &draft.items))
            return false;
    }

    *out = connect_schema_keep(expansion->pool, &draft);
    return *out != NULL;
}

static bool describe_object(const struct json_expansion *expansion, const char *name,
                            const struct jvalue *json, const struct connect_schema **out) {
    struct connect_field *fields = arena_calloc(expansion->arena, json->len, sizeof *fields);
    struct connect_schema draft = {CONNECT_STRUCT, true, name, .fields = fields};
    if (!fields) return false;

    for (uint32_t i = 0; i < json->len; i++) {
        const struct jmember *member = jvalue_member_at(json, i);
        struct connect_field *field = &fields[draft.fields_n];

        field->name = typed_json_text(&member->name, expansion->arena);
        const char *path = field->name;
        if (path && name && member->value.kind >= J_ARRAY)
            path = arena_printf(expansion->arena, "%s.%s", name, path);
        if (!path || !describe(expansion, path, &member->value, &field->schema)) return false;
        draft.fields_n += field->schema != NULL;
    }

    *out = connect_schema_keep(expansion->pool, &draft);
    return *out != NULL;
}

static bool describe(const struct json_expansion *expansion, const char *name, const struct jvalue *json,
                     const struct connect_schema **out) {
    enum connect_type type = CONNECT_BOOLEAN;
    int64_t integer;

    *out = NULL;
    if (json->kind == J_OBJECT) return describe_object(expansion, name, json, out);
    if (json->kind == J_ARRAY) return describe_array(expansion, name, json, out);
    if (json->kind == J_NULL && !expansion->keeps_nulls) return true;

    if (json->kind == J_NULL) type = CONNECT_BYTES;
    if (json->kind == J_STRING) type = CONNECT_STRING;
    if (json->kind == J_NUMBER) type = CONNECT_FLOAT64;
    if (jvalue_is_integer(json))
        type = jvalue_integer(json, INT32_MIN, INT32_MAX, &integer) ? CONNECT_INT32 : CONNECT_INT64;
    *out = connect_schema_plain(type, true);
    return true;
}

bool debezium_expand_json(struct json_expansion *expansion, const char *name, struct connect_data *data) {
    struct jvalue json;
    bool has_twins = false;
    if (connect_json_parse(data->value.text, expansion->arena, &json, NULL, &has_twins) ||
        json.kind < J_ARRAY)
        return false;

    struct connect_error ignored;
    struct typed_json_losses losses = {0};
    const struct typed_json_reader reader = {expansion->arena, &ignored, .losses = &losses};
    struct connect_data expanded;
    if (!describe(expansion, name, &json, &expanded.schema) || !expanded.schema ||
        typed_json_read(&reader, expanded.schema, &json, &expanded.value))
        return false;

    *data = expanded;
    expansion->has_rounded_number |= losses.has_rounded_number;
    expansion->has_twins |= has_twins;
    return true;
}
