/* Values without a schema whose fields members.h cannot find as they are. Each function rewrites a padded
 * text into a padded text in the arena. OE_NOTFOUND: the text is not of that sort, and stays. OE_LIMIT: the
 * arena is full. Pure. */
#ifndef OTTLA_SERVICES_SQL_TABLES_PLAIN_JSON_H
#define OTTLA_SERVICES_SQL_TABLES_PLAIN_JSON_H

#include "services/sql/tables/members.h"

/* For an object that is almost JSON. Drops a byte order mark, and puts quotes around NaN, Infinity and
 * -Infinity, which Python's json module writes bare. */
int sql_json_repair(struct kstr *text, struct arena *arena);

/* For the {"schema": ..., "payload": ...} of Kafka Connect's JsonConverter. The result has those two members
 * and then the payload's. There, a name that is "schema" or "payload" gets a "_" after it, a decimal becomes
 * a number, and a date or time becomes ISO text. */
int sql_envelope_unwrap(struct kstr *text, struct arena *arena);

static inline bool sql_is_envelope_member(struct kstr name) {
    return kstr_is(name, "schema") || kstr_is(name, "payload");
}

/* A quick test for the way in which Connect itself begins an envelope. */
static inline bool sql_begins_like_envelope(const char *padded) { return !memcmp(padded, "{\"schema\"", 9); }

#endif
