/* Protobuf as Connect's data. A message is a struct: first its oneofs, each a struct of which one field is
 * set, then its other fields. All fields are optional, and null if they have presence and are missing. */
#include <stdlib.h>

#include "base/number.h"
#include "base/search.h"
#include "base/time/calendar.h"
#include "data/formats/fields.h"
#include "data/formats/protobuf/items.h"
#include "data/formats/protobuf/scalar.h"
#include "data/formats/protobuf/steps.h"
#include "services/connect/converters/mapping.h"
#include "services/connect/data/decimal.h"

enum {
    FIELD_META = 1088,
    META_PARAMS = 2 /* a field number in confluent/meta.proto */,
    MS_NANOS = 1000000,
    YEAR_MAX = 5000000
};

/* The only field of one of Google's wrappers, or NULL. */
static const struct pb_field *wrapped_field(const struct pb_message *message) {
    static const char package[] = "google.protobuf.";
    const struct pb_field *field = message->fields.count == 1 ? message->fields.at[0] : NULL;

    if (!field || field->message || field->label == PB_REPEATED || strcmp(field->name, "value") != 0)
        return NULL;
    return strncmp(message->full_name, package, strlen(package)) ? NULL : field;
}

/* Confluent's converter writes a map as a repeated message that only looks like an entry. */
static bool is_map(const struct pb_field *field) {
    static const char suffix[] = "Entry";
    const struct pb_message *entry = field->message;
    if (field->label != PB_REPEATED || !entry || entry->fields.count != 2) return false;

    const struct pb_field *key = entry->fields.at[0], *value = entry->fields.at[1];
    size_t len = strlen(entry->name);
    return len >= strlen(suffix) && !strcmp(entry->name + len - strlen(suffix), suffix) &&
           !strcmp(key->name, "key") && !strcmp(value->name, "value");
}

/* The last value with this tag; zero if there is none. */
static struct pb_datum find_last(struct pb_items parts, uint32_t tag) {
    struct pb_datum found = {0};

    for (size_t i = 0; i < parts.count; i++)
        for (struct pb_cursor cursor = pb_fields_of(parts.at[i].value); pb_next(&cursor);)
            if (cursor.tag == tag) found = cursor.value;
    return found;
}

static struct kstr text_of(struct pb_datum datum) {
    return datum.bytes ? (struct kstr){(const char *)datum.bytes, (int32_t)datum.n} : KSTR("");
}

/* ---- schemas; NULL or false: there is none for it ---- */

/* One of the params of the option confluent.field_meta, or null. */
static struct kstr find_parameter(const struct pb_field *field, const char *name) {
    if (!field->options) return KSTR_NULL;

    for (struct pb_cursor option =
             pb_fields_of((struct pb_datum){field->options->bytes, field->options->len});
         pb_next(&option);) {
        if (option.tag != PB_TAG(FIELD_META, PB_LEN)) continue;

        for (struct pb_cursor meta = pb_fields_of(option.value); pb_next(&meta);) {
            struct pb_items entry = {&(struct pb_item){.value = meta.value}, 1};
            if (meta.tag == PB_TAG(META_PARAMS, PB_LEN) &&
                kstr_is(text_of(find_last(entry, PB_TAG(1, PB_LEN))), name))
                return text_of(find_last(entry, PB_TAG(2, PB_LEN)));
        }
    }
    return KSTR_NULL;
}

/* `annotated` is the field itself, or the one whose type wraps it. */
static const struct connect_schema *describe_scalar(const struct mapping *mapping,
                                                    const struct pb_field *field,
                                                    const struct pb_field *annotated) {
    enum connect_type type = CONNECT_INT64;

    switch (field->type) {
    case PB_DOUBLE: type = CONNECT_FLOAT64; break;
    case PB_FLOAT: type = CONNECT_FLOAT32; break;
    case PB_BOOL: type = CONNECT_BOOLEAN; break;
    case PB_STRING: type = CONNECT_STRING; break;
    case PB_BYTES: type = CONNECT_BYTES; break;
    case PB_ENUM: type = mapping->options.has_integer_enums ? CONNECT_INT32 : CONNECT_STRING; break;
    case PB_INT32:
    case PB_SINT32:
    case PB_SFIXED32:
        type = CONNECT_INT32;
        if (kstr_is(find_parameter(annotated, "connect.type"), "int8")) type = CONNECT_INT8;
        if (kstr_is(find_parameter(annotated, "connect.type"), "int16")) type = CONNECT_INT16;
        break;
    default: break;
    }
    return connect_schema_plain(type, true);
}

