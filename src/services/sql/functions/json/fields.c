#include "services/sql/functions/json/fields.h"

#include <ctype.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "services/sql/values/json/untyped.h"
#include "services/sql/values/time/iso_text.h"
#include "services/sql/values/time/local.h"
#include "services/sql/values/numeric.h"

enum { TIME_BYTES_MAX = 128, MICROSECOND_DIGITS = 6, KEY_BYTES = 11 };

enum {
    SHORT_FLOAT_MAX = 24, /* characters of a double that is printed in the usual way */
    EXPANDED_MAX = 1500,  /* and with all its digits */
    EXPANDED_DECIMALS = 1074,
};

/* ---- times ---- */

/* The digits of a time's fraction that follow the microseconds. Mostly there are none. */
static struct kstr find_fine_digits(struct kstr time) {
    const char *end = time.s + time.len, *point = memchr(time.s, '.', (size_t)time.len);
    if (!point) return (struct kstr){end, 0};

    const char *fraction = point + 1;
    int32_t n = 0;
    while (fraction + n < end && isdigit((uint8_t)fraction[n])) n++;
    if (n <= MICROSECOND_DIGITS) return (struct kstr){end, 0};
    return (struct kstr){fraction + MICROSECOND_DIGITS, n - MICROSECOND_DIGITS};
}

struct instant {
    int64_t us;       /* rounded down */
    struct kstr fine; /* the digits after those, without zeros at their end */
};

/* false: the text is not an ISO time. */
static bool read_instant(struct sql_call *call, struct kstr time, struct instant *out) {
    if (time.len > TIME_BYTES_MAX || !sql_looks_like_iso_time(time)) return false;

    char coarse[TIME_BYTES_MAX];
    struct kstr fine = find_fine_digits(time);
    memcpy(coarse, time.s, (size_t)time.len);
    memset(coarse + (fine.s - time.s), '0', (size_t)fine.len);

    struct sql_value value;
    struct sql_error ignored;
    if (sql_value_read(sql_type_of(SQL_TIMESTAMPTZ), SQL_FORMAT_TEXT, (struct kstr){coarse, time.len},
                       call->context, call->arena, &value, &ignored))
        return false;

    while (fine.len && fine.s[fine.len - 1] == '0') fine.len--;
    *out = (struct instant){value.integer, fine};
    return true;
}

/* Writes n characters. In a base above 10, the digits continue through ASCII. */
static void write_digits(char *out, int n, uint64_t number, unsigned base) {
    for (; n--; number /= base) out[n] = (char)('0' + number % base);
}

static int make_key(struct sql_call *call, struct kstr prefix, struct instant instant,
                    struct sql_value *result) {
    int32_t len = prefix.len + KEY_BYTES + instant.fine.len;
    char *key = arena_alloc(call->arena, (size_t)len);
    if (!key) return sql_fail_memory(call->error);

    uint64_t unsigned_us = (uint64_t)instant.us ^ UINT64_C(1) << 63; /* times before 1970 come first */
    memcpy(key, prefix.s, (size_t)prefix.len);
    write_digits(key + prefix.len, KEY_BYTES, unsigned_us, 64);
    memcpy(key + prefix.len + KEY_BYTES, instant.fine.s, (size_t)instant.fine.len);
    *result = (struct sql_value){.text = {key, len}};
    return 0;
}

static int make_time_key(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct instant instant;
    *result = SQL_NULL;
    return read_instant(call, arguments[0].text, &instant) ? make_key(call, KSTR(""), instant, result) : 0;
}

const struct sql_function sql_iso_time_function = {"iso_time", {SQL_TEXT}, SQL_TEXT, make_time_key};

