/* Avro's logical types as JSON_PLAIN shows them, and back:
 *
 *   decimal, big-decimal      12.50, a number with all its digits
 *   date, time-*              "2024-02-29", "13:45:00.250"
 *   timestamp-*               "2024-02-29T13:45:00.250Z"; an offset such as +01:00 is read, too
 *   local-timestamp-*         "2024-02-29T13:45:00.250"
 *   uuid in a fixed           "123e4567-e89b-12d3-a456-426614174000"
 *   duration                  {"months":1,"days":2,"milliseconds":3}
 *
 * A value without such a form, like a date after the year 9999, is shown as its underlying type. Pure. */
#ifndef OTTLA_DATA_FORMATS_AVRO_LOGICAL_H
#define OTTLA_DATA_FORMATS_AVRO_LOGICAL_H

#include "data/formats/avro/json.h"
#include "data/formats/avro/types.h"

enum { DECIMAL_DIGITS_MAX = 1000, DECIMAL_BYTES_MAX = 416 /* enough for these digits */ };

struct logical_bytes {
    const uint8_t *at; /* within `room` */
    size_t len;
    uint8_t room[DECIMAL_BYTES_MAX + 16];
};

/* Sets the logical type, precision and scale from the type's JSON. An invalid logical type is ignored, as
 * the specification says. */
void logical_recognize(struct avro_type *t, const struct jvalue *json);
/* The name of the logical type that `t` has, such as "timestamp-micros". */
const char *logical_name(const struct avro_type *t);

/* Both append JSON. false: the value has no such form, and nothing was appended. */
bool logical_show_time(const struct avro_type *t, int64_t value, struct strbuf *out);
bool logical_show_bytes(const struct avro_type *t, const uint8_t *bytes, size_t len, struct strbuf *out);

/* Whether the JSON is meant as the logical form of a bytes or fixed type. A decimal in quotes could also be
 * the bytes themselves, so it counts only with `plain`. */
bool logical_is_shown(const struct avro_type *t, const struct jvalue *json, bool plain);
/* false: it is not a value of the type. Nothing is rounded. */
bool logical_read_time(const struct avro_type *t, const struct jvalue *string, int64_t *value);
bool logical_read_bytes(const struct avro_type *t, const struct jvalue *json, struct logical_bytes *value);
/* For messages: "a date such as 2024-02-29". */
const char *logical_example(const struct avro_type *t);

#endif
