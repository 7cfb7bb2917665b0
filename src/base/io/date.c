#include "base/io/date.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/err.h"

static int parse_digits(const char *text, int64_t max, int64_t *v) {
    char *end;
    if (text[0] < '0' || text[0] > '9') return OE_MALFORMED;
    errno = 0;
    long long n = strtoll(text, &end, 10);
    if (*end || errno || n > max) return OE_MALFORMED;
    *v = n;
    return 0;
}

/* Parses "15m" and the like: that long ago. */
static int parse_ago(const char *text, int64_t now_ms, int64_t *ms) {
    static const struct {
        char unit;
        int64_t ms;
    } units[] = {{'s', 1000}, {'m', 60000}, {'h', 3600000}, {'d', 86400000}};
    size_t n = strlen(text);
    char digits[24];
    int64_t v;
    if (n < 2 || n >= sizeof digits) return OE_MALFORMED;
    memcpy(digits, text, n - 1);
    digits[n - 1] = 0;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (units[i].unit == text[n - 1] && !parse_digits(digits, INT64_C(1) << 32, &v)) {
            *ms = now_ms - v * units[i].ms;
            return 0;
        }
    return OE_MALFORMED;
}

/* Parses "Z", "+01:00" or "-0130", the forms that `date -Is` prints. */
static int parse_zone(const char *text, int64_t *east_ms) {
    int hours, minutes, n = 0;
    if (!strcmp(text, "Z")) return 0;
    if (*text != '+' && *text != '-') return OE_MALFORMED;
    if ((sscanf(text + 1, "%2d:%2d%n", &hours, &minutes, &n) != 2 &&
         sscanf(text + 1, "%2d%2d%n", &hours, &minutes, &n) != 2) ||
        text[1 + n] || hours < 0 || hours > 18 || minutes < 0 || minutes > 59)
        return OE_MALFORMED;
    *east_ms = (int64_t)(hours * 60 + minutes) * 60000 * (*text == '-' ? -1 : 1);
    return 0;
}

int date_parse(const char *text, int64_t now_ms, int64_t *ms) {
    struct tm tm = {.tm_isdst = -1};
    int milli = 0, n = 0;
    if (!parse_digits(text, INT64_MAX, ms)) return 0;
    if (!parse_ago(text, now_ms, ms)) return 0;
    const char *p = strptime(text, "%Y-%m-%d", &tm);
    if (!p) return OE_MALFORMED;
    if (*p == 'T' || *p == ' ') {
        p++;
        const char *q = strptime(p, "%H:%M:%S", &tm);
        p = q ? q : strptime(p, "%H:%M", &tm);
        if (!p) return OE_MALFORMED;
        if (*p == '.' && sscanf(p, ".%3d%n", &milli, &n) == 1) {
            for (int digits = n - 1; digits < 3; digits++) milli *= 10;
            p += n;
            p += strspn(p, "0123456789"); /* microseconds and less */
        }
    }
    int64_t east_ms = 0;
    if (*p && parse_zone(p, &east_ms)) return OE_MALFORMED;
    time_t seconds = *p ? timegm(&tm) : mktime(&tm);
    *ms = (int64_t)seconds * 1000 + milli - east_ms;
    return 0;
}

char *date_utc(int64_t ms, char text[DATE_TEXT]) {
    time_t seconds = (time_t)(ms / 1000 - (ms % 1000 < 0));
    struct tm tm;
    char day[DATE_TEXT];
    if (!gmtime_r(&seconds, &tm) || !strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &tm)) day[0] = 0;
    snprintf(text, DATE_TEXT, "%.30s.%03dZ", day, (int)(ms - (int64_t)seconds * 1000));
    return text;
}
