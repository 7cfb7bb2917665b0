/* The converters of one type each: strings, bytes, numbers and booleans; and the default one for headers.
 * None writes a schema. Strings and bytes pass without a copy. */
#include <stdlib.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "services/connect/data/text.h"
#include "services/connect/interfaces/converter.h"

struct simple_converter {
    enum connect_type type;
    bool is_latin1;
    struct connect_schemas *pool;
    struct strbuf text;
};

static int start_simple(struct connect_task *task, enum connect_type type, void **instance) {
    struct simple_converter *converter = xcalloc(1, sizeof *converter);

    *converter = (struct simple_converter){type, .pool = task->schemas};
    strbuf_init(&converter->text, CONNECT_TEXT_MAX);
    *instance = converter;
    return 0;
}

static void stop_simple(void *instance) {
    struct simple_converter *converter = instance;

    strbuf_free(&converter->text);
    free(converter);
}

static struct kbytes bytes_of(struct kstr text) {
    return (struct kbytes){(const uint8_t *)(text.len > 0 ? text.s : ""), text.len};
}

static struct kstr text_of(struct kbytes bytes) {
    return (struct kstr){bytes.len > 0 ? (const char *)bytes.p : "", bytes.len};
}

static int fail_type(const struct simple_converter *converter, const struct connect_data *data,
                     struct connect_error *error) {
    return connect_fail(
        error, OE_MALFORMED,
        "This converter writes only %s, and the value is %s. Choose another converter, or add "
        "the transformation Cast or ExtractField.",
        connect_type_name(converter->type), connect_type_name(data->value.type));
}

/* ---- strings and headers ---- */

static int write_text(struct simple_converter *converter, const struct connect_data *data,
                      enum connect_text_style style, struct arena *arena, struct kbytes *out,
                      struct connect_error *error) {
    if (data->value.type == CONNECT_NULL || data->value.type == CONNECT_STRING) {
        *out = data->value.type == CONNECT_NULL ? KBYTES_NULL : bytes_of(data->value.text);
        return 0;
    }

    struct strbuf *text = &converter->text;
    strbuf_reset(text);
    connect_text_write(data, style, text);
    *out = (struct kbytes){arena_memdup(arena, text->s, text->len), (int32_t)text->len};
    return out->p && strbuf_ok(text) ? 0 : connect_fail_size(error);
}

static int convert_to_latin1(struct kbytes *text, struct arena *arena, struct connect_error *error) {
    uint8_t *latin1 = arena_alloc(arena, (size_t)text->len);
    if (!latin1) return connect_fail_size(error);

    int32_t n = 0;
    for (size_t at = 0, used; at < (size_t)text->len; at += used) {
        const uint8_t *next = text->p + at;
        used = *next < 0x80 ? 1 : utf8_sequence(next, (size_t)text->len - at);
        if (!used || utf8_get(next, used) > 0xff)
            return connect_fail(error, OE_MALFORMED, "The text has a character that ISO-8859-1 lacks.");
        latin1[n++] = (uint8_t)utf8_get(next, used);
    }
    *text = (struct kbytes){latin1, n};
    return 0;
}

static int write_string(void *instance, const char *topic, const struct connect_data *data,
                        struct arena *arena, struct kbytes *out, struct connect_error *error) {
    struct simple_converter *converter = instance;

    int err = write_text(converter, data, CONNECT_TEXT_JAVA, arena, out, error);
    return !err && converter->is_latin1 && out->len > 0 ? convert_to_latin1(out, arena, error) : err;
}

static int read_text(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                     struct connect_data *out, struct connect_error *error) {
    const struct simple_converter *converter = instance;

    *out = (struct connect_data){connect_schema_plain(converter->type, true)};
    if (bytes.len < 0) return 0;
    out->value = (struct connect_value){converter->type, .text = text_of(bytes)};
    if (!converter->is_latin1) return 0;

    char *utf8 = bytes.len < CONNECT_TEXT_MAX ? arena_alloc(arena, 2 * (size_t)bytes.len) : NULL;
    if (!utf8) return connect_fail_size(error);

    size_t len = 0;
    for (int32_t i = 0; i < bytes.len; i++) len += utf8_put(bytes.p[i], utf8 + len);
    out->value.text = (struct kstr){utf8, (int32_t)len};
    return 0;
}

static int write_header(void *instance, const char *topic, const struct connect_data *data,
                        struct arena *arena, struct kbytes *out, struct connect_error *error) {
    return write_text(instance, data, CONNECT_TEXT_HEADER, arena, out, error);
}

static int read_header(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                       struct connect_data *out, struct connect_error *error) {
    struct simple_converter *converter = instance;

    *out = (struct connect_data){0};
    if (bytes.len >= 0) connect_text_read(text_of(bytes), converter->pool, arena, &converter->text, out);
    return 0;
}

/* ---- bytes ---- */

static int write_bytes(void *instance, const char *topic, const struct connect_data *data,
                       struct arena *arena, struct kbytes *out, struct connect_error *error) {
    *out = KBYTES_NULL;
    if (data->value.type == CONNECT_NULL) return 0;
    if (data->value.type != CONNECT_BYTES) return fail_type(instance, data, error);

    *out = bytes_of(data->value.text);
    return 0;
}

/* ---- numbers and booleans, which are big-endian ---- */

static int32_t width_of(enum connect_type type) {
    static const int8_t widths[] = {[CONNECT_INT16] = 2,   [CONNECT_INT32] = 4,   [CONNECT_INT64] = 8,
                                    [CONNECT_FLOAT32] = 4, [CONNECT_FLOAT64] = 8, [CONNECT_BOOLEAN] = 1};
    return widths[type];
}

