/* Time zones, from the system's zoneinfo files. Any thread. */
#ifndef OTTLA_SERVICES_SQL_VALUES_ZONE_H
#define OTTLA_SERVICES_SQL_VALUES_ZONE_H

#include "base/kstr.h"
#include "services/sql/values/error.h"

struct sql_zone;

/* By what SET TimeZone takes: "Europe/Oslo" in any case, "UTC+3", a number of hours. The zone lives as long
 * as the process. 22023: there is none. */
int sql_zone_find(struct kstr name, const struct sql_zone **out, struct sql_error *error);
/* As SHOW TimeZone prints it. NULL is UTC. */
const char *sql_zone_name(const struct sql_zone *zone);

#endif
