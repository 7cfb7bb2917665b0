/* Time zones, from the system's zoneinfo files. Any thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_ZONE_H
#define OTTLA_SERVICES_SQL_VALUES_ZONE_H

#include "base/kstr.h"
#include "services/sql/values/error.h"

struct sql_zone;

/* By what SET TimeZone takes: "Europe/Oslo" in any case, "UTC+3", a number of hours, "INTERVAL '-08:00'". The
 * zone lives as long as the process. 22023: there is none. 54000: the process has used too many zones. */
int sql_zone_find(struct kstr name, const struct sql_zone **out, struct sql_error *error);
/* As SHOW TimeZone prints it. NULL is UTC. */
const char *sql_zone_name(const struct sql_zone *zone);

/* A row of pg_timezone_names. */
struct sql_zone_row {
    const char *name, *abbreviation;
    int32_t offset; /* seconds east of UTC */
    bool is_dst;
};

/* Calls `each` for every zone of the system, as it is at a time in µs since 1970, in no particular order. The
 * row's texts live as long as the process. Reads some hundred files when it is first called. */
void sql_zone_list(int64_t at_us, void (*each)(void *to, const struct sql_zone_row *row), void *to);

#endif
