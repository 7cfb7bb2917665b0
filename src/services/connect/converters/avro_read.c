/* Avro as Connect's data. A union of null and one type is that type, but optional. Any other union is a
 * struct with a field for each type, of which one is set. Defaults are left out: they are for a reader whose
 * writer lacks a field, and would turn a null into something else. */
#include "base/bytes.h"
#include "data/formats/avro/logical.h"
#include "services/connect/converters/mapping.h"
#include "services/connect/data/typed_json.h"

#define OWN_NAMESPACE "io.confluent.connect.avro."

/* The one type that a union allows besides null, or NULL. */
static const struct avro_type *only_branch(const struct avro_type *type) {
    if (type->count == 2 && type->members[0].kind == AVRO_NULL) return type->members[1].type;
    if (type->count == 2 && type->members[1].kind == AVRO_NULL) return type->members[0].type;
    return type->count == 1 ? type->members[0].type : NULL;
}

/* ---- schemas; NULL or false: there is none for it ---- */

static const struct connect_schema *describe(const struct mapping *mapping, const struct avro_type *type,
                                             int depth);

/* The attributes that Avro does not define. */
static struct jvalue properties_of(const struct mapping *mapping, const struct avro_type *type) {
    const char *text = type->notes ? type->notes->properties : NULL;
    struct jvalue json;

    if (text && !jvalue_parse(text, strlen(text), mapping->arena, &json, NULL)) return json;
    return (struct jvalue){J_NULL};
}

static bool is_map_entry(const struct mapping *mapping, const struct avro_type *type) {
    if (type->kind != AVRO_RECORD || type->count != 2 || strcmp(type->members[0].name, "key") != 0 ||
        strcmp(type->members[1].name, "value") != 0)
        return false;

    struct jvalue properties = properties_of(mapping, type);
    return !strcmp(type->name, OWN_NAMESPACE "MapEntry") ||
           kstr_is(jvalue_kstr(jvalue_get(&properties, "connect.internal.type")), "MapEntry");
}

/* notes: of a field, or of the type that names a union's branch. */
static void add_aliases(const struct mapping *mapping, const struct avro_notes *notes,
                        struct connect_field *field) {
    if (!notes || !notes->alias_count) return;

    struct strbuf names = {.limit = CONNECT_TEXT_MAX};
    for (uint32_t i = 0; i < notes->alias_count; i++) {
        const char *dot = mapping->options.has_full_names ? NULL : strrchr(notes->aliases[i], '.');
        strbuf_addf(&names, "%s%s", i ? " " : "", dot ? dot + 1 : notes->aliases[i]);
    }
    mapping_identify(mapping, field, CONNECT_FIELD_ALIASES, strbuf_ok(&names) ? names.s : NULL);
    strbuf_free(&names);
}

/* Describes a record's fields, or a union's branches, in `draft`. */
static bool describe_members(const struct mapping *mapping, const struct avro_type *type, int depth,
                             struct connect_schema *draft) {
    struct connect_field *fields = arena_calloc(mapping->arena, type->count, sizeof *fields);
    if (!fields) return false;
    *draft = (struct connect_schema){CONNECT_STRUCT, .fields = fields};

    for (uint32_t i = 0; i < type->count; i++) {
        const struct avro_member *member = &type->members[i];
        if (type->kind == AVRO_UNION && member->kind == AVRO_NULL) {
            draft->is_optional = true;
            continue;
        }

        struct connect_field field = {
            member->name, mapping_or_free(mapping, describe(mapping, member->type, depth + 1), depth)};
        if (type->kind == AVRO_UNION) {
            if (!mapping->options.has_full_names) field.name = member->type->short_name;
            field.schema = connect_schema_optional(mapping->pool, field.schema, true);
        }
        add_aliases(mapping, type->kind == AVRO_UNION ? member->type->notes : member->notes, &field);
        if (!field.schema) return false;
        fields[draft->fields_n++] = field;
    }
    return true;
}