/* Without a scale in the schema, each value has its own, as in Debezium's VariableScaleDecimal. */
static const struct connect_schema *describe_decimal(const struct mapping *mapping,
                                                     const struct pb_field *field) {
    const struct connect_field fields[] = {{"scale", connect_schema_plain(CONNECT_INT32, false)},
                                           {"value", connect_schema_plain(CONNECT_BYTES, false)}};
    struct kstr given = find_parameter(field, "scale"), precision = find_parameter(field, "precision");
    int64_t scale;

    struct connect_schema draft = {CONNECT_STRUCT, .name = "io.debezium.data.VariableScaleDecimal",
                                   .version = 1, .fields = fields, .fields_n = 2};
    if (given.len <= 0 || number_parse(given, INT32_MIN, INT32_MAX, &scale))
        return connect_schema_keep(mapping->pool, &draft);

    const struct connect_parameter parameters[] = {
        {"scale", arena_strndup(mapping->arena, given.s, (size_t)given.len)},
        {"connect.decimal.precision",
         precision.len > 0 ? arena_strndup(mapping->arena, precision.s, (size_t)precision.len) : NULL}};
    draft = (struct connect_schema){CONNECT_BYTES, .name = CONNECT_DECIMAL, .version = 1,
                                    .parameters = parameters, .parameters_n = parameters[1].value ? 2 : 1};
    return parameters[0].value ? connect_schema_keep(mapping->pool, &draft) : NULL;
}

static const struct connect_schema *describe_message(const struct mapping *mapping,
                                                     const struct pb_message *message, int depth);

static const struct connect_schema *describe_single(const struct mapping *mapping,
                                                    const struct pb_field *field, int depth) {
    const struct pb_message *message = field->message;
    if (!message) return describe_scalar(mapping, field, field);

    const char *name = message->full_name;
    if (!strcmp(name, "confluent.type.Decimal")) return describe_decimal(mapping, field);
    if (!strcmp(name, "google.type.Date")) return connect_schema_logical(mapping->pool, CONNECT_AS_DATE, 0);
    if (!strcmp(name, "google.type.TimeOfDay"))
        return connect_schema_logical(mapping->pool, CONNECT_AS_TIME, 0);
    if (!strcmp(name, "google.protobuf.Timestamp"))
        return connect_schema_logical(mapping->pool, CONNECT_AS_TIMESTAMP, 0);

    const struct pb_field *wrapped = mapping->options.wraps_optional ? wrapped_field(message) : NULL;
    if (wrapped) return describe_scalar(mapping, wrapped, field);
    return mapping_or_free(mapping, describe_message(mapping, message, depth + 1), depth);
}

static const struct connect_schema *describe_field(const struct mapping *mapping,
                                                   const struct pb_field *field, int depth) {
    struct connect_schema draft = {CONNECT_MAP, true};
    if (is_map(field)) {
        if (!mapping_enter(mapping, field, depth + 1)) return NULL;
        draft.keys = describe_field(mapping, field->message->fields.at[0], depth + 1);
        draft.items = draft.keys ? describe_field(mapping, field->message->fields.at[1], depth + 1) : NULL;
        return connect_schema_keep(mapping->pool, &draft);
    }

    const struct connect_schema *single =
        connect_schema_optional(mapping->pool, describe_single(mapping, field, depth), true);
    if (field->label != PB_REPEATED) return single;
    return connect_schema_keep(mapping->pool, &(struct connect_schema){CONNECT_ARRAY, true, .items = single});
}

