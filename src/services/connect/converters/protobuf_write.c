/* Connect's data as Protobuf. A struct is a message, whose fields are numbered in their order, and whose
 * types are declared within it. A map is a repeated message of a key and a value. A whole that is no struct
 * is one of Google's wrappers. Decimals and times are the messages that Confluent's ProtobufData uses. */
#include "base/number.h"
#include "base/time/calendar.h"
#include "base/vec.h"
#include "data/formats/protobuf/scalar.h"
#include "services/connect/converters/mapping.h"
#include "services/connect/data/decimal.h"

enum { NESTED_MAX = 2000 /* types in one message */, MS_NANOS = 1000000 };

static const struct scalar {
    char name[8], wrapper[12];
    enum pb_wire wire;
} scalars[] = {
    [CONNECT_INT8] = {"int32", "Int32Value", PB_VARINT},
    [CONNECT_INT16] = {"int32", "Int32Value", PB_VARINT},
    [CONNECT_INT32] = {"int32", "Int32Value", PB_VARINT},
    [CONNECT_INT64] = {"int64", "Int64Value", PB_VARINT},
    [CONNECT_FLOAT32] = {"float", "FloatValue", PB_I32},
    [CONNECT_FLOAT64] = {"double", "DoubleValue", PB_I64},
    [CONNECT_BOOLEAN] = {"bool", "BoolValue", PB_VARINT},
    [CONNECT_STRING] = {"string", "StringValue", PB_LEN},
    [CONNECT_BYTES] = {"bytes", "BytesValue", PB_LEN},
};

/* By enum connect_logical. The first is for the wrappers. */
static const struct import {
    char path[32], type[28];
} imports[] = {
    {"google/protobuf/wrappers.proto", ".google.protobuf."},
    [CONNECT_AS_DECIMAL] = {"confluent/type/decimal.proto", ".confluent.type.Decimal"},
    [CONNECT_AS_DATE] = {"google/type/date.proto", ".google.type.Date"},
    [CONNECT_AS_TIME] = {"google/type/timeofday.proto", ".google.type.TimeOfDay"},
    [CONNECT_AS_TIMESTAMP] = {"google/protobuf/timestamp.proto", ".google.protobuf.Timestamp"},
};

enum { IMPORTS = sizeof imports / sizeof *imports };

static bool is_logical(const struct connect_schema *schema) {
    return schema->logical == CONNECT_AS_DECIMAL || connect_schema_is_time(schema);
}

static bool is_wrapped(const struct mapping *mapping, const struct connect_schema *schema) {
    return mapping->options.wraps_optional && schema->is_optional;
}

static bool is_message(const struct mapping *mapping, const struct connect_schema *schema) {
    return connect_type_has_items(schema->type) || is_logical(schema) || is_wrapped(mapping, schema);
}

static bool is_marked_optional(const struct mapping *mapping, const struct connect_schema *schema) {
    return mapping->options.marks_optional && schema->is_optional && !is_message(mapping, schema);
}

/* ---- schemas ---- */

struct file_writer {
    const struct mapping *mapping;
    struct strbuf text; /* the definitions of the messages */
    bool is_imported[IMPORTS], has_options;
    int unnamed;
};

struct nested_type {
    const struct connect_schema *schema;
    const char *name;
};

struct nested_types {
    VEC_OF(struct nested_type);
};

/* Text that would be more than a name must not get into the file. */
static int check_name(struct file_writer *writer, const char *name, bool keeps_dots, const char **out) {
    static const char allowed[] = ".ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";

    *out = mapping_scrub_name(writer->mapping, name, keeps_dots);
    if (!*out) return connect_fail_size(writer->mapping->error);
    if (**out && !(*out)[strspn(*out, allowed + !keeps_dots)]) return 0;
    return connect_fail(
        writer->mapping->error, OE_MALFORMED,
        "Protobuf does not allow the name '%s'. Set the converter's scrub.invalid.names to true.", name);
}

/* The last part of its name. */
static int name_message(struct file_writer *writer, const struct connect_schema *schema, const char **out) {
    const char *name = schema->name, *dot = name ? strrchr(name, '.') : NULL;

    if (!name) name = arena_printf(writer->mapping->arena, "ConnectDefault%d", ++writer->unnamed);
    if (!name) return connect_fail_size(writer->mapping->error);
    return check_name(writer, dot ? dot + 1 : name, false, out);
}

