#include "services/connect/converters/envelope.h"

#include "services/connect/data/json.h"

static const char type_names[][8] = {
    [CONNECT_INT8] = "int8",       [CONNECT_INT16] = "int16",   [CONNECT_INT32] = "int32",
    [CONNECT_INT64] = "int64",     [CONNECT_FLOAT32] = "float", [CONNECT_FLOAT64] = "double",
    [CONNECT_BOOLEAN] = "boolean", [CONNECT_STRING] = "string", [CONNECT_BYTES] = "bytes",
    [CONNECT_ARRAY] = "array",     [CONNECT_MAP] = "map",       [CONNECT_STRUCT] = "struct",
};

/* ---- writing, in JsonConverter's order: a key's bytes choose its partition ---- */

struct schema_writer {
    struct json json;
    unsigned style;
    struct connect_error *error;
    int err;
};

/* key: its name within the object around it, or NULL. field: the name of the field that it describes. */
static void write_schema(struct schema_writer *writer, const char *key, const struct connect_schema *schema,
                         const char *field) {
    struct json *json = &writer->json;

    if (key) json_key(json, key);
    json_open(json, '{');
    json_text(json, "type", type_names[schema->type]);

    if (schema->type == CONNECT_ARRAY) {
        write_schema(writer, "items", schema->items, NULL);
    } else if (schema->type == CONNECT_MAP) {
        write_schema(writer, "keys", schema->keys, NULL);
        write_schema(writer, "values", schema->items, NULL);
    } else if (schema->type == CONNECT_STRUCT) {
        json_open_member(json, "fields", '[');
        for (int i = 0; i < schema->fields_n && strbuf_ok(&json->out); i++)
            write_schema(writer, NULL, schema->fields[i].schema, schema->fields[i].name);
        json_close(json, ']');
    }

    json_bool(json, "optional", schema->is_optional);
    if (schema->name) json_text(json, "name", schema->name);
    if (schema->version) json_int(json, "version", schema->version);
    if (schema->doc) json_text(json, "doc", schema->doc);
    typed_json_write_parameters(json, "parameters", schema);
    if (schema->default_value && !writer->err)
        writer->err = connect_json_write(&(struct connect_data){schema, *schema->default_value},
                                         writer->style, json_begin_value(json, "default"), writer->error);
    if (field) json_text(json, "field", field);
    json_close(json, '}');
}

int envelope_write_schema(const struct connect_schema *schema, unsigned style, struct strbuf *out,
                          struct connect_error *error) {
    struct schema_writer writer = {{*out, .escapes = ESCAPES_JACKSON_BYTES}, style, error};

    write_schema(&writer, NULL, schema, NULL);
    *out = writer.json.out;
    return writer.err || strbuf_ok(out) ? writer.err : connect_fail_size(error);
}

/* ---- reading; the JSON's parser has bounded the depth ---- */

static enum connect_type find_type(const struct jvalue *name) {
    for (enum connect_type type = CONNECT_INT8; type <= CONNECT_STRUCT; type++)
        if (kstr_is(jvalue_kstr(name), type_names[type])) return type;
    return CONNECT_NULL;
}

static int read_fields(const struct typed_json_reader *reader, struct connect_schemas *pool,
                       const struct jvalue *json, struct connect_schema *draft) {
    if (!jvalue_is(json, J_ARRAY))
        return connect_fail(reader->error, OE_MALFORMED, "The schema of a struct needs an array \"fields\".");

    struct connect_field *fields = arena_calloc(reader->arena, json->len, sizeof *fields);
    if (!fields) return connect_fail_size(reader->error);

    for (uint32_t i = 0; i < json->len; i++) {
        fields[i].name = typed_json_text(jvalue_get(&json->items[i], "field"), reader->arena);
        if (!fields[i].name)
            return connect_fail(reader->error, OE_MALFORMED,
                                "The schema of a field needs its name in \"field\".");

        int err = envelope_read_schema(reader, pool, &json->items[i], &fields[i].schema);
        if (err) return connect_fail_within(reader->error, err, fields[i].name);
    }

    draft->fields = fields;
    draft->fields_n = (int)json->len;
    return 0;
}

static int read_parts(const struct typed_json_reader *reader, struct connect_schemas *pool,
                      const struct jvalue *json, struct connect_schema *draft) {
    if (draft->type == CONNECT_STRUCT) return read_fields(reader, pool, jvalue_get(json, "fields"), draft);
    if (draft->type == CONNECT_ARRAY)
        return envelope_read_schema(reader, pool, jvalue_get(json, "items"), &draft->items);
    if (draft->type != CONNECT_MAP) return 0;

    int err = envelope_read_schema(reader, pool, jvalue_get(json, "keys"), &draft->keys);
    return err ? err : envelope_read_schema(reader, pool, jvalue_get(json, "values"), &draft->items);
}

int envelope_read_schema(const struct typed_json_reader *reader, struct connect_schemas *pool,
                         const struct jvalue *json, const struct connect_schema **out) {
    struct connect_schema draft = {
        .type = find_type(jvalue_get(json, "type")),
        .is_optional = jvalue_is(jvalue_get(json, "optional"), J_TRUE),
        .name = typed_json_text(jvalue_get(json, "name"), reader->arena),
        .doc = typed_json_text(jvalue_get(json, "doc"), reader->arena),
    };
    if (!draft.type)
        return connect_fail(
            reader->error, OE_MALFORMED,
            "A schema is missing, or its \"type\" is none of int8, int16, int32, int64, float, "
            "double, boolean, string, bytes, array, map and struct.");

    int64_t version = 0;
    jvalue_integer(jvalue_get(json, "version"), INT32_MIN, INT32_MAX, &version);
    draft.version = (int32_t)version;

    int err = read_parts(reader, pool, json, &draft);
    if (!err)
        err = typed_json_add_parameters(&draft, jvalue_get(json, "parameters"), reader->arena, reader->error);
    if (!err) err = connect_schema_finish(pool, &draft, out, reader->error);

    const struct jvalue *given = jvalue_get(json, "default");
    if (err || !given) return err;

    /* The default is read by the schema without it. */
    struct connect_value value;
    err = typed_json_read(reader, *out, given, &value);
    if (err) return connect_fail(reader->error, err, "The default: %s", reader->error->message);

    if (value.type != CONNECT_NULL) draft.default_value = &value;
    *out = connect_schema_keep(pool, &draft);
    return *out ? 0 : connect_fail_size(reader->error);
}
