/* Avro's binary encoding as JSON. check.c has seen the bytes first, so nothing here tests them again. */
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/err.h"
#include "data/formats/avro/logical.h"
#include "data/formats/avro/json.h"
#include "data/formats/avro/types.h"

/* Names are repeated in JSON, so a few bytes can stand for very much of it. */
enum { JSON_FREE = 16 << 20, JSON_PER_BYTE = 64 };

struct decoder {
    const uint8_t *at, *end;
    bool plain;
    struct json json;
    bool has_base64;
    struct schema_resolver *resolver; /* NULL: the data is shown as it was written */
};

static int64_t take_long(struct decoder *d) {
    int64_t value = 0;
    d->at += get_varlong(d->at, d->end, &value);
    return value;
}

static const uint8_t *take(struct decoder *d, size_t n) {
    d->at += n;
    return d->at - n;
}

static struct kstr take_string(struct decoder *d) {
    int64_t len = take_long(d);
    return (struct kstr){(const char *)take(d, (size_t)len), (int32_t)len};
}

static void decode_bytes(struct decoder *d, const struct avro_type *t) {
    size_t len = t->kind == AVRO_FIXED ? t->count : (size_t)take_long(d);
    const uint8_t *bytes = take(d, len);
    struct strbuf *out = json_begin_value(&d->json, NULL);
    if (d->plain && logical_show_bytes(t, bytes, len, out)) return;

    if (d->has_base64) {
        strbuf_adds(out, "\"");
        base64_add(out, bytes, len);
        strbuf_adds(out, "\"");
    } else {
        json_quote(out, (const char *)bytes, len, ESCAPES_LATIN1);
    }
}

static void decode_integer(struct decoder *d, const struct avro_type *t) {
    int64_t value = take_long(d);
    struct strbuf *out = json_begin_value(&d->json, NULL);
    if (!d->plain || !logical_show_time(t, value, out)) strbuf_add_int(out, value);
}

static double take_real(struct decoder *d, bool single) {
    float narrow;
    double wide;
    if (!single) return *(double *)memcpy(&wide, take(d, sizeof wide), sizeof wide);
    return *(float *)memcpy(&narrow, take(d, sizeof narrow), sizeof narrow);
}

static void put_real(struct decoder *d, double value, bool single) {
    unsigned style = (single ? REAL_FLOAT : REAL_DOUBLE) | (d->plain ? REAL_SPELLED : 0);
    avro_print_real(value, style, json_begin_value(&d->json, NULL));
}

static void decode(struct decoder *d, const struct avro_type *t);
static void decode_as(struct decoder *d, const struct avro_type *writer, const struct avro_type *reader,
                      const struct field_set *wanted);

/* wanted NULL: all. */
static void decode_fields(struct decoder *d, const struct avro_type *t, const struct field_set *wanted) {
    json_open(&d->json, '{');
    for (uint32_t i = 0; i < t->count && strbuf_ok(&d->json.out); i++) {
        const struct avro_member *field = &t->members[i];
        if (wanted && !field_set_has(wanted, field->name)) {
            d->at = avro_skip(field, d->at, d->end);
            continue;
        }
        json_key(&d->json, field->name);
        decode(d, field->type);
    }
    json_close(&d->json, '}');
}

/* reader: `t` itself, or its type in the reader's schema. */
static void decode_blocks(struct decoder *d, const struct avro_type *t, const struct avro_type *reader) {
    bool map = t->kind == AVRO_MAP;
    json_open(&d->json, map ? '{' : '[');
    for (int64_t count; strbuf_ok(&d->json.out) && (count = take_long(d));) {
        if (count < 0) {
            count = -count;
            take_long(d); /* the block's size */
        }
        for (; count && strbuf_ok(&d->json.out); count--) {
            if (map) {
                struct kstr key = take_string(d);
                json_key_bytes(&d->json, key.s, (size_t)key.len);
            }
            decode_as(d, t->members->type, reader->members->type, NULL);
        }
    }
    json_close(&d->json, map ? '}' : ']');
}