/* Finds or adds the type of a field that is a struct or a map. */
static int declare_type(struct file_writer *writer, struct nested_types *types,
                        const struct connect_schema *schema, const char *field, const char **out) {
    struct arena *arena = writer->mapping->arena;
    int err = name_message(writer, schema, out);
    if (err) return err;

    if (schema->type == CONNECT_MAP) *out = arena_printf(arena, "%sEntry", *out);
    if (*out && !strcmp(*out, field)) *out = arena_printf(arena, "%sMessage", *out);

    vec_each (type, types) {
        if (!*out || strcmp(type->name, *out) != 0) continue;
        if (mapping_is_same_shape(type->schema, schema)) return 0;
        *out = arena_printf(arena, "%s%d", *out, types->n + 1);
    }
    if (!*out || types->n == NESTED_MAX) return connect_fail_size(writer->mapping->error);

    vec_push(types, (struct nested_type){schema, *out});
    return 0;
}

static void write_scalar_type(struct file_writer *writer, const struct connect_schema *schema) {
    if (!is_message(writer->mapping, schema)) {
        strbuf_adds(&writer->text, scalars[schema->type].name);
        return;
    }

    int import = is_logical(schema) ? (int)schema->logical : 0;
    writer->is_imported[import] = true;
    strbuf_addf(&writer->text, "%s%s", imports[import].type, import ? "" : scalars[schema->type].wrapper);
}

static void write_field_options(struct file_writer *writer, const struct connect_schema *schema) {
    struct strbuf *out = &writer->text;
    const char *given = connect_schema_parameter(schema, "connect.decimal.precision");
    bool is_narrow = schema->type == CONNECT_INT8 || schema->type == CONNECT_INT16;
    int64_t precision;
    if (!is_narrow && schema->logical != CONNECT_AS_DECIMAL) return;

    writer->has_options = true;
    strbuf_adds(out, " [(confluent.field_meta) = {params: [");
    if (is_narrow)
        strbuf_addf(out, "{key: \"connect.type\", value: \"int%d\"}", schema->type == CONNECT_INT8 ? 8 : 16);
    if (!is_narrow && given && !number_parse(kstr_of(given), 1, INT32_MAX, &precision))
        strbuf_addf(out, "{key: \"precision\", value: \"%d\"}, ", (int)precision);
    if (!is_narrow) strbuf_addf(out, "{key: \"scale\", value: \"%d\"}", schema->scale);
    strbuf_adds(out, "]}]");
}

static int write_field(struct file_writer *writer, struct nested_types *types,
                       const struct connect_field *field, int number) {
    const struct connect_schema *schema = field->schema;
    struct strbuf *out = &writer->text;
    const char *name, *type = NULL;

    if (schema->type == CONNECT_ARRAY || schema->type == CONNECT_MAP) strbuf_adds(out, "repeated ");
    if (is_marked_optional(writer->mapping, schema)) strbuf_adds(out, "optional ");
    if (schema->type == CONNECT_ARRAY) {
        schema = schema->items;
        if (schema->type == CONNECT_ARRAY || schema->type == CONNECT_MAP)
            return connect_fail(writer->mapping->error, OE_MALFORMED,
                                "Protobuf has no arrays of arrays or of maps.");
    }

    int err = check_name(writer, field->name, false, &name);
    if (!err && connect_type_has_items(schema->type)) err = declare_type(writer, types, schema, name, &type);
    if (err) return err;

    if (type)
        strbuf_adds(out, type);
    else
        write_scalar_type(writer, schema);
    strbuf_addf(out, " %s = %d", name, number);
    write_field_options(writer, schema);
    strbuf_adds(out, ";\n");
    return 0;
}

/* Writes the message type for a struct, or for a map's entries. */
static int write_message(struct file_writer *writer, const struct connect_schema *schema, const char *name) {
    const struct connect_field entry[] = {{"key", schema->keys}, {"value", schema->items}};
    const struct connect_field *fields = schema->type == CONNECT_MAP ? entry : schema->fields;
    int n = schema->type == CONNECT_MAP ? 2 : schema->fields_n, err = 0;
    struct nested_types types = {0};

    strbuf_addf(&writer->text, "message %s {\n", name);
    for (int i = 0; i < n && !err; i++) {
        err = write_field(writer, &types, &fields[i], i + 1);
        if (err) connect_fail_within(writer->mapping->error, err, fields[i].name);
    }
    for (int i = 0; i < types.n && !err; i++)
        err = write_message(writer, types.at[i].schema, types.at[i].name);
    strbuf_adds(&writer->text, "}\n");

    vec_free(&types);
    return err;
}

