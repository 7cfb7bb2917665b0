/* to_char of timestamps and intervals. */
#include <ctype.h>
#include <stdlib.h>

#include "services/sql/functions/time/template.h"

enum { ITEM_MAX = 32 }; /* bytes that an item can give */

/* For an interval, the date holds its years, months and days. */
struct fields {
    bool is_interval;
    int64_t days;
    struct date date;
    struct sql_clock clock;
    struct sql_offset offset;
};

/* These write at `at`, and return where they have ended. */

/* The width counts the sign. */
static char *print_number(char *at, int64_t number, int width) {
    int digits = 1;
    for (int64_t rest = number / 10; rest; rest /= 10) digits++;
    if (number < 0) *at++ = '-';
    for (int i = digits + (number < 0); i < width; i++) *at++ = '0';

    for (int i = digits - 1; i >= 0; i--, number /= 10) at[i] = (char)('0' + llabs(number % 10));
    return at + digits;
}

/* Cuts or pads the name to the item's width. */
static char *print_name(char *at, const char *name, const struct sql_template_item *item) {
    int n = 0;

    for (; (n < item->width || !item->width) && name[n]; n++) {
        int letter = (unsigned char)name[n];
        if (item->letter_case == SQL_CASE_UPPER) letter = toupper(letter);
        if (item->letter_case == SQL_CASE_LOWER) letter = tolower(letter);
        at[n] = (char)letter;
    }
    while (n < item->width && !item->is_unpadded && !item->is_translated) at[n++] = ' ';
    return at + n;
}

/* ---- numbers ---- */

static int64_t shown_year(const struct fields *f, int year) {
    return f->is_interval || year > 0 ? year : 1 - year;
}

static int64_t day_of_year(const struct fields *f) {
    if (!f->is_interval) return calendar_day_of_year(f->date);
    return ((int64_t)f->date.year * 12 + f->date.month) * SQL_MONTH_DAYS + f->date.day;
}

static int64_t century(const struct fields *f) {
    if (f->is_interval) return f->date.year / 100;
    return f->date.year > 0 ? (f->date.year + 99) / 100 : f->date.year / 100 - 1;
}

static int64_t number_of(const struct fields *f, const struct sql_template_item *item) {
    static const int powers[7] = {1, 10, 100, 1000, 10000, 100000, 1000000};

    switch (item->pattern) {
    case SQL_PATTERN_HOUR24: return f->clock.hour;
    case SQL_PATTERN_HOUR12: return f->clock.hour % 12 ? f->clock.hour % 12 : 12;
    case SQL_PATTERN_MINUTE: return f->clock.minute;
    case SQL_PATTERN_SECOND: return f->clock.second;
    case SQL_PATTERN_SECOND_OF_DAY: return (f->clock.hour * 60 + f->clock.minute) * 60 + f->clock.second;
    case SQL_PATTERN_FRACTION:
    case SQL_PATTERN_PRECISION: return f->clock.us / powers[6 - item->width];
    case SQL_PATTERN_CENTURY: return century(f);
    case SQL_PATTERN_QUARTER: return (f->date.month - 1) / 3 + 1;
    case SQL_PATTERN_MONTH: return f->date.month;
    case SQL_PATTERN_DAY: return f->date.day;
    case SQL_PATTERN_DAY_OF_YEAR: return day_of_year(f);
    case SQL_PATTERN_WEEK_OF_MONTH: return ((int64_t)f->date.day - 1) / 7 + 1;
    case SQL_PATTERN_WEEK: return (day_of_year(f) - 1) / 7 + 1;
    case SQL_PATTERN_JULIAN: return f->days + SQL_JULIAN_1970;
    case SQL_PATTERN_ISO_WEEK: return calendar_week_of(f->days).week;
    case SQL_PATTERN_ISO_DAY_OF_YEAR:
        return f->days - calendar_days_of_week((struct iso_week){calendar_week_of(f->days).year, 1}) + 1;
    case SQL_PATTERN_ISO_WEEKDAY: return f->days - calendar_monday_of(f->days) + 1;
    case SQL_PATTERN_WEEKDAY: return calendar_weekday(f->days) + 1;
    default: break;
    }

    int64_t year =
        shown_year(f, item->pattern == SQL_PATTERN_ISO_YEAR ? calendar_week_of(f->days).year : f->date.year);
    return item->width < 4 ? year % powers[item->width] : year;
}

/* Some patterns grow by a place for a minus sign, and some take it from their digits. */
static int width_of(const struct fields *f, const struct sql_template_item *item, int64_t number) {
    if (item->pattern == SQL_PATTERN_FRACTION || item->pattern == SQL_PATTERN_PRECISION) return item->width;
    if (item->is_unpadded || item->width == 1) return 0;

    switch (item->pattern) {
    case SQL_PATTERN_SECOND_OF_DAY: return 0;
    case SQL_PATTERN_DAY:
    case SQL_PATTERN_DAY_OF_YEAR:
    case SQL_PATTERN_WEEK: return item->width;
    case SQL_PATTERN_HOUR12: return item->width + (f->clock.hour < 0);
    case SQL_PATTERN_YEAR: return item->width + (shown_year(f, f->date.year) < 0);
    default: return item->width + (number < 0);
    }
}

static char *print_numeric_item(char *at, const struct fields *f, const struct sql_template_item *item) {
    const char *begin = at;
    int64_t number = number_of(f, item);

    if (item->pattern == SQL_PATTERN_QUARTER && !f->date.month) return at;
    if (item->pattern == SQL_PATTERN_YEAR_WITH_COMMA) {
        at = print_number(at, number / 1000, 0);
        *at++ = ',';
        at = print_number(at, number % 1000, 3);
    } else {
        at = print_number(at, number, width_of(f, item, number));
    }
    if (!item->is_ordinal) return at;

    memcpy(at, sql_ordinal_suffix((struct kstr){begin, (int32_t)(at - begin)}, item->is_ordinal_upper), 2);
    return at + 2;
}

