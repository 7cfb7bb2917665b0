/* The registry's formats as Connect's data, and back. Input: a byte that chooses the format, a byte of
 * options, a schema, and after a NUL a value. What is read must be writable as JSON, and what is written in
 * any format must fit the schema that is written for it. */
#include <string.h>

#include "base/assert.h"
#include "fuzz.h"
#include "services/connect/converters/mapping.h"
#include "services/connect/data/json.h"

enum { MEMORY = 16 << 20, FORMATS = 3 };

static const struct mapping_format *const formats[FORMATS] = {&avro_mapping, &protobuf_mapping,
                                                              &json_schema_mapping};

static void write_again(const struct mapping *mapping, const struct mapping_format *format,
                        const struct connect_data *data) {
    struct schema *schema = NULL;
    struct schema_problem why;
    struct strbuf text, bytes;
    strbuf_init(&text, MEMORY);
    strbuf_init(&bytes, MEMORY);

    /* Avro's whole bytes lack their length, and JSON Schema has no place for NaN. */
    bool is_checked =
        format == &protobuf_mapping || (format == &avro_mapping && data->schema->type != CONNECT_BYTES);
    if (!format->write_schema(mapping, data->schema, &text) && strbuf_ok(&text) &&
        !schema_parse(&(struct schema_source){format->type, text.s, text.len}, &schema, &why) &&
        !format->write_value(mapping, data, &bytes) && strbuf_ok(&bytes) && is_checked)
        ASSERT(schema_check(schema,
                            &(struct schema_data){NULL, (const uint8_t *)strbuf_str(&bytes), bytes.len},
                            &why) != OE_MALFORMED);

    schema_release(schema);
    strbuf_free(&text);
    strbuf_free(&bytes);
}

static void convert(const struct mapping *mapping, const struct mapping_format *format,
                    const struct schema *schema, const struct schema_data *bytes) {
    struct connect_data data = {format->read_schema(mapping, schema, NULL)};
    if (!data.schema || format->read_value(mapping, schema, bytes, &data)) return;

    struct strbuf json;
    strbuf_init(&json, MEMORY);
    int err = connect_json_write(&data, CONNECT_JSON_READABLE | CONNECT_JSON_STRICT, &json, mapping->error);
    ASSERT(!err || !strbuf_ok(&json));
    strbuf_free(&json);

    for (int i = 0; i < FORMATS && data.value.type != CONNECT_NULL; i++)
        write_again(mapping, formats[i], &data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *end = size > 2 ? memchr(data + 2, 0, size - 2) : NULL;
    if (!end) return 0;

    const struct mapping_format *format = formats[data[0] % FORMATS];
    struct schema_source source = {format->type, (const char *)data + 2, (size_t)(end - data) - 2};
    struct schema *schema;
    struct schema_problem why;
    if (schema_parse(&source, &schema, &why)) return 0;

    const struct mapping_options options = {
        .has_metadata = data[1] & 1,
        .has_full_names = data[1] & 2,
        .scrubs_names = data[1] & 4,
        .marks_optional = data[1] & 8,
        .wraps_optional = data[1] & 16,
        .unwraps_whole = data[1] & 32,
        .has_integer_enums = data[1] & 64,
        .flattens_unions = data[1] & 128,
        .matches_by_number = true,
    };
    struct connect_error error;
    struct arena arena;
    arena_init(&arena, MEMORY);
    struct connect_schemas *pool = connect_schemas_create();

    for (int has_columns = 0; has_columns < 2; has_columns++) {
        const struct connect_pipeline pipeline = {.has_columns = has_columns};
        const struct mapping mapping = {options, pool,   &pipeline,
                                        &arena,  &error, &(struct mapping_walk){.steps = 0}};
        convert(&mapping, format, schema,
                &(struct schema_data){NULL, end + 1, size - (size_t)(end + 1 - data)});
    }
    connect_schemas_destroy(pool);
    arena_free(&arena);
    schema_release(schema);
    return 0;
}