/* Connect's converters number fields by their order, so a dropped column renumbers the others. These are
 * the names that they give to the messages for Debezium's structs, and for unnamed ones. */
static bool has_lasting_numbers(const struct mapping *mapping, const struct pb_message *message) {
    while (message->parent->parent) message = message->parent;
    return mapping->options.matches_by_number && strcmp(message->name, "Envelope") != 0 &&
           strcmp(message->name, "Value") != 0 &&
           strncmp(message->name, "ConnectDefault", strlen("ConnectDefault")) != 0;
}

/* Adds a field of the message to `fields`, of which *n are used. */
static bool add_field(const struct mapping *mapping, const struct pb_message *message,
                      const struct pb_field *field, int depth, struct connect_field *fields, int *n) {
    struct connect_field *added = &fields[(*n)++];
    *added = (struct connect_field){field->name, describe_field(mapping, field, depth)};
    if (has_lasting_numbers(mapping, message))
        mapping_identify(mapping, added, CONNECT_FIELD_NUMBER,
                         arena_printf(mapping->arena, "%s#%d", message->full_name, field->number));
    return added->schema != NULL;
}

static bool add_oneof(const struct mapping *mapping, const struct pb_message *message,
                      const struct pb_oneof *oneof, int depth, struct connect_field *fields, int *n) {
    struct arena *arena = mapping->arena;
    struct connect_field *members = arena_calloc(arena, (size_t)oneof->fields.count, sizeof *members);
    struct connect_schema draft = {CONNECT_STRUCT, true,
                                   arena_printf(arena, "io.confluent.connect.protobuf.Union.%s", oneof->name),
                                   .fields = members};
    if (!members || !draft.name) return false;

    bool is_flat = mapping->options.flattens_unions;
    PB_EACH (const struct pb_field, field, oneof->fields)
        if (!add_field(mapping, message, field, depth, is_flat ? fields : members,
                       is_flat ? n : &draft.fields_n))
            return false;
    if (is_flat) return true;

    struct connect_field *field = &fields[(*n)++];
    field->name = mapping->options.numbers_unions ? arena_printf(arena, "%s_%d", oneof->name, oneof->index)
                                                  : oneof->name;
    field->schema = connect_schema_keep(mapping->pool, &draft);
    if (field->name && has_lasting_numbers(mapping, message))
        mapping_identify(mapping, field, CONNECT_FIELD_ONEOF, "true");
    return field->name && field->schema;
}

static const struct connect_schema *describe_message(const struct mapping *mapping,
                                                     const struct pb_message *message, int depth) {
    size_t most = (size_t)message->fields.count + (size_t)message->oneofs.count;
    struct connect_field *fields = arena_calloc(mapping->arena, most, sizeof *fields);
    struct connect_schema draft = {
        CONNECT_STRUCT, .name = mapping->options.has_full_names ? message->full_name : message->name,
        .fields = fields};

    /* These are Struct, Value and ListValue, which stand for any JSON. */
    if (message->special == PB_VALUE || (message->special == PB_WRAPPER && !wrapped_field(message)))
        return NULL;

    /* The values of extensions would be lost. */
    if (!fields || message->extension_ranges.count || !mapping_enter(mapping, message, depth)) return NULL;

    PB_EACH (const struct pb_oneof, oneof, message->oneofs)
        if (!add_oneof(mapping, message, oneof, depth, fields, &draft.fields_n)) return NULL;
    PB_EACH (const struct pb_field, field, message->fields)
        if (!field->oneof && !add_field(mapping, message, field, depth, fields, &draft.fields_n)) return NULL;

    const struct connect_schema *schema;
    return connect_schema_finish(mapping->pool, &draft, &schema, mapping->error) ? NULL : schema;
}

const struct connect_schema *mapping_read_protobuf_schema(const struct mapping *mapping,
                                                          const struct schema *schema,
                                                          const struct message_indexes *message) {
    const struct pb_message *whole = pb_find_message(pb_file_of(schema), message);
    if (!whole) return NULL;

    const struct pb_field *wrapped = mapping->options.unwraps_whole ? wrapped_field(whole) : NULL;
    return wrapped ? describe_scalar(mapping, wrapped, wrapped) : describe_message(mapping, whole, 0);
}