union float_bits {
    float real;
    uint32_t bits;
};

static int write_number(void *instance, const char *topic, const struct connect_data *data,
                        struct arena *arena, struct kbytes *out, struct connect_error *error) {
    const struct simple_converter *converter = instance;
    const struct connect_value *value = &data->value;

    *out = KBYTES_NULL;
    if (value->type == CONNECT_NULL) return 0;
    if (value->type != converter->type) return fail_type(converter, data, error);

    uint8_t *bytes = arena_alloc(arena, sizeof(uint64_t));
    if (!bytes) return connect_fail_size(error);

    if (value->type == CONNECT_BOOLEAN)
        put_u64(bytes, value->boolean);
    else if (value->type == CONNECT_FLOAT32)
        put_u64(bytes, (union float_bits){(float)value->real}.bits);
    else
        put_i64(bytes, value->integer); /* or the bits of a double */

    int32_t width = width_of(value->type);
    *out = (struct kbytes){bytes + sizeof(uint64_t) - width, width};
    return 0;
}

static int read_number(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                       struct connect_data *out, struct connect_error *error) {
    enum connect_type type = ((const struct simple_converter *)instance)->type;

    *out = (struct connect_data){connect_schema_plain(type, true)};
    if (bytes.len < 0) return 0;
    if (bytes.len != width_of(type))
        return connect_fail(error, OE_MALFORMED, "A value of %s has %d bytes, and this one has %d.",
                            connect_type_name(type), width_of(type), bytes.len);
    if (type == CONNECT_BOOLEAN && bytes.p[0] > 1)
        return connect_fail(error, OE_MALFORMED, "The byte of a BOOLEAN is neither 0 nor 1.");

    out->value.type = type;
    switch (type) {
    case CONNECT_BOOLEAN: out->value.boolean = bytes.p[0]; break;
    case CONNECT_INT16: out->value.integer = get_i16(bytes.p); break;
    case CONNECT_INT32: out->value.integer = get_i32(bytes.p); break;
    case CONNECT_FLOAT32: out->value.real = (union float_bits){.bits = get_u32(bytes.p)}.real; break;
    default: out->value.integer = get_i64(bytes.p); /* or the bits of a double */
    }
    return 0;
}

/* ---- the plug-ins ---- */

enum { ENCODING_LATIN1 = 2 }; /* among the choices */

/* Configurations often keep schemas.enable from the time when they had JsonConverter. */
static const struct connect_key string_keys[] = {
    {"converter.encoding", CONNECT_KEY_STRING, 0, "UTF-8", "The encoding of the text in the topic.",
     "UTF-8,UTF8,ISO-8859-1"},
    {"converter.type", CONNECT_KEY_STRING, CONNECT_IGNORED, NULL,
     "It follows from where the converter is used."},
    {"schemas.enable", CONNECT_KEY_BOOLEAN, CONNECT_IGNORED, NULL, "This converter writes no schema."},
    {0},
};

static int start_string(struct connect_task *task, const struct connect_config *config,
                        struct converter_use use, void **instance, struct connect_error *error) {
    start_simple(task, CONNECT_STRING, instance);

    struct simple_converter *converter = *instance;
    converter->is_latin1 = connect_config_choice(config, "converter.encoding") == ENCODING_LATIN1;
    return 0;
}

const struct connect_converter string_converter = {
    {CONNECT_CONVERTER, "org.apache.kafka.connect.storage.StringConverter", "Text", string_keys},
    true,
    start_string,
    write_string,
    read_text,
    stop_simple};

/* The others have the same keys, but for the encoding. */
#define SIMPLE_CONVERTER(name, class_name, summary, type, write, read)                                       \
    static int start_##name(struct connect_task *task, const struct connect_config *config,                  \
                            struct converter_use use, void **instance, struct connect_error *error) {        \
        return start_simple(task, type, instance);                                                           \
    }                                                                                                        \
    const struct connect_converter name = {                                                                  \
        {CONNECT_CONVERTER, "org.apache.kafka.connect." class_name, summary, string_keys + 1},               \
        true,                                                                                                \
        start_##name,                                                                                        \
        write,                                                                                               \
        read,                                                                                                \
        stop_simple}

SIMPLE_CONVERTER(header_converter, "storage.SimpleHeaderConverter", "Headers as text", CONNECT_STRING,
                 write_header, read_header);
SIMPLE_CONVERTER(bytes_converter, "converters.ByteArrayConverter", "Bytes as they are", CONNECT_BYTES,
                 write_bytes, read_text);
SIMPLE_CONVERTER(boolean_converter, "converters.BooleanConverter", "A boolean in 1 byte", CONNECT_BOOLEAN,
                 write_number, read_number);
SIMPLE_CONVERTER(short_converter, "converters.ShortConverter", "An integer in 2 bytes", CONNECT_INT16,
                 write_number, read_number);
SIMPLE_CONVERTER(integer_converter, "converters.IntegerConverter", "An integer in 4 bytes", CONNECT_INT32,
                 write_number, read_number);
SIMPLE_CONVERTER(long_converter, "converters.LongConverter", "An integer in 8 bytes", CONNECT_INT64,
                 write_number, read_number);
SIMPLE_CONVERTER(float_converter, "converters.FloatConverter", "A real in 4 bytes", CONNECT_FLOAT32,
                 write_number, read_number);
SIMPLE_CONVERTER(double_converter, "converters.DoubleConverter", "A real in 8 bytes", CONNECT_FLOAT64,
                 write_number, read_number);
