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

/* The only item of such an array of UUIDs: Java's UUID.nameUUIDFromBytes of the placeholder, as text in the
 * arena. Null: the arena is full, or OpenSSL has no MD5. */
struct kstr postgres_placeholder_uuid(struct kstr placeholder, struct arena *arena);

#endif