/* ---- values; the bytes have been checked ---- */

struct protobuf_reader {
    const struct mapping *mapping;
    const struct pb_file *file;
};

static int fail_range(const struct mapping *mapping, const struct connect_schema *schema) {
    return connect_fail(mapping->error, OE_MALFORMED, "The value is out of the range of %s.",
                        schema->name ? schema->name : connect_type_name(schema->type));
}

static int read_scalar(const struct mapping *mapping, const struct pb_field *field,
                       const struct connect_schema *schema, struct pb_datum datum,
                       struct connect_value *out) {
    *out = (struct connect_value){schema->type};

    if (pb_is_text(field)) {
        out->text = text_of(datum);
    } else if (pb_is_real(field->type)) {
        out->real = pb_real_from_wire(field->type, datum.n);
    } else if (field->type == PB_BOOL) {
        out->boolean = datum.n != 0;
    } else if (schema->type == CONNECT_STRING) {
        const struct pb_constant *constant = pb_find_constant(field->enumeration, (int32_t)datum.n);
        char number[PB_NUMBER_TEXT];
        return mapping_copy_symbol(
            mapping, constant ? constant->name : pb_number_text(PB_INT32, datum.n, number), out);
    } else {
        struct pb_integer integer = pb_integer_from_wire(field->type, datum.n);
        out->integer = (int64_t)(integer.negative ? -integer.magnitude : integer.magnitude);
        if ((!integer.negative && out->integer < 0) || !connect_integer_fits(schema->type, out->integer))
            return fail_range(mapping, schema);
    }
    return 0;
}

static int32_t find_int32(struct pb_items parts, int number) {
    return (int32_t)find_last(parts, PB_TAG(number, PB_VARINT)).n;
}

static int read_time(const struct mapping *mapping, const struct connect_schema *schema,
                     struct pb_items parts, struct connect_value *out) {
    int64_t first = find_int32(parts, 1), second = find_int32(parts, 2), third = find_int32(parts, 3), number;
    int64_t nanos = 0;
    bool fits;

    if (schema->logical == CONNECT_AS_DATE) {
        struct date date = {(int)first, (int)second, (int)third};
        fits = llabs(first) < YEAR_MAX && calendar_has(date);
        number = fits ? calendar_days_of(date) : 0;
    } else if (schema->logical == CONNECT_AS_TIME) {
        nanos = find_int32(parts, 4);
        number = ((first * 60 + second) * 60 + third) * 1000 + floor_div(nanos, MS_NANOS);
        fits = number >= 0 && number <= CALENDAR_DAY_MS;
    } else {
        nanos = second;
        fits = !__builtin_mul_overflow((int64_t)find_last(parts, PB_TAG(1, PB_VARINT)).n, 1000, &number) &&
               !__builtin_add_overflow(number, floor_div(nanos, MS_NANOS), &number);
    }

    *out = connect_integer(schema->type, number);
    out->extra_nanos = (int32_t)floor_mod(nanos, MS_NANOS);
    return fits ? 0 : fail_range(mapping, schema);
}

static int read_decimal(const struct mapping *mapping, const struct connect_schema *schema,
                        struct pb_items parts, struct connect_value *out) {
    struct kstr unscaled = text_of(find_last(parts, PB_TAG(1, PB_LEN)));
    int32_t scale = find_int32(parts, 3);

    *out = (struct connect_value){CONNECT_BYTES, .text = unscaled.len ? unscaled : KSTR("\0")};
    if (schema->logical == CONNECT_AS_DEBEZIUM_DECIMAL) {
        const struct connect_value fields[] = {connect_integer(CONNECT_INT32, scale), *out};
        *out = (struct connect_value){CONNECT_STRUCT,
                                      .items = arena_memdup(mapping->arena, fields, sizeof fields), .n = 2};
        return out->items ? 0 : connect_fail_size(mapping->error);
    }
    if (scale == schema->scale) return 0;

    struct strbuf digits;
    strbuf_init(&digits, CONNECT_TEXT_MAX);
    int err = connect_decimal_print_java(unscaled, scale, &digits);
    if (!err)
        err = connect_decimal_parse_scaled((struct kstr){digits.s, (int32_t)digits.len}, schema->scale,
                                           mapping->arena, &out->text);
    strbuf_free(&digits);
    return err ? connect_fail(mapping->error, OE_MALFORMED,
                              "The decimal does not fit the scale of its field.")
               : 0;
}