static int write_file(struct file_writer *writer, const struct connect_schema *schema, struct strbuf *out) {
    const char *name, *full_name = "";

    int err = name_message(writer, schema, &name);
    if (!err && schema->name) err = check_name(writer, schema->name, true, &full_name);
    if (!err) err = write_message(writer, schema, name);
    if (err) return err;

    const char *dot = strrchr(full_name, '.');
    if (dot) strbuf_addf(out, "package %.*s;\n", (int)(dot - full_name), full_name);
    if (writer->has_options) strbuf_adds(out, "import \"confluent/meta.proto\";\n");
    for (int i = 0; i < IMPORTS; i++)
        if (writer->is_imported[i]) strbuf_addf(out, "import \"%s\";\n", imports[i].path);
    strbuf_add(out, writer->text.s, writer->text.len);
    return strbuf_ok(&writer->text) ? 0 : connect_fail_size(writer->mapping->error);
}

static int write_schema(const struct mapping *mapping, const struct connect_schema *schema,
                        struct strbuf *out) {
    if (schema->type == CONNECT_ARRAY || schema->type == CONNECT_MAP)
        return connect_fail(
            mapping->error, OE_MALFORMED,
            "A whole array or map is no message. The transformation HoistField puts it into one.");

    strbuf_adds(out, "syntax = \"proto3\";\n");
    if (schema->type != CONNECT_STRUCT) {
        const struct scalar *scalar = &scalars[schema->type];
        strbuf_addf(out, "package google.protobuf;\nmessage %s {\n%s value = 1;\n}\n", scalar->wrapper,
                    scalar->name);
        return 0;
    }

    struct file_writer writer = {mapping};
    strbuf_init(&writer.text, SCHEMA_TEXT_MAX);
    int err = write_file(&writer, schema, out);
    strbuf_free(&writer.text);
    return err;
}

/* ---- values ---- */

static struct pb_datum datum_of(const struct connect_value *value) {
    switch (value->type) {
    case CONNECT_STRING:
    case CONNECT_BYTES: return (struct pb_datum){(const uint8_t *)value->text.s, (uint64_t)value->text.len};
    case CONNECT_BOOLEAN: return (struct pb_datum){.n = value->boolean};
    case CONNECT_FLOAT32: return (struct pb_datum){.n = pb_real_to_wire(PB_FLOAT, value->real)};
    case CONNECT_FLOAT64: return (struct pb_datum){.n = pb_real_to_wire(PB_DOUBLE, value->real)};
    default: return (struct pb_datum){.n = (uint64_t)value->integer};
    }
}

/* Zero and the empty text are left out, unless a reader can tell them from a missing field. */
static void write_scalar(struct strbuf *out, int number, struct connect_value value, bool has_presence) {
    struct pb_datum datum = datum_of(&value);
    if (datum.n || has_presence) pb_write(out, PB_TAG(number, scalars[value.type].wire), datum);
}

static void write_integer(struct strbuf *out, int number, int64_t integer) {
    write_scalar(out, number, connect_integer(CONNECT_INT64, integer), false);
}

static void write_decimal(const struct connect_data *data, struct strbuf *out) {
    /* The digits are printed only to be counted. */
    size_t start = out->len;
    if (connect_decimal_print(data->value.text, 0, out)) out->failed = true;
    if (!strbuf_ok(out)) return;
    size_t precision = out->len - start - (out->s[start] == '-');
    out->len = start;

    write_scalar(out, 1, data->value, false);
    write_integer(out, 2, (int64_t)precision);
    write_integer(out, 3, data->schema->scale);
}

