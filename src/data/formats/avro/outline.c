/* The fields of an Avro record, for data/formats/outline.h. */
#include "data/formats/outline.h"

#include "base/err.h"
#include "data/formats/avro/types.h"

enum { DEFAULT_MAX = 1 << 20 }; /* bytes */

static const uint8_t plain_kinds[AVRO_UNDEFINED + 1] = {
    [AVRO_BOOLEAN] = OUTLINE_BOOLEAN,    [AVRO_INT] = OUTLINE_INT32,     [AVRO_LONG] = OUTLINE_INT64,
    [AVRO_FLOAT] = OUTLINE_FLOAT,        [AVRO_DOUBLE] = OUTLINE_DOUBLE, [AVRO_BYTES] = OUTLINE_LATIN1_BYTES,
    [AVRO_FIXED] = OUTLINE_LATIN1_BYTES, [AVRO_STRING] = OUTLINE_STRING, [AVRO_ENUM] = OUTLINE_STRING,
};

static const uint8_t logical_kinds[] = {
    [LOGICAL_DECIMAL] = OUTLINE_DECIMAL,     [LOGICAL_BIG_DECIMAL] = OUTLINE_DECIMAL,
    [LOGICAL_UUID] = OUTLINE_UUID,           [LOGICAL_DURATION] = OUTLINE_NESTED,
    [LOGICAL_DATE] = OUTLINE_DATE,           [LOGICAL_TIME] = OUTLINE_TIME,
    [LOGICAL_TIMESTAMP] = OUTLINE_TIMESTAMP, [LOGICAL_LOCAL_TIMESTAMP] = OUTLINE_LOCAL_TIMESTAMP,
};

/* A union of one type and null stands for that type. */
static const struct avro_type *without_null(const struct avro_type *t, bool *takes_null) {
    *takes_null = t->kind == AVRO_NULL;
    if (t->kind != AVRO_UNION) return t;

    const struct avro_type *other = t;
    int others = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        if (t->members[i].kind == AVRO_NULL) {
            *takes_null = true;
        } else {
            other = t->members[i].type;
            others++;
        }
    }
    return others == 1 ? other : t;
}

/* A default is written in the terms of the underlying types. To show it like any other value, an empty record
 * with only this field is encoded, and the field decoded. */
const char *avro_show_default(const struct avro_member *field, struct arena *arena) {
    if (!field->notes->default_value) return NULL;

    struct avro_member only = *field;
    only.sorted = 0;
    struct avro_type record = {
        .kind = AVRO_RECORD, .count = 1, .name = "", .short_name = "", .members = &only};
    struct avro_schema writer = {.root = {.type = &record, .kind = AVRO_RECORD}}, reader = {.root = only};

    struct schema_problem why;
    struct strbuf bytes, json;
    strbuf_init(&bytes, DEFAULT_MAX);
    strbuf_init(&json, DEFAULT_MAX);
    struct schema_data data = {.bytes = (const uint8_t *)"{}", .len = 2};
    int err = avro_encode(&writer.base, &data, &bytes, &why);

    data = (struct schema_data){.bytes = (const uint8_t *)bytes.s, .len = bytes.len};
    if (!err) err = avro_decode(&reader.base, &data, JSON_PLAIN, NULL, &json, &why);

    const char *shown = err ? NULL : arena_strndup(arena, json.s, json.len);
    strbuf_free(&bytes);
    strbuf_free(&json);
    return shown;
}

int avro_outline(const struct schema *s, int most, struct arena *arena, struct schema_outline *out) {
    bool takes_null;
    const struct avro_type *record = without_null(avro_of(s)->root.type, &takes_null);
    out->is_string = record->kind == AVRO_STRING || record->kind == AVRO_ENUM;
    if (record->kind != AVRO_RECORD) return 0;

    int n = record->count < (uint32_t)most ? (int)record->count : most;
    out->fields = arena_calloc(arena, (size_t)n, sizeof *out->fields);
    if (!out->fields) return OE_LIMIT;

    for (; out->fields_n < n; out->fields_n++) {
        const struct avro_member *member = &record->members[out->fields_n];
        const struct avro_type *t = without_null(member->type, &takes_null);
        out->fields[out->fields_n] = (struct schema_field){
            .name = kstr_of(member->name),
            .kind = t->logical ? logical_kinds[t->logical] : plain_kinds[t->kind],
            .precision = t->precision,
            .scale = t->scale,
            .takes_null = takes_null,
            .absent = avro_show_default(member, arena),
        };
    }
    return 0;
}