static int make_dated_key(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    /* A time that is cut short, as by left(at, 13), must sort within its day. */
    char padded[] = "0000-00-00T00:00";
    struct kstr text = arguments[0].text;
    if (text.len > SQL_ISO_DATE_BYTES && (size_t)text.len < strlen(padded))
        text = kstr_of(memcpy(padded, text.s, (size_t)text.len));

    struct instant instant;
    *result = arguments[0];
    if (!read_instant(call, text, &instant)) return 0;

    /* The end of the year 9999 often stands for "never", and the session's zone may move it past that. */
    int64_t local_us = sql_to_local(sql_session_zone(call->context), instant.us);
    struct date date = calendar_date_of(floor_div(local_us, SQL_DAY_US));
    char day[] = "9999-12-32";
    if (date.year <= 9999) {
        write_digits(day, 4, (uint64_t)date.year, 10);
        write_digits(day + 5, 2, (uint64_t)date.month, 10);
        write_digits(day + 8, 2, (uint64_t)date.day, 10);
    }

    int err = make_key(call, kstr_of(day), instant, result);
    bool is_midnight = local_us % SQL_DAY_US == 0 && !instant.fine.len;
    if (!err && is_midnight) result->text.len = SQL_ISO_DATE_BYTES;
    return err;
}

const struct sql_function sql_dated_key_function = {"dated_key", {SQL_TEXT}, SQL_TEXT, make_dated_key};

/* ---- numbers ---- */

/* The numeric with the fewest digits that gives the same double. */
static int make_shortest_numeric(struct sql_call *call, double real, struct sql_value *result) {
    struct strbuf printed;
    strbuf_init(&printed, EXPANDED_MAX);
    sql_value_write(SQL_FLOAT8, SQL_FORMAT_TEXT, &(struct sql_value){.real = real},
                    &(struct sql_context){.extra_float_digits = 1}, &printed);
    const char *shortest = arena_strndup(call->arena, strbuf_str(&printed), printed.len);
    strbuf_free(&printed);
    if (!shortest) return sql_fail_memory(call->error);

    return sql_value_read(sql_type_of(SQL_NUMERIC), SQL_FORMAT_TEXT, kstr_of(shortest), call->context,
                          call->arena, result, call->error);
}

static int cast_json_float(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    double real = arguments[0].real;
    if (fabs(real) < 1e9)
        return sql_numeric_from_real(real, DBL_DIG, call->arena, &result->text, call->error);
    return make_shortest_numeric(call, real, result);
}

const struct sql_function sql_json_float_function = {
    "json_float", {SQL_FLOAT8}, SQL_NUMERIC, cast_json_float};

static int shorten_float(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = result->text = arguments[0].text;
    size_t len = (size_t)text.len;

    /* A binary fraction always ends with a 5. */
    if (len <= SHORT_FLOAT_MAX || len >= EXPANDED_MAX || text.s[len - 1] != '5' || !memchr(text.s, '.', len))
        return 0;

    char digits[EXPANDED_MAX];
    snprintf(digits, sizeof digits, "%.*s", text.len, text.s);
    double real = strtod(digits, NULL);
    snprintf(digits, sizeof digits, "%.*f", EXPANDED_DECIMALS, real);
    if (strncmp(digits, text.s, len) != 0 || digits[len + strspn(digits + len, "0")]) return 0;

    return make_shortest_numeric(call, real, result);
}

const struct sql_function sql_shorten_float_function = {
    "shorten_float", {SQL_NUMERIC}, SQL_NUMERIC, shorten_float};

static int read_mixed_number(struct sql_call *call, const struct sql_value *arguments,
                             struct sql_value *result) {
    struct kstr text = arguments[0].text;
    int32_t exponent_at = 0;
    while (exponent_at < text.len && tolower((uint8_t)text.s[exponent_at]) != 'e') exponent_at++;

    /* PostgreSQL also reads NaN, 007 and 0x1F, which are no numbers in JSON. */
    struct sql_error ignored;
    if (!sql_text_is_number((struct kstr){text.s, exponent_at}) ||
        sql_value_read(call->result, SQL_FORMAT_TEXT, text, call->context, call->arena, result, &ignored))
        *result = SQL_NULL;
    return 0;
}

const struct sql_function sql_mixed_number_function = {
    "mixed_number", {SQL_TEXT}, SQL_NUMERIC, read_mixed_number};
