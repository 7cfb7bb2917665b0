/* What the functions of dates and times share. Any thread. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_TIME_SHARED_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_TIME_SHARED_H

#include "services/sql/functions/lists.h"
#include "services/sql/values/time/input.h"

/* The zone in which a value of the type has its fields: the session's for timestamptz, and otherwise none. */
static inline struct sql_zone_spec sql_zone_of_type(const struct sql_call *call, uint32_t type) {
    return type == SQL_TIMESTAMPTZ ? sql_session_zone(call->context) : (struct sql_zone_spec){0};
}

/* These fail with 22008 if the result is out of range. Infinities stay as they are. */

/* The date's midnight in the zone. */
int sql_date_to_timestamp(int64_t days, struct sql_zone_spec zone, int64_t *us, struct sql_error *error);
/* Adds months and then days in the zone's calendar, and then the µs. */
int sql_timestamp_add(int64_t *us, struct sql_interval interval, struct sql_zone_spec zone,
                      struct sql_error *error);

/* The unit that a text names. It is kept in the call, since it is the same for nearly all rows. */
enum sql_unit sql_unit_of_call(struct sql_call *call, struct kstr name);
/* 0A000 for a unit that the type does not have, and 22023 for a name that is none. */
int sql_fail_unit(struct sql_call *call, struct kstr name, bool is_known, uint32_t type);

#endif
