/* Between UTC and local time. Any thread.
 *
 * A local time is kept like a timestamp: as the µs since its clocks showed 1970-01-01 00:00. Times must be
 * finite, and in range or at most a day beyond it. Offsets are seconds east of UTC. */
#ifndef OTTLA_SERVICES_SQL_VALUES_TIME_LOCAL_H
#define OTTLA_SERVICES_SQL_VALUES_TIME_LOCAL_H

#include "services/sql/values/time/calendar.h"
#include "services/sql/values/time/zone_rules.h"
#include "services/sql/values/zone.h"

/* What may stand for a zone in a timestamp or after AT TIME ZONE. {0} is UTC. */
struct sql_zone_spec {
    const struct sql_zone *zone; /* NULL: `offset` always holds */
    int32_t offset;
    const char *abbreviation; /* if set, what it meant in `zone` at the time: MSK has been +03 and +04 */
};

static inline struct sql_zone_spec sql_session_zone(const struct sql_context *context) {
    return (struct sql_zone_spec){.zone = context ? context->zone : NULL};
}

/* By a file's name or a POSIX rule, in any case. 0, OE_NOTFOUND, or OE_LIMIT: the process has used too
 * many. */
int sql_zone_load(struct kstr name, const struct sql_zone **out);
/* For a name in lower case, such as "cest". false: it is no abbreviation, or its zone's file is missing. */
bool sql_zone_abbreviation(const char *name, struct sql_zone_spec *spec);
/* By an abbreviation, or else as sql_zone_load. 22023: there is none. */
int sql_zone_spec_find(struct kstr name, struct sql_zone_spec *spec, struct sql_error *error);
/* Has it always had the same offset? */
bool sql_zone_is_fixed(const struct sql_zone *zone);

/* zone NULL: UTC. The result lives as long as the process. */
const struct sql_offset *sql_zone_offset(const struct sql_zone *zone, int64_t utc_us);
int64_t sql_to_local(struct sql_zone_spec spec, int64_t utc_us);
/* A time that a change of the offset has skipped is read by the offset before the change, and one that it has
 * repeated by the offset after it. So both give the later of the two times that could be meant. */
int64_t sql_to_utc(struct sql_zone_spec spec, int64_t local_us);
/* The timestamp of a local day and time. false: it is out of range. */
bool sql_timestamp_of(struct sql_zone_spec spec, int64_t days, int64_t time_us, int64_t *utc_us);

#endif
