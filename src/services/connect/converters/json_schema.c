/* Connect's data as JSON with a JSON Schema, and back. What JSON Schema has no place for goes into keywords
 * named connect.*, as in Confluent's JsonSchemaData. That drops the members of an object which its schema
 * does not list. Here such a record is read as plain JSON, so it keeps them. */
#include "data/formats/json/model.h"
#include "services/connect/converters/mapping.h"
#include "services/connect/data/json.h"
#include "services/connect/data/typed_json.h"

enum { NO_INDEX = -1, PROPERTIES_MAX = 10000 /* in one struct */ };

static const struct keywords {
    char type[8], connect_type[8];
} keywords[] = {
    [CONNECT_INT8] = {"integer", "int8"},      [CONNECT_INT16] = {"integer", "int16"},
    [CONNECT_INT32] = {"integer", "int32"},    [CONNECT_INT64] = {"integer", "int64"},
    [CONNECT_FLOAT32] = {"number", "float32"}, [CONNECT_FLOAT64] = {"number", "float64"},
    [CONNECT_BOOLEAN] = {"boolean"},           [CONNECT_STRING] = {"string"},
    [CONNECT_BYTES] = {"string", "bytes"},     [CONNECT_ARRAY] = {"array"},
    [CONNECT_MAP] = {"object", "map"},         [CONNECT_STRUCT] = {"object"},
};

/* ---- writing ---- */

static unsigned style_of(const struct mapping *mapping) {
    unsigned style = CONNECT_JSON_STRICT | CONNECT_JSON_ENTRIES;
    return mapping->options.has_numeric_decimals ? style | CONNECT_JSON_NUMERIC_DECIMALS : style;
}

static void write_node(const struct mapping *mapping, struct json *json, const char *key,
                       const struct connect_schema *schema, int index);

static void write_properties(const struct mapping *mapping, struct json *json,
                             const struct connect_field *fields, int n) {
    json_open_member(json, "properties", '{');
    for (int i = 0; i < n && strbuf_ok(&json->out); i++)
        write_node(mapping, json, fields[i].name, fields[i].schema, i);
    json_close(json, '}');
}

static void write_type(const struct mapping *mapping, struct json *json,
                       const struct connect_schema *schema) {
    if (schema->type == CONNECT_MAP && (schema->keys->type != CONNECT_STRING || schema->keys->is_optional)) {
        json_text(json, "type", "array");
        json_open_member(json, "items", '{');
        json_text(json, "type", "object");
        write_properties(mapping, json,
                         (struct connect_field[]){{"key", schema->keys}, {"value", schema->items}}, 2);
        json_close(json, '}');
        return;
    }

    bool is_number = schema->logical == CONNECT_AS_DECIMAL && mapping->options.has_numeric_decimals;
    json_text(json, "type", is_number ? "number" : keywords[schema->type].type);
    if (schema->type == CONNECT_ARRAY) write_node(mapping, json, "items", schema->items, NO_INDEX);
    if (schema->type == CONNECT_MAP)
        write_node(mapping, json, "additionalProperties", schema->items, NO_INDEX);
    if (schema->type != CONNECT_STRUCT) return;

    write_properties(mapping, json, schema->fields, schema->fields_n);
    if (!mapping->options.allows_additional) json_bool(json, "additionalProperties", false);
}

