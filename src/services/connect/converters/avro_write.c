/* Connect's data as Avro. What Avro has no place for goes into attributes named connect.*, in the order of
 * Confluent's AvroData, so that a connector that is taken over finds its schemas registered already. */
#include <math.h>

#include "base/number.h"
#include "base/vec.h"
#include "data/formats/avro/container.h"
#include "services/connect/converters/mapping.h"
#include "services/connect/data/json.h"
#include "services/connect/data/typed_json.h"

#define OWN_NAMESPACE "io.confluent.connect.avro."

enum { USUAL_PRECISION = 64, RECORDS_MAX = 5000, UUID_BYTES = 16, DURATION_BYTES = 12 };

/* Only the default of a scalar is written. */
static bool has_default(const struct connect_schema *schema) {
    const struct connect_value *value = schema->default_value;
    return value && !connect_type_has_items(schema->type) &&
           !(connect_type_is_real(value->type) && !isfinite(value->real));
}

/* A default must be of a union's first type. */
static int null_branch(const struct connect_schema *schema) { return has_default(schema); }

/* Avro's maps have only strings as keys. Others are arrays of records. */
static bool is_avro_map(const struct connect_schema *map) {
    return map->keys->type == CONNECT_STRING && !map->keys->is_optional;
}

/* avro_read.c makes such a struct of a union: it has an optional field for each branch but null. */
static bool is_union(const struct connect_schema *schema) {
    if (schema->type != CONNECT_STRUCT || !connect_schema_is(schema, OWN_NAMESPACE "Union")) return false;

    /* An enum has become a string, and a union cannot have two of those. It then stays a record. */
    bool has[CONNECT_STRUCT + 1] = {0};
    for (int i = 0; i < schema->fields_n; i++) {
        enum connect_type type = schema->fields[i].schema->type;
        if (has[type] && type != CONNECT_STRUCT) return false;
        has[type] = true;
    }
    return true;
}

/* ---- schemas ---- */

struct defined_record {
    const struct connect_schema *schema;
    const char *name;
};

struct schema_writer {
    const struct mapping *mapping;
    struct json json;
    VEC(struct defined_record) records; /* a name is defined once, and then only used */
    int unnamed_structs, unnamed_entries, fixed_types;
};

static void write_type(struct schema_writer *writer, const struct connect_schema *schema);

/* A name that could not be made fails the whole text. */
static void write_name(struct schema_writer *writer, const char *key, const char *name) {
    writer->json.out.failed |= !name;
    json_text(&writer->json, key, name);
}

static void write_default(struct schema_writer *writer, const char *key,
                          const struct connect_schema *schema) {
    const struct connect_value *value = schema->default_value;
    struct strbuf *out = json_begin_value(&writer->json, key);

    if (value->type == CONNECT_BYTES)
        json_quote(out, value->text.s, (size_t)value->text.len, ESCAPES_LATIN1);
    else if (connect_json_write(&(struct connect_data){.value = *value}, CONNECT_JSON_AS_CONVERTER, out,
                                writer->mapping->error))
        out->failed = true;
}

static bool has_metadata(const struct schema_writer *writer, const struct connect_schema *schema) {
    return writer->mapping->options.has_metadata &&
           (schema->doc || schema->version || schema->parameters_n || has_default(schema) || schema->name ||
            schema->type == CONNECT_INT8 || schema->type == CONNECT_INT16);
}

static void write_metadata(struct schema_writer *writer, const struct connect_schema *schema) {
    struct json *json = &writer->json;
    if (!has_metadata(writer, schema)) return;

    if (schema->doc) json_text(json, "connect.doc", schema->doc);
    if (schema->version) json_int(json, "connect.version", schema->version);
    typed_json_write_parameters(json, "connect.parameters", schema);
    if (has_default(schema)) write_default(writer, "connect.default", schema);
    if (schema->name) json_text(json, "connect.name", schema->name);
    if (schema->type == CONNECT_INT8) json_text(json, "connect.type", "int8");
    if (schema->type == CONNECT_INT16) json_text(json, "connect.type", "int16");
}

/* NULL: it has none. */
static const char *logical_type_of(const struct connect_schema *schema) {
    static const char logical_types[][20] = {[CONNECT_AS_DECIMAL] = "decimal",
                                             [CONNECT_AS_DATE] = "date",
                                             [CONNECT_AS_TIME] = "time-millis",
                                             [CONNECT_AS_TIMESTAMP] = "timestamp-millis"};

    if (schema->logical == CONNECT_AS_DECIMAL || connect_schema_is_time(schema))
        return logical_types[schema->logical];
    return connect_schema_avro_type(schema);
}

/* The size of the fixed type that its logical type needs, or 0. */
static int fixed_size_of(const struct connect_schema *schema) {
    if (schema->logical == CONNECT_AS_AVRO_UUID) return UUID_BYTES;
    return schema->logical == CONNECT_AS_AVRO_DURATION ? DURATION_BYTES : 0;
}