static bool describe_collection(const struct mapping *mapping, const struct avro_type *type, int depth,
                                struct connect_schema *draft) {
    const struct avro_type *item = type->members[0].type;

    *draft = (struct connect_schema){CONNECT_MAP, .keys = connect_schema_plain(CONNECT_STRING, false)};
    if (type->kind == AVRO_ARRAY && is_map_entry(mapping, item)) {
        draft->keys = describe(mapping, item->members[0].type, depth + 1);
        item = item->members[1].type;
    } else if (type->kind == AVRO_ARRAY) {
        draft->type = CONNECT_ARRAY;
    }

    draft->items = draft->keys ? describe(mapping, item, depth + 1) : NULL;
    return draft->items != NULL;
}

static bool describe_scalar(const struct mapping *mapping, const struct avro_type *type,
                            const struct jvalue *properties, struct connect_schema *draft) {
    static const uint8_t types[AVRO_UNDEFINED] = {
        [AVRO_BOOLEAN] = CONNECT_BOOLEAN, [AVRO_INT] = CONNECT_INT32,      [AVRO_LONG] = CONNECT_INT64,
        [AVRO_FLOAT] = CONNECT_FLOAT32,   [AVRO_DOUBLE] = CONNECT_FLOAT64, [AVRO_BYTES] = CONNECT_BYTES,
        [AVRO_STRING] = CONNECT_STRING,   [AVRO_ENUM] = CONNECT_STRING,    [AVRO_FIXED] = CONNECT_BYTES};
    struct kstr narrow = jvalue_kstr(jvalue_get(properties, "connect.type"));

    *draft = (struct connect_schema){types[type->kind]};
    if (type->kind == AVRO_INT && kstr_is(narrow, "int8")) draft->type = CONNECT_INT8;
    if (type->kind == AVRO_INT && kstr_is(narrow, "int16")) draft->type = CONNECT_INT16;

    if (!type->logical || type->kind == AVRO_STRING) return draft->type != CONNECT_NULL;

    enum connect_logical logical = CONNECT_AS_IT_IS;
    if (type->logical == LOGICAL_DECIMAL) logical = CONNECT_AS_DECIMAL;
    if (type->logical == LOGICAL_DATE) logical = CONNECT_AS_DATE;
    if (type->logical == LOGICAL_TIME && type->scale == 3) logical = CONNECT_AS_TIME;
    if (type->logical == LOGICAL_TIMESTAMP && type->scale == 3) logical = CONNECT_AS_TIMESTAMP;
    if (!logical) {
        /* Kafka has no such type. Without a name, a sink would have to guess the unit. */
        draft->name = arena_printf(mapping->arena, CONNECT_AVRO "%s", logical_name(type));
        return draft->name != NULL;
    }

    const struct connect_schema *schema = connect_schema_logical(mapping->pool, logical, type->scale);
    if (schema) *draft = *schema;
    return schema != NULL;
}

static bool add_metadata(const struct mapping *mapping, const struct avro_type *type,
                         const struct jvalue *properties, struct connect_schema *draft) {
    static const char unnamed[] = OWN_NAMESPACE "ConnectDefault";

    if (!draft->name) draft->name = typed_json_text(jvalue_get(properties, "connect.name"), mapping->arena);
    if (!draft->name && avro_named(type) && strncmp(type->name, unnamed, strlen(unnamed)) != 0)
        draft->name = type->name;

    int64_t version = draft->version;
    jvalue_integer(jvalue_get(properties, "connect.version"), 0, INT32_MAX, &version);
    draft->version = (int32_t)version;
    if (!mapping->options.has_metadata) return true;

    draft->doc = typed_json_text(jvalue_get(properties, "connect.doc"), mapping->arena);
    return !typed_json_add_parameters(draft, jvalue_get(properties, "connect.parameters"), mapping->arena,
                                      mapping->error);
}

