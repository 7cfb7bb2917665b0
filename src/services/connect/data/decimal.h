/* A decimal as Kafka Connect has it: an integer in two's complement, big-endian and in the fewest bytes, and
 * a scale. 123.45 is the bytes 30 39 with the scale 2. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_DECIMAL_H
#define OTTLA_SERVICES_CONNECT_DATA_DECIMAL_H

#include "base/arena.h"
#include "base/kstr.h"
#include "base/strbuf.h"

/* Enough for any of PostgreSQL's numbers. The work grows with the square of the digits. */
enum { CONNECT_DECIMAL_DIGITS_MAX = 150000 };

/* Reads "-12.50" or "1.2E+3". *scale gets the digits after the point as they are written, less the exponent.
 * The bytes are in the arena. OE_MALFORMED: it is no such number; OE_LIMIT: too many digits, or the arena is
 * full. */
int connect_decimal_parse(struct kstr text, struct arena *arena, struct kstr *unscaled, int32_t *scale);
/* The same for a given scale. Nothing is rounded: OE_RANGE if a digit beyond the scale is not 0. */
int connect_decimal_parse_scaled(struct kstr text, int32_t scale, struct arena *arena, struct kstr *unscaled);

/* Appends it without an exponent: "-12.50". No bytes are 0. Returns 0, or OE_LIMIT: too many digits, or the
 * buffer is full. */
int connect_decimal_print(struct kstr unscaled, int32_t scale, struct strbuf *out);
/* The same as Java's BigDecimal.toString, which gives an exponent to a negative scale and a tiny number. */
int connect_decimal_print_java(struct kstr unscaled, int32_t scale, struct strbuf *out);

#endif