static void write_scalar(struct schema_writer *writer, const struct connect_schema *schema) {
    static const char types[][8] = {
        [CONNECT_INT8] = "int",    [CONNECT_INT16] = "int",     [CONNECT_INT32] = "int",
        [CONNECT_INT64] = "long",  [CONNECT_FLOAT32] = "float", [CONNECT_FLOAT64] = "double",
        [CONNECT_BYTES] = "bytes", [CONNECT_STRING] = "string", [CONNECT_BOOLEAN] = "boolean"};
    struct json *json = &writer->json;
    const char *logical_type = logical_type_of(schema);

    if (!logical_type && !has_metadata(writer, schema)) {
        json_text(json, NULL, types[schema->type]);
        return;
    }

    json_open(json, '{');
    json_text(json, "type", fixed_size_of(schema) ? "fixed" : types[schema->type]);
    if (fixed_size_of(schema)) {
        write_name(writer, "name",
                   arena_printf(writer->mapping->arena, OWN_NAMESPACE "Fixed%d", ++writer->fixed_types));
        json_int(json, "size", fixed_size_of(schema));
    }
    if (schema->logical == CONNECT_AS_DECIMAL) {
        const char *given = connect_schema_parameter(schema, "connect.decimal.precision");
        int64_t precision = USUAL_PRECISION;
        if (given) number_parse(kstr_of(given), 1, INT32_MAX, &precision);
        json_int(json, "scale", schema->scale);
        json_int(json, "precision", precision);
    }
    write_metadata(writer, schema);
    if (logical_type) json_text(json, "logicalType", logical_type);
    json_close(json, '}');
}

static void write_field(struct schema_writer *writer, const char *name, const struct connect_schema *schema) {
    struct json *json = &writer->json;

    json_open(json, '{');
    write_name(writer, "name", mapping_scrub_name(writer->mapping, name, false));
    json_key(json, "type");
    write_type(writer, schema);
    if (has_default(schema))
        write_default(writer, "default", schema);
    else if (schema->is_optional)
        json_nil(json, "default");
    json_close(json, '}');
}

static const char *find_record(struct schema_writer *writer, const struct connect_schema *schema) {
    vec_each (record, &writer->records)
        if (kstr_equal(kstr_of(record->schema->name), kstr_of(schema->name)) &&
            mapping_is_same_shape(record->schema, schema))
            return record->name;
    return NULL;
}

static const char *name_record(struct schema_writer *writer, const struct connect_schema *schema) {
    if (schema->name) return mapping_scrub_name(writer->mapping, schema->name, true);

    bool is_struct = schema->type == CONNECT_STRUCT;
    const char *stem = is_struct ? OWN_NAMESPACE "ConnectDefault" : OWN_NAMESPACE "MapEntry";
    int number = is_struct ? ++writer->unnamed_structs : ++writer->unnamed_entries;
    return number == 1 ? stem : arena_printf(writer->mapping->arena, "%s%d", stem, number);
}

/* Writes the Avro record type for a struct, or for a map's entries. */
static void write_record(struct schema_writer *writer, const struct connect_schema *schema) {
    struct json *json = &writer->json;
    const char *name = find_record(writer, schema);
    if (name || writer->records.n == RECORDS_MAX) {
        write_name(writer, NULL, name);
        return;
    }

    name = name_record(writer, schema);
    vec_push(&writer->records, (struct defined_record){schema, name});
    json_open(json, '{');
    json_text(json, "type", "record");
    write_name(writer, "name", name);
    if (name && !strchr(name, '.') && writer->records.n > 1) json_text(json, "namespace", "");

    json_open_member(json, "fields", '[');
    for (int i = 0; i < schema->fields_n && strbuf_ok(&json->out); i++)
        write_field(writer, schema->fields[i].name, schema->fields[i].schema);
    if (schema->type == CONNECT_MAP) {
        write_field(writer, "key", schema->keys);
        write_field(writer, "value", schema->items);
    }
    json_close(json, ']');

    if (schema->type == CONNECT_STRUCT)
        write_metadata(writer, schema);
    else if (!kstr_is(kstr_of(name), OWN_NAMESPACE "MapEntry"))
        json_text(json, "connect.internal.type", "MapEntry");
    json_close(json, '}');
}

static void write_collection(struct schema_writer *writer, const struct connect_schema *schema) {
    struct json *json = &writer->json;
    bool is_map = schema->type == CONNECT_MAP && is_avro_map(schema);

    json_open(json, '{');
    json_text(json, "type", is_map ? "map" : "array");
    json_key(json, is_map ? "values" : "items");
    if (is_map || schema->type == CONNECT_ARRAY)
        write_type(writer, schema->items);
    else
        write_record(writer, schema);
    write_metadata(writer, schema);
    json_close(json, '}');
}

