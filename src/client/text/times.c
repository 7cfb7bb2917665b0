/* Brings a text into the form that date_parse takes, and refuses what that would bend into another time. */
#include "client/text/times.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/date.h"
#include "client/text/units.h"

#define DIGITS "0123456789"
#define BLANKS " \t\r\n"

enum { TEXT_MAX = 64 };

static void cut_blanks(char *text) {
    for (size_t n = strlen(text); n && strchr(BLANKS, text[n - 1]); n--) text[n - 1] = 0;
}

/* Removes the word, in whatever case, and the blanks before it. false: the text ends otherwise. */
static bool cut_suffix(char *text, const char *word) {
    size_t len = strlen(text), n = strlen(word);
    if (len < n || strcasecmp(text + len - n, word) != 0) return false;

    text[len - n] = 0;
    cut_blanks(text);
    return true;
}

static long days_in_month(long year, long month) {
    static const char days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return month < 1 || month > 12 ? 0 : days[month - 1] + (month == 2 && is_leap);
}

/* What follows the day with which the text begins; NULL: there is no such day. */
static char *skip_day(char *text) {
    char *at;
    if (strspn(text, DIGITS) != 4) return NULL;
    long year = strtol(text, &at, 10);
    if (*at != '-') return NULL;
    long month = strtol(at + 1, &at, 10);
    if (*at != '-') return NULL;
    long day = strtol(at + 1, &at, 10);
    return day >= 1 && day <= days_in_month(year, month) ? at : NULL;
}

/* Moves the zone out of the time of day, as "Z", "+0100" or "+01:00"; "" if there is none. */
static void cut_zone(char *time, char zone[TEXT_MAX]) {
    bool names_utc = cut_suffix(time, "UTC") || cut_suffix(time, "GMT") || cut_suffix(time, "Z");
    char *offset = names_utc ? NULL : strpbrk(time, "+-");
    if (!offset) {
        snprintf(zone, TEXT_MAX, "%s", names_utc ? "Z" : "");
        return;
    }

    bool has_only_hours = strlen(offset) == strlen("+01");
    snprintf(zone, TEXT_MAX, "%s%s", offset, has_only_hours ? ":00" : "");
    *offset = 0;
    cut_blanks(time);
}

static int parse_date(char *text, int64_t *ms) {
    char zone[TEXT_MAX], plain[2 * TEXT_MAX];
    char *time = skip_day(text);
    if (!time) return OE_MALFORMED;
    cut_zone(time, zone);
    if (*time == 't') *time = 'T';

    /* Log4j, and so Kafka's log, has a comma before the milliseconds. */
    char *fraction = strpbrk(time, ".,");
    if (fraction && !isdigit((unsigned char)fraction[1])) return OE_MALFORMED;
    if (fraction) *fraction = '.';

    snprintf(plain, sizeof plain, "%s%s", text, zone);
    return date_parse(plain, 0, ms);
}

int times_parse(const char *text, int64_t now_ms, int64_t *ms) {
    char copy[TEXT_MAX];
    if (snprintf(copy, sizeof copy, "%s", text + strspn(text, BLANKS)) >= TEXT_MAX) return OE_MALFORMED;
    cut_blanks(copy);
    if (!copy[strspn(copy, DIGITS)]) return date_parse(copy, now_ms, ms);

    bool says_ago = cut_suffix(copy, "ago");
    int64_t duration_ms = units_duration_ms(copy);
    if (duration_ms < 0) return says_ago ? OE_MALFORMED : parse_date(copy, ms);
    *ms = now_ms - duration_ms;
    return 0;
}

int times_parse_since(const char *text, int64_t now_ms, int64_t *ms) {
    int err = times_parse(text, now_ms, ms);
    if (!err && *ms < 0) *ms = 0;
    return err;
}
