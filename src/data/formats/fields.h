/* Some fields of a record as typed values, for rules and filters. The whole record is checked, but the other
 * fields are not decoded. Pure. */
#ifndef OTTLA_DATA_FORMATS_FIELDS_H
#define OTTLA_DATA_FORMATS_FIELDS_H

#include "base/json/value.h"
#include "base/vec.h"
#include "data/formats/schema.h"

enum { FIELDS_TEXT_MAX = 8 << 20 }; /* bytes that fields may take if they are decoded by way of JSON */

/* Fields at the top of a record. {0}: none. Once it is filled, any number of threads may use it. */
struct field_set {
    VEC_OF(struct jvalue); /* sorted names, whose texts are borrowed */
    bool all;              /* the whole value is needed */
};

void field_set_add(struct field_set *set, const char *name, size_t len); /* vec_free frees the set */
bool field_set_has(const struct field_set *set, const char *name);

/* *out is the value that schema_decode shows with JSON_PLAIN, but may lack fields that are not wanted. Of a
 * map's key that comes twice the last value counts, as it does for the decoders of consumers. *out lies in
 * the arena and borrows from the data and the schema. OE_MALFORMED exactly as from schema_decode; OE_LIMIT,
 * OE_NOMEM. */
int schema_read_fields(const struct schema *s, const struct schema_data *data, const struct field_set *wanted,
                       struct arena *arena, struct jvalue *out, struct schema_problem *why);

/* Printing a double and reading it back takes longer than all else in a record. So in such a tree a number of
 * length 0 has no text, but points to the bytes of a finite double. Functions of base/json do not know
 * that. */
static inline struct jvalue field_of_double(const uint8_t *bytes) {
    return (struct jvalue){J_NUMBER, 0, .text = (const char *)bytes};
}
/* false: it is another value, and *out is unchanged. */
static inline bool field_is_double(const struct jvalue *v, double *out) {
    if (v->kind != J_NUMBER || v->len) return false;
    memcpy(out, v->text, sizeof *out);
    return true;
}

#endif
