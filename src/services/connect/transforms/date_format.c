#include "services/connect/transforms/date_format.h"

#include <inttypes.h>
#include <strings.h>

#include "base/io/clock.h"
#include "base/time/calendar.h"

/* A run of one letter, or one byte of literal text. */
struct date_part {
    char letter; /* 0: literal */
    char literal;
    bool is_fraction; /* S after a point or a comma */
    int count;
};

enum { PATTERN_MAX = 1000, SHORT_NAME = 3, HOUR_MS = 3600000, MINUTE_MS = 60000 };
enum { ISO_WEEK = 'v' }; /* the letter of a compiled part; no pattern has it */

static const char *const halves[] = {"AM", "PM"}, *const eras[] = {"BC", "AD"};

/* ---- compiling ---- */

static bool is_letter(char c) { return (c | 32) >= 'a' && (c | 32) <= 'z'; }

static const char open_quote[] = "A quote in the pattern is not closed.";

/* letters: those that the pattern may have. wrong_letter: the message for any other. */
static const char *compile_parts(const char *pattern, const char *letters, const char *wrong_letter,
                                 struct arena *arena, struct date_format *out) {
    size_t len = strlen(pattern);
    struct date_part *parts = len <= PATTERN_MAX ? arena_calloc(arena, len, sizeof *parts) : NULL;
    if (!parts) return "The pattern is too long.";

    int64_t this_year = calendar_date_of(clock_wall_ms() / CALENDAR_DAY_MS).year;
    *out = (struct date_format){parts, .can_parse = true, .earliest_year = this_year - 80};

    bool is_quoted = false;
    for (const char *at = pattern; *at; at++) {
        if (*at == '\'' && at[1] != '\'') {
            is_quoted = !is_quoted;
            continue;
        }
        if (is_quoted || !is_letter(*at)) {
            at += *at == '\'';
            parts[out->parts_n++].literal = *at;
            continue;
        }

        if (!strchr(letters, *at)) return wrong_letter;
        if (strchr("YwWF", *at)) out->can_parse = false;

        struct date_part *part = &parts[out->parts_n++];
        *part = (struct date_part){*at, .count = 1};
        part->is_fraction =
            *at == 'S' && part > parts && (part[-1].literal == '.' || part[-1].literal == ',');
        for (; at[1] == *at; at++) part->count++;
        if (part->letter == 'X' && part->count > 3) return "The pattern has more than three X in a row.";
    }
    return is_quoted ? open_quote : NULL;
}

const char *date_format_compile(const char *pattern, struct arena *arena, struct date_format *out) {
    return compile_parts(
        pattern, "GyYMLwWDdFEuaHkKhmsSzZX",
        "The pattern has a letter that Java's SimpleDateFormat lacks. Put text into quotes, as in 'T'.",
        arena, out);
}

const char *date_format_compile_joda(const char *pattern, struct arena *arena, struct date_format *out) {
    const char *why = compile_parts(
        pattern, "GyYxMwDdEeaHkKhmsS",
        "The pattern has a letter other than GyYxMwDdEeaHkKhmsS. Put text into quotes, as in 'year'=YYYY.",
        arena, out);
    if (why && why != open_quote) return why; /* in Joda-Time, the end closes a quote */

    out->can_parse = false;
    struct date_part *parts = (struct date_part *)out->parts;
    for (int i = 0; i < out->parts_n; i++) {
        if (parts[i].letter == 'Y') parts[i].letter = 'y';
        if (parts[i].letter == 'e') parts[i].letter = 'u';
        if (parts[i].letter == 'w') parts[i].letter = ISO_WEEK;
        if (parts[i].letter == 'S') parts[i].is_fraction = true;
    }
    return NULL;
}

/* ---- printing ---- */

struct moment {
    int64_t days;
    struct date date;
    int weekday; /* from Sunday, which begins a week */
    int ms;      /* milliseconds since midnight */
};

static int64_t new_year(int year) { return calendar_days_of((struct date){year, 1, 1}); }

/* A week belongs to the year of its last day. */
static int64_t saturday_of(const struct moment *moment) { return moment->days + 6 - moment->weekday; }

static int64_t year_of_era(int64_t year) { return year > 0 ? year : 1 - year; }

