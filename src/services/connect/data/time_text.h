/* Connect's dates, times and timestamps as text. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_TIME_TEXT_H
#define OTTLA_SERVICES_CONNECT_DATA_TIME_TEXT_H

#include "base/strbuf.h"
#include "services/connect/data/schema.h"

/* Appends a value of a schema from the pool as "2024-02-29", "13:45:00.250" or "2024-02-29T13:45:00.250Z";
 * Debezium's timestamps lack the Z. false, and nothing is appended: the schema is not that of a date, a time
 * or a timestamp, or the time is not within a day. */
bool connect_time_print(const struct connect_schema *schema, int64_t value, struct strbuf *out);

#endif