static void decode_union(struct decoder *d, const struct avro_type *t) {
    const struct avro_member *branch = &t->members[take_long(d)];
    bool wrapped = !d->plain && branch->kind != AVRO_NULL;
    if (wrapped) {
        json_open(&d->json, '{');
        json_key(&d->json, branch->name);
    }
    decode(d, branch->type);
    if (wrapped) json_close(&d->json, '}');
}

/* Once the output has failed, values are left unread, and so d->at means nothing. */
static void decode(struct decoder *d, const struct avro_type *t) {
    switch (t->kind) {
    case AVRO_NULL: json_nil(&d->json, NULL); break;
    case AVRO_BOOLEAN: json_bool(&d->json, NULL, *take(d, 1)); break;
    case AVRO_INT:
    case AVRO_LONG: decode_integer(d, t); break;
    case AVRO_FLOAT:
    case AVRO_DOUBLE: put_real(d, take_real(d, t->kind == AVRO_FLOAT), t->kind == AVRO_FLOAT); break;
    case AVRO_BYTES:
    case AVRO_FIXED: decode_bytes(d, t); break;
    case AVRO_STRING: json_str(&d->json, NULL, take_string(d)); break;
    case AVRO_RECORD: decode_fields(d, t, NULL); break;
    case AVRO_ENUM: json_text(&d->json, NULL, t->members[take_long(d)].name); break;
    case AVRO_UNION: decode_union(d, t); break;
    default: decode_blocks(d, t, t);
    }
}

/* ---- as a reader with another schema sees it ---- */

static void decode_fields_as(struct decoder *d, const struct avro_type *writer,
                             const struct avro_match *match, const struct field_set *wanted) {
    json_open(&d->json, '{');
    for (uint32_t i = 0; i < writer->count && strbuf_ok(&d->json.out); i++) {
        const struct avro_member *field = match->fields[i];
        if (!field || (wanted && !field_set_has(wanted, field->name))) {
            d->at = avro_skip(&writer->members[i], d->at, d->end);
            continue;
        }
        json_key(&d->json, field->name);
        decode_as(d, writer->members[i].type, field->type, NULL);
    }

    for (uint32_t i = 0; i < match->reader->count; i++) {
        const char *name = match->reader->members[i].name;
        if (match->defaults[i] && (!wanted || field_set_has(wanted, name)))
            json_raw(&d->json, name, match->defaults[i]);
    }
    json_close(&d->json, '}');
}

static void decode_symbol_as(struct decoder *d, const struct avro_type *writer,
                             const struct avro_type *reader) {
    const struct avro_member *symbol = &writer->members[take_long(d)];
    if (reader->notes->default_value && !avro_find(reader, symbol->name, symbol->name_len))
        json_raw(&d->json, NULL, reader->notes->default_value);
    else
        json_text(&d->json, NULL, symbol->name);
}

/* The writer's unit says which time it is. One that has no form as text is a count in the reader's unit. */
static void decode_time_as(struct decoder *d, const struct avro_type *writer,
                           const struct avro_type *reader) {
    int64_t value = take_long(d);
    struct strbuf *out = json_begin_value(&d->json, NULL);
    if (logical_show_time(writer, value, out)) return;

    int more_digits = writer->scale && reader->scale ? reader->scale - writer->scale : 0;
    strbuf_add_int(out, value);
    if (more_digits > 0) strbuf_addf(out, "%0*d", more_digits, 0);
    if (more_digits < 0) strbuf_addf(out, "e%d", more_digits);
}

static void decode_real_as(struct decoder *d, const struct avro_type *writer,
                           const struct avro_type *reader) {
    if (reader->kind == AVRO_FLOAT)
        put_real(d, writer->kind == AVRO_FLOAT ? take_real(d, true) : (float)take_long(d), true);
    else if (writer->kind == AVRO_INT || writer->kind == AVRO_LONG)
        put_real(d, (double)take_long(d), false);
    else
        put_real(d, take_real(d, writer->kind == AVRO_FLOAT), false);
}