static int64_t number_for(char letter, const struct moment *moment) {
    int hour = moment->ms / HOUR_MS;
    int64_t saturday = saturday_of(moment);

    switch (letter) {
    case 'y': return year_of_era(moment->date.year);
    case 'Y': return year_of_era(calendar_date_of(saturday).year);
    case 'w': return (saturday - new_year(calendar_date_of(saturday).year)) / 7 + 1;
    case 'x': return calendar_week_of(moment->days).year;
    case ISO_WEEK: return calendar_week_of(moment->days).week;
    case 'W': return (moment->date.day + 5 - moment->weekday) / 7 + 1;
    case 'D': return moment->days - new_year(moment->date.year) + 1;
    case 'd': return moment->date.day;
    case 'F': return (moment->date.day + 6) / 7;
    case 'u': return moment->weekday ? moment->weekday : 7;
    case 'H': return hour;
    case 'k': return hour ? hour : 24;
    case 'K': return hour % 12;
    case 'h': return hour % 12 ? hour % 12 : 12;
    case 'm': return moment->ms / MINUTE_MS % 60;
    case 's': return moment->ms / 1000 % 60;
    case 'S': return moment->ms % 1000;
    default: return moment->date.month;
    }
}

static bool is_number(const struct date_part *part) {
    if (part->letter == 'M' || part->letter == 'L') return part->count < SHORT_NAME;
    return part->letter && !strchr("GEazZX", part->letter);
}

bool date_format_has_words(const struct date_format *format) {
    for (int i = 0; i < format->parts_n; i++)
        if (format->parts[i].letter && !is_number(&format->parts[i])) return true;
    return false;
}

/* No digit of the ms is dropped. Finer digits follow as far as the pattern asks for them. */
static void print_fraction(const struct date_part *part, int ms, int32_t extra_nanos, struct strbuf *out) {
    int digits = 3;
    for (; digits > part->count && ms % 10 == 0; digits--) ms /= 10;
    strbuf_addf(out, "%0*d", digits, ms);

    for (; digits < part->count; digits++) {
        strbuf_add_int(out, extra_nanos / 100000);
        extra_nanos = extra_nanos % 100000 * 10;
    }
}

static void print_number(const struct date_part *part, int64_t number, struct strbuf *out) {
    if (part->count == 2 && strchr("yYx", part->letter)) number %= 100;
    strbuf_addf(out, "%0*" PRId64, part->count, number);
}

static void print_name(const struct date_part *part, const struct moment *moment, struct strbuf *out) {
    bool is_long = part->count > SHORT_NAME;
    const char *name = part->letter == 'E' ? calendar_weekday_names[moment->weekday]
                                           : calendar_month_names[moment->date.month - 1];

    switch (part->letter) {
    case 'G': strbuf_adds(out, eras[moment->date.year > 0]); break;
    case 'a': strbuf_adds(out, halves[moment->ms >= 12 * HOUR_MS]); break;
    case 'z': strbuf_adds(out, is_long ? "Coordinated Universal Time" : "UTC"); break;
    case 'Z': strbuf_adds(out, "+0000"); break;
    case 'X': strbuf_adds(out, "Z"); break;
    default: strbuf_add(out, name, is_long ? strlen(name) : SHORT_NAME);
    }
}

void date_format_print(const struct date_format *format, int64_t ms, struct strbuf *out) {
    date_format_print_exact(format, ms, 0, out);
}

void date_format_print_exact(const struct date_format *format, int64_t ms, int32_t extra_nanos,
                             struct strbuf *out) {
    int64_t days = floor_div(ms, CALENDAR_DAY_MS);
    const struct moment moment = {days, calendar_date_of(days), calendar_weekday(days),
                                  (int)floor_mod(ms, CALENDAR_DAY_MS)};

    for (int i = 0; i < format->parts_n; i++) {
        const struct date_part *part = &format->parts[i];

        if (!part->letter)
            strbuf_add(out, &part->literal, 1);
        else if (part->is_fraction)
            print_fraction(part, moment.ms % 1000, extra_nanos, out);
        else if (is_number(part))
            print_number(part, number_for(part->letter, &moment), out);
        else
            print_name(part, &moment, out);
    }
}

/* ---- parsing; each function returns whether the text fits ---- */

struct date_parser {
    const char *at, *end;
    struct date date;
    int day_of_year; /* 0: not given */
    int era, half;   /* indexes of their names */
    int hour, minute, second, ms;
    bool has_full_hour; /* by H or k, so that AM and PM say nothing more */
    int offset_ms;
};

static bool take_word(struct date_parser *parser, const char *word, size_t len) {
    if ((size_t)(parser->end - parser->at) < len || strncasecmp(parser->at, word, len) != 0) return false;

    parser->at += len;
    return true;
}

static bool take_name(struct date_parser *parser, const char *const *names, int n, int *index) {
    for (*index = 0; *index < n; ++*index) {
        size_t len = strlen(names[*index]);
        if (take_word(parser, names[*index], len)) return true;
        if (len > SHORT_NAME && take_word(parser, names[*index], SHORT_NAME)) return true;
    }
    return false;
}

/* Returns how many digits it has taken. most is at most 9. */
static int take_digits(struct date_parser *parser, int most, int *number) {
    int n = 0;

    for (*number = 0; n < most && parser->at < parser->end && *parser->at >= '0' && *parser->at <= '9'; n++)
        *number = *number * 10 + *parser->at++ - '0';
    return n;
}

