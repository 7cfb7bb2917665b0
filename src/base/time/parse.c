/* A date is read in three steps: the text is split into fields, each field is checked, and the zone turns the
 * result into UTC. The split checks no ranges, so that a refusal can name the field that is wrong. */
#include "base/time/parse.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/number.h"
#include "base/time/duration.h"

#define DIGITS "0123456789"
#define BLANKS " \t\r\n"

enum { OFFSET_HOURS_MAX = 18 /* as in java.time */ };

static const char unreadable_date[] = "write a date as 2026-01-31, or with a time as 2026-01-31T12:00:00Z";
static const char unreadable_zone[] = "the time zone is not understood; write Z, or an offset such as +01:00";

struct fields {
    struct date date;
    int hour, minute, second, ms;
    bool has_clock, has_zone;
    int zone_seconds; /* ahead of UTC */
};

/* ---- the text ---- */

static void skip_blanks(const char **at) { *at += strspn(*at, BLANKS); }

/* Takes the word, in any case. */
static bool take(const char **at, const char *word) {
    if (strncasecmp(*at, word, strlen(word)) != 0) return false;
    *at += strlen(word);
    return true;
}

/* Takes a whole run of digits, if it has from `least` to `most` of them. */
static bool take_number(const char **at, size_t least, size_t most, int *number) {
    skip_blanks(at);
    size_t n = strspn(*at, DIGITS);
    if (n < least || n > most) return false;

    for (*number = 0; n; n--) *number = *number * 10 + (*(*at)++ - '0');
    return true;
}

static bool take_day(const char **at, struct date *date) {
    return take_number(at, 4, 4, &date->year) && take(at, "-") && take_number(at, 1, 2, &date->month) &&
           take(at, "-") && take_number(at, 1, 2, &date->day);
}

static bool take_clock(const char **at, struct fields *fields) {
    if (!take_number(at, 1, 2, &fields->hour) || !take(at, ":") || !take_number(at, 1, 2, &fields->minute))
        return false;
    if (!take(at, ":")) return true;
    if (!take_number(at, 1, 2, &fields->second)) return false;

    /* Log4j, and so Kafka's log, has a comma before the milliseconds. Smaller parts are dropped. */
    if (!take(at, ".") && !take(at, ",")) return true;
    if (!isdigit((unsigned char)**at)) return false;
    for (int worth = 100; isdigit((unsigned char)**at); worth /= 10) fields->ms += worth * (*(*at)++ - '0');
    return true;
}

/* Z, UTC, GMT, +01, +0100, +01:00 or +5:30. Other names are ambiguous: there are three ISTs. */
static bool take_zone(const char **at, int *seconds) {
    if (take(at, "Z") || take(at, "UTC") || take(at, "GMT")) return true;

    bool is_behind = take(at, "-");
    if (!is_behind && !take(at, "+")) return false;

    int hours, minutes = 0;
    if (take_number(at, 4, 4, &hours)) {
        minutes = hours % 100;
        hours /= 100;
    } else if ((*at)[strspn(*at, DIGITS)] == ':') {
        if (!take_number(at, 1, 2, &hours) || !take(at, ":") || !take_number(at, 1, 2, &minutes))
            return false;
    } else if (!take_number(at, 2, 2, &hours)) {
        return false;
    }

    *seconds = (hours * 60 + minutes) * (is_behind ? -60 : 60);
    return hours <= OFFSET_HOURS_MAX && minutes <= 59;
}

static const char *split(const char *at, struct fields *fields) {
    if (!take_day(&at, &fields->date)) return unreadable_date;

    skip_blanks(&at);
    fields->has_clock = take(&at, "T") || isdigit((unsigned char)*at);
    if (fields->has_clock && !take_clock(&at, fields)) return unreadable_date;

    skip_blanks(&at);
    if (!*at) return NULL;
    if (take(&at, "AM") || take(&at, "PM")) return "write the hour from 0 to 23, without AM or PM";
    if (!isalpha((unsigned char)*at) && !strchr("+-", *at)) return unreadable_date;

    fields->has_zone = take_zone(&at, &fields->zone_seconds);
    skip_blanks(&at);
    return fields->has_zone && !*at ? NULL : unreadable_zone;
}

/* ---- the meaning ---- */

