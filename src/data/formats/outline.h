/* The fields at the top of a schema's records, with their types, for those who show records as a table.
 * Pure. */
#ifndef OTTLA_DATA_FORMATS_OUTLINE_H
#define OTTLA_DATA_FORMATS_OUTLINE_H

#include "data/formats/fields.h"

/* The comments say how JSON_PLAIN shows a value, where that is not obvious. */
enum outline_kind {
    OUTLINE_NESTED, /* a record, an array, a map, or one of several types */
    OUTLINE_BOOLEAN,
    OUTLINE_INT16,
    OUTLINE_INT32,
    OUTLINE_INT64,
    OUTLINE_UINT64, /* from 2^63 on in quotes */
    OUTLINE_FLOAT,  /* "NaN" and "Infinity" in quotes */
    OUTLINE_DOUBLE,
    OUTLINE_DECIMAL,
    OUTLINE_STRING,
    OUTLINE_UUID,
    OUTLINE_LATIN1_BYTES, /* one character for each byte */
    OUTLINE_BASE64_BYTES,
    /* As in RFC 3339. Avro also has them as numbers: of days, or of 10^-scale seconds. */
    OUTLINE_DATE,
    OUTLINE_TIME,
    OUTLINE_TIMESTAMP,
    OUTLINE_LOCAL_TIMESTAMP,
    OUTLINE_DURATION,        /* "1.500s" */
    OUTLINE_DATE_MESSAGE,    /* google.type.Date: {"year":2024,"month":2,"day":29} */
    OUTLINE_DECIMAL_MESSAGE, /* confluent.type.Decimal: {"value":"BOI=","precision":4,"scale":2} */
    OUTLINE_KINDS
};

struct schema_field {
    struct kstr name;
    enum outline_kind kind;
    int32_t precision, scale; /* for a decimal; precision 0: any */
    bool takes_null;
    const char
        *absent; /* as JSON, what a reader sees if the writer's schema lacks the field; NULL: nothing */
};

struct schema_outline {
    struct schema_field *fields; /* in the schema's order */
    int fields_n;
    bool is_string; /* the whole value is one */
};

/* Gives at most `most` fields; none if the values are no records. They lie in the arena and borrow from the
 * schema. message: NULL for the first. 0 or OE_LIMIT. */
int schema_outline(const struct schema *s, const struct message_indexes *message, int most,
                   struct arena *arena, struct schema_outline *out);
/* As schema_decode with JSON_PLAIN, but it may leave out the fields that are not wanted. */
int schema_decode_fields(const struct schema *s, const struct schema_data *data,
                         const struct field_set *wanted, struct strbuf *out, struct schema_problem *why);

/* ---- schema_outline for each format; *out is zeroed ---- */

int avro_outline(const struct schema *s, int most, struct arena *arena, struct schema_outline *out);
int json_schema_outline(const struct schema *s, int most, struct arena *arena, struct schema_outline *out);
int protobuf_outline(const struct schema *s, const struct message_indexes *message, int most,
                     struct arena *arena, struct schema_outline *out);

#endif