/* key: its name in the object around it, or NULL. index: of the field that it describes. */
static void write_node(const struct mapping *mapping, struct json *json, const char *key,
                       const struct connect_schema *schema, int index) {
    if (key) json_key(json, key);
    json_open(json, '{');
    if (index != NO_INDEX) json_int(json, "connect.index", index);
    if (schema->is_optional) {
        json_open_member(json, "oneOf", '[');
        json_raw(json, NULL, "{\"type\":\"null\"}");
        json_open(json, '{');
    }

    write_type(mapping, json, schema);
    if (*keywords[schema->type].connect_type)
        json_text(json, "connect.type", keywords[schema->type].connect_type);
    if (schema->name) json_text(json, "title", schema->name);
    if (schema->doc) json_text(json, "description", schema->doc);
    if (schema->version) json_int(json, "connect.version", schema->version);
    typed_json_write_parameters(json, "connect.parameters", schema);
    if (schema->default_value &&
        connect_json_write(&(struct connect_data){schema, *schema->default_value}, style_of(mapping),
                           json_begin_value(json, "default"), mapping->error))
        json->out.failed = true;

    if (schema->is_optional) {
        json_close(json, '}');
        json_close(json, ']');
    }
    json_close(json, '}');
}

static int write_schema(const struct mapping *mapping, const struct connect_schema *schema,
                        struct strbuf *out) {
    struct json json = {*out, .escapes = ESCAPES_JACKSON};

    write_node(mapping, &json, NULL, schema, NO_INDEX);
    *out = json.out;
    return 0;
}

static int write_value(const struct mapping *mapping, const struct connect_data *data, struct strbuf *out) {
    return connect_json_write(data, style_of(mapping), out, mapping->error);
}

/* ---- reading schemas; NULL, false or CONNECT_NULL: there is none for it ---- */

static const struct connect_schema *describe(const struct mapping *mapping, const struct node *node,
                                             int depth);

static const struct node *find_property(const struct node *node, const char *name) {
    struct jvalue key = jvalue_string(name);
    return node ? entries_find(&node_target(node)->many[PROPERTIES], &key) : NULL;
}

/* The other one of two alternatives, if one is null. */
static const struct node *only_alternative(const struct node *node) {
    const struct entries *choices = &node->many[node->many[ONE_OF].n ? ONE_OF : ANY_OF];

    if (!node->only_chooses || choices->n != 2) return NULL;
    if (choices->at[0].node->admits == T_NULL) return choices->at[1].node;
    return choices->at[1].node->admits == T_NULL ? choices->at[0].node : NULL;
}

static enum connect_type find_type(const struct node *node) {
    struct kstr given = jvalue_kstr(jvalue_get(node->source, "connect.type"));

    for (enum connect_type type = CONNECT_INT8; given.len > 0 && type <= CONNECT_MAP; type++)
        if (kstr_is(given, keywords[type].connect_type)) return type;

    switch (node->admits & ~T_NULL) {
    case T_BOOLEAN: return CONNECT_BOOLEAN;
    case T_INTEGER: return CONNECT_INT64;
    case T_NUMBER: return CONNECT_FLOAT64;
    case T_STRING: return CONNECT_STRING;
    case T_ARRAY: return CONNECT_ARRAY;
    case T_OBJECT: return CONNECT_STRUCT;
    default: return CONNECT_NULL;
    }
}

static bool is_required(const struct node *object, const struct jvalue *name) {
    int64_t steps = INT64_MAX;
    return object->required && jvalue_is_among(name, object->required, &steps);
}

/* The fields are in the order of connect.index, or else as they are written. */
static bool describe_fields(const struct mapping *mapping, const struct node *node, int depth,
                            struct connect_schema *draft) {
    const struct jvalue *properties = jvalue_get(node->source, "properties");
    uint32_t n = node->many[PROPERTIES].n;
    struct connect_field *fields = arena_calloc(mapping->arena, n, sizeof *fields);
    if (!fields || n > PROPERTIES_MAX) return false;
    if (!n && mapping->pipeline->has_columns) return false; /* it stands for any object */

    for (uint32_t i = 0; i < n; i++) {
        const struct jmember *member = jvalue_member_at(properties, i);
        if (!member) return false;

        int64_t index = i;
        bool is_from_connect = jvalue_integer(jvalue_get(&member->value, "connect.index"), 0, n - 1, &index);
        while (fields[index].name) index = (index + 1) % n;

        struct connect_field *field = &fields[index];
        field->name = typed_json_text(&member->name, mapping->arena);
        field->schema = describe(mapping, entries_find(&node->many[PROPERTIES], &member->name), depth + 1);
        field->schema = mapping_or_free(mapping, field->schema, depth);
        if (!is_from_connect && !is_required(node, &member->name))
            field->schema = connect_schema_optional(mapping->pool, field->schema, true);
        if (!field->name || !field->schema) return false;
    }

    draft->fields = fields;
    draft->fields_n = (int)n;
    return true;
}

