/* Prints any message from its shape, as the reference's generated JsonConverter classes do: fields in the
 * schema's order, a tagged field only when it is not its default, uuids and bytes in base64, record data as
 * its size. Depth is bounded by the schema. */
#include <math.h>
#include <stdio.h>

#include "base/json/json.h"
#include "base/real_text.h"
#include "kafka/wire/message.h"

static int32_t field_count(const struct field *f, const void *x) {
    int32_t n;
    memcpy(&n, (const char *)x + f->count, sizeof n);
    return n;
}

static const void *field_pointer(const struct field *f, const void *x) {
    const void *p;
    memcpy(&p, (const char *)x + f->offset, sizeof p);
    return p;
}

static int64_t number(enum field_type type, const void *at) {
    switch (type) {
    case FIELD_BOOL: return *(const bool *)at;
    case FIELD_INT8: return *(const int8_t *)at;
    case FIELD_INT16: return *(const int16_t *)at;
    case FIELD_UINT16: return *(const uint16_t *)at;
    case FIELD_INT32: return *(const int32_t *)at;
    case FIELD_UINT32: return *(const uint32_t *)at;
    default: return *(const int64_t *)at;
    }
}

static bool shape_is_default(const struct shape *s, const void *x) {
    for (int i = 0; i < s->n; i++)
        if (!field_is_default(&s->fields[i], x)) return false;
    return true;
}

bool field_is_default(const struct field *f, const void *x) {
    const void *at = (const char *)x + f->offset;
    if (f->array) return field_count(f, x) == f->value;
    switch ((enum field_type)f->type) {
    case FIELD_UUID: return uuid_is_zero(at);
    case FIELD_STRING: return ((const struct kstr *)at)->len == f->value;
    case FIELD_BYTES: return ((const struct kbytes *)at)->len == f->value;
    case FIELD_RECORDS: return ((const struct krecords *)at)->len == f->value;
    case FIELD_FLOAT64: return *(const double *)at == 0;
    case FIELD_STRUCT:
        if (f->pointer) at = field_pointer(f, x);
        if (f->value < 0 || !at) return f->value < 0 && !at;
        return shape_is_default(f->of, at);
    default: return number(f->type, at) == f->value;
    }
}

/* As Java prints it from 0.001 to 1e7; beyond that with C's exponent. */
static void add_double(struct strbuf *out, double d) {
    char text[REAL_TEXT];
    if (!isfinite(d)) {
        strbuf_addf(out, "\"%s\"", real_text_java(d, REAL_DOUBLE, text));
        return;
    }
    strbuf_adds(out, real_text_c(d, fabs(d) < 1e7 ? REAL_DOUBLE : REAL_TERSE, text));
    if (!strpbrk(text, ".e")) strbuf_adds(out, ".0");
}

static void write_struct(struct json *j, const struct shape *s, const void *x, int16_t version);

static void write_value(struct json *j, const struct field *f, const void *at, int16_t version) {
    char text[UUID_TEXT];
    switch ((enum field_type)f->type) {
    case FIELD_BOOL: json_bool(j, NULL, *(const bool *)at); break;
    case FIELD_FLOAT64: add_double(json_begin_value(j, NULL), *(const double *)at); break;
    case FIELD_UUID: json_text(j, NULL, uuid_format(at, text)); break;
    case FIELD_STRING: json_str(j, NULL, *(const struct kstr *)at); break;
    case FIELD_BYTES: {
        const struct kbytes *b = at;
        if (b->len < 0)
            json_nil(j, NULL);
        else
            json_base64(j, NULL, b->p, (size_t)b->len);
        break;
    }
    case FIELD_RECORDS: {
        const struct krecords *r = at;
        json_int_or_nil(j, NULL, r->len);
        break;
    }
    case FIELD_STRUCT: write_struct(j, f->of, at, version); break;
    default: json_int(j, NULL, number(f->type, at)); break;
    }
}

/* Bytes from one element of an array to the next. */
static size_t element_size(const struct field *f) {
    static const uint8_t sizes[] = {[FIELD_BOOL] = sizeof(bool),
                                    [FIELD_INT8] = 1,
                                    [FIELD_INT16] = 2,
                                    [FIELD_UINT16] = 2,
                                    [FIELD_INT32] = 4,
                                    [FIELD_UINT32] = 4,
                                    [FIELD_INT64] = 8,
                                    [FIELD_FLOAT64] = 8,
                                    [FIELD_UUID] = sizeof(struct uuid),
                                    [FIELD_STRING] = sizeof(struct kstr),
                                    [FIELD_BYTES] = sizeof(struct kbytes),
                                    [FIELD_RECORDS] = sizeof(struct krecords)};
    return f->type == FIELD_STRUCT ? f->of->size : sizes[f->type];
}

static void write_field(struct json *j, const struct field *f, const void *x, int16_t version) {
    const char *at = (const char *)x + f->offset;
    if (f->array || f->pointer) at = field_pointer(f, x);
    if (f->array ? field_count(f, x) < 0 : f->pointer && !at) {
        json_nil(j, NULL);
    } else if (f->array) {
        size_t size = element_size(f);
        json_open(j, '[');
        for (int32_t i = 0, n = field_count(f, x); i < n && strbuf_ok(&j->out); i++)
            write_value(j, f, at + (size_t)i * size, version);
        json_close(j, ']');
    } else {
        write_value(j, f, at, version);
    }
}

/* Record data is printed as its size, under a name that says so. */
static void write_name(struct json *j, const struct field *f, const void *x) {
    char name[100];
    bool is_size =
        f->type == FIELD_RECORDS && ((const struct krecords *)((const char *)x + f->offset))->len >= 0;
    if (is_size) snprintf(name, sizeof name, "%sSizeInBytes", f->name);
    json_key(j, is_size ? name : f->name);
}

static void write_struct(struct json *j, const struct shape *s, const void *x, int16_t version) {
    json_open(j, '{');
    for (int i = 0; i < s->n; i++) {
        const struct field *f = &s->fields[i];
        if (version < f->first || version > f->last || (f->tagged && field_is_default(f, x))) continue;
        write_name(j, f, x);
        write_field(j, f, x, version);
    }
    json_close(j, '}');
}

void shape_json(const struct shape *s, const void *x, struct strbuf *out, int16_t version) {
    struct json j = {*out};
    write_struct(&j, s, x, version);
    *out = j.out;
}
