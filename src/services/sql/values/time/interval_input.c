/* From text to an interval, in three syntaxes: PostgreSQL's ("1 day 2 hours ago"), SQL's ("1-2 3 4:05:06")
 * and ISO 8601's ("P1Y2M3DT4H", "P0001-02-03T04:05:06").
 *
 * A fraction goes to the smaller units: that of a year to whole months, that of a month to 30 days. */
#include "services/sql/values/time/input.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

/* Years are apart until the end, because their overflow into months is another error. */
struct sum {
    int32_t years, months, days;
    int64_t us;
};

struct amount {
    int64_t whole;
    double fraction; /* with the same sign */
};

/* ---- sums ---- */

/* These return false on overflow. */

static bool add_us(struct sum *sum, struct amount amount, int64_t unit_us) {
    double scaled = amount.fraction * (double)unit_us;
    int64_t of_fraction = (int64_t)scaled, of_whole;
    double rest = scaled - (double)of_fraction;

    of_fraction += (rest > 0.5) - (rest < -0.5);
    return !__builtin_mul_overflow(amount.whole, unit_us, &of_whole) &&
           !__builtin_add_overflow(sum->us, of_whole, &sum->us) &&
           !__builtin_add_overflow(sum->us, of_fraction, &sum->us);
}

static bool add_count(int32_t *field, int64_t count, int factor) {
    int32_t product;
    return !__builtin_mul_overflow(count, factor, &product) &&
           !__builtin_add_overflow(*field, product, field);
}

static bool add_fraction_of_days(struct sum *sum, double days) {
    int whole = (int)days;
    return add_count(&sum->days, whole, 1) && add_us(sum, (struct amount){0, days - whole}, SQL_DAY_US);
}

static bool add_years(struct sum *sum, struct amount amount, int factor) {
    return add_count(&sum->years, amount.whole, factor) &&
           add_count(&sum->months, (int64_t)rint(amount.fraction * factor * 12), 1);
}

static bool add_amount(struct sum *sum, struct amount amount, enum sql_unit unit) {
    switch (unit) {
    case SQL_UNIT_MICROSECOND: return add_us(sum, amount, 1);
    case SQL_UNIT_MILLISECOND: return add_us(sum, amount, 1000);
    case SQL_UNIT_SECOND: return add_us(sum, amount, SQL_SECOND_US);
    case SQL_UNIT_MINUTE: return add_us(sum, amount, SQL_MINUTE_US);
    case SQL_UNIT_HOUR: return add_us(sum, amount, SQL_HOUR_US);
    case SQL_UNIT_DAY:
        return add_count(&sum->days, amount.whole, 1) && add_fraction_of_days(sum, amount.fraction);
    case SQL_UNIT_WEEK:
        return add_count(&sum->days, amount.whole, 7) && add_fraction_of_days(sum, amount.fraction * 7);
    case SQL_UNIT_MONTH:
        return add_count(&sum->months, amount.whole, 1) &&
               add_fraction_of_days(sum, amount.fraction * SQL_MONTH_DAYS);
    case SQL_UNIT_YEAR: return add_years(sum, amount, 1);
    case SQL_UNIT_DECADE: return add_years(sum, amount, 10);
    case SQL_UNIT_CENTURY: return add_years(sum, amount, 100);
    default: return add_years(sum, amount, 1000);
    }
}

static bool negate(struct sum *sum) {
    return !__builtin_sub_overflow(0, sum->years, &sum->years) &&
           !__builtin_sub_overflow(0, sum->months, &sum->months) &&
           !__builtin_sub_overflow(0, sum->days, &sum->days) && !__builtin_sub_overflow(0, sum->us, &sum->us);
}

/* ---- PostgreSQL's and SQL's syntax ---- */

#define BIT(unit) (1u << (unit))
#define SECOND_BITS (BIT(SQL_UNIT_MICROSECOND) | BIT(SQL_UNIT_MILLISECOND) | BIT(SQL_UNIT_SECOND))

/* Tokens are read from the last to the first, so that a unit is known when its number comes. */
struct reading {
    struct sum sum;
    enum sql_unit unit; /* the unit of the next number */
    unsigned given;     /* a bit for each unit; none may come twice */
};

static enum sql_input_fault give(struct reading *r, unsigned units) {
    if (r->given & units) return SQL_INPUT_SYNTAX;
    r->given |= units;
    return SQL_INPUT_OK;
}

