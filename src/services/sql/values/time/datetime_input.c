/* From tokens to a date, a time or a timestamp.
 *
 * Each token gives some fields, and no field may be given twice. What a bare number is depends on the fields
 * that are there already: three digits or more begin year-month-day, and fewer begin month-day-year. */
#include "services/sql/values/time/input.h"

#include <ctype.h>
#include <math.h>

enum field {
    YEAR = 1,
    MONTH = 2,
    DAY = 4,
    DATE = YEAR | MONTH | DAY,
    CLOCK = 8,
    ZONE = 16,
    WEEKDAY = 32,
    MERIDIEM = 64,
    ERA = 128,
    CONSTANT = 256,
};

struct reading {
    const struct sql_context *context;
    bool is_time; /* the type is time: a date may come first, but bare numbers are no part of it */
    unsigned given;
    enum sql_word_kind announced; /* SQL_WORD_T or SQL_WORD_JULIAN, until its number has come */

    struct date date;
    int day_of_year; /* instead of month and day */
    bool has_month_name, has_short_year, is_bc;
    bool is_computed; /* the date is valid, and its year astronomical */
    struct sql_clock clock;
    int meridiem, constant; /* the values of these words */
    struct sql_zone_spec zone;
};

static enum sql_input_fault give(struct reading *r, unsigned fields) {
    if (r->given & fields) return SQL_INPUT_SYNTAX;
    r->given |= fields;
    return SQL_INPUT_OK;
}

static enum sql_input_fault give_days(struct reading *r, int64_t days) {
    r->date = calendar_date_of(days);
    r->is_computed = true;
    return give(r, DATE);
}

static enum sql_input_fault give_offset(struct reading *r, const char *text) {
    enum sql_input_fault fault = sql_parse_offset(text, &r->zone.offset);
    return fault ? fault : give(r, ZONE);
}

/* ---- numbers ---- */

static int two_digits(const char *text) { return (text[0] - '0') * 10 + (text[1] - '0'); }

/* hhmm or hhmmss, perhaps with a fraction. */
static enum sql_input_fault read_packed_clock(struct reading *r, const char *text) {
    size_t digits = strspn(text, "0123456789");
    double fraction = 0;

    if (digits != 4 && digits != 6) return SQL_INPUT_SYNTAX;
    if (text[digits] && !sql_parse_fraction(text + digits, &fraction)) return SQL_INPUT_SYNTAX;
    r->clock = (struct sql_clock){two_digits(text), two_digits(text + 2),
                                  digits == 6 ? two_digits(text + 4) : 0, (int)rint(fraction * 1e6)};
    return give(r, CLOCK);
}

/* yymmdd, or with a longer year. */
static enum sql_input_fault read_packed_date(struct reading *r, const char *text) {
    const char *end = text;
    int64_t number;
    if (!sql_parse_digits(&end, INT32_MAX * INT64_C(10000), &number)) return SQL_INPUT_FIELD;
    if (*end) return SQL_INPUT_SYNTAX;

    r->date = (struct date){(int)(number / 10000), (int)(number / 100 % 100), (int)(number % 100)};
    r->has_short_year = end - text == 6;
    return give(r, DATE);
}

static enum sql_input_fault give_year(struct reading *r, int year, int digits) {
    r->date.year = year;
    r->has_short_year = digits <= 2;
    return give(r, YEAR);
}

static enum sql_input_fault give_month(struct reading *r, int month) {
    r->date.month = month;
    return give(r, MONTH);
}

static enum sql_input_fault give_day(struct reading *r, int day) {
    r->date.day = day;
    return give(r, DAY);
}

/* A number is the date's next field. */
static enum sql_input_fault read_date_part(struct reading *r, int number, int digits, bool has_month_name) {
    switch (r->given & DATE) {
    case 0: return digits >= 3 ? give_year(r, number, digits) : give_month(r, number);
    case YEAR:
        if (digits != 3 || number < 1 || number > 366) return give_month(r, number);
        r->day_of_year = number;
        return give(r, MONTH | DAY);
    case MONTH: return has_month_name && digits >= 3 ? give_year(r, number, digits) : give_day(r, number);
    case DAY: return give_month(r, number);
    case YEAR | MONTH: return give_day(r, number);
    case MONTH | DAY: return give_year(r, number, digits);
    default: return SQL_INPUT_SYNTAX;
    }
}

