/* What converters and transformations need to make and check values and schemas. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_VALUE_H
#define OTTLA_SERVICES_CONNECT_DATA_VALUE_H

#include "base/arena.h"
#include "base/strbuf.h"
#include "services/connect/data/error.h"
#include "services/connect/data/record.h"

enum { CONNECT_TEXT_MAX = 256 << 20 }; /* bytes of a converted key or value */

static inline struct connect_value connect_integer(enum connect_type type, int64_t integer) {
    return (struct connect_value){type, .integer = integer};
}

/* Does the type, from INT8 to INT64, hold it? */
static inline bool connect_integer_fits(enum connect_type type, int64_t integer) {
    int64_t most = INT64_MAX >> (64 - (8 << (type - CONNECT_INT8)));
    return integer >= -most - 1 && integer <= most;
}

/* Is it one of Kafka's own Date, Time and Timestamp? Takes NULL. */
static inline bool connect_schema_is_time(const struct connect_schema *schema) {
    return schema && schema->logical >= CONNECT_AS_DATE && schema->logical <= CONNECT_AS_TIMESTAMP &&
           schema->scale <= 3;
}

/* Makes *out an array, a map or a struct of n nulls, and returns them. NULL: the arena is full. */
struct connect_value *connect_value_open(enum connect_type type, size_t n, struct arena *arena,
                                         struct connect_value *out);
/* Moves the buffer's text into the arena, and frees the buffer. OE_MALFORMED: either is full. */
int connect_keep_text(struct strbuf *text, struct arena *arena, struct kstr *out,
                      struct connect_error *error);
/* Puts a field's name before the message, and returns `code`. */
int connect_fail_within(struct connect_error *error, int code, const char *field);

/* Sorts the names. OE_MALFORMED: two are equal. */
int connect_check_names(struct kstr *names, size_t n, struct connect_error *error);
/* As connect_schema_keep, and a struct must not have two fields of one name. OE_MALFORMED. */
int connect_schema_finish(struct connect_schemas *pool, const struct connect_schema *draft,
                          const struct connect_schema **out, struct connect_error *error);
/* Decimal with that scale, Date, Time or Timestamp, which is not optional. NULL: the pool is full. */
const struct connect_schema *connect_schema_logical(struct connect_schemas *pool,
                                                    enum connect_logical logical, int32_t scale);
/* The same schema, but optional or not. NULL: the pool is full, or `schema` is NULL. */
const struct connect_schema *connect_schema_optional(struct connect_schemas *pool,
                                                     const struct connect_schema *schema, bool is_optional);

#endif
