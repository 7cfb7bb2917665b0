/* to_timestamp and to_date with a template. The text is first read into a value for each pattern, and these
 * are then put together.
 *
 * Without FX, the template is matched loosely: spaces around a field are skipped, and a separator of the
 * template matches any separator, or nothing. What is left of the text or of the template is ignored. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "services/sql/functions/time/template.h"

enum week_kind { NO_WEEKS, GREGORIAN, ISO };

struct reading {
    struct sql_call *call;
    struct kstr text;
    const char *at; /* in a copy with a NUL */
    bool is_exact;  /* FX */
    int skipped;    /* characters beyond those of the template, since the last field */

    /* By pattern; names and ISO's patterns are kept under the plain ones. 0 also means that it is not
     * given. */
    int values[SQL_PATTERN_OFFSET_MINUTE + 1];
    enum week_kind week_kind;
    int year_width, precision, offset_sign;
    bool has_12_hours;
};

static int fail_range(struct reading *r) {
    return sql_fail_input(r->call->error, SQL_INPUT_FIELD, SQL_DATE, r->text);
}

static int fail_value(struct reading *r, const struct sql_template_item *item) {
    return sql_fail(r->call->error, "22007", "invalid value \"%.*s\" for \"%.*s\"", item->width, r->at,
                    item->text.len, item->text.s);
}

static int store(struct reading *r, const struct sql_template_item *item, enum sql_pattern pattern,
                 int value) {
    if (r->values[pattern] && r->values[pattern] != value)
        return sql_fail(r->call->error, "22007", "conflicting values for \"%.*s\" field in formatting string",
                        item->text.len, item->text.s);
    r->values[pattern] = value;
    return 0;
}

static void skip_character(struct reading *r) {
    if (*r->at) r->at++;
    while ((*r->at & 0xc0) == 0x80) r->at++;
}

static void skip_spaces(struct reading *r) {
    for (; isspace((unsigned char)*r->at); r->at++) r->skipped++;
}

/* ---- numbers ---- */

static bool is_numeric(const struct sql_template_item *item) {
    switch (item->pattern) {
    case SQL_PATTERN_LITERAL: return isdigit((unsigned char)item->text.s[0]);
    case SQL_PATTERN_MERIDIEM:
    case SQL_PATTERN_ROMAN_MONTH: return false;
    case SQL_PATTERN_OFFSET_MINUTE: return true;
    default: return item->pattern >= SQL_PATTERN_HOUR24 && item->pattern <= SQL_PATTERN_WEEKDAY;
    }
}

/* A number has the pattern's width only where another one follows at once. *length: the bytes that it
 * took. */
static int read_number(struct reading *r, const struct sql_template_item *item, int *number, int *length) {
    const char *begin = r->at;
    char *end;
    long value;

    while (isspace((unsigned char)*r->at)) r->at++;
    if (item->is_unpadded || item->is_ordinal || !is_numeric(item + 1)) {
        value = strtol(r->at, &end, 10);
        if (end == r->at) return fail_value(r, item);
        r->at = end;
    } else {
        char digits[8] = "";
        memcpy(digits, r->at, strnlen(r->at, (size_t)item->width));
        value = strtol(digits, &end, 10);
        if (end != digits + item->width) return fail_value(r, item);
        r->at += item->width;
    }

    if (value != (int)value)
        return sql_fail(r->call->error, "22008", "value for \"%.*s\" in source string is out of range",
                        item->text.len, item->text.s);
    *number = (int)value;
    *length = (int)(r->at - begin);
    return 0;
}

/* The year with these last digits that is nearest to 2020. */
static int complete_year(int year) {
    if (year < 70) return year + 2000;
    if (year < 100) return year + 1900;
    if (year < 520) return year + 2000;
    return year < 1000 ? year + 1000 : year;
}

/* "12.3" is 300 ms with SS.MS. MS and US add up, so they have different places. */
static int store_fraction(struct reading *r, const struct sql_template_item *item, int number, int length) {
    bool is_ms = item->pattern == SQL_PATTERN_FRACTION && item->width == 3;
    int64_t us = is_ms ? number * INT64_C(1000) : number;

    for (int i = length; i < (is_ms ? 3 : 6); i++) us *= 10;
    if (us != (int)us) return fail_range(r);
    if (item->pattern == SQL_PATTERN_PRECISION) r->precision = item->width;
    return store(r, item, is_ms ? SQL_PATTERN_FRACTION : SQL_PATTERN_PRECISION, (int)us);
}