/* Runs of digits and of letters with anything between them. The first pass takes a month's name, since the
 * numbers depend on it. */
static enum sql_input_fault read_joined_date(struct reading *r, const char *text) {
    bool has_month_name = false;

    for (const char *at = text; *at;) {
        int length = 0;
        while (isalpha((unsigned char)at[length])) length++;
        if (length) {
            char name[SQL_WORD_SIZE];
            sql_word_of((struct kstr){at, length}, name);
            struct sql_word word = sql_word_find(name);

            if (word.kind != SQL_WORD_MONTH || give_month(r, word.value)) return SQL_INPUT_SYNTAX;
            /* PostgreSQL would drop a character here, which must not be a digit. */
            if (isdigit((unsigned char)at[length]) || (at > text && isdigit((unsigned char)at[-1])))
                return SQL_INPUT_SYNTAX;
            has_month_name = true;
        }
        at += length ? length : 1;
    }

    for (const char *at = text; *at;) {
        const char *begin = at;
        int64_t number;

        if (!sql_parse_digits(&at, INT32_MAX, &number)) return SQL_INPUT_FIELD;
        if (at == begin)
            at++;
        else if (read_date_part(r, (int)number, (int)(at - begin), has_month_name))
            return SQL_INPUT_SYNTAX;
    }
    return (r->given & ~(unsigned)ZONE) == DATE ? SQL_INPUT_OK : SQL_INPUT_SYNTAX;
}

static enum sql_input_fault read_julian_day(struct reading *r, const char *text) {
    int64_t day;
    if (!sql_parse_digits(&text, INT32_MAX, &day)) return SQL_INPUT_FIELD;

    if (*text) {
        double fraction;
        if (!sql_parse_fraction(text, &fraction) || give(r, CLOCK)) return SQL_INPUT_SYNTAX;
        r->clock = sql_clock_of((int64_t)(fraction * (double)SQL_DAY_US));
    }
    return give_days(r, day - SQL_JULIAN_1970);
}

static enum sql_input_fault read_number(struct reading *r, const char *text, enum sql_word_kind announced) {
    if (announced == SQL_WORD_JULIAN) return read_julian_day(r, text);
    if (announced == SQL_WORD_T || r->is_time || (r->given & DATE) == DATE) return read_packed_clock(r, text);

    if (strchr(text, '.')) return r->given & DATE ? read_packed_clock(r, text) : read_joined_date(r, text);
    if (strlen(text) >= 6 && !(r->given & DATE && r->given & CLOCK)) return read_packed_date(r, text);

    const char *end = text;
    int64_t number;
    if (!sql_parse_digits(&end, INT32_MAX, &number)) return SQL_INPUT_FIELD;
    return read_date_part(r, (int)number, (int)(end - text), r->has_month_name);
}

/* ---- tokens ---- */

/* A date; or after one a zone's name, or a packed time with its offset: "120000-05". */
static enum sql_input_fault read_joined(struct reading *r, char *text, bool may_be_date,
                                        enum sql_word_kind announced) {
    if (may_be_date && !announced && (r->given & (MONTH | DAY)) != (MONTH | DAY))
        return read_joined_date(r, text);

    if (!announced && !isdigit((unsigned char)*text))
        return sql_zone_load(kstr_of(text), &r->zone.zone) ? SQL_INPUT_ZONE : give(r, ZONE);

    char *sign = strchr(text, '-');
    if (!sign || r->given & CLOCK) return SQL_INPUT_SYNTAX;
    enum sql_input_fault fault = give_offset(r, sign);
    if (fault) return fault;

    *sign = 0;
    return announced == SQL_WORD_JULIAN ? read_julian_day(r, text) : read_packed_clock(r, text);
}

