#include "services/connect/connectors/iceberg/format/avro_fields.h"

#include <openssl/sha.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/err.h"
#include "base/json/value.h"
#include "data/formats/avro/types.h"

enum { PLAN_MAX = 16 << 20, LIST_MAX = 16 << 20 };

#define MEMBER(type, record, field) (*(type *)((char *)(record) + (field)->offset))

static bool is_number(const struct avro_field *field) { return field->kind <= KIND_LONG; }

void avro_fields_clear(const struct avro_field *fields, void *record) {
    for (const struct avro_field *field = fields; field->name; field++) {
        if (is_number(field))
            MEMBER(int64_t, record, field) = ICEBERG_NULL;
        else if (field->kind == KIND_STRING)
            MEMBER(const char *, record, field) = NULL;
        else if (field->kind == KIND_RECORD)
            avro_fields_clear(field->fields, record);
        else
            MEMBER(struct kbytes, record, field) = KBYTES_NULL;
    }
}

/* ---- writing ---- */

static void write_type(const struct avro_field *field, struct strbuf *out);

/* Follows the name of a record's type, and ends that type. */
static void write_field_types(const struct avro_field *fields, struct strbuf *out) {
    strbuf_adds(out, ",\"type\":\"record\",\"fields\":[");
    for (const struct avro_field *field = fields; field->name; field++) {
        if (field > fields) strbuf_adds(out, ",");
        strbuf_addf(out, "{\"name\":\"%s\",\"field-id\":%d,\"type\":", field->name, field->id);
        if (field->is_optional) strbuf_adds(out, "[\"null\",");
        write_type(field, out);
        strbuf_adds(out, field->is_optional ? "],\"default\":null}" : "}");
    }
    strbuf_adds(out, "]}");
}

/* Records are named as Iceberg's Java library expects. */
static void write_type(const struct avro_field *field, struct strbuf *out) {
    const struct avro_field *inner = field->fields;
    switch (field->kind) {
    case KIND_BOOLEAN: strbuf_adds(out, "\"boolean\""); break;
    case KIND_INT: strbuf_adds(out, "\"int\""); break;
    case KIND_DATE: strbuf_adds(out, "{\"type\":\"int\",\"logicalType\":\"date\"}"); break;
    case KIND_LONG: strbuf_adds(out, "\"long\""); break;
    case KIND_STRING: strbuf_adds(out, "\"string\""); break;
    case KIND_BYTES: strbuf_adds(out, "\"bytes\""); break;
    case KIND_RECORD:
        strbuf_addf(out, "{\"name\":\"r%d\"", field->id);
        write_field_types(inner, out);
        break;
    case KIND_LIST:
        strbuf_addf(out, "{\"type\":\"array\",\"element-id\":%d,\"items\":", inner->id);
        write_type(inner, out);
        strbuf_adds(out, "}");
        break;
    case KIND_MAP:
        strbuf_addf(out, "{\"type\":\"array\",\"logicalType\":\"map\",\"items\":{\"name\":\"k%d_v%d\"",
                    inner[0].id, inner[1].id);
        write_field_types(inner, out);
        strbuf_adds(out, "}");
    }
}

/* Writes the branch of an optional field. Returns whether a value must follow. */
static bool begin_value(const struct avro_field *field, bool is_null, struct strbuf *out) {
    if (field->is_optional) avro_add_long(out, !is_null);
    return !field->is_optional || !is_null;
}

static void write_field(const struct avro_field *field, const void *record, struct strbuf *out) {
    if (field->kind == KIND_RECORD) {
        avro_fields_write(field->fields, record, out);
    } else if (is_number(field)) {
        int64_t number = MEMBER(int64_t, record, field);
        if (!begin_value(field, number == ICEBERG_NULL, out)) return;
        if (field->kind == KIND_BOOLEAN)
            strbuf_add(out, &(uint8_t){number != 0}, 1);
        else
            avro_add_long(out, number == ICEBERG_NULL ? 0 : number);
    } else if (field->kind == KIND_STRING) {
        const char *text = MEMBER(const char *, record, field);
        if (begin_value(field, !text, out)) avro_add_bytes(out, text, strlen(text ?: ""));
    } else {
        struct kbytes bytes = MEMBER(struct kbytes, record, field);
        if (!begin_value(field, bytes.len < 0, out)) return;
        ASSERT(bytes.len >= 0);
        if (field->kind == KIND_BYTES) avro_add_long(out, bytes.len);
        if (bytes.len) strbuf_add(out, bytes.p, (size_t)bytes.len);
    }
}

void avro_fields_write(const struct avro_field *fields, const void *record, struct strbuf *out) {
    for (const struct avro_field *field = fields; field->name; field++) write_field(field, record, out);
}

