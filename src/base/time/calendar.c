/* The conversions count years from March, so that a leap day is a year's last. The calendar repeats after 400
 * years, and from March on the lengths of months repeat after five, which have 153 days. */
#include "base/time/calendar.h"

enum { CYCLE_DAYS = 146097, MARCH_0_TO_1970 = 719468 };

const char *const calendar_month_names[12] = {"January",   "February", "March",    "April",
                                              "May",       "June",     "July",     "August",
                                              "September", "October",  "November", "December"};
const char *const calendar_weekday_names[7] = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                               "Thursday", "Friday", "Saturday"};

bool calendar_has(struct date date) {
    if (date.month < 1 || date.month > 12) return false;
    return date.day >= 1 && date.day <= calendar_month_length(date.year, date.month);
}

int64_t calendar_days_of(struct date date) {
    int64_t year = (int64_t)date.year - (date.month <= 2);
    int month = date.month <= 2 ? date.month + 9 : date.month - 3;
    int64_t leap_days = floor_div(year, 4) - floor_div(year, 100) + floor_div(year, 400);

    return year * 365 + leap_days + (153 * month + 2) / 5 + date.day - 1 - MARCH_0_TO_1970;
}

struct date calendar_date_of(int64_t days) {
    /* In quarters of days, centuries are equally long, and so are the years of a century. */
    int64_t quarters = 4 * (days + MARCH_0_TO_1970) + 3;
    int64_t century = floor_div(quarters, CYCLE_DAYS);
    unsigned of_century = (unsigned)(quarters - century * CYCLE_DAYS) | 3;
    unsigned of_year = of_century % 1461 / 4;
    unsigned month = (5 * of_year + 2) / 153;

    return (struct date){
        .year = (int)(century * 100 + of_century / 1461 + (month >= 10)),
        .month = (int)(month >= 10 ? month - 9 : month + 3),
        .day = (int)(of_year - (153 * month + 2) / 5 + 1),
    };
}

int calendar_month_length(int year, int month) {
    static const uint8_t lengths[12] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    return lengths[month - 1] + (month == 2 && is_leap);
}

int calendar_day_of_year(struct date date) {
    return (int)(calendar_days_of(date) - calendar_days_of((struct date){date.year, 1, 0}));
}

struct iso_week calendar_week_of(int64_t days) {
    struct date thursday = calendar_date_of(calendar_monday_of(days) + 3);
    return (struct iso_week){thursday.year, (calendar_day_of_year(thursday) + 6) / 7};
}

int64_t calendar_days_of_week(struct iso_week week) {
    int64_t first_monday = calendar_monday_of(calendar_days_of((struct date){week.year, 1, 4}));
    return first_monday + ((int64_t)week.week - 1) * 7;
}

struct local_moments calendar_find_local(int64_t local, zone_offset_fn *zone_offset) {
    /* No zone is a day away from UTC, so these use the offsets before and after any change near that time. */
    int64_t before = local - zone_offset(local - CALENDAR_DAY_SECONDS);
    int64_t after = local - zone_offset(local + CALENDAR_DAY_SECONDS);
    if (before == after) return (struct local_moments){1, before, before};

    bool fits_before = before + zone_offset(before) == local;
    bool fits_after = after + zone_offset(after) == local;
    if (fits_before && fits_after) return (struct local_moments){2, before, after};
    if (fits_after) return (struct local_moments){1, after, after};
    return (struct local_moments){fits_before, before, before};
}