static enum sql_input_fault read_month_name(struct reading *r, int month) {
    /* In "30 March", the number was taken for the month. */
    if ((r->given & (MONTH | DAY)) == MONTH && !r->has_month_name && r->date.month >= 1 &&
        r->date.month <= 31) {
        r->date.day = r->date.month;
        r->given ^= MONTH | DAY;
    }
    r->has_month_name = true;
    return give_month(r, month);
}

/* "now", "today" and the like are fixed for a transaction. */
static enum sql_input_fault read_relative(struct reading *r, struct sql_word word) {
    if (!r->context) return SQL_INPUT_SYNTAX;

    int64_t now = r->context->transaction_us;
    int64_t local = sql_to_local(sql_session_zone(r->context), now);
    if (word.kind == SQL_WORD_NOW) {
        r->clock = sql_clock_of(floor_mod(local, SQL_DAY_US));
        r->zone.offset = (int32_t)((local - now) / SQL_SECOND_US);
        if (r->is_time) return give(r, CLOCK);
        if (give(r, CLOCK | ZONE)) return SQL_INPUT_SYNTAX;
    }
    return give_days(r, floor_div(local, SQL_DAY_US) + word.value);
}

static enum sql_input_fault read_word(struct reading *r, const char *text) {
    struct sql_word word = sql_word_find(text);
    bool is_of_date = word.kind == SQL_WORD_MONTH || word.kind == SQL_WORD_WEEKDAY ||
                      word.kind == SQL_WORD_DAY || word.kind == SQL_WORD_CONSTANT;
    if (r->is_time && is_of_date) return SQL_INPUT_SYNTAX;

    switch (word.kind) {
    case SQL_WORD_NOISE: return SQL_INPUT_OK;
    case SQL_WORD_MONTH: return read_month_name(r, word.value);
    case SQL_WORD_WEEKDAY: return give(r, WEEKDAY);
    case SQL_WORD_MERIDIEM: r->meridiem = word.value; return give(r, MERIDIEM);
    case SQL_WORD_ERA: r->is_bc = word.value; return give(r, ERA);
    case SQL_WORD_DAY:
    case SQL_WORD_NOW: return read_relative(r, word);
    case SQL_WORD_MIDNIGHT: return give(r, CLOCK | ZONE);
    case SQL_WORD_CONSTANT: r->constant = word.value; return give(r, CONSTANT);
    case SQL_WORD_T:
    case SQL_WORD_JULIAN:
        r->announced = word.kind;
        return word.kind == SQL_WORD_T && !r->is_time && (r->given & DATE) != DATE ? SQL_INPUT_SYNTAX
                                                                                   : SQL_INPUT_OK;
    case SQL_WORD_UNKNOWN: break;
    }

    if (!sql_zone_abbreviation(text, &r->zone) && sql_zone_load(kstr_of(text), &r->zone.zone))
        return SQL_INPUT_SYNTAX;
    return give(r, ZONE);
}

static enum sql_input_fault read_clock(struct reading *r, const char *text) {
    enum sql_input_fault fault = sql_parse_clock(text, false, &r->clock);
    if (fault) return fault;

    int64_t us;
    return sql_time_of(r->clock, &us) ? give(r, CLOCK) : SQL_INPUT_FIELD;
}

static enum sql_input_fault read_token(struct reading *r, const struct sql_time_tokens *tokens, int i) {
    const struct sql_time_token *token = &tokens->at[i];
    enum sql_word_kind announced = r->announced;
    r->announced = SQL_WORD_UNKNOWN;

    bool is_date_before_time = i == 0 && tokens->n >= 2 &&
                               (tokens->at[1].kind == SQL_TIME_TOKEN_CLOCK ||
                                tokens->at[tokens->n - 1].kind == SQL_TIME_TOKEN_JOINED);
    switch (token->kind) {
    case SQL_TIME_TOKEN_NUMBER: return read_number(r, token->text, announced);
    case SQL_TIME_TOKEN_JOINED:
        return read_joined(r, token->text, !r->is_time || is_date_before_time, announced);
    case SQL_TIME_TOKEN_CLOCK:
        return announced == SQL_WORD_JULIAN ? SQL_INPUT_SYNTAX : read_clock(r, token->text);
    case SQL_TIME_TOKEN_SIGNED: return announced ? SQL_INPUT_SYNTAX : give_offset(r, token->text);
    default: return announced ? SQL_INPUT_SYNTAX : read_word(r, token->text);
    }
}

