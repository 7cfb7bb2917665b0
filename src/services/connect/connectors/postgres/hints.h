/* What ottla's source tells its sink beyond Debezium's format. Other consumers can ignore it. Neither side
 * uses these hints beside a transformation that changes fields, because they would bypass it. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_HINTS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_HINTS_H

#include "base/arena.h"
#include "services/connect/data/record.h"

/* A parameter of a column's schema: PostgreSQL's text of the value that ADD COLUMN gave to the existing rows.
 * A schema's default cannot say that, because converters put it in place of null, and because a migration may
 * change the column's default right afterwards. */
#define POSTGRES_INITIAL_VALUE "__ottla.initial.value"

/* A record with another placeholder than the usual one (placeholder.h) has a header with this prefix and that
 * placeholder. It is in the name, which no converter changes. It has nothing of a field, so it is also sent
 * beside any transformation. */
#define POSTGRES_PLACEHOLDER_HEADER "__ottla.placeholder."

/* A header with this prefix and a field's name has a value that the field cannot express, such as NaN for a
 * decimal. It is either the mark and PostgreSQL's text, or the word for null. The mark keeps header
 * converters from reading the text as a number. Two checksums of the field follow, because a program
 * between the source and the sink may change the field and keep the headers. */
#define POSTGRES_EXACT_HEADER "__ottla.exact."
#define POSTGRES_EXACT_MARK "text="
#define POSTGRES_EXACT_NULL "none"

/* Without a schema, nothing says what the number of a decimal or a time counts. A header with this prefix and
 * the field's name then does: "scale=2", "date", "time-ms", "time-us", "timestamp-ms" or "timestamp-us".
 *
 * A program may convert the field to another unit and keep the headers. That changes its number of digits,
 * so the header ends with that number, as in "scale=2 digits=6". A checksum would give the value away if the
 * program masks or drops the field. */
#define POSTGRES_UNIT_HEADER "__ottla.unit."
#define POSTGRES_UNIT_SCALE "scale="
#define POSTGRES_UNIT_DIGITS " digits="

/* The header's value, or null if the arena is full. Pure. */
struct kstr postgres_unit_write(struct kstr unit, const struct connect_value *field, struct arena *arena);
/* The header's unit. Empty: it was written for a value of another size or form. Pure. */
struct kstr postgres_unit_read(struct kstr header, const struct connect_value *field);

/* The header's value, or NULL if the arena is full. `text` is null for null. `scale` is NULL unless the field
 * has decimals of a fixed scale. Pure. */
const char *postgres_exact_write(struct kstr text, const struct connect_value *field, const int32_t *scale,
                                 struct arena *arena);
/* The header's value without its checksums. Empty: it was written for another value of the field. Pure. */
struct kstr postgres_exact_read(struct kstr header, const struct connect_value *field);

#endif
