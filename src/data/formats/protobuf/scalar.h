/* Single values between text and the wire: what options, defaults and JSON have in common. Pure. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_SCALAR_H
#define OTTLA_DATA_FORMATS_PROTOBUF_SCALAR_H

#include "data/formats/protobuf/model.h"
#include "data/formats/protobuf/wire.h"

enum { PB_NUMBER_TEXT = 40 }; /* bytes, with the NUL */

/* Sign and magnitude hold every value of both int64 and uint64. */
struct pb_integer {
    bool negative;
    uint64_t magnitude;
};

enum pb_wire pb_wire_of(enum pb_type type);
static inline bool pb_is_real(enum pb_type type) { return type == PB_DOUBLE || type == PB_FLOAT; }
bool pb_is_64_bits(enum pb_type type); /* for the integer types */

/* NULL: the field is no enum, or has no such constant. */
static inline const struct pb_constant *pb_constant_of(const struct pb_field *f, uint64_t n) {
    const struct pb_constant *constant = f->enumeration ? pb_find_constant(f->enumeration, (int32_t)n) : NULL;
    return !constant && f->written_enumeration ? pb_find_constant(f->written_enumeration, (int32_t)n)
                                               : constant;
}

/* Readers treat a number that a closed enum lacks as if the field were not there. */
static inline bool pb_is_unknown_constant(const struct pb_field *f, uint64_t n) {
    return f->enumeration && f->enumeration->closed && !pb_constant_of(f, n);
}

/* Decimal, octal or hexadecimal, as in a .proto file. */
bool pb_integer_parse(const char *text, struct pb_integer *i);
/* The wire's number for a value of an integer, enum or bool type. false: out of the type's range. */
bool pb_integer_to_wire(enum pb_type type, struct pb_integer i, uint64_t *n);
struct pb_integer pb_integer_from_wire(enum pb_type type, uint64_t n);
/* A float that is too large becomes infinite. */
uint64_t pb_real_to_wire(enum pb_type type, double x);
double pb_real_from_wire(enum pb_type type, uint64_t n);
/* A number or bool in the fewest digits that read back the same; also "inf", "-inf" and "nan". */
const char *pb_number_text(enum pb_type type, uint64_t n, char text[PB_NUMBER_TEXT]);

/* The datum that `v` stands for in the field, which is not a message; it borrows from v. false: no fit. */
bool pb_literal_read(const struct pb_field *f, const struct pb_value *v, struct pb_datum *d);
/* The reverse: sets the kind and text of `v`. */
void pb_literal_write(struct pb_build *b, const struct pb_field *f, struct pb_datum d, struct pb_value *v);

/* Appends the bytes with C's escapes. keep_utf8: valid characters beyond ASCII stay as they are. */
void pb_escape(struct strbuf *out, const char *text, size_t len, bool keep_utf8);
/* The reverse. false: an escape is invalid. */
bool pb_unescape(struct strbuf *out, const char *text, size_t len);

#endif