static enum sql_unit smallest_unit(int fields) {
    if (fields & SQL_KEEPS_SECOND) return SQL_UNIT_SECOND;
    if (fields & SQL_KEEPS_MINUTE) return SQL_UNIT_MINUTE;
    if (fields & SQL_KEEPS_HOUR) return SQL_UNIT_HOUR;
    if (fields & SQL_KEEPS_DAY) return SQL_UNIT_DAY;
    return fields & SQL_KEEPS_MONTH ? SQL_UNIT_MONTH : SQL_UNIT_YEAR;
}

static enum sql_input_fault read_clock(struct reading *r, const char *text, int fields) {
    bool is_signed = *text == '+' || *text == '-';
    struct sql_clock clock;
    struct sum time = {0};

    enum sql_input_fault fault =
        sql_parse_clock(text + is_signed, fields == (SQL_KEEPS_MINUTE | SQL_KEEPS_SECOND), &clock);
    if (!fault) {
        time.us = clock.minute * SQL_MINUTE_US + clock.second * SQL_SECOND_US + clock.us;
        if (!add_us(&time, (struct amount){clock.hour}, SQL_HOUR_US)) fault = SQL_INPUT_FIELD;
    }
    if (fault) return is_signed ? SQL_INPUT_SYNTAX : fault;

    /* As in PostgreSQL 15, this replaces what the fraction of a later number of days has left. */
    r->sum.us = *text == '-' ? -time.us : time.us;
    r->unit = SQL_UNIT_DAY;
    return give(r, SECOND_BITS | BIT(SQL_UNIT_MINUTE) | BIT(SQL_UNIT_HOUR));
}

/* "3", "-1.5", or years and months: "1-6". */
static enum sql_input_fault read_number(struct reading *r, const char *text) {
    int sign = *text == '-' ? -1 : 1;
    struct amount amount = {0};

    if (*text == '+' || *text == '-') text++;
    if (!sql_parse_digits(&text, INT64_MAX, &amount.whole)) return SQL_INPUT_FIELD;
    if (*text == '-') {
        int64_t months;
        text++;
        if (!sql_parse_digits(&text, INT32_MAX, &months) || months > 11) return SQL_INPUT_FIELD;
        if (*text) return SQL_INPUT_SYNTAX;
        if (amount.whole > INT32_MAX) return SQL_INPUT_FIELD;

        amount.whole = amount.whole * 12 + months;
        r->unit = SQL_UNIT_MONTH;
    } else if (*text && !sql_parse_fraction(text, &amount.fraction)) {
        return SQL_INPUT_SYNTAX;
    }

    enum sql_unit unit = r->unit;
    if (unit == SQL_UNIT_NONE || unit == SQL_UNIT_QUARTER || unit > SQL_UNIT_MILLENNIUM)
        return SQL_INPUT_SYNTAX;
    if (!add_amount(&r->sum, (struct amount){sign * amount.whole, sign * amount.fraction}, unit))
        return SQL_INPUT_FIELD;

    if (unit == SQL_UNIT_HOUR) r->unit = SQL_UNIT_DAY;
    return give(r, unit == SQL_UNIT_SECOND && amount.fraction != 0 ? SECOND_BITS : BIT(unit));
}

static enum sql_input_fault parse_tokens(struct kstr text, int fields, struct sum *sum) {
    struct reading r = {.unit = smallest_unit(fields)};
    struct sql_time_tokens tokens;
    bool is_ago = false;
    if (!sql_split_tokens(text, &tokens)) return SQL_INPUT_SYNTAX;

    for (int i = tokens.n - 1; i >= 0; i--) {
        const struct sql_time_token *token = &tokens.at[i];
        enum sql_input_fault fault = SQL_INPUT_OK;

        if (token->kind == SQL_TIME_TOKEN_WORD) {
            r.unit = sql_unit_find(kstr_of(token->text));
            if (!strcmp(token->text, "ago"))
                is_ago = true;
            else if (r.unit == SQL_UNIT_NONE || r.unit >= SQL_UNIT_DOW)
                fault = SQL_INPUT_SYNTAX;
        } else if (token->kind != SQL_TIME_TOKEN_JOINED && strchr(token->text, ':')) {
            fault = read_clock(&r, token->text, fields);
        } else {
            fault = read_number(&r, token->text);
        }
        if (fault) return fault;
    }
    if (!r.given) return SQL_INPUT_SYNTAX;