void avro_fields_write_file(const char *name, const struct avro_field *fields,
                            const char *const (*properties)[2], int properties_n,
                            const struct strbuf *records, int64_t count, struct strbuf *out) {
    struct strbuf schema;
    strbuf_init(&schema, SIZE_MAX);
    strbuf_addf(&schema, "{\"name\":\"%s\"", name);
    write_field_types(fields, &schema);
    out->failed |= schema.failed;

    uint8_t marker[SHA256_DIGEST_LENGTH];
    SHA256((const uint8_t *)strbuf_str(records), records->len, marker);
    struct avro_container_writer writer = {AVRO_CODEC_DEFLATE, codec_create(), marker, out};
    avro_container_write_header(&writer, strbuf_str(&schema), properties, properties_n);
    if (count) avro_container_write_block(&writer, records, count);

    codec_destroy(writer.codec);
    strbuf_free(&schema);
}

/* ---- matching a file's schema with the fields ---- */

/* What to do with one value of the file. */
struct plan {
    const struct avro_member *stored;
    const struct avro_type *type;   /* that of `stored`, without the null of an optional value */
    const struct avro_field *field; /* NULL: skip it */
    struct plan *inner;             /* for each member of a record, or for an array's items */
};

struct decoder {
    const struct avro_fields_reading *reading;
    struct arena plans;
    const uint8_t *at, *end; /* within a record that has been checked */
    bool has_failed;
};

static const struct avro_type *without_null(const struct avro_type *type) {
    if (type->kind != AVRO_UNION || type->count != 2) return type;
    if (type->members[0].kind == AVRO_NULL) return type->members[1].type;
    return type->members[1].kind == AVRO_NULL ? type->members[0].type : type;
}

static bool has_type(const struct avro_field *field, const struct avro_type *type) {
    switch (field->kind) {
    case KIND_BOOLEAN: return type->kind == AVRO_BOOLEAN;
    case KIND_STRING: return type->kind == AVRO_STRING;
    case KIND_BYTES: return type->kind == AVRO_BYTES;
    case KIND_RECORD: return type->kind == AVRO_RECORD;
    case KIND_LIST:
    case KIND_MAP: return type->kind == AVRO_ARRAY;
    default: return type->kind == AVRO_INT || type->kind == AVRO_LONG;
    }
}

/* false: the member has no id, so that nobody can know what it is. */
static bool find_field(struct decoder *decoder, const struct avro_member *member,
                       const struct avro_field *fields, const struct avro_field **found) {
    const char *text = member->notes ? member->notes->properties : NULL;
    struct jvalue properties;
    int64_t id;
    if (!text || jvalue_parse(text, strlen(text), &decoder->plans, &properties, NULL) ||
        !jvalue_integer(jvalue_get(&properties, "field-id"), 0, INT32_MAX, &id))
        return false;

    while (fields->name && fields->id != id) fields++;
    bool is_wanted = fields->name && !(decoder->reading->skips_lists && fields->kind >= KIND_LIST);
    *found = is_wanted ? fields : NULL;
    return true;
}

/* The depth of the fields ends the recursion, whatever the file's schema is. */
static bool make_plan(struct decoder *decoder, const struct avro_member *stored,
                      const struct avro_field *field, struct plan *plan) {
    const struct avro_type *type = without_null(stored->type);
    *plan = (struct plan){stored, type, field};
    if (!field) return true;
    if (!has_type(field, type)) return false;
    if (!field->fields) return true;

    plan->inner = arena_calloc(&decoder->plans, type->count + 1, sizeof *plan->inner);
    if (!plan->inner) return false;
    if (field->kind == KIND_LIST) return make_plan(decoder, type->members, field->fields, plan->inner);
    if (field->kind == KIND_MAP) {
        const struct avro_field entry = {.kind = KIND_RECORD, .fields = field->fields};
        const struct avro_field *kept = arena_memdup(&decoder->plans, &entry, sizeof entry);
        return kept && make_plan(decoder, type->members, kept, plan->inner);
    }

    for (uint32_t i = 0; i < type->count; i++) {
        const struct avro_field *inner;
        if (!find_field(decoder, &type->members[i], field->fields, &inner) ||
            !make_plan(decoder, &type->members[i], inner, &plan->inner[i]))
            return false;
    }
    return true;
}

/* ---- reading ---- */

static void read_value(struct decoder *decoder, const struct plan *plan, void *record);

static int64_t read_long(struct decoder *decoder) {
    int64_t number = 0;
    decoder->at += get_varlong(decoder->at, decoder->end, &number);
    return number;
}

/* The file may have it as a long. */
static int64_t read_int(struct decoder *decoder) {
    int64_t number = read_long(decoder);
    decoder->has_failed |= number < INT32_MIN || number > INT32_MAX;
    return number;
}