static int read_free(const struct protobuf_reader *reader, const struct pb_message *message,
                     struct pb_items parts, struct connect_value *out) {
    /* To merge a message's parts is to join their bytes. */
    struct strbuf bytes = {.limit = CONNECT_TEXT_MAX}, json = bytes;
    for (size_t i = 0; i < parts.count; i++) strbuf_add(&bytes, parts.at[i].value.bytes, parts.at[i].value.n);

    struct schema_problem why;
    struct pb_datum whole = {(const uint8_t *)strbuf_str(&bytes), bytes.len};
    int err =
        pb_decode(reader->file, message, whole, JSON_PLAIN, &(struct field_set){.all = true}, &json, &why);
    json.failed |= bytes.failed;
    strbuf_free(&bytes);
    if (!err) return mapping_keep_json(reader->mapping, &json, out);

    strbuf_free(&json);
    return connect_fail(reader->mapping->error, OE_MALFORMED, "The data does not fit its schema: %s",
                        why.text);
}

static int read_message(const struct protobuf_reader *reader, const struct pb_message *message,
                        const struct connect_schema *schema, struct pb_items parts,
                        struct connect_value *out);

/* items: a scalar, or the parts of a message; none for zero. */
static int read_single(const struct protobuf_reader *reader, const struct pb_field *field,
                       const struct connect_schema *schema, struct pb_items items,
                       struct connect_value *out) {
    if (field->message) return read_message(reader, field->message, schema, items, out);
    return read_scalar(reader->mapping, field, schema, items.count ? items.at->value : (struct pb_datum){0},
                       out);
}

/* `all` is sorted by number. */
static struct pb_items find_items(struct pb_items all, const struct pb_field *field) {
    size_t first = lower_bound(i, all.count, all.at[i].field->number < field->number);
    if (first == all.count) return (struct pb_items){0};
    return pb_items_take(&(struct pb_items){all.at + first, all.count - first}, field);
}

static int read_field(const struct protobuf_reader *reader, const struct pb_field *field,
                      const struct connect_schema *schema, struct pb_items all, struct connect_value *out);

static int read_entry(const struct protobuf_reader *reader, const struct pb_message *entry,
                      const struct connect_schema *map, struct pb_items parts, struct connect_value out[2]) {
    struct pb_items all;
    int err = pb_gather(reader->file, entry, parts, &all) ? connect_fail_size(reader->mapping->error) : 0;

    for (int i = 0; i < 2 && !err; i++) {
        const struct pb_field *field = entry->fields.at[i];
        const struct connect_schema *schema = i ? map->items : map->keys;

        /* In a real map, what is missing is zero. */
        if (entry->is_map_entry)
            err = read_single(reader, field, schema, find_items(all, field), &out[i]);
        else
            err = read_field(reader, field, schema, all, &out[i]);
    }
    free(all.at);
    return err;
}

/* *out is null when it is called. */
static int read_field(const struct protobuf_reader *reader, const struct pb_field *field,
                      const struct connect_schema *schema, struct pb_items all, struct connect_value *out) {
    struct pb_items items = find_items(all, field);
    if (field->label != PB_REPEATED)
        return !items.count && (field->has_presence || field->message)
                   ? 0
                   : read_single(reader, field, schema, items, out);

    size_t width = schema->type == CONNECT_MAP ? 2 : 1;
    struct connect_value *values =
        connect_value_open(schema->type, width * items.count, reader->mapping->arena, out);
    if (!values) return connect_fail_size(reader->mapping->error);

    int err = 0;
    for (size_t i = 0; i < items.count && !err; i++) {
        struct pb_items item = {&items.at[i], 1};
        if (schema->type == CONNECT_MAP)
            err = read_entry(reader, field->message, schema, item, &values[2 * i]);
        else
            err = read_single(reader, field, schema->items, item, &values[i]);
    }
    return err;
}

