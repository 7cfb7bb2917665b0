/*   2003-10-11T22:14:15.003+02:00   RFC 5424, rsyslog, ESXi; older Junos leaves out the zone
 *   Oct 11 22:14:15                 RFC 3164; the day may be " 1", "01" or "1"
 *   Oct 11 2003 22:14:15            Cisco ASA; Huawei may add "+02:00"
 *   Oct 11 22:14:15 2003            H3C, Aruba
 *   2003 Oct 11 22:14:15            RFC 3164's fourth example
 *
 * Each may have a fraction, and an offset or the word UTC or GMT. Other names of zones are ambiguous. */
#include "services/collect/syslog/timestamp.h"

#include <stdlib.h>

#include "base/time/calendar.h"
#include "services/collect/syslog/scan.h"

enum { YEAR_LEAST = 1900, YEAR_MOST = 2999, FRACTION_DIGITS = 6 };

struct written_time {
    int year; /* 0: none */
    int month, day, hour, minute, second, us;
    bool has_zone;
    int zone_s; /* ahead of UTC */
};

/* ---- the text ---- */

static bool read_year(struct kstr *text, int *year) {
    struct kstr rest = *text;
    int number;

    if (!scan_number(&rest, 4, 4, &number) || number < YEAR_LEAST || number > YEAR_MOST) return false;
    *year = number;
    *text = rest;
    return true;
}

static bool read_month_name(struct kstr *text, int *month) {
    for (int i = 0; i < 12; i++) {
        if (!scan_literal(text, (struct kstr){calendar_month_names[i], 3})) continue;
        *month = i + 1;
        return true;
    }
    return false;
}

static bool read_fraction(struct kstr *text, int *us) {
    if (!scan_char(text, '.')) return true;

    struct kstr digits = scan_while(text, scan_is_digit);
    for (int i = 0; i < FRACTION_DIGITS; i++) *us = *us * 10 + (i < digits.len ? digits.s[i] - '0' : 0);
    return digits.len > 0;
}

/* Second 60 is a leap second. */
static bool read_time_of_day(struct kstr *text, struct written_time *time) {
    return scan_number(text, 2, 2, &time->hour) && scan_char(text, ':') &&
           scan_number(text, 2, 2, &time->minute) && scan_char(text, ':') &&
           scan_number(text, 2, 2, &time->second) && read_fraction(text, &time->us) && time->hour < 24 &&
           time->minute < 60 && time->second <= 60;
}

static bool read_offset(struct kstr *text, int *zone_s) {
    bool is_behind = scan_char(text, '-');
    int hours, minutes;

    if ((!is_behind && !scan_char(text, '+')) || !scan_number(text, 2, 2, &hours)) return false;
    scan_char(text, ':');
    if (!scan_number(text, 2, 2, &minutes) || hours > 23 || minutes > 59) return false;

    *zone_s = (hours * 60 + minutes) * (is_behind ? -60 : 60);
    return true;
}

static void read_zone(struct kstr *text, struct written_time *time) {
    struct kstr rest = *text;

    if (scan_literal(&rest, KSTR(" UTC")) || scan_literal(&rest, KSTR(" GMT")))
        time->has_zone = scan_is_at_gap(rest) || scan_is_at(rest, ':');
    else
        time->has_zone = scan_char(&rest, 'Z') || read_offset(&rest, &time->zone_s);
    if (time->has_zone) *text = rest;
}

static bool read_iso(struct kstr *text, struct written_time *time) {
    return scan_number(text, 2, 2, &time->month) && scan_char(text, '-') &&
           scan_number(text, 2, 2, &time->day) && scan_char(text, 'T') && read_time_of_day(text, time);
}

static bool read_bsd(struct kstr *text, struct written_time *time) {
    if (!read_month_name(text, &time->month) || !scan_blanks(text) || !scan_number(text, 1, 2, &time->day) ||
        !scan_blanks(text))
        return false;
    if (!time->year && read_year(text, &time->year) && !scan_blanks(text)) return false;
    if (!read_time_of_day(text, time)) return false;

    struct kstr rest = *text;
    int year;
    if (!time->year && scan_char(&rest, ' ') && read_year(&rest, &year) && scan_is_at(rest, ' ')) {
        time->year = year;
        *text = rest;
    }
    return true;
}

static bool read_written_time(struct kstr *text, struct written_time *time) {
    bool is_read;

    if (!read_year(text, &time->year))
        is_read = read_bsd(text, time);
    else if (scan_char(text, '-'))
        is_read = read_iso(text, time);
    else
        is_read = scan_char(text, ' ') && read_bsd(text, time);

    if (is_read) read_zone(text, time);
    return is_read;
}

/* ---- the calendar ---- */

/* The seconds since 1970, if the time were in UTC. false: that year has no such day. */
static bool count_seconds(const struct written_time *time, int year, int64_t *seconds) {
    struct date date = {year, time->month, time->day};
    if (!calendar_has(date)) return false;

    int64_t days = calendar_days_of(date);
    *seconds = ((days * 24 + time->hour) * 60 + time->minute) * 60 + time->second;
    return true;
}

/* A message from the 31st of December may arrive in January, and a sender's clock may be ahead. */
static bool count_seconds_in_nearest_year(const struct written_time *time, int64_t now, int64_t *seconds) {
    int this_year = calendar_date_of(floor_div(now, CALENDAR_DAY_SECONDS)).year;
    bool is_found = false;

    for (int year = this_year - 1; year <= this_year + 1; year++) {
        int64_t candidate;
        if (!count_seconds(time, year, &candidate)) continue;
        if (!is_found || llabs(candidate - now) < llabs(*seconds - now)) *seconds = candidate;
        is_found = true;
    }
    return is_found;
}

/* When summer time ends, an hour comes twice. The one that is nearer to now is meant. */
static int64_t local_to_utc(int64_t local, const struct syslog_clock *clock) {
    struct local_moments moments = calendar_find_local(local, clock->zone_offset);
    int64_t now = clock->now_ms / 1000;

    return llabs(moments.first - now) <= llabs(moments.last - now) ? moments.first : moments.last;
}

bool syslog_timestamp_read(struct kstr *text, const struct syslog_clock *clock, int64_t *time_us) {
    struct written_time time = {0};
    struct kstr rest = *text;
    int64_t seconds = 0;

    if (!read_written_time(&rest, &time)) return false;
    if (time.year && !count_seconds(&time, time.year, &seconds)) return false;
    if (!time.year && !count_seconds_in_nearest_year(&time, clock->now_ms / 1000, &seconds)) return false;

    seconds = time.has_zone ? seconds - time.zone_s : local_to_utc(seconds, clock);
    *time_us = seconds * 1000000 + time.us;
    *text = rest;
    return true;
}