/* ---- the whole ---- */

/* Also checks a date that is not complete, since a field out of range is reported first. */
static bool settle_date(struct reading *r) {
    struct date *date = &r->date;
    if (r->is_computed) return !r->is_bc;

    if (r->given & YEAR) {
        if (r->has_short_year && !r->is_bc) date->year += date->year < 70 ? 2000 : 1900;
        if (date->year == 0) return false;
        if (r->is_bc) date->year = 1 - date->year;
    }
    if (r->day_of_year) {
        if (date->year > INT32_MAX / 2) return false;
        *date = calendar_date_of(calendar_days_of((struct date){date->year, 1, r->day_of_year}));
    }

    if (r->given & MONTH && (date->month < 1 || date->month > 12)) return false;
    if (r->given & DAY && (date->day < 1 || date->day > 31)) return false;
    return (r->given & DATE) != DATE || date->day <= calendar_month_length(date->year, date->month);
}

static enum sql_input_fault finish_time(const struct reading *r, int64_t *out) {
    if (!sql_time_of(r->clock, out)) return SQL_INPUT_FIELD;
    if (!(r->given & CLOCK)) return SQL_INPUT_SYNTAX;

    /* The zone is dropped, but PostgreSQL wants to know its offset first. */
    bool needs_date = r->given & DATE || (!r->zone.abbreviation && !sql_zone_is_fixed(r->zone.zone));
    return needs_date && (r->given & DATE) != DATE ? SQL_INPUT_SYNTAX : SQL_INPUT_OK;
}

static enum sql_input_fault finish_date_or_timestamp(const struct reading *r, uint32_t type, int64_t *out) {
    if (r->given & CONSTANT) {
        *out = r->constant * (type == SQL_DATE ? SQL_DATE_INFINITY : SQL_TIMESTAMP_INFINITY);
        return r->is_computed ? SQL_INPUT_SYNTAX : SQL_INPUT_OK;
    }
    if ((r->given & DATE) != DATE) return SQL_INPUT_SYNTAX;

    int64_t days = calendar_days_of(r->date);
    if (type == SQL_DATE) {
        *out = days;
        return sql_date_in_range(days) ? SQL_INPUT_OK : SQL_INPUT_RANGE;
    }

    /* A packed time is not checked: 256100 is 02:01 of the next day. */
    int64_t us =
        ((r->clock.hour * 60 + r->clock.minute) * 60 + r->clock.second) * SQL_SECOND_US + r->clock.us;
    struct sql_zone_spec zone = {0};
    if (type == SQL_TIMESTAMPTZ) zone = r->given & ZONE ? r->zone : sql_session_zone(r->context);
    return sql_timestamp_of(zone, days + us / SQL_DAY_US, us % SQL_DAY_US, out) ? SQL_INPUT_OK
                                                                                : SQL_INPUT_RANGE;
}

enum sql_input_fault sql_parse_datetime(uint32_t type, struct kstr text, const struct sql_context *context,
                                        int64_t *out) {
    struct reading r = {.context = context, .is_time = type == SQL_TIME};
    struct sql_time_tokens tokens;
    if (!sql_split_tokens(text, &tokens)) return SQL_INPUT_SYNTAX;

    for (int i = 0; i < tokens.n; i++) {
        enum sql_input_fault fault = read_token(&r, &tokens, i);
        if (fault) return fault;
    }
    if (r.announced) return SQL_INPUT_SYNTAX;
    if (!settle_date(&r)) return SQL_INPUT_FIELD;

    if (r.given & MERIDIEM) {
        if (r.clock.hour > 12) return SQL_INPUT_FIELD;
        r.clock.hour = r.clock.hour % 12 + r.meridiem;
    }
    return r.is_time ? finish_time(&r, out) : finish_date_or_timestamp(&r, type, out);
}
