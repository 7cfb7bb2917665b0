/* Dates, times and intervals as a session with DateStyle ISO, IntervalStyle iso_8601 and the zone UTC prints
 * them, and as Debezium's texts. The readers return false for any other text, also for "infinity". Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_TIMES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_TIMES_H

#include "base/kstr.h"

#define CDC_DAY_US INT64_C(86400000000)

/* A date has only days, and a time only microseconds. */
struct cdc_time {
    int64_t days; /* since 1970 */
    int64_t us;   /* since midnight; 24:00 is a whole day */
};

bool cdc_date_read(struct kstr text, struct cdc_time *time);
/* With a zone, these give the time in UTC. */
bool cdc_time_read(struct kstr text, struct cdc_time *time);
bool cdc_timestamp_read(struct kstr text, struct cdc_time *time);

/* Each part has its own sign. */
struct cdc_interval {
    int64_t years, months, days, hours, minutes, us;
};

bool cdc_interval_read(struct kstr text, struct cdc_interval *interval);
/* With months of 30.4375 days. false: it does not fit. */
bool cdc_interval_us(const struct cdc_interval *interval, int64_t *us);

/* These return the length: "2024-02-29T11:14:15.500Z" with 0 to 6 digits after the point, "11:14:15.5Z", and
 * "P1Y2M3DT4H5M6.5S". */
enum { CDC_TIME_TEXT = 112 };
int cdc_timestamp_print(struct cdc_time time, int digits, char out[CDC_TIME_TEXT]);
int cdc_time_print(struct cdc_time time, char out[CDC_TIME_TEXT]);
int cdc_interval_print(const struct cdc_interval *interval, char out[CDC_TIME_TEXT]);

#endif