/* The type without its null. */
static void write_branch(struct schema_writer *writer, const struct connect_schema *schema) {
    if (schema->type == CONNECT_STRUCT)
        write_record(writer, schema);
    else if (connect_type_has_items(schema->type))
        write_collection(writer, schema);
    else
        write_scalar(writer, schema);
}

static void write_type(struct schema_writer *writer, const struct connect_schema *schema) {
    struct json *json = &writer->json;
    bool has_branches = schema->is_optional || is_union(schema);

    if (has_branches) json_open(json, '[');
    if (schema->is_optional && null_branch(schema) == 0) json_text(json, NULL, "null");

    if (is_union(schema)) {
        for (int i = 0; i < schema->fields_n; i++) write_branch(writer, schema->fields[i].schema);
    } else {
        write_branch(writer, schema);
    }

    if (schema->is_optional && null_branch(schema) == 1) json_text(json, NULL, "null");
    if (has_branches) json_close(json, ']');
}

static int write_schema(const struct mapping *mapping, const struct connect_schema *schema,
                        struct strbuf *out) {
    struct schema_writer writer = {mapping, {*out, .escapes = ESCAPES_JACKSON}};

    write_type(&writer, schema);
    *out = writer.json.out;
    vec_free(&writer.records);
    return 0;
}

/* ---- values ---- */

static int write_datum(const struct mapping *mapping, struct connect_data data, struct strbuf *out);

/* A map is written as an array of its entries is. */
static int write_items(const struct mapping *mapping, const struct connect_data *data, struct strbuf *out) {
    enum connect_type type = data->value.type;
    int32_t n = data->value.n;

    if (type != CONNECT_STRUCT && n) avro_add_long(out, type == CONNECT_MAP ? n / 2 : n);
    for (int32_t i = 0; i < n; i++) {
        int err = write_datum(mapping, connect_data_item(data, i), out);
        if (err)
            return type == CONNECT_STRUCT
                       ? connect_fail_within(mapping->error, err, data->schema->fields[i].name)
                       : err;
    }
    if (type != CONNECT_STRUCT) avro_add_long(out, 0);
    return 0;
}

static int write_union(const struct mapping *mapping, const struct connect_data *data, struct strbuf *out) {
    int32_t chosen = 0, set = 0;
    for (int32_t i = 0; i < data->value.n; i++) {
        if (data->value.items[i].type == CONNECT_NULL) continue;
        chosen = i;
        set++;
    }
    if (set != 1) return connect_fail(mapping->error, OE_MALFORMED, "A union must have exactly one value.");

    struct connect_schema required = *data->schema->fields[chosen].schema;
    required.is_optional = false;
    avro_add_long(out, chosen + data->schema->is_optional);
    return write_datum(mapping, (struct connect_data){&required, data->value.items[chosen]}, out);
}

static int write_datum(const struct mapping *mapping, struct connect_data data, struct strbuf *out) {
    const struct connect_value *value = &data.value;
    int err = mapping_prepare_value(mapping, &data);
    if (err) return err;

    if (value->type == CONNECT_STRUCT && is_union(data.schema)) return write_union(mapping, &data, out);
    if (data.schema->is_optional)
        avro_add_long(out, null_branch(data.schema) ^ (value->type != CONNECT_NULL));
    if (connect_type_has_items(value->type)) return write_items(mapping, &data, out);

    switch (value->type) {
    case CONNECT_NULL: break;
    case CONNECT_BOOLEAN: strbuf_add(out, &(uint8_t){value->boolean}, 1); break;
    case CONNECT_FLOAT32: strbuf_add(out, &(float){(float)value->real}, sizeof(float)); break;
    case CONNECT_FLOAT64: strbuf_add(out, &value->real, sizeof value->real); break;
    case CONNECT_STRING:
    case CONNECT_BYTES:
        if (!fixed_size_of(data.schema))
            avro_add_long(out, value->text.len);
        else if (value->text.len != fixed_size_of(data.schema))
            return connect_fail(mapping->error, OE_MALFORMED, "A value of %s must have %d bytes.",
                                data.schema->name, fixed_size_of(data.schema));
        strbuf_add(out, value->text.s, (size_t)value->text.len);
        break;
    default: avro_add_long(out, value->integer);
    }
    return 0;
}

static int write_value(const struct mapping *mapping, const struct connect_data *data, struct strbuf *out) {
    bool is_bytes = data->schema->type == CONNECT_BYTES && data->value.type == CONNECT_BYTES;
    if (!is_bytes || data->schema->is_optional) return write_datum(mapping, *data, out);

    /* Confluent's serializers leave out the length if the whole is bytes. */
    strbuf_add(out, data->value.text.s, (size_t)data->value.text.len);
    return 0;
}

const struct mapping_format avro_mapping = {SCHEMA_AVRO, write_schema, write_value, mapping_read_avro_schema,
                                            mapping_read_avro};