/* Z, UTC, GMT, +01, +0100, +01:00 or GMT+1:00 */
static bool take_zone(struct date_parser *parser) {
    if (take_word(parser, "Z", 1)) return true;

    bool is_named = take_word(parser, "UTC", 3) || take_word(parser, "GMT", 3);
    bool is_west = take_word(parser, "-", 1);
    if (!is_west && !take_word(parser, "+", 1)) return is_named;

    int hours, minutes;
    if (!take_digits(parser, 2, &hours)) return false;
    bool has_colon = take_word(parser, ":", 1);
    int digits = take_digits(parser, 2, &minutes);

    parser->offset_ms = (is_west ? -1 : 1) * (hours * HOUR_MS + minutes * MINUTE_MS);
    return hours < 24 && minutes < 60 && (digits == 2 || (!digits && !has_colon));
}

static bool parse_name(struct date_parser *parser, char letter) {
    int index;

    switch (letter) {
    case 'G': return take_name(parser, eras, 2, &parser->era);
    case 'a': return take_name(parser, halves, 2, &parser->half);
    case 'E': return take_name(parser, calendar_weekday_names, 7, &index);
    case 'M':
    case 'L':
        if (!take_name(parser, calendar_month_names, 12, &index)) return false;
        parser->date.month = index + 1;
        return true;
    default: return take_zone(parser);
    }
}

static bool store_number(struct date_parser *parser, char letter, int number) {
    parser->has_full_hour |= letter == 'H' || letter == 'k';

    switch (letter) {
    case 'y': parser->date.year = number; return number < 100000000;
    case 'D': parser->day_of_year = number; return number >= 1;
    case 'd': parser->date.day = number; return true;
    case 'u': return number >= 1 && number <= 7;
    case 'H': parser->hour = number; return number <= 24;
    case 'k': parser->hour = number % 24; return number <= 24;
    case 'K': parser->hour = number; return number < 12;
    /* People write hh for HH, and Java takes that for all hours but 12. */
    case 'h': parser->hour = number == 12 ? 0 : number; return number < 24;
    case 'm': parser->minute = number; return number < 60;
    case 's': parser->second = number; return number <= 60;
    case 'S': parser->ms = number; return number < 1000;
    default: parser->date.month = number; return number >= 1 && number <= 12;
    }
}

static bool parse_number(struct date_parser *parser, const struct date_format *format, int i) {
    enum { DIGITS_MAX = 9 };
    const struct date_part *part = &format->parts[i];

    /* The number of letters counts only if another number follows at once. */
    bool is_joined = i + 1 < format->parts_n && is_number(part + 1) && part->count < DIGITS_MAX;
    int number, digits = take_digits(parser, is_joined ? part->count : DIGITS_MAX, &number);
    if (!digits) return false;

    if (part->is_fraction) {
        for (; digits < 3; digits++) number *= 10;
        for (; digits > 3; digits--) number /= 10;
    } else if (part->letter == 'y' && part->count <= 2 && digits == 2) {
        number = (int)(format->earliest_year + floor_mod(number - format->earliest_year, 100));
    }
    return store_number(parser, part->letter, number);
}

static bool find_days(struct date_parser *parser, int64_t *days) {
    struct date *date = &parser->date;
    if (!parser->era) date->year = 1 - date->year;

    *days = parser->day_of_year ? new_year(date->year) + parser->day_of_year - 1 : calendar_days_of(*date);
    struct date found = calendar_date_of(*days);
    return found.year == date->year && (parser->day_of_year || found.month == date->month);
}

bool date_format_parse(const struct date_format *format, struct kstr text, int64_t *ms) {
    if (!format->can_parse || text.len <= 0) return false;

    struct date_parser parser = {text.s, text.s + text.len, {1970, 1, 1}, .era = 1};
    for (int i = 0; i < format->parts_n; i++) {
        const struct date_part *part = &format->parts[i];

        if (!part->letter) {
            if (parser.at == parser.end || *parser.at++ != part->literal) return false;
            continue;
        }
        while (take_word(&parser, " ", 1) || take_word(&parser, "\t", 1)) continue;
        if (!(is_number(part) ? parse_number(&parser, format, i) : parse_name(&parser, part->letter)))
            return false;
    }

    int64_t days;
    if (!find_days(&parser, &days)) return false;
    if (parser.half && !parser.has_full_hour && parser.hour < 12) parser.hour += 12;

    int within_day = parser.hour * HOUR_MS + parser.minute * MINUTE_MS + parser.second * 1000 + parser.ms;
    *ms = days * CALENDAR_DAY_MS + within_day - parser.offset_ms;
    return true;
}
