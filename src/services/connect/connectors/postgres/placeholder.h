/* What Debezium sends for a large value that an update has left unchanged, and PostgreSQL has not logged. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_PLACEHOLDER_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_PLACEHOLDER_H

#include "base/arena.h"
#include "services/connect/data/record.h"

/* Its forms, which depend on the column's type and on the source's settings. */
struct postgres_placeholder {
    struct kstr text, base64, hex, hstore, uuid;
};

/* The default of unavailable.value.placeholder. */
#define POSTGRES_USUAL_PLACEHOLDER "__debezium_unavailable_value"

/* The forms borrow the text, and are in the arena. NULL: that is full. */
const struct postgres_placeholder *postgres_placeholder_make(struct kstr text, struct arena *arena);
/* The one that the record's source has named (hints.h), made in the same way; or else `configured`. */
const struct postgres_placeholder *postgres_placeholder_of(const struct connect_record *record,
                                                           const struct postgres_placeholder *configured,
                                                           struct arena *arena);

bool postgres_is_placeholder(const struct postgres_placeholder *placeholder,
                             const struct connect_value *value);

/* An array of booleans has the placeholder's bits, the highest of each byte first. */
static inline bool postgres_placeholder_bit(struct kstr placeholder, int32_t i) {
    return (uint8_t)placeholder.s[i / 8] >> (7 - i % 8) & 1;
}
/* An array of decimals has its bytes as unscaled values. Can they be recognized as numbers with this scale? A
 * short placeholder would then look like too many real arrays. */
static inline bool postgres_placeholder_survives_scale(struct kstr placeholder, int32_t scale) {
    return !scale || (placeholder.len >= 4 && scale > -100 && scale < 100);
}

/* The only item of such an array of UUIDs: Java's UUID.nameUUIDFromBytes of the placeholder, as text in the
 * arena. Null: the arena is full, or OpenSSL has no MD5. */
struct kstr postgres_placeholder_uuid(struct kstr placeholder, struct arena *arena);

#endif