static const struct connect_schema *describe(const struct mapping *mapping, const struct avro_type *type,
                                             int depth) {
    if (!mapping_enter(mapping, type, depth)) return NULL;

    if (type->kind == AVRO_UNION && only_branch(type))
        return connect_schema_optional(mapping->pool, describe(mapping, only_branch(type), depth),
                                       type->count == 2);

    struct jvalue properties = properties_of(mapping, type);
    struct connect_schema draft;
    bool is_described;
    if (type->kind == AVRO_RECORD || type->kind == AVRO_UNION)
        is_described = describe_members(mapping, type, depth, &draft);
    else if (type->kind == AVRO_ARRAY || type->kind == AVRO_MAP)
        is_described = describe_collection(mapping, type, depth, &draft);
    else
        is_described = describe_scalar(mapping, type, &properties, &draft);
    if (type->kind == AVRO_UNION) draft.name = CONNECT_AVRO_UNION;

    const struct connect_schema *schema;
    if (!is_described || !add_metadata(mapping, type, &properties, &draft)) return NULL;
    return connect_schema_finish(mapping->pool, &draft, &schema, mapping->error) ? NULL : schema;
}

const struct connect_schema *mapping_read_avro_schema(const struct mapping *mapping,
                                                      const struct schema *schema,
                                                      const struct message_indexes *message) {
    return describe(mapping, avro_of(schema)->root.type, 0);
}

/* ---- values; the bytes have been checked ---- */

struct avro_reader {
    const struct mapping *mapping;
    const uint8_t *at, *end;
};

static int64_t take_long(struct avro_reader *reader) {
    int64_t number = 0;

    reader->at += get_varlong(reader->at, reader->end, &number);
    return number;
}

static struct kstr take_bytes(struct avro_reader *reader, int64_t len) {
    reader->at += len;
    return (struct kstr){(const char *)reader->at - len, (int32_t)len};
}

static int read_datum(struct avro_reader *reader, const struct avro_type *type,
                      const struct connect_schema *schema, struct connect_value *out);

static int read_record(struct avro_reader *reader, const struct avro_type *type,
                       const struct connect_schema *schema, struct connect_value *out) {
    struct connect_value *fields =
        connect_value_open(CONNECT_STRUCT, type->count, reader->mapping->arena, out);
    if (!fields) return connect_fail_size(reader->mapping->error);

    for (uint32_t i = 0; i < type->count; i++) {
        int err = read_datum(reader, type->members[i].type, schema->fields[i].schema, &fields[i]);
        if (err) return connect_fail_within(reader->mapping->error, err, schema->fields[i].name);
    }
    return 0;
}

static int read_union(struct avro_reader *reader, const struct avro_type *type,
                      const struct connect_schema *schema, struct connect_value *out) {
    int64_t chosen = take_long(reader);
    const struct avro_type *branch = type->members[chosen].type;
    if (branch->kind == AVRO_NULL || only_branch(type)) return read_datum(reader, branch, schema, out);

    struct connect_value *fields =
        connect_value_open(CONNECT_STRUCT, (size_t)schema->fields_n, reader->mapping->arena, out);
    if (!fields) return connect_fail_size(reader->mapping->error);

    int at = 0;
    for (int64_t i = 0; i < chosen; i++) at += type->members[i].kind != AVRO_NULL;
    return read_datum(reader, branch, schema->fields[at].schema, &fields[at]);
}

/* Reads an array's item, or a map's key and value. */
static int read_item(struct avro_reader *reader, const struct avro_type *type,
                     const struct connect_schema *schema, struct connect_value *out) {
    const struct avro_type *item = type->members[0].type;
    if (schema->type == CONNECT_ARRAY) return read_datum(reader, item, schema->items, out);

    if (type->kind == AVRO_MAP) {
        out[0] = connect_string(take_bytes(reader, take_long(reader)));
        return read_datum(reader, item, schema->items, &out[1]);
    }

    int err = read_datum(reader, item->members[0].type, schema->keys, &out[0]);
    return err ? err : read_datum(reader, item->members[1].type, schema->items, &out[1]);
}

