/* This machine's time zone: that of TZ, or of /etc/localtime. Any thread. */
#ifndef OTTLA_BASE_IO_LOCAL_ZONE_H
#define OTTLA_BASE_IO_LOCAL_ZONE_H

#include <stdint.h>

/* How many seconds its clocks are ahead of UTC, at that many seconds since 1970. */
int local_zone_offset(int64_t seconds);

#endif