static int read_numeric_item(struct reading *r, const struct sql_template_item *item) {
    int number = 0, length = 0;
    if (read_number(r, item, &number, &length)) return OE_INVALID;

    switch (item->pattern) {
    case SQL_PATTERN_QUARTER: return 0;
    case SQL_PATTERN_HOUR12: r->has_12_hours = true; return store(r, item, SQL_PATTERN_HOUR24, number);
    case SQL_PATTERN_FRACTION:
    case SQL_PATTERN_PRECISION: return store_fraction(r, item, number, length);
    case SQL_PATTERN_YEAR:
    case SQL_PATTERN_ISO_YEAR:
        r->year_width = item->width;
        return store(r, item, SQL_PATTERN_YEAR,
                     item->width < 4 && length < 4 ? complete_year(number) : number);
    case SQL_PATTERN_ISO_WEEK: return store(r, item, SQL_PATTERN_WEEK, number);
    case SQL_PATTERN_ISO_DAY_OF_YEAR: return store(r, item, SQL_PATTERN_DAY_OF_YEAR, number);
    case SQL_PATTERN_ISO_WEEKDAY: return store(r, item, SQL_PATTERN_WEEKDAY, number >= 7 ? 1 : number + 1);
    default: return store(r, item, item->pattern, number);
    }
}

static int read_year_with_comma(struct reading *r, const struct sql_template_item *item) {
    char *comma;
    long thousands = strtol(r->at, &comma, 10);
    if (comma == r->at || *comma != ',' || !isdigit((unsigned char)comma[1])) return fail_value(r, item);
    if (thousands < -1000000 || thousands > 1000000) return fail_range(r);

    int rest = 0;
    for (r->at = comma + 1; r->at <= comma + 3 && isdigit((unsigned char)*r->at); r->at++)
        rest = rest * 10 + (*r->at - '0');
    r->year_width = 4;
    return store(r, item, SQL_PATTERN_YEAR, (int)thousands * 1000 + rest);
}

static int read_offset_hour(struct reading *r, const struct sql_template_item *item) {
    /* A separator of the template may have taken the minus sign. */
    if (*r->at == '+' || *r->at == '-' || *r->at == ' ')
        r->offset_sign = *r->at++ == '-' ? -1 : 1;
    else
        r->offset_sign = r->skipped > 0 && r->at[-1] == '-' ? -1 : 1;
    return read_numeric_item(r, item);
}

/* ---- words ---- */

/* Stores `first` for the first name, and so on. Names are cut to the pattern's width. */
static int read_name(struct reading *r, const struct sql_template_item *item, const char *const *names, int n,
                     enum sql_pattern pattern, int first) {
    for (int i = 0; i < n; i++) {
        size_t length = strnlen(names[i], (size_t)item->width);
        if (strncasecmp(r->at, names[i], length)) continue;

        r->at += length;
        return store(r, item, pattern, first + i);
    }
    return fail_value(r, item);
}

static int read_roman_month(struct reading *r, const struct sql_template_item *item) {
    /* A numeral that begins with another is the greater of the two. */
    for (int month = 12; month >= 1; month--) {
        char numeral[SQL_ROMAN_SIZE];
        sql_roman_numeral(month, true, numeral);
        if (strncasecmp(r->at, numeral, strlen(numeral))) continue;

        r->at += strlen(numeral);
        return store(r, item, SQL_PATTERN_MONTH, month);
    }
    return fail_value(r, item);
}

/* ---- items ---- */

static enum week_kind week_kind_of(enum sql_pattern pattern) {
    if (pattern >= SQL_PATTERN_ISO_YEAR && pattern <= SQL_PATTERN_ISO_WEEKDAY) return ISO;
    if (pattern >= SQL_PATTERN_MONTH && pattern <= SQL_PATTERN_WEEK) return GREGORIAN;

    bool is_gregorian = pattern == SQL_PATTERN_YEAR || pattern == SQL_PATTERN_YEAR_WITH_COMMA ||
                        pattern == SQL_PATTERN_ROMAN_MONTH || pattern == SQL_PATTERN_MONTH_NAME ||
                        pattern == SQL_PATTERN_WEEKDAY;
    return is_gregorian ? GREGORIAN : NO_WEEKS;
}