/* ---- words ---- */

/* The months of a negative interval count back from December, and whole years are December or January. */
static char *print_roman_month(char *at, const struct fields *f, const struct sql_template_item *item) {
    int month = f->date.month < 0 ? 13 + f->date.month : f->date.month;
    if (!month && !f->date.year) return at;
    if (!month) month = f->date.year > 0 ? 12 : 1;

    char numeral[SQL_ROMAN_SIZE];
    struct sql_template_item untranslated = *item;
    untranslated.is_translated = false;
    sql_roman_numeral(month, true, numeral);
    return print_name(at, numeral, &untranslated);
}

static char *print_offset(char *at, int32_t seconds, const struct sql_template_item *item) {
    int size = abs(seconds);
    if (item->pattern == SQL_PATTERN_OFFSET_MINUTE) return print_number(at, size / 60 % 60, 2);

    bool is_full = item->pattern == SQL_PATTERN_OFFSET;
    *at++ = seconds < 0 ? '-' : '+';
    at = print_number(at, size / 3600, is_full && item->is_unpadded ? 0 : 2);
    if (!is_full || size % 3600 == 0) return at;

    *at++ = ':';
    return print_number(at, size / 60 % 60, 2);
}

static char *print_item(char *at, const struct fields *f, const struct sql_template_item *item) {
    static const char *const meridiems[2][2] = {{"AM", "PM"}, {"A.M.", "P.M."}};
    static const char *const eras[2][2] = {{"AD", "BC"}, {"A.D.", "B.C."}};

    switch (item->pattern) {
    case SQL_PATTERN_LITERAL:
    case SQL_PATTERN_SEPARATOR: memcpy(at, item->text.s, (size_t)item->text.len); return at + item->text.len;
    case SQL_PATTERN_FX: return at;
    case SQL_PATTERN_MERIDIEM:
        return print_name(at, meridiems[item->width == 4][f->clock.hour % 24 >= 12], item);
    case SQL_PATTERN_ERA: return print_name(at, eras[item->width == 4][f->date.year <= 0], item);
    case SQL_PATTERN_WEEKDAY_NAME:
        return print_name(at, calendar_weekday_names[calendar_weekday(f->days)], item);
    case SQL_PATTERN_MONTH_NAME: return print_name(at, calendar_month_names[f->date.month - 1], item);
    case SQL_PATTERN_ROMAN_MONTH: return print_roman_month(at, f, item);
    case SQL_PATTERN_ZONE_NAME: return print_name(at, f->offset.abbreviation, item);
    case SQL_PATTERN_OFFSET:
    case SQL_PATTERN_OFFSET_HOUR:
    case SQL_PATTERN_OFFSET_MINUTE: return print_offset(at, f->offset.seconds, item);
    default: return print_numeric_item(at, f, item);
    }
}

/* ---- the functions ---- */

static int fail_for_interval(struct sql_call *call, const struct sql_template_item *item) {
    /* For some of these, PostgreSQL takes the interval's fields for a date. */
    sql_fail(call->error, item->pattern < SQL_PATTERN_ISO_WEEKDAY ? "0A000" : "22007",
             "invalid format specification for an interval value");
    return sql_add_hint(call->error, "Intervals are not tied to specific calendar dates.");
}

static int print_fields(struct sql_call *call, const struct fields *f, struct kstr text,
                        struct sql_value *result) {
    if (text.len == 0) {
        *result = SQL_NULL;
        return 0;
    }
    const struct sql_template *template = sql_template_of_call(call, text);
    if (!template) return OE_INVALID;

    char *begin = arena_alloc(call->arena, (size_t) template->n * ITEM_MAX + (size_t)text.len), *at = begin;
    if (!begin) return sql_fail_memory(call->error);

    for (const struct sql_template_item *item = template->items; item->pattern != SQL_PATTERN_END; item++) {
        if (f->is_interval && item->pattern >= SQL_PATTERN_JULIAN) return fail_for_interval(call, item);
        at = print_item(at, f, item);
    }
    result->text = (struct kstr){begin, (int32_t)(at - begin)};
    return 0;
}

static int timestamp_to_char(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    int64_t us = arguments[0].integer;
    if (!sql_timestamp_is_finite(us)) {
        *result = SQL_NULL;
        return 0;
    }

    struct fields f = {0};
    if (call->function->arguments[0] == SQL_TIMESTAMPTZ) f.offset = *sql_zone_offset(call->context->zone, us);
    us += f.offset.seconds * SQL_SECOND_US;
    f.days = floor_div(us, SQL_DAY_US);
    f.date = calendar_date_of(f.days);
    f.clock = sql_clock_of(floor_mod(us, SQL_DAY_US));
    return print_fields(call, &f, arguments[1].text, result);
}

static int interval_to_char(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    struct sql_interval interval = arguments[0].interval;
    struct fields f = {
        .is_interval = true,
        .date = {interval.months / 12, interval.months % 12, interval.days},
        .clock = sql_clock_of(interval.us),
    };
    return print_fields(call, &f, arguments[1].text, result);
}

static const struct sql_function rows[] = {
    {"to_char", {SQL_TIMESTAMP, SQL_TEXT}, SQL_TEXT, timestamp_to_char},
    {"to_char", {SQL_TIMESTAMPTZ, SQL_TEXT}, SQL_TEXT, timestamp_to_char},
    {"to_char", {SQL_INTERVAL, SQL_TEXT}, SQL_TEXT, interval_to_char},
};

const struct sql_function_list sql_time_to_char_functions = SQL_FUNCTION_LIST(rows);
