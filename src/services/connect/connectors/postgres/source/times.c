#include "services/connect/connectors/postgres/source/times.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/time/calendar.h"

enum { SECOND_US = 1000000, FRACTION_DIGITS = 6, MONTH_SECONDS = 2629800 };

/* ---- reading ---- */

struct scanner {
    const char *at, *end;
    bool has_failed;
};

static struct scanner scan(struct kstr text) { return (struct scanner){text.s, text.s + text.len}; }
static bool has_read_all(const struct scanner *s) { return !s->has_failed && s->at == s->end; }
static bool is_at_digit(const struct scanner *s) { return s->at < s->end && *s->at >= '0' && *s->at <= '9'; }

static bool skip(struct scanner *s, char c) {
    if (s->at == s->end || *s->at != c) return false;
    s->at++;
    return true;
}

static void expect(struct scanner *s, char c) {
    if (!skip(s, c)) s->has_failed = true;
}

static int64_t scan_number(struct scanner *s, int most_digits) {
    int64_t number = 0;
    if (!is_at_digit(s)) s->has_failed = true;
    for (int i = 0; i < most_digits && is_at_digit(s); i++) number = number * 10 + (*s->at++ - '0');
    return number;
}

/* In microseconds; 0 if there is none. */
static int64_t scan_fraction(struct scanner *s) {
    if (!skip(s, '.')) return 0;

    int64_t us = 0;
    for (int i = 0; i < FRACTION_DIGITS; i++) us = us * 10 + (is_at_digit(s) ? *s->at++ - '0' : 0);
    return us;
}

/* Hours, and perhaps minutes and seconds. */
static int64_t scan_clock_us(struct scanner *s) {
    int64_t seconds = scan_number(s, 2) * 3600;
    if (skip(s, ':')) seconds += scan_number(s, 2) * 60;
    if (skip(s, ':')) seconds += scan_number(s, 2);
    return seconds * SECOND_US + scan_fraction(s);
}

/* Moves the time to UTC, if a zone follows it. */
static void scan_zone(struct scanner *s, struct cdc_time *time) {
    int64_t offset_us = 0;
    if (skip(s, '+'))
        offset_us = scan_clock_us(s);
    else if (skip(s, '-'))
        offset_us = -scan_clock_us(s);
    if (!offset_us) return; /* 24:00 is another value than 00:00 */

    time->us -= offset_us;
    time->days += floor_div(time->us, CDC_DAY_US);
    time->us = floor_mod(time->us, CDC_DAY_US);
}

static struct date scan_date(struct scanner *s) {
    struct date date = {.year = (int)scan_number(s, 7)};
    expect(s, '-');
    date.month = (int)scan_number(s, 2);
    expect(s, '-');
    date.day = (int)scan_number(s, 2);

    if (date.month < 1 || date.month > 12) s->has_failed = true;
    return date;
}

/* The era comes last, after a time and its zone. */
static bool finish_date(struct scanner *s, struct date date, struct cdc_time *time) {
    if (skip(s, ' ')) {
        expect(s, 'B');
        expect(s, 'C');
        date.year = 1 - date.year;
    }
    if (!has_read_all(s)) return false;

    time->days += calendar_days_of(date);
    return true;
}

bool cdc_date_read(struct kstr text, struct cdc_time *time) {
    struct scanner s = scan(text);
    *time = (struct cdc_time){0};
    return finish_date(&s, scan_date(&s), time);
}

bool cdc_time_read(struct kstr text, struct cdc_time *time) {
    struct scanner s = scan(text);
    *time = (struct cdc_time){.us = scan_clock_us(&s)};
    scan_zone(&s, time);
    return has_read_all(&s) && time->us <= CDC_DAY_US;
}

bool cdc_timestamp_read(struct kstr text, struct cdc_time *time) {
    struct scanner s = scan(text);
    struct date date = scan_date(&s);
    expect(&s, ' ');

    *time = (struct cdc_time){.us = scan_clock_us(&s)};
    scan_zone(&s, time);
    return finish_date(&s, date, time) && time->us < CDC_DAY_US;
}