static int read_field(struct reading *r, const struct sql_template_item *item) {
    static const char *const meridiems[2][2] = {{"AM", "PM"}, {"A.M.", "P.M."}};
    static const char *const eras[2][2] = {{"AD", "BC"}, {"A.D.", "B.C."}};

    enum week_kind kind = week_kind_of(item->pattern);
    if (kind && r->week_kind && kind != r->week_kind) {
        sql_fail(r->call->error, "22007", "invalid combination of date conventions");
        return sql_add_hint(r->call->error,
                            "Do not mix Gregorian and ISO week date conventions in a formatting template.");
    }
    if (kind) r->week_kind = kind;

    switch (item->pattern) {
    case SQL_PATTERN_FX: r->is_exact = true; return 0;
    case SQL_PATTERN_MERIDIEM:
        r->has_12_hours = true;
        return read_name(r, item, meridiems[item->width == 4], 2, item->pattern, 0);
    case SQL_PATTERN_ERA: return read_name(r, item, eras[item->width == 4], 2, item->pattern, 0);
    case SQL_PATTERN_MONTH_NAME: return read_name(r, item, calendar_month_names, 12, SQL_PATTERN_MONTH, 1);
    case SQL_PATTERN_WEEKDAY_NAME:
        return read_name(r, item, calendar_weekday_names, 7, SQL_PATTERN_WEEKDAY, 1);
    case SQL_PATTERN_ROMAN_MONTH: return read_roman_month(r, item);
    case SQL_PATTERN_YEAR_WITH_COMMA: return read_year_with_comma(r, item);
    case SQL_PATTERN_OFFSET_HOUR: return read_offset_hour(r, item);
    case SQL_PATTERN_OFFSET_MINUTE:
        if (!r->offset_sign) r->offset_sign = 1;
        return read_numeric_item(r, item);
    case SQL_PATTERN_ZONE_NAME:
    case SQL_PATTERN_OFFSET:
        return sql_fail(r->call->error, "0A000", "formatting field \"%.*s\" is only supported in to_char",
                        item->text.len, item->text.s);
    default: return read_numeric_item(r, item);
    }
}

static void skip_for_literal(struct reading *r, const struct sql_template_item *item) {
    int next = (unsigned char)*r->at;

    if (r->is_exact || (item->pattern == SQL_PATTERN_LITERAL && r->skipped <= 0))
        skip_character(r);
    else if (item->pattern == SQL_PATTERN_SEPARATOR && (isspace(next) || ispunct(next)))
        r->at++;
    else
        r->skipped--;
}

static int read_items(struct reading *r, const struct sql_template *template) {
    for (const struct sql_template_item *item = template->items; item->pattern && *r->at; item++) {
        bool is_field = item->pattern >= SQL_PATTERN_FX;
        if (!r->is_exact && item->pattern != SQL_PATTERN_FX && (is_field || item == template->items))
            skip_spaces(r);

        if (!is_field) {
            skip_for_literal(r, item);
            continue;
        }
        if (read_field(r, item)) return OE_INVALID;

        for (int i = 0; i < 2 && item->is_ordinal && is_numeric(item); i++) skip_character(r);
        r->skipped = 0;
        if (!r->is_exact) skip_spaces(r);
    }
    return 0;
}

/* ---- the whole ---- */

/* Astronomical. Without any, it is 1 BC. */
static int64_t year_of(const struct reading *r) {
    int sign = r->values[SQL_PATTERN_ERA] ? -1 : 1;
    int64_t year = r->values[SQL_PATTERN_YEAR], century = (int64_t)r->values[SQL_PATTERN_CENTURY] * sign;

    if (!century || (year && r->year_width > 2)) return year * sign + (year * sign < 0);
    if (!year) return century > 0 ? century * 100 - 99 : century * 100 + 1;

    int64_t of_century = year % 100 ? year % 100 : 100;
    return century > 0 ? (century - 1) * 100 + of_century : (century + 1) * 100 - of_century + 1;
}

/* A day of the year gives the month and the day where they are still 1. */
static int apply_day_of_year(struct reading *r, int64_t day_of_year, struct date *date) {
    if (!day_of_year || (date->month > 1 && date->day > 1)) return 0;
    if (!date->year && !r->values[SQL_PATTERN_ERA])
        return sql_fail(r->call->error, "22007", "cannot calculate day of year without year information");

    if (r->week_kind == ISO) {
        *date = calendar_date_of(calendar_days_of_week((struct iso_week){date->year, 1}) + day_of_year - 1);
        return 0;
    }

    struct date found = calendar_date_of(calendar_days_of((struct date){date->year, 1, 0}) + day_of_year);
    if (found.year != date->year) return fail_range(r);
    if (date->month <= 1) date->month = found.month;
    if (date->day <= 1) date->day = found.day;
    return 0;
}

