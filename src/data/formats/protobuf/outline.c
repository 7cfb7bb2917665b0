/* The fields of a Protobuf message, for data/formats/outline.h. */
#include "data/formats/outline.h"

#include "base/err.h"
#include "data/formats/protobuf/well_known.h"

static const uint8_t scalar_kinds[PB_TYPES] = {
    [PB_DOUBLE] = OUTLINE_DOUBLE,  [PB_FLOAT] = OUTLINE_FLOAT,        [PB_BOOL] = OUTLINE_BOOLEAN,
    [PB_INT32] = OUTLINE_INT32,    [PB_SINT32] = OUTLINE_INT32,       [PB_SFIXED32] = OUTLINE_INT32,
    [PB_UINT32] = OUTLINE_INT64,   [PB_FIXED32] = OUTLINE_INT64,      [PB_INT64] = OUTLINE_INT64,
    [PB_SINT64] = OUTLINE_INT64,   [PB_SFIXED64] = OUTLINE_INT64,     [PB_UINT64] = OUTLINE_UINT64,
    [PB_FIXED64] = OUTLINE_UINT64, [PB_BYTES] = OUTLINE_BASE64_BYTES, [PB_STRING] = OUTLINE_STRING,
    [PB_ENUM] = OUTLINE_STRING,
};

static enum outline_kind kind_of(const struct pb_field *f) {
    const struct pb_message *m = f->message;
    if (m && m->special == PB_WRAPPER && f->label != PB_REPEATED) {
        f = m->by_number.at[0];
        m = NULL;
    }

    if (f->label == PB_REPEATED) return OUTLINE_NESTED;
    if (!m) return scalar_kinds[f->type];
    if (m->special == PB_TIMESTAMP) return OUTLINE_TIMESTAMP;
    if (m->special == PB_DURATION) return OUTLINE_DURATION;
    if (m->special == PB_FIELD_MASK) return OUTLINE_STRING;
    if (!strcmp(m->full_name, "google.type.Date")) return OUTLINE_DATE_MESSAGE;
    if (!strcmp(m->full_name, "confluent.type.Decimal")) return OUTLINE_DECIMAL_MESSAGE;
    return OUTLINE_NESTED;
}

static const char *show_default(const struct pb_field *f, struct arena *arena) {
    if (f->label == PB_REPEATED) return pb_is_map(f) ? "{}" : "[]";
    if (f->has_presence || pb_is_null_value(f->enumeration)) return NULL;
    if (pb_is_text(f)) return "\"\"";
    if (f->type == PB_BOOL) return "false";

    const struct pb_constant *first = f->enumeration ? pb_find_constant(f->enumeration, 0) : NULL;
    return first ? arena_printf(arena, "\"%s\"", first->name) : "0";
}

int protobuf_outline(const struct schema *s, const struct message_indexes *message, int most,
                     struct arena *arena, struct schema_outline *out) {
    const struct pb_message *m = pb_find_message(pb_file_of(s), message);
    if (!m || m->special != PB_ORDINARY) return 0;

    int n = m->fields.count < most ? m->fields.count : most;
    out->fields = arena_calloc(arena, (size_t)n, sizeof *out->fields);
    if (!out->fields) return OE_LIMIT;

    for (; out->fields_n < n; out->fields_n++) {
        const struct pb_field *f = m->fields.at[out->fields_n];
        out->fields[out->fields_n] = (struct schema_field){.name = kstr_of(f->name),
                                                           .kind = kind_of(f),

                                                           .absent = show_default(f, arena)};
    }
    return 0;
}