static void decode_scalar_as(struct decoder *d, const struct avro_type *writer,
                             const struct avro_type *reader) {
    bool is_integer = reader->kind == AVRO_INT || reader->kind == AVRO_LONG;
    if (reader->kind == AVRO_ENUM) {
        decode_symbol_as(d, writer, reader);
    } else if (reader->kind == AVRO_FLOAT || reader->kind == AVRO_DOUBLE) {
        decode_real_as(d, writer, reader);
    } else if (is_integer && writer->logical && reader->logical) {
        decode_time_as(d, writer, reader);
    } else if (writer->logical && (reader->logical || reader->kind == AVRO_STRING)) {
        decode(d, writer); /* a decimal keeps its own scale */
    } else if (writer->kind == AVRO_BYTES && reader->kind == AVRO_STRING) {
        struct kstr bytes = take_string(d);
        resolver_put_text(&d->json, (const uint8_t *)bytes.s, (size_t)bytes.len);
    } else {
        decode(d, reader); /* the two have one encoding */
    }
}

/* wanted: for a record; NULL: all fields. */
static void decode_as(struct decoder *d, const struct avro_type *writer, const struct avro_type *reader,
                      const struct field_set *wanted) {
    const struct avro_match *match = NULL;
    if (writer != reader && writer->kind == AVRO_UNION) writer = writer->members[take_long(d)].type;
    if (writer != reader) match = avro_match(d->resolver, writer, reader);
    reader = match ? match->reader : NULL;

    if (!reader && writer->kind == AVRO_RECORD) {
        decode_fields(d, writer, wanted);
    } else if (!reader) {
        decode(d, writer);
    } else if (reader->kind == AVRO_RECORD) {
        decode_fields_as(d, writer, match, wanted);
    } else if (reader->kind == AVRO_ARRAY || reader->kind == AVRO_MAP) {
        decode_blocks(d, writer, reader);
    } else {
        decode_scalar_as(d, writer, reader);
    }
}

/* ---- whole values ---- */

const uint8_t *avro_decode_plain(const struct avro_type *t, const uint8_t *at, const uint8_t *end,
                                 bool has_base64, struct strbuf *out) {
    struct decoder d = {at, end, true, {*out, .escapes = ESCAPES_JACKSON}, has_base64};
    decode(&d, t);
    *out = d.json.out;
    return d.at;
}

/* d: has only its options. */
static int decode_root(struct decoder d, const struct schema *s, const struct schema_data *data,
                       const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    int err = avro_check(s, data, why);
    if (err) return err;

    d.at = data->len ? data->bytes : (const uint8_t *)"";
    d.end = d.at + data->len;
    d.json = (struct json){*out, .escapes = ESCAPES_JACKSON};
    size_t limit = out->limit, most = out->len + JSON_FREE + JSON_PER_BYTE * data->len;
    if (most < limit) d.json.out.limit = most;

    decode_as(&d, avro_of(s)->root.type, avro_of(d.resolver ? d.resolver->reader : s)->root.type, wanted);
    *out = d.json.out;
    out->limit = limit;
    return strbuf_ok(out) ? 0 : schema_refuse(why, OE_LIMIT, "the value is too large as JSON");
}

int avro_decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    return decode_root((struct decoder){.plain = style == JSON_PLAIN}, s, data, wanted, out, why);
}

int avro_decode_with_base64(const struct schema *s, const struct schema_data *data, struct strbuf *out,
                            struct schema_problem *why) {
    return decode_root((struct decoder){.plain = true, .has_base64 = true}, s, data, NULL, out, why);
}

int avro_decode_resolved(struct schema_resolver *resolver, const struct schema_data *data,
                         const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    struct decoder d = {.plain = true, .resolver = resolver};
    return decode_root(d, resolver->writer, data, wanted, out, why);
}
