/* Connect's dates, times and timestamps as text, and in a common unit. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_TIME_TEXT_H
#define OTTLA_SERVICES_CONNECT_DATA_TIME_TEXT_H

#include "base/strbuf.h"
#include "services/connect/data/record.h"

/* Appends a value of a schema from the pool as "2024-02-29", "13:45:00.250" or "2024-02-29T13:45:00.250Z";
 * Debezium's timestamps lack the Z. false, and nothing is appended: the schema is not that of a date, a time
 * or a timestamp, or the time is not within a day. */
bool connect_time_print(const struct connect_schema *schema, int64_t value, struct strbuf *out);
/* The same, with three or six more digits if the value has extra_nanos. */
bool connect_time_print_exact(const struct connect_data *data, struct strbuf *out);

/* A time, whatever unit its schema has. */
struct connect_time {
    int64_t ms;          /* since 1970, or since midnight; rounded down */
    int32_t extra_nanos; /* 0 to 999,999 */
};

/* false: the value is null, or its schema is not that of a date, a time or a timestamp. */
bool connect_time_of(const struct connect_data *data, struct connect_time *out);

#endif