    *sum = r.sum;
    return is_ago && !negate(sum) ? SQL_INPUT_FIELD : SQL_INPUT_OK;
}

/* ---- ISO 8601 ---- */

/* The text before the T, or after it. */
struct half {
    const char *designators;
    enum sql_unit units[4]; /* one for each designator; the first three are also those of the other forms */
    char separator;
    int packed_digits;
};

static const struct half date_half = {
    "YMDW", {SQL_UNIT_YEAR, SQL_UNIT_MONTH, SQL_UNIT_DAY, SQL_UNIT_WEEK}, '-', 8};
static const struct half time_half = {"HMS", {SQL_UNIT_HOUR, SQL_UNIT_MINUTE, SQL_UNIT_SECOND}, ':', 6};

static enum sql_input_fault parse_iso_number(const char **at, struct amount *amount) {
    if (!isdigit((unsigned char)**at) && **at != '-' && **at != '.') return SQL_INPUT_SYNTAX;

    char *end;
    double number = strtod(*at, &end);
    if (end == *at) return SQL_INPUT_SYNTAX;
    if (!(fabs(number) <= 1e15)) return SQL_INPUT_FIELD;

    *amount = (struct amount){(int64_t)number, number - trunc(number)};
    *at = end;
    return SQL_INPUT_OK;
}

/* yyyymmdd or hhmmss. PostgreSQL takes a fraction of the latter for one of a microsecond. */
static bool add_packed(struct sum *sum, struct amount amount, const struct half *half) {
    bool is_date = half == &date_half;

    return add_amount(sum, (struct amount){amount.whole / 10000}, half->units[0]) &&
           add_amount(sum, (struct amount){amount.whole / 100 % 100}, half->units[1]) &&
           add_amount(sum, (struct amount){amount.whole % 100}, half->units[2]) &&
           add_amount(sum, (struct amount){0, amount.fraction},
                      is_date ? SQL_UNIT_DAY : SQL_UNIT_MICROSECOND);
}

static enum sql_input_fault parse_half(const char *at, const struct half *half, struct sum *sum) {
    bool has_designators = false;

    for (int position = 0; *at || position > 0;) {
        size_t digits = strspn(at + (*at == '-'), "0123456789");
        struct amount amount;
        enum sql_input_fault fault = parse_iso_number(&at, &amount);
        if (fault) return fault;

        const char *designator = *at ? strchr(half->designators, *at) : NULL;
        if (designator && position == 0) {
            if (!add_amount(sum, amount, half->units[designator - half->designators])) return SQL_INPUT_FIELD;
            has_designators = true;
            at++;
            continue;
        }

        /* Without designators, the numbers are known by their positions. */
        if (has_designators || (*at && (*at != half->separator || position == 2))) return SQL_INPUT_SYNTAX;
        if (!*at && position == 0 && digits == (size_t)half->packed_digits)
            return add_packed(sum, amount, half) ? SQL_INPUT_OK : SQL_INPUT_FIELD;
        if (!add_amount(sum, amount, half->units[position++])) return SQL_INPUT_FIELD;
        if (!*at++) break;
    }
    return SQL_INPUT_OK;
}

static enum sql_input_fault parse_iso(struct kstr text, struct sum *sum) {
    char copy[256] = "";
    if (text.len < 2 || text.len >= (int32_t)sizeof copy || text.s[0] != 'P') return SQL_INPUT_SYNTAX;
    memcpy(copy, text.s, (size_t)text.len);

    char *time = strchr(copy, 'T');
    if (time) *time++ = 0;

    *sum = (struct sum){0};
    enum sql_input_fault fault = parse_half(copy + 1, &date_half, sum);
    return fault || !time ? fault : parse_half(time, &time_half, sum);
}

enum sql_input_fault sql_parse_interval(struct kstr text, int fields, struct sql_interval *out) {
    struct sum sum = {0};
    enum sql_input_fault fault = parse_tokens(text, fields, &sum);
    if (fault == SQL_INPUT_SYNTAX) fault = parse_iso(text, &sum);
    if (fault) return fault;

    *out = (struct sql_interval){.days = sum.days, .us = sum.us};
    return __builtin_add_overflow(sum.years * INT64_C(12), sum.months, &out->months) ? SQL_INPUT_RANGE
                                                                                     : SQL_INPUT_OK;
}