static void write_time(const struct connect_data *data, struct strbuf *out) {
    int64_t number = data->value.integer, seconds = floor_div(number, 1000);
    int64_t nanos = floor_mod(number, 1000) * MS_NANOS;

    if (data->schema->logical == CONNECT_AS_DATE) {
        struct date date = calendar_date_of(number);
        write_integer(out, 1, date.year);
        write_integer(out, 2, date.month);
        write_integer(out, 3, date.day);
    } else if (data->schema->logical == CONNECT_AS_TIME) {
        write_integer(out, 1, seconds / 3600);
        write_integer(out, 2, seconds / 60 % 60);
        write_integer(out, 3, seconds % 60);
        write_integer(out, 4, nanos);
    } else {
        write_integer(out, 1, seconds);
        write_integer(out, 2, nanos);
    }
}

static int write_member(const struct mapping *mapping, struct connect_data data, int number,
                        struct strbuf *out);

static int write_struct(const struct mapping *mapping, const struct connect_data *data, struct strbuf *out) {
    for (int32_t i = 0; i < data->value.n; i++) {
        int err = write_member(mapping, connect_data_item(data, i), i + 1, out);
        if (err) return connect_fail_within(mapping->error, err, data->schema->fields[i].name);
    }
    return 0;
}

/* One value that is neither null, an array nor a map. */
static int write_single(const struct mapping *mapping, const struct connect_data *data, int number,
                        bool has_presence, struct strbuf *out) {
    if (!is_message(mapping, data->schema)) {
        write_scalar(out, number, data->value, has_presence);
        return 0;
    }

    int err = 0;
    size_t opened = pb_open(out, PB_TAG(number, PB_LEN));
    if (data->value.type == CONNECT_STRUCT)
        err = write_struct(mapping, data, out);
    else if (data->schema->logical == CONNECT_AS_DECIMAL)
        write_decimal(data, out);
    else if (is_logical(data->schema))
        write_time(data, out);
    else
        write_scalar(out, 1, data->value, false);
    pb_close(out, PB_TAG(number, PB_LEN), opened);
    return err;
}

static int write_array(const struct mapping *mapping, const struct connect_data *data, int number,
                       struct strbuf *out) {
    const struct connect_schema *schema = data->schema->items;
    bool is_packed = data->value.n && !is_message(mapping, schema) && scalars[schema->type].wire != PB_LEN;
    size_t opened = is_packed ? pb_open(out, PB_TAG(number, PB_LEN)) : 0;

    for (int32_t i = 0; i < data->value.n; i++) {
        struct connect_data item = connect_data_item(data, i);
        int err = mapping_prepare_value(mapping, &item);
        if (!err && item.value.type == CONNECT_NULL)
            err = connect_fail(mapping->error, OE_MALFORMED, "An array of Protobuf cannot hold a null.");
        if (!err && !is_packed) err = write_single(mapping, &item, number, true, out);
        if (err) return err;

        if (is_packed) pb_write_plain(out, scalars[schema->type].wire, datum_of(&item.value));
    }

    if (is_packed) pb_close(out, PB_TAG(number, PB_LEN), opened);
    return 0;
}

static int write_member(const struct mapping *mapping, struct connect_data data, int number,
                        struct strbuf *out) {
    int err = mapping_prepare_value(mapping, &data);
    if (err || data.value.type == CONNECT_NULL) return err;

    if (data.value.type == CONNECT_ARRAY) return write_array(mapping, &data, number, out);
    if (data.value.type != CONNECT_MAP)
        return write_single(mapping, &data, number, is_marked_optional(mapping, data.schema), out);

    for (int32_t i = 0; i + 1 < data.value.n && !err; i += 2) {
        size_t opened = pb_open(out, PB_TAG(number, PB_LEN));
        err = write_member(mapping, connect_data_item(&data, i), 1, out);
        if (!err) err = write_member(mapping, connect_data_item(&data, i + 1), 2, out);
        pb_close(out, PB_TAG(number, PB_LEN), opened);
    }
    return err;
}

static int write_value(const struct mapping *mapping, const struct connect_data *data, struct strbuf *out) {
    struct connect_data whole = *data;
    int err = mapping_prepare_value(mapping, &whole);
    if (err) return err;

    if (whole.value.type == CONNECT_STRUCT) return write_struct(mapping, &whole, out);
    write_scalar(out, 1, whole.value, false);
    return 0;
}

const struct mapping_format protobuf_mapping = {SCHEMA_PROTOBUF, write_schema, write_value,
                                                mapping_read_protobuf_schema, mapping_read_protobuf};
