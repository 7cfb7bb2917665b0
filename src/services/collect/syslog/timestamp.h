/* The time at the start of a syslog message. Pure. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_TIMESTAMP_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_TIMESTAMP_H

#include "base/kstr.h"

/* What the receiver supplies where a message has no year or no zone. */
struct syslog_clock {
    int64_t now_ms;
    int (*zone_offset)(int64_t seconds); /* as local_zone_offset */
};

/* Takes a time from the front of the text, and gives it in microseconds since 1970. false: there is none, or
 * it does not exist, like the 30th of February; then nothing is taken. */
bool syslog_timestamp_read(struct kstr *text, const struct syslog_clock *clock, int64_t *time_us);

#endif
