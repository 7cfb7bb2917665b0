/* Days since 1970 and dates of the Gregorian calendar, which is extended backwards as in ISO 8601. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_DATA_CALENDAR_H
#define OTTLA_SERVICES_CONNECT_DATA_CALENDAR_H

#include "base/strbuf.h"
#include "services/connect/data/schema.h"

enum { CONNECT_DAY_MS = 86400000 };

struct connect_date {
    int64_t year;   /* 0 is 1 BC */
    int month, day; /* from 1 */
};

struct connect_date connect_date_of(int64_t days);
/* The month is from 1 to 12. A day beyond its end counts on into the next ones. */
int64_t connect_date_days(struct connect_date date);

/* Rounds towards the past. The divisor is positive. */
static inline int64_t connect_floor_divide(int64_t number, int64_t divisor) {
    return number / divisor - (number % divisor < 0);
}
static inline int64_t connect_floor_rest(int64_t number, int64_t divisor) {
    return number % divisor + (number % divisor < 0 ? divisor : 0);
}

/* Appends a value of a schema from the pool as "2024-02-29", "13:45:00.250" or "2024-02-29T13:45:00.250Z";
 * Debezium's timestamps lack the Z. false, and nothing is appended: the schema is not that of a date, a time
 * or a timestamp, or the time is not within a day. */
bool connect_time_print(const struct connect_schema *schema, int64_t value, struct strbuf *out);

#endif