static int settle_date(struct reading *r, int64_t *days) {
    enum {
        YEAR_MAX = 6000000,
        WEEK_MAX = 100000000
    }; /* what is greater is out of range, and could overflow */
    const int *values = r->values;
    int64_t year = year_of(r), day_of_year = values[SQL_PATTERN_DAY_OF_YEAR];
    int week = values[SQL_PATTERN_WEEK], week_of_month = values[SQL_PATTERN_WEEK_OF_MONTH];
    if (llabs(year) > YEAR_MAX || llabs(week) > WEEK_MAX || llabs(week_of_month) > WEEK_MAX)
        return fail_range(r);

    struct date date = {(int)year, 1, 1};
    if (values[SQL_PATTERN_JULIAN])
        date = calendar_date_of((int64_t)values[SQL_PATTERN_JULIAN] - SQL_JULIAN_1970);
    if (week && r->week_kind == ISO) {
        int64_t weekday = values[SQL_PATTERN_WEEKDAY] ? values[SQL_PATTERN_WEEKDAY] : 2; /* 1 is Sunday */
        date = calendar_date_of(calendar_days_of_week((struct iso_week){date.year, week}) +
                                (weekday > 1 ? weekday - 2 : 6));
    } else if (week) {
        day_of_year = (week - 1) * 7 + 1;
    }

    if (values[SQL_PATTERN_DAY]) date.day = values[SQL_PATTERN_DAY];
    if (week_of_month) date.day = (week_of_month - 1) * 7 + 1;
    if (values[SQL_PATTERN_MONTH]) date.month = values[SQL_PATTERN_MONTH];
    if (apply_day_of_year(r, day_of_year, &date)) return OE_INVALID;

    if (date.month < 1 || date.month > 12 || date.day < 1 ||
        date.day > calendar_month_length(date.year, date.month))
        return fail_range(r);
    *days = calendar_days_of(date);
    return 0;
}

static int settle_time(struct reading *r, int64_t *us) {
    const int *values = r->values;
    struct sql_clock clock = sql_clock_of(values[SQL_PATTERN_SECOND_OF_DAY] * SQL_SECOND_US);

    if (values[SQL_PATTERN_HOUR24]) clock.hour = values[SQL_PATTERN_HOUR24];
    if (values[SQL_PATTERN_MINUTE]) clock.minute = values[SQL_PATTERN_MINUTE];
    if (values[SQL_PATTERN_SECOND]) clock.second = values[SQL_PATTERN_SECOND];
    if (r->has_12_hours && (clock.hour < 1 || clock.hour > 12))
        return sql_fail(r->call->error, "22007", "hour \"%d\" is invalid for the 12-hour clock",
                        (int)clock.hour);
    if (r->has_12_hours) clock.hour = clock.hour % 12 + values[SQL_PATTERN_MERIDIEM] * 12;

    if (__builtin_add_overflow(values[SQL_PATTERN_FRACTION], values[SQL_PATTERN_PRECISION], &clock.us) ||
        clock.hour > 23 || clock.second > 59 || clock.us >= SQL_SECOND_US || !sql_time_of(clock, us))
        return fail_range(r);
    return 0;
}

static int settle_zone(struct reading *r, struct sql_zone_spec *zone) {
    int hour = r->values[SQL_PATTERN_OFFSET_HOUR], minute = r->values[SQL_PATTERN_OFFSET_MINUTE];
    if (!r->offset_sign) return 0;

    if (hour < 0 || hour > 15 || minute < 0 || minute > 59)
        return sql_fail_input(r->call->error, SQL_INPUT_OFFSET, SQL_TIMESTAMPTZ, r->text);
    *zone = (struct sql_zone_spec){.offset = r->offset_sign * (hour * 3600 + minute * 60)};
    return 0;
}

static int from_char(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const struct sql_template *template = sql_template_of_call(call, arguments[1].text);
    if (!template) return OE_INVALID;

    struct kstr text = arguments[0].text.len > 0 ? arguments[0].text : KSTR("");
    struct reading r = {
        .call = call, .text = text, .at = arena_strndup(call->arena, text.s, (size_t)text.len)};
    if (!r.at) return sql_fail_memory(call->error);

    struct sql_zone_spec zone = sql_session_zone(call->context);
    int64_t days = 0, us = 0;
    if (read_items(&r, template) || settle_time(&r, &us) || settle_date(&r, &days) || settle_zone(&r, &zone))
        return OE_INVALID;

    if (call->function->result == SQL_DATE) {
        result->integer = days;
        return sql_date_in_range(days) ? 0 : sql_fail_input(call->error, SQL_INPUT_RANGE, SQL_DATE, text);
    }
    if (!sql_timestamp_of(zone, days, us, &result->integer))
        return sql_fail_time_range(call->error, "timestamp");
    return sql_time_apply_modifier((struct sql_type){SQL_TIMESTAMPTZ, r.precision ? r.precision : -1}, result,
                                   call->error);
}

static const struct sql_function rows[] = {
    {"to_timestamp", {SQL_TEXT, SQL_TEXT}, SQL_TIMESTAMPTZ, from_char},
    {"to_date", {SQL_TEXT, SQL_TEXT}, SQL_DATE, from_char},
};

const struct sql_function_list sql_time_from_char_functions = SQL_FUNCTION_LIST(rows);
