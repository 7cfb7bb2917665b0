/* Avro's binary encoding as JSON. check.c has seen the bytes first, so nothing here tests them again. */
#include <string.h>

#include "base/bytes.h"
#include "base/err.h"
#include "data/formats/avro/logical.h"
#include "data/formats/avro/tree.h"
#include "data/formats/avro/types.h"

/* Names are repeated in JSON, so a few bytes can stand for very much of it. */
enum { JSON_FREE = 16 << 20, JSON_PER_BYTE = 64 };

struct decoder {
    const uint8_t *at, *end;
    bool plain;
    struct strbuf *out;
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

static void add(struct decoder *d, char c) { strbuf_add(d->out, &c, 1); }

static void add_key(struct decoder *d, const char *name) {
    tree_print_string(name, strlen(name), d->out);
    add(d, ':');
}

static void decode_string(struct decoder *d) {
    size_t len = (size_t)take_long(d);
    tree_print_string((const char *)take(d, len), len, d->out);
}

static void decode_bytes(struct decoder *d, const struct avro_type *t) {
    size_t len = t->kind == AVRO_FIXED ? t->count : (size_t)take_long(d);
    const uint8_t *bytes = take(d, len);
    if (!d->plain || !logical_show_bytes(t, bytes, len, d->out)) tree_print_bytes(bytes, len, d->out);
}

/* Rules decode every record, and printf is slow. */
static void add_integer(struct decoder *d, int64_t value) {
    char text[20], *end = text + sizeof text, *at = end;
    uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
    do *--at = (char)('0' + rest % 10);
    while (rest /= 10);
    if (value < 0) *--at = '-';
    strbuf_add(d->out, at, (size_t)(end - at));
}

static void decode_integer(struct decoder *d, const struct avro_type *t) {
    int64_t value = take_long(d);
    if (!d->plain || !logical_show_time(t, value, d->out)) add_integer(d, value);
}

static void decode_real(struct decoder *d, bool single) {
    float f = 0;
    double value;
    if (single) {
        memcpy(&f, take(d, sizeof f), sizeof f);
        value = f;
    } else
        memcpy(&value, take(d, sizeof value), sizeof value);
    tree_print_real(value, (single ? REAL_FLOAT : REAL_DOUBLE) | (d->plain ? REAL_SPELLED : 0), d->out);
}

static void decode(struct decoder *d, const struct avro_type *t);

static void decode_fields(struct decoder *d, const struct avro_type *t) {
    add(d, '{');
    for (uint32_t i = 0; i < t->count && strbuf_ok(d->out); i++) {
        if (i) add(d, ',');
        add_key(d, t->members[i].name);
        decode(d, t->members[i].type);
    }
    add(d, '}');
}

static void decode_blocks(struct decoder *d, const struct avro_type *t) {
    bool map = t->kind == AVRO_MAP, first = true;
    add(d, map ? '{' : '[');
    for (int64_t count; strbuf_ok(d->out) && (count = take_long(d));) {
        if (count < 0) {
            count = -count;
            take_long(d);
        }
        for (; count && strbuf_ok(d->out); count--, first = false) {
            if (!first) add(d, ',');
            if (map) {
                decode_string(d);
                add(d, ':');
            }
            decode(d, t->members->type);
        }
    }
    add(d, map ? '}' : ']');
}

static void decode_union(struct decoder *d, const struct avro_type *t) {
    const struct avro_member *branch = &t->members[take_long(d)];
    bool wrapped = !d->plain && branch->kind != AVRO_NULL;
    if (wrapped) {
        add(d, '{');
        add_key(d, branch->name);
    }
    decode(d, branch->type);
    if (wrapped) add(d, '}');
}

static void decode_symbol(struct decoder *d, const struct avro_type *t) {
    const char *symbol = t->members[take_long(d)].name;
    tree_print_string(symbol, strlen(symbol), d->out);
}

/* Once the output has failed, values are left unread, and so d->at means nothing. */
static void decode(struct decoder *d, const struct avro_type *t) {
    switch (t->kind) {
    case AVRO_NULL: strbuf_adds(d->out, "null"); break;
    case AVRO_BOOLEAN: strbuf_adds(d->out, *take(d, 1) ? "true" : "false"); break;
    case AVRO_INT:
    case AVRO_LONG: decode_integer(d, t); break;
    case AVRO_FLOAT:
    case AVRO_DOUBLE: decode_real(d, t->kind == AVRO_FLOAT); break;
    case AVRO_BYTES:
    case AVRO_FIXED: decode_bytes(d, t); break;
    case AVRO_STRING: decode_string(d); break;
    case AVRO_RECORD: decode_fields(d, t); break;
    case AVRO_ENUM: decode_symbol(d, t); break;
    case AVRO_UNION: decode_union(d, t); break;
    default: decode_blocks(d, t);
    }
}

int avro_decode(const struct schema *s, const struct schema_data *data, enum json_style style,
                struct strbuf *out, struct schema_problem *why) {
    int err = avro_check(s, data, why);
    if (err) return err;
    const uint8_t *bytes = data->len ? data->bytes : (const uint8_t *)"";
    struct decoder d = {bytes, bytes + data->len, style == JSON_PLAIN, out};
    size_t limit = out->limit, most = out->len + JSON_FREE + JSON_PER_BYTE * data->len;
    if (most < limit) out->limit = most;
    decode(&d, avro_of(s)->root.type);
    out->limit = limit;
    return strbuf_ok(out) ? 0 : schema_refuse(why, OE_LIMIT, "the value is too large as JSON");
}