static bool describe_parts(const struct mapping *mapping, const struct node *node, int depth,
                           struct connect_schema *draft) {
    const struct node *items = node->one[ITEMS];

    if (draft->type == CONNECT_STRUCT) return describe_fields(mapping, node, depth, draft);
    if (!connect_type_has_items(draft->type)) return draft->type != CONNECT_NULL;

    if (draft->type == CONNECT_MAP) {
        draft->keys = items ? describe(mapping, find_property(items, "key"), depth + 1)
                            : connect_schema_plain(CONNECT_STRING, false);
        if (!draft->keys) return false;
        items = items ? find_property(items, "value") : node->one[ADDITIONAL];
    }
    draft->items = describe(mapping, items, depth + 1);
    return draft->items && !node->many[PREFIX].n;
}

static const struct connect_schema *describe(const struct mapping *mapping, const struct node *node,
                                             int depth) {
    if (!node) return NULL;

    node = node_target(node);
    if (!mapping_enter(mapping, node, depth)) return NULL;
    if (node->combines)
        return connect_schema_optional(mapping->pool, describe(mapping, only_alternative(node), depth + 1),
                                       true);

    int64_t version = 0;
    jvalue_integer(jvalue_get(node->source, "connect.version"), 0, INT32_MAX, &version);
    struct connect_schema draft = {
        .type = find_type(node),
        .is_optional = node->admits & T_NULL,
        .name = typed_json_text(jvalue_get(node->source, "title"), mapping->arena),
        .doc = typed_json_text(jvalue_get(node->source, "description"), mapping->arena),
        .version = (int32_t)version,
    };

    if (!describe_parts(mapping, node, depth, &draft) ||
        typed_json_add_parameters(&draft, jvalue_get(node->source, "connect.parameters"), mapping->arena,
                                  mapping->error))
        return NULL;
    return connect_schema_keep(mapping->pool, &draft);
}

static const struct connect_schema *read_schema(const struct mapping *mapping, const struct schema *schema,
                                                const struct message_indexes *message) {
    return describe(mapping, ((const struct document *)schema)->root, 0);
}

/* ---- reading values ---- */

static int read_value(const struct mapping *mapping, const struct schema *schema,
                      const struct schema_data *data, struct connect_data *out) {
    int err = mapping->options.validates ? mapping_check_data(mapping, schema, data) : 0;
    if (err) return err;

    const struct typed_json_reader reader = {mapping->arena, mapping->error, .has_entries = true,
                                             .refuses_unknown = true,
                                             .keeps_json_exact = mapping->pipeline->keeps_json_exact};
    struct jvalue json;
    struct kstr whole = {(const char *)data->bytes, (int32_t)data->len};
    if (connect_json_parse(whole, mapping->arena, &json, NULL, mapping->has_twins)) return OE_UNSUPPORTED;
    if (!typed_json_read(&reader, out->schema, &json, &out->value)) return 0;
    if (!mapping->options.gives_loose_json || json.kind != J_OBJECT || out->schema->type != CONNECT_STRUCT)
        return OE_UNSUPPORTED;

    const char *text = (const char *)data->bytes, *brace = memchr(text, '{', data->len);
    out->value = (struct connect_value){CONNECT_JSON, .text = {brace, (int32_t)(text + data->len - brace)}};
    return 0;
}

const struct mapping_format json_schema_mapping = {SCHEMA_JSON, write_schema, write_value, read_schema,
                                                   read_value};
