#include "base/io/local_zone.h"

#include <time.h>

int local_zone_offset(int64_t seconds) {
    time_t at = (time_t)seconds;
    struct tm local;

    return localtime_r(&at, &local) ? (int)local.tm_gmtoff : 0;
}