static int read_blocks(struct avro_reader *reader, const struct avro_type *type,
                       const struct connect_schema *schema, struct connect_value *out) {
    size_t width = schema->type == CONNECT_MAP ? 2 : 1, n = 0, room = 0;
    struct connect_value *items = NULL;

    *out = (struct connect_value){schema->type, .items = NULL};
    for (int64_t count; (count = take_long(reader));) {
        if (count < 0) take_long(reader); /* the block's size */
        size_t more = (count < 0 ? -(uint64_t)count : (uint64_t)count) * width;

        if (!items || n + more > room) {
            const struct connect_value *old = items;
            room = 2 * n + more;
            items = connect_value_open(schema->type, room, reader->mapping->arena, out);
            if (!items) return connect_fail_size(reader->mapping->error);
            if (old) memcpy(items, old, n * sizeof *items);
        }

        for (size_t end = n + more; n < end; n += width) {
            int err = read_item(reader, type, schema, &items[n]);
            if (err) return err;
        }
    }
    out->n = (int32_t)n;
    return 0;
}

static double take_real(struct avro_reader *reader, bool is_float) {
    float narrow;
    double wide;

    if (is_float) {
        memcpy(&narrow, take_bytes(reader, sizeof narrow).s, sizeof narrow);
        return narrow;
    }
    memcpy(&wide, take_bytes(reader, sizeof wide).s, sizeof wide);
    return wide;
}

static int read_datum(struct avro_reader *reader, const struct avro_type *type,
                      const struct connect_schema *schema, struct connect_value *out) {
    if (schema->logical == CONNECT_AS_JSON && type->kind != AVRO_STRING) {
        struct strbuf json = {.limit = CONNECT_TEXT_MAX};
        reader->at = avro_decode_plain(type, reader->at, reader->end, true, &json);
        return mapping_keep_json(reader->mapping, &json, out);
    }

    *out = (struct connect_value){schema->type};
    switch (type->kind) {
    case AVRO_RECORD: return read_record(reader, type, schema, out);
    case AVRO_UNION: return read_union(reader, type, schema, out);
    case AVRO_ARRAY:
    case AVRO_MAP: return read_blocks(reader, type, schema, out);
    case AVRO_NULL: out->type = CONNECT_NULL; break;
    case AVRO_BOOLEAN: out->boolean = *reader->at++; break;
    case AVRO_FLOAT:
    case AVRO_DOUBLE: out->real = take_real(reader, type->kind == AVRO_FLOAT); break;
    case AVRO_BYTES:
    case AVRO_STRING: out->text = take_bytes(reader, take_long(reader)); break;
    case AVRO_FIXED: out->text = take_bytes(reader, type->count); break;
    case AVRO_ENUM: return mapping_copy_symbol(reader->mapping, type->members[take_long(reader)].name, out);
    default:
        out->integer = take_long(reader);
        if (!connect_integer_fits(schema->type, out->integer))
            return connect_fail(reader->mapping->error, OE_MALFORMED,
                                "The number is too large for its connect.type.");
    }
    return 0;
}

int mapping_read_avro(const struct mapping *mapping, const struct schema *schema,
                      const struct schema_data *data, struct connect_data *out) {
    const struct avro_type *root = avro_of(schema)->root.type;
    struct avro_reader reader = {mapping, data->bytes, data->bytes + data->len};

    /* Confluent's serializers leave out the length if the whole is bytes. */
    if (root->kind == AVRO_BYTES) {
        out->value = (struct connect_value){CONNECT_BYTES, .text = take_bytes(&reader, (int64_t)data->len)};
        return 0;
    }

    int err = mapping_check_data(mapping, schema, data);
    return err ? err : read_datum(&reader, root, out->schema, &out->value);
}
