#include "base/time/date.h"

#include <stdio.h>

#include "base/time/calendar.h"

char *date_utc(int64_t ms, char text[DATE_TEXT]) {
    struct date date = calendar_date_of(floor_div(ms, CALENDAR_DAY_MS));
    unsigned of_day = (unsigned)floor_mod(ms, CALENDAR_DAY_MS), seconds = of_day / 1000;

    snprintf(text, DATE_TEXT, "%04d-%02hhu-%02hhuT%02u:%02u:%02u.%03uZ", date.year, (uint8_t)date.month,
             (uint8_t)date.day, seconds / 3600, seconds / 60 % 60, seconds % 60, of_day % 1000);
    return text;
}
