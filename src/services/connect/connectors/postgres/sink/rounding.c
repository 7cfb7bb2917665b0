#include "services/connect/connectors/postgres/sink/rounding.h"

#include <ctype.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { TIME_DECIMALS_MAX = 6, EXPONENT_MAX = 1000000, REAL_DIGITS_MAX = 60 };

/* A number's significant digits: those from the first to the last that is not 0. */
struct digits {
    char text[REAL_DIGITS_MAX + 1]; /* the first of them */
    int64_t n;
    int64_t decimals; /* the last one's place after the point; -2 for 1200 */
};

static struct digits read_digits(const char *at) {
    struct digits digits = {0};
    int64_t seen = 0, before_point = -1, first = 0, last = 0;

    while (*at == '-' || *at == '+' || *at == ' ') at++;
    for (; isdigit((unsigned char)*at) || *at == '.'; at++) {
        if (*at == '.') {
            before_point = seen;
            continue;
        }
        seen++;
        if (*at != '0') last = seen;
        if (!first) first = last;
        if (first && seen - first < REAL_DIGITS_MAX) digits.text[seen - first] = *at;
    }
    if (!first) return digits;

    /* PostgreSQL refuses larger exponents by itself. */
    long exponent = *at == 'e' || *at == 'E' ? strtol(at + 1, NULL, 10) : 0;
    if (exponent > EXPONENT_MAX || exponent < -EXPONENT_MAX) exponent = 0;
    digits.n = last - first + 1;
    digits.decimals = last - (before_point < 0 ? seen : before_point) - exponent;
    return digits;
}

static bool exceeds_scale(const char *number, int32_t scale) {
    struct digits digits = read_digits(number);
    return digits.n && digits.decimals > scale;
}

/* A float keeps a number if it gives the same digits back. */
static bool exceeds_float(const char *number, bool is_single) {
    struct digits given = read_digits(number);
    if (given.n <= (is_single ? FLT_DIG : DBL_DIG)) return false;
    if (given.n > REAL_DIGITS_MAX) return true;

    double real = is_single ? (double)strtof(number, NULL) : strtod(number, NULL);

    /* The shortest text of a power of two need not be its nearest one. */
    int exponent;
    if (fabs(frexp(real, &exponent)) == 0.5 && given.n <= (is_single ? FLT_DECIMAL_DIG : DBL_DECIMAL_DIG) &&
        fabsl(strtold(number, NULL) - real) < 0.9L * powl(10, (long double)-given.decimals))
        return false;

    char printed[2 * REAL_DIGITS_MAX];
    snprintf(printed, sizeof printed, "%.*e", (int)given.n - 1, real);
    struct digits stored = read_digits(printed);
    return memcmp(given.text, stored.text, (size_t)given.n) != 0;
}

/* No column has more than microseconds, so nanoseconds are no reason to refuse a time. */
static bool exceeds_seconds(const char *time, size_t len, int32_t decimals) {
    const char *point = memchr(time, '.', len);
    if (!point || decimals < 0) return false;

    for (int place = 1; place <= TIME_DECIMALS_MAX && isdigit((unsigned char)point[place]); place++)
        if (place > decimals && point[place] != '0') return true;
    return false;
}

static bool has_time_of_day(const char *time, size_t len) {
    const char *colon = memchr(time, ':', len);
    if (!colon || colon - time < 2) return false;

    const char *hour = isdigit((unsigned char)colon[-2]) ? colon - 2 : colon - 1;
    return isdigit((unsigned char)hour[strspn(hour, "0:.")]);
}

static bool has_date_or_zone(const char *time, size_t len) {
    size_t sign = strcspn(time, "+-\",}");
    return sign < len && isdigit((unsigned char)time[sign + 1 + strspn(time + sign + 1, "0:")]);
}

/* Such as a postcode or a phone number. */
static bool is_code(const char *text) {
    return text[0] == '+' || (text[0] == '0' && isdigit((unsigned char)text[1]));
}

static const char *find_in_item(const struct pgsink_type *type, const char *item, size_t len) {
    static const char decimals[] = "digits after the point", fraction[] = "fractions of a second";

    switch (type->kind) {
    case PGSINK_NUMERIC:
        return type->modifier >= 0 && exceeds_scale(item, pgsink_numeric_scale(type->modifier)) ? decimals
                                                                                                : NULL;
    case PGSINK_MONEY: return exceeds_scale(item, type->modifier) ? decimals : NULL;
    case PGSINK_REAL:
    case PGSINK_DOUBLE: return exceeds_float(item, type->kind == PGSINK_REAL) ? "digits" : NULL;
    case PGSINK_DATE: return has_time_of_day(item, len) ? "the time of day" : NULL;
    case PGSINK_TIME:
        if (has_date_or_zone(item, len)) return "the date or the time zone";
        return exceeds_seconds(item, len, type->modifier) ? fraction : NULL;
    case PGSINK_TIMETZ:
    case PGSINK_TIMESTAMP:
    case PGSINK_TIMESTAMPTZ: return exceeds_seconds(item, len, type->modifier) ? fraction : NULL;
    /* The upper half of its modifier lists the units. */
    case PGSINK_INTERVAL: return exceeds_seconds(item, len, type->modifier & 0xffff) ? fraction : NULL;
    default: return NULL;
    }
}

const char *pgsink_find_rounding(const struct pgsink_type *type, const char *text) {
    if ((type->kind == PGSINK_INTEGER || type->kind == PGSINK_NUMERIC) && is_code(text))
        return "its leading zero or plus sign";
    if (type->kind == PGSINK_OTHER || type->kind == PGSINK_INTEGER || type->kind == PGSINK_JSON) return NULL;
    if (!type->is_array) return find_in_item(type, text, strlen(text));

    /* Numbers and times have none of an array's punctuation. */
    static const char punctuation[] = "{},\"";
    for (const char *at = text + strcspn(text, "{"); *at;) {
        at += strspn(at, punctuation);
        size_t len = strcspn(at, punctuation);
        const char *loss = find_in_item(type, at, len);
        if (loss) return loss;
        at += len;
    }
    return NULL;
}