/* With a NUL after them. */
static struct kbytes keep_bytes(struct decoder *decoder, const void *bytes, size_t len) {
    const char *copy = arena_strndup(decoder->reading->arena, bytes, len);
    decoder->has_failed |= !copy;
    return copy ? (struct kbytes){(const uint8_t *)copy, (int32_t)len} : KBYTES_NULL;
}

static struct kbytes read_bytes(struct decoder *decoder) {
    size_t len = (size_t)read_long(decoder);
    decoder->at += len;
    return keep_bytes(decoder, decoder->at - len, len);
}

static bool is_complete(const struct avro_field *fields, const struct avro_item *item) {
    for (const struct avro_field *field = fields; field->name; field++) {
        if (field->is_optional) continue;
        if (is_number(field) && MEMBER(int64_t, item, field) == ICEBERG_NULL) return false;
        if (field->kind == KIND_BYTES && MEMBER(struct kbytes, item, field).len < 0) return false;
        if (field->kind == KIND_RECORD && !is_complete(field->fields, item)) return false;
    }
    return true;
}

/* Encodes the items again, as the fields have them. */
static struct kbytes read_items(struct decoder *decoder, const struct plan *plan) {
    const struct avro_field *fields = plan->field->fields;
    struct strbuf encoded;
    strbuf_init(&encoded, LIST_MAX);

    for (int64_t count; (count = read_long(decoder));) {
        if (count < 0) read_long(decoder); /* the block's size */
        avro_add_long(&encoded, llabs(count));

        for (count = llabs(count); count; count--) {
            struct avro_item item;
            avro_fields_clear(fields, &item);
            read_value(decoder, plan->inner, &item);
            decoder->has_failed |= !is_complete(fields, &item);
            if (!decoder->has_failed) avro_fields_write(fields, &item, &encoded);
        }
    }
    avro_add_long(&encoded, 0);

    decoder->has_failed |= encoded.failed;
    struct kbytes items = keep_bytes(decoder, strbuf_str(&encoded), encoded.len);
    strbuf_free(&encoded);
    return items;
}

static void read_value(struct decoder *decoder, const struct plan *plan, void *record) {
    const struct avro_field *field = plan->field;
    if (!field) {
        decoder->at = avro_skip(plan->stored, decoder->at, decoder->end);
        return;
    }
    const struct avro_type *stored = plan->stored->type;
    if (stored->kind == AVRO_UNION && stored->members[read_long(decoder)].kind == AVRO_NULL) return;

    switch (field->kind) {
    case KIND_BOOLEAN: MEMBER(int64_t, record, field) = *decoder->at++; break;
    case KIND_STRING: MEMBER(const char *, record, field) = (const char *)read_bytes(decoder).p; break;
    case KIND_BYTES: MEMBER(struct kbytes, record, field) = read_bytes(decoder); break;
    case KIND_LIST:
    case KIND_MAP: MEMBER(struct kbytes, record, field) = read_items(decoder, plan); break;
    case KIND_RECORD:
        for (uint32_t i = 0; i < plan->type->count; i++) read_value(decoder, &plan->inner[i], record);
        break;
    case KIND_LONG: MEMBER(int64_t, record, field) = read_long(decoder); break;
    default: MEMBER(int64_t, record, field) = read_int(decoder);
    }
}

static int read_records(struct decoder *decoder, struct avro_container_reader *reader,
                        struct schema_problem *why) {
    const struct avro_fields_reading *reading = decoder->reading;
    const struct avro_field root = {.kind = KIND_RECORD, .fields = reading->fields};
    struct plan plan;
    if (!make_plan(decoder, &avro_of(reader->schema)->root, &root, &plan))
        return schema_refuse(why, OE_MALFORMED, "its fields do not have Iceberg's ids and types");

    for (;;) {
        struct kbytes value;
        int err = avro_container_next(reader, &value, why);
        if (err || value.len < 0) return err;

        decoder->at = value.p;
        decoder->end = value.p + value.len;
        avro_fields_clear(reading->fields, reading->record);
        read_value(decoder, &plan, reading->record);
        ASSERT(decoder->at == decoder->end);
        if (decoder->has_failed || !reading->take(reading->arg))
            return schema_refuse(why, OE_MALFORMED, "an entry is incomplete, or too large");
    }
}

int avro_fields_read_file(const struct avro_fields_reading *reading, const struct strbuf *file,
                          struct schema_problem *why) {
    struct decoder decoder = {reading};
    struct avro_container_reader reader;
    arena_init(&decoder.plans, PLAN_MAX);

    int err = avro_container_open(&reader, strbuf_str(file), file->len, why);
    if (!err) err = read_records(&decoder, &reader, why);

    avro_container_close(&reader);
    arena_free(&decoder.plans);
    return err;
}
