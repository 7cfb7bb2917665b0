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

static void decode_real(struct decoder *d, bool single) {
    float f = 0;
    double value;
    if (single) {
        memcpy(&f, take(d, sizeof f), sizeof f);
        value = f;
    } else
        memcpy(&value, take(d, sizeof value), sizeof value);

    unsigned style = (single ? REAL_FLOAT : REAL_DOUBLE) | (d->plain ? REAL_SPELLED : 0);
    avro_print_real(value, style, json_begin_value(&d->json, NULL));
}

static void decode(struct decoder *d, const struct avro_type *t);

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

static void decode_blocks(struct decoder *d, const struct avro_type *t) {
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
            decode(d, t->members->type);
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
    case AVRO_DOUBLE: decode_real(d, t->kind == AVRO_FLOAT); break;
    case AVRO_BYTES:
    case AVRO_FIXED: decode_bytes(d, t); break;
    case AVRO_STRING: json_str(&d->json, NULL, take_string(d)); break;
    case AVRO_RECORD: decode_fields(d, t, NULL); break;
    case AVRO_ENUM: json_text(&d->json, NULL, t->members[take_long(d)].name); break;
    case AVRO_UNION: decode_union(d, t); break;
    default: decode_blocks(d, t);
    }
}

const uint8_t *avro_decode_plain(const struct avro_type *t, const uint8_t *at, const uint8_t *end,
                                 struct strbuf *out) {
    struct decoder d = {at, end, true, {*out, .escapes = ESCAPES_JACKSON}};
    decode(&d, t);
    *out = d.json.out;
    return d.at;
}

static int decode_root(const struct schema *s, const struct schema_data *data, enum json_style style,
                       bool has_base64, const struct field_set *wanted, struct strbuf *out,
                       struct schema_problem *why) {
    int err = avro_check(s, data, why);
    if (err) return err;

    const uint8_t *bytes = data->len ? data->bytes : (const uint8_t *)"";
    struct decoder d = {
        bytes, bytes + data->len, style == JSON_PLAIN, {*out, .escapes = ESCAPES_JACKSON}, has_base64};
    size_t limit = out->limit, most = out->len + JSON_FREE + JSON_PER_BYTE * data->len;
    if (most < limit) d.json.out.limit = most;

    const struct avro_type *root = avro_of(s)->root.type;
    if (root->kind == AVRO_RECORD)
        decode_fields(&d, root, wanted);
    else
        decode(&d, root);

    *out = d.json.out;
    out->limit = limit;
    return strbuf_ok(out) ? 0 : schema_refuse(why, OE_LIMIT, "the value is too large as JSON");
}

int avro_decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                const struct field_set *wanted, struct strbuf *out, struct schema_problem *why) {
    return decode_root(s, data, style, false, wanted, out, why);
}

int avro_decode_with_base64(const struct schema *s, const struct schema_data *data, struct strbuf *out,
                            struct schema_problem *why) {
    return decode_root(s, data, JSON_PLAIN, true, NULL, out, why);
}