/* Reads those of the fields that are in the oneof, or in none, into the struct's fields from *at on. */
static int read_fields(const struct protobuf_reader *reader, const struct pb_list *fields,
                       const struct pb_oneof *oneof, const struct connect_schema *schema, struct pb_items all,
                       struct connect_value *values, int *at) {
    PB_EACH (const struct pb_field, field, *fields) {
        if (field->oneof != oneof) continue;

        int err = read_field(reader, field, schema->fields[*at].schema, all, &values[*at]);
        if (err) return connect_fail_within(reader->mapping->error, err, field->name);
        ++*at;
    }
    return 0;
}

static int read_oneof(const struct protobuf_reader *reader, const struct pb_oneof *oneof,
                      const struct connect_schema *schema, struct pb_items all, struct connect_value *out) {
    bool is_set = false;
    PB_EACH (const struct pb_field, field, oneof->fields) is_set |= find_items(all, field).count > 0;
    if (!is_set) return 0;

    struct connect_value *values =
        connect_value_open(CONNECT_STRUCT, (size_t)schema->fields_n, reader->mapping->arena, out);
    if (!values) return connect_fail_size(reader->mapping->error);
    return read_fields(reader, &oneof->fields, oneof, schema, all, values, &(int){0});
}

static int read_struct(const struct protobuf_reader *reader, const struct pb_message *message,
                       const struct connect_schema *schema, struct pb_items all, struct connect_value *out) {
    struct connect_value *values =
        connect_value_open(CONNECT_STRUCT, (size_t)schema->fields_n, reader->mapping->arena, out);
    if (!values) return connect_fail_size(reader->mapping->error);

    int at = 0, err = 0;
    PB_EACH (const struct pb_oneof, oneof, message->oneofs) {
        if (reader->mapping->options.flattens_unions) {
            err = read_fields(reader, &oneof->fields, oneof, schema, all, values, &at);
        } else {
            err = read_oneof(reader, oneof, schema->fields[at].schema, all, &values[at]);
            at++;
        }
        if (err) return err;
    }
    return read_fields(reader, &message->fields, NULL, schema, all, values, &at);
}

static int read_message(const struct protobuf_reader *reader, const struct pb_message *message,
                        const struct connect_schema *schema, struct pb_items parts,
                        struct connect_value *out) {
    const struct mapping *mapping = reader->mapping;

    if (schema->logical == CONNECT_AS_JSON) return read_free(reader, message, parts, out);
    if (connect_schema_is_time(schema)) return read_time(mapping, schema, parts, out);
    if (schema->logical && !strcmp(message->full_name, "confluent.type.Decimal"))
        return read_decimal(mapping, schema, parts, out);
    if (schema->type != CONNECT_STRUCT) {
        const struct pb_field *wrapped = message->fields.at[0];
        return read_scalar(mapping, wrapped, schema, find_last(parts, PB_TAG(wrapped->number, wrapped->wire)),
                           out);
    }

    struct pb_items all;
    int err = pb_gather(reader->file, message, parts, &all) ? connect_fail_size(mapping->error) : 0;
    if (!err) err = read_struct(reader, message, schema, all, out);
    free(all.at);
    return err;
}

int mapping_read_protobuf(const struct mapping *mapping, const struct schema *schema,
                          const struct schema_data *data, struct connect_data *out) {
    const struct protobuf_reader reader = {mapping, pb_file_of(schema)};
    struct pb_item whole = {.value = {data->bytes, data->len}};

    int err = mapping_check_data(mapping, schema, data);
    if (err) return err;
    return read_message(&reader, pb_find_message(reader.file, data->message), out->schema,
                        (struct pb_items){&whole, 1}, &out->value);
}