bool cdc_interval_read(struct kstr text, struct cdc_interval *interval) {
    struct scanner s = scan(text);
    bool is_in_time = false;
    *interval = (struct cdc_interval){0};

    expect(&s, 'P');
    while (!s.has_failed && s.at < s.end) {
        if (skip(&s, 'T')) is_in_time = true;
        int sign = skip(&s, '-') ? -1 : 1;
        int64_t number = sign * scan_number(&s, 10);
        int64_t us = sign * scan_fraction(&s);

        if (skip(&s, 'Y'))
            interval->years = number;
        else if (skip(&s, 'M'))
            *(is_in_time ? &interval->minutes : &interval->months) = number;
        else if (skip(&s, 'D'))
            interval->days = number;
        else if (skip(&s, 'H'))
            interval->hours = number;
        else if (skip(&s, 'S'))
            interval->us = number * SECOND_US + us;
        else
            return false;
    }
    return has_read_all(&s);
}

bool cdc_interval_us(const struct cdc_interval *interval, int64_t *us) {
    /* No part has more than ten digits, so this fits. */
    int64_t seconds = (interval->years * 12 + interval->months) * MONTH_SECONDS + interval->days * 86400 +
                      interval->hours * 3600 + interval->minutes * 60;
    return !__builtin_mul_overflow(seconds, SECOND_US, us) && !__builtin_add_overflow(*us, interval->us, us);
}

/* ---- printing ---- */

/* Writes n digits and a character, and returns what follows. */
static char *put_digits(char *out, int64_t number, int n, char after) {
    for (int i = n - 1; i >= 0; i--, number /= 10) out[i] = (char)('0' + number % 10);
    out[n] = after;
    return out + n + 1;
}

/* With at least `digits` digits, and as many more as it takes. Without any there is no point. */
static char *put_fraction(char *out, int64_t us, int digits) {
    int n = FRACTION_DIGITS;
    for (; n > digits && us % 10 == 0; n--) us /= 10;
    if (!n) return out;

    *out = '.';
    return put_digits(out + 1, us, n, 0) - 1;
}

static char *put_clock(char *out, int64_t us, int digits) {
    int64_t seconds = us / SECOND_US;
    out = put_digits(out, seconds / 3600, 2, ':');
    out = put_digits(out, seconds / 60 % 60, 2, ':');
    out = put_digits(out, seconds % 60, 2, 0) - 1;
    out = put_fraction(out, us % SECOND_US, digits);
    *out = 'Z';
    return out + 1;
}

int cdc_timestamp_print(struct cdc_time time, int digits, char out[CDC_TIME_TEXT]) {
    struct date date = calendar_date_of(time.days);
    char *at = out;

    if (date.year >= 0 && date.year <= 9999)
        at = put_digits(at, date.year, 4, '-');
    else
        at += snprintf(at, CDC_TIME_TEXT, "%+05d-", date.year);
    at = put_digits(at, date.month, 2, '-');
    at = put_digits(at, date.day, 2, 'T');
    return (int)(put_clock(at, time.us, digits) - out);
}

int cdc_time_print(struct cdc_time time, char out[CDC_TIME_TEXT]) {
    return (int)(put_clock(out, time.us, 0) - out);
}

int cdc_interval_print(const struct cdc_interval *interval, char out[CDC_TIME_TEXT]) {
    int64_t us = llabs(interval->us);
    char *at = out + snprintf(out, CDC_TIME_TEXT,
                              "P%" PRId64 "Y%" PRId64 "M%" PRId64 "DT%" PRId64 "H%" PRId64 "M%s%" PRId64,
                              interval->years, interval->months, interval->days, interval->hours,
                              interval->minutes, interval->us < 0 ? "-" : "", us / SECOND_US);

    at = put_fraction(at, us % SECOND_US, 0);
    *at++ = 'S';
    return (int)(at - out);
}