static const char *check_day(struct date date) {
    if (calendar_has(date)) return NULL;
    if (date.month < 1 || date.month > 12) return "there is no such month; write year-month-day: 2026-01-31";

    switch (calendar_month_length(date.year, date.month)) {
    case 28: return "there is no such day; in February of that year, write a day from 1 to 28";
    case 29: return "there is no such day; in February of that year, write a day from 1 to 29";
    case 30: return "there is no such day; in that month, write a day from 1 to 30";
    default: return "there is no such day; in that month, write a day from 1 to 31";
    }
}

/* Without a zone, as if it were UTC. */
static int64_t seconds_of(const struct fields *fields) {
    int of_day = (fields->hour * 60 + fields->minute) * 60 + fields->second;
    return calendar_days_of(fields->date) * CALENDAR_DAY_SECONDS + of_day - fields->zone_seconds;
}

static const char *local_to_utc(const struct fields *fields, zone_offset_fn *local, int64_t *seconds) {
    if (!local) return "the time zone is missing; write Z, or an offset such as +01:00";

    /* A day has a first moment even where the clocks change at midnight. */
    struct local_moments moments = calendar_find_local(*seconds, local);
    if (fields->has_clock && moments.n == 0)
        return "that local time does not exist, because the clocks go forward then; "
               "write it in UTC with Z, or add an offset such as +01:00";

    /* If a local time occurs twice, take the moment that mktime takes: scripts may rely on that. */
    bool is_last = fields->has_clock && *seconds - local(*seconds) == moments.last;
    *seconds = is_last ? moments.last : moments.first;
    return NULL;
}

const char *time_parse_date(const char *text, zone_offset_fn *local, int64_t *ms) {
    static const char no_such_clock[] = "there is no such time of day; write one from 00:00:00 to 23:59:59";
    struct fields fields = {0};
    const char *wrong = split(text, &fields) ?: check_day(fields.date);
    if (wrong) return wrong;
    if (fields.hour > 23 || fields.minute > 59 || fields.second > 60) return no_such_clock;

    int64_t seconds = seconds_of(&fields);
    if (!fields.has_zone && (wrong = local_to_utc(&fields, local, &seconds))) return wrong;

    /* A leap second is the last of a day in UTC. As in POSIX, it counts as the first of the next day. */
    if (fields.second == 60 && seconds % CALENDAR_DAY_SECONDS) return no_such_clock;
    *ms = seconds * 1000 + fields.ms;
    return NULL;
}

bool time_occurs_twice(const char *text, zone_offset_fn *local) {
    struct fields fields = {0};
    if (split(text, &fields) || !calendar_has(fields.date) || !fields.has_clock || fields.has_zone)
        return false;
    return calendar_find_local(seconds_of(&fields), local).n == 2;
}

/* ---- dates, ages and numbers ---- */

static struct kstr trim_end(struct kstr text) {
    while (text.len && strchr(BLANKS, text.s[text.len - 1])) text.len--;
    return text;
}

static const char *parse_age(struct kstr text, int64_t now_ms, int64_t *ms) {
    if (text.len > 3 && !strncasecmp(text.s + text.len - 3, "ago", 3))
        text = trim_end((struct kstr){text.s, text.len - 3});

    int64_t age_ms;
    const char *wrong = duration_parse(text, &age_ms);
    if (wrong == duration_unreadable)
        return "write a time such as 2026-01-31T12:00:00Z, 2h for two hours ago, or milliseconds since 1970";
    if (!wrong) *ms = now_ms - age_ms;
    return wrong;
}

bool time_is_age(const char *text) {
    int64_t ms;
    skip_blanks(&text);
    return text[strspn(text, DIGITS)] && !parse_age(trim_end(kstr_of(text)), 0, &ms);
}

const char *time_parse(const char *text, int64_t now_ms, zone_offset_fn *local, int64_t *ms) {
    skip_blanks(&text);
    struct kstr trimmed = trim_end(kstr_of(text));
    size_t digits = strspn(text, DIGITS);

    if (digits && text[digits] == '-') return time_parse_date(text, local, ms);
    if (!digits || digits < (size_t)trimmed.len) return parse_age(trimmed, now_ms, ms);
    if (!number_parse(trimmed, 0, INT64_MAX, ms)) return NULL;
    return "the number is too large; write milliseconds since 1970, or a time such as 2026-01-31T12:00:00Z";
}
