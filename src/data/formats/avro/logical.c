/* The conversions that data/formats/avro/logical.h lists. Dates are in the proleptic Gregorian calendar; a
 * decimal is a big-endian two's complement integer, to be divided by 10^scale. */
#include "data/formats/avro/logical.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/time/calendar.h"

enum {
    FIRST_DAY = -719162, /* 0001-01-01, in days since 1970 */
    LAST_DAY = 2932896,  /* 9999-12-31 */
    UUID_BYTES = 16,
    UUID_CHARACTERS = 36,
    DURATION_BYTES = 12,
};

static const struct {
    char name[24];
    uint8_t kind, logical, scale, size;
} known[] = {
    {"decimal", AVRO_BYTES, LOGICAL_DECIMAL},
    {"decimal", AVRO_FIXED, LOGICAL_DECIMAL},
    {"big-decimal", AVRO_BYTES, LOGICAL_BIG_DECIMAL},
    {"uuid", AVRO_STRING, LOGICAL_UUID},
    {"uuid", AVRO_FIXED, LOGICAL_UUID, .size = UUID_BYTES},
    {"duration", AVRO_FIXED, LOGICAL_DURATION, .size = DURATION_BYTES},
    {"date", AVRO_INT, LOGICAL_DATE},
    {"time-millis", AVRO_INT, LOGICAL_TIME, 3},
    {"time-micros", AVRO_LONG, LOGICAL_TIME, 6},
    {"timestamp-millis", AVRO_LONG, LOGICAL_TIMESTAMP, 3},
    {"timestamp-micros", AVRO_LONG, LOGICAL_TIMESTAMP, 6},
    {"timestamp-nanos", AVRO_LONG, LOGICAL_TIMESTAMP, 9},
    {"local-timestamp-millis", AVRO_LONG, LOGICAL_LOCAL_TIMESTAMP, 3},
    {"local-timestamp-micros", AVRO_LONG, LOGICAL_LOCAL_TIMESTAMP, 6},
    {"local-timestamp-nanos", AVRO_LONG, LOGICAL_LOCAL_TIMESTAMP, 9},
};

static const char duration_parts[3][16] = {"months", "days", "milliseconds"};

static void recognize_decimal(struct avro_type *t, const struct jvalue *json) {
    const struct jvalue *given_scale = jvalue_get(json, "scale");
    int64_t precision, scale = 0, most = DECIMAL_DIGITS_MAX;
    if (t->kind == AVRO_FIXED)
        most = t->count > DECIMAL_BYTES_MAX ? 0 : (8 * (int64_t)t->count - 1) * 30103 / 100000;
    if (!jvalue_integer(jvalue_get(json, "precision"), 1, DECIMAL_DIGITS_MAX, &precision) || precision > most)
        return;
    if (given_scale && !jvalue_integer(given_scale, 0, precision, &scale)) return;

    t->logical = LOGICAL_DECIMAL;
    t->precision = (int32_t)precision;
    t->scale = (int32_t)scale;
}

void logical_recognize(struct avro_type *t, const struct jvalue *json) {
    const struct jvalue *name = jvalue_get(json, "logicalType");
    if (!jvalue_is(name, J_STRING)) return;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (known[i].kind != t->kind || strcmp(known[i].name, name->text) != 0) continue;
        if (known[i].logical == LOGICAL_DECIMAL)
            recognize_decimal(t, json);
        else if (known[i].size == t->count) {
            t->logical = known[i].logical;
            t->scale = known[i].scale;
        }
    }
}

const char *logical_name(const struct avro_type *t) {
    for (size_t i = 0;; i++) {
        ASSERT(i < sizeof known / sizeof *known);
        if (known[i].logical == t->logical && (!known[i].scale || known[i].scale == t->scale))
            return known[i].name;
    }
}

const char *logical_example(const struct avro_type *t) {
    switch (t->logical) {
    case LOGICAL_DATE: return "a date such as 2024-02-29";
    case LOGICAL_TIME: return "a time such as 13:45:00.250";
    case LOGICAL_TIMESTAMP: return "a time such as 2024-02-29T13:45:00.250Z";
    case LOGICAL_LOCAL_TIMESTAMP: return "a local time such as 2024-02-29T13:45:00.250";
    case LOGICAL_UUID: return "a UUID such as 123e4567-e89b-12d3-a456-426614174000";
    case LOGICAL_DURATION: return "an object with months, days and milliseconds";
    default: return "a decimal number with at most 1000 digits";
    }
}

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

/* ---- dates and times ---- */

static int64_t ticks_per_second(const struct avro_type *t) {
    return t->scale == 3 ? 1000 : t->scale == 6 ? 1000000 : 1000000000;
}

static void show_date(int64_t days, struct strbuf *out) {
    struct date date = calendar_date_of(days);
    strbuf_addf(out, "%04d-%02d-%02d", date.year, date.month, date.day);
}

bool logical_show_time(const struct avro_type *t, int64_t value, struct strbuf *out) {
    if (!t->logical) return false;
    int64_t second = ticks_per_second(t),
            whole_day = t->logical == LOGICAL_DATE ? 1 : second * CALENDAR_DAY_SECONDS;
    int64_t day = floor_div(value, whole_day), ticks = floor_mod(value, whole_day);
    if (t->logical == LOGICAL_TIME ? day != 0 : day < FIRST_DAY || day > LAST_DAY) return false;
    strbuf_adds(out, "\"");
    if (t->logical != LOGICAL_TIME) show_date(day, out);
    int s = (int)(ticks / second);
    if (t->logical != LOGICAL_DATE)
        strbuf_addf(out, "%s%02d:%02d:%02d.%0*d", t->logical == LOGICAL_TIME ? "" : "T", s / 3600,
                    s / 60 % 60, s % 60, t->scale, (int)(ticks % second));
    strbuf_adds(out, t->logical == LOGICAL_TIMESTAMP ? "Z\"" : "\"");
    return true;
}

/* Takes one of the characters. */
static bool take(const char **p, const char *characters) {
    if (!**p || !strchr(characters, **p)) return false;
    ++*p;
    return true;
}

static bool take_number(const char **p, int digits, int least, int most, int *value) {
    for (*value = 0; digits; digits--, ++*p) {
        if (!is_digit(**p)) return false;
        *value = *value * 10 + (**p - '0');
    }
    return *value >= least && *value <= most;
}

static bool take_date(const char **p, int64_t *days) {
    struct date date;
    if (!take_number(p, 4, 1, 9999, &date.year) || !take(p, "-") || !take_number(p, 2, 1, 12, &date.month) ||
        !take(p, "-") || !take_number(p, 2, 1, 31, &date.day))
        return false;
    *days = calendar_days_of(date);
    return calendar_has(date);
}

static bool take_hours_and_minutes(const char **p, int *seconds) {
    int hours, minutes;
    if (!take_number(p, 2, 0, 23, &hours) || !take(p, ":") || !take_number(p, 2, 0, 59, &minutes))
        return false;
    *seconds = hours * 3600 + minutes * 60;
    return true;
}

static bool take_time(const char **p, int64_t second, int64_t *ticks) {
    int minutes_as_seconds, seconds = 0;
    if (!take_hours_and_minutes(p, &minutes_as_seconds)) return false;
    if (take(p, ":") && !take_number(p, 2, 0, 59, &seconds)) return false;
    *ticks = (minutes_as_seconds + seconds) * second;
    if (!take(p, ".")) return true;
    if (!is_digit(**p)) return false;
    for (int64_t unit = second / 10; is_digit(**p); unit /= 10, ++*p) {
        if (!unit && **p != '0') return false;
        *ticks += (**p - '0') * unit;
    }
    return true;
}

bool logical_read_time(const struct avro_type *t, const struct jvalue *string, int64_t *value) {
    const char *p = string->text, *end = p + string->len;
    int64_t second = ticks_per_second(t), day = 0, ticks = 0;
    if (t->logical == LOGICAL_DATE) return take_date(&p, value) && p == end;
    if (t->logical != LOGICAL_TIME && !(take_date(&p, &day) && take(&p, "Tt "))) return false;
    if (!take_time(&p, second, &ticks)) return false;
    if (t->logical == LOGICAL_TIMESTAMP && !take(&p, "Zz")) {
        int sign = *p == '-' ? -1 : 1, offset;
        if (!take(&p, "+-") || !take_hours_and_minutes(&p, &offset)) return false;
        ticks -= second * sign * offset;
    }
    __int128 all = (__int128)day * CALENDAR_DAY_SECONDS * second + ticks;
    *value = (int64_t)all;
    return p == end && all == *value;
}

/* ---- decimals ---- */

static void negate(uint8_t *bytes, size_t len) {
    for (unsigned carry = 1; len--; carry >>= 8) bytes[len] = (uint8_t)(carry += (uint8_t)~bytes[len]);
}

static bool show_decimal(const uint8_t *bytes, size_t len, int64_t scale, struct strbuf *out) {
    if (!len || len > DECIMAL_BYTES_MAX || scale < -DECIMAL_DIGITS_MAX || scale > DECIMAL_DIGITS_MAX)
        return false;
    uint8_t n[DECIMAL_BYTES_MAX];
    char digits[DECIMAL_DIGITS_MAX + 32], *end = digits + sizeof digits, *first = end;
    memcpy(n, bytes, len);
    if (bytes[0] & 0x80) {
        negate(n, len);
        strbuf_adds(out, "-");
    }
    for (size_t top = 0; top < len;) { /* each division gives nine digits */
        uint64_t rest = 0;
        for (size_t i = top; i < len; i++) {
            rest = rest << 8 | n[i];
            n[i] = (uint8_t)(rest / 1000000000);
            rest %= 1000000000;
        }
        for (int i = 0; i < 9; i++, rest /= 10) *--first = (char)('0' + rest % 10);
        while (top < len && !n[top]) top++;
    }
    ptrdiff_t fraction = scale > 0 ? scale : 0;
    while (end - first > fraction + 1 && *first == '0') first++;
    while (end - first < fraction + 1) *--first = '0';
    strbuf_add(out, first, (size_t)(end - first - fraction));
    if (scale > 0) strbuf_addf(out, ".%.*s", (int)fraction, end - fraction);
    if (scale < 0) strbuf_addf(out, "E%d", (int)-scale);
    return true;
}

/* A number as its digits without leading zeros, times 10^-scale. */
struct decimal {
    bool negative;
    int64_t count, scale;
    char digits[2 * DECIMAL_DIGITS_MAX];
};

static bool scan_decimal(const struct jvalue *json, struct decimal *d) {
    const char *p = json->text;
    d->negative = take(&p, "-");
    d->count = d->scale = 0;
    if (!is_digit(*p)) return false;
    for (bool point = false; is_digit(*p) || (!point && (point = take(&p, ".")) && is_digit(*p)); p++) {
        if (d->count == sizeof d->digits) return false;
        if (d->count || *p != '0') d->digits[d->count++] = *p;
        d->scale += point;
    }
    if (take(&p, "eE")) {
        int sign = *p == '-' ? -1 : 1;
        take(&p, "+-");
        int64_t exponent = 0;
        if (!is_digit(*p)) return false;
        for (; is_digit(*p) && exponent < INT32_MAX; p++) exponent = exponent * 10 + (*p - '0');
        d->scale -= sign * exponent;
    }
    return p == json->text + json->len;
}

/* The digits at another scale, as the fewest bytes that end at `end`; the DECIMAL_BYTES_MAX before it get the
 * sign. Returns the first, or NULL if digits would be lost or there are more than `precision`. */
static uint8_t *unscaled(struct decimal *d, int64_t scale, int64_t precision, uint8_t *end) {
    for (; d->count && d->scale > scale; d->scale--)
        if (d->digits[--d->count] != '0') return NULL;
    int64_t count = d->count ? d->count + scale - d->scale : 0;
    if (count > precision) return NULL;
    uint8_t *begin = memset(end - DECIMAL_BYTES_MAX, 0, DECIMAL_BYTES_MAX), *top = end - 1;
    for (int64_t i = 0; i < count; i++) {
        unsigned carry = i < d->count ? (unsigned)(d->digits[i] - '0') : 0;
        for (uint8_t *p = end; p-- > top; carry >>= 8) *p = (uint8_t)(carry += *p * 10u);
        if (carry) *--top = (uint8_t)carry;
    }
    if (d->negative) negate(begin, DECIMAL_BYTES_MAX);
    while (begin + 1 < end && begin[0] == (begin[1] & 0x80 ? 0xff : 0)) begin++;
    return begin;
}

static bool read_decimal(const struct avro_type *t, const struct jvalue *json, struct logical_bytes *value) {
    struct decimal d;
    bool big = t->logical == LOGICAL_BIG_DECIMAL;
    uint8_t *end = value->room + sizeof value->room - VARINT_MAX;
    if (!scan_decimal(json, &d) || (big && llabs(d.scale) > DECIMAL_DIGITS_MAX)) return false;
    uint8_t *begin = unscaled(&d, big ? d.scale : t->scale, big ? DECIMAL_DIGITS_MAX : t->precision, end);
    if (!begin) return false;
    if (t->kind == AVRO_FIXED) begin = end - t->count;
    if (big) { /* the integer as Avro's bytes, then the scale as an int */
        int64_t len = end - begin;
        begin -= varlong_size(len);
        put_varlong(begin, len);
        end += put_varlong(end, d.scale);
    }
    value->at = begin;
    value->len = (size_t)(end - begin);
    return true;
}

static bool show_big_decimal(const uint8_t *at, const uint8_t *end, struct strbuf *out) {
    int32_t len, scale = 0;
    int n = get_varint(at, end, &len);
    if (!n || len < 0 || len >= end - at - n) return false;
    const uint8_t *after = at + n + len;
    return get_varint(after, end, &scale) == end - after && show_decimal(at + n, (size_t)len, scale, out);
}

/* ---- what lies in bytes ---- */

static bool dash_before(size_t byte) { return byte == 4 || byte == 6 || byte == 8 || byte == 10; }

static void show_duration(const uint8_t *bytes, struct strbuf *out) {
    struct json j = {*out};
    json_open(&j, '{');
    for (size_t i = 0; i < 3; i++) json_int(&j, duration_parts[i], __builtin_bswap32(get_u32(bytes + 4 * i)));
    json_close(&j, '}');
    *out = j.out;
}

bool logical_show_bytes(const struct avro_type *t, const uint8_t *bytes, size_t len, struct strbuf *out) {
    switch (t->logical) {
    case LOGICAL_DECIMAL: return show_decimal(bytes, len, t->scale, out);
    case LOGICAL_BIG_DECIMAL: return show_big_decimal(bytes, bytes + len, out);
    case LOGICAL_UUID:
        for (size_t i = 0; i < len; i++)
            strbuf_addf(out, "%s%02x", !i ? "\"" : dash_before(i) ? "-" : "", bytes[i]);
        strbuf_adds(out, "\"");
        return true;
    case LOGICAL_DURATION: show_duration(bytes, out); return true;
    default: return false;
    }
}

/* A person may type "n/a" or "$5" for a decimal, but no control character. */
static bool is_typed(const struct jvalue *string) {
    uint32_t i = 0;
    while (i < string->len && (uint8_t)string->text[i] >= ' ') i++;
    return i == string->len || is_digit(string->text[*string->text == '-']);
}

bool logical_is_shown(const struct avro_type *t, const struct jvalue *json, bool plain) {
    if (t->logical == LOGICAL_UUID) return json->kind == J_STRING && json->len == UUID_CHARACTERS;
    if (t->logical == LOGICAL_DURATION) return json->kind == J_OBJECT;
    return t->logical && (json->kind == J_NUMBER || (plain && json->kind == J_STRING && is_typed(json)));
}

static bool read_uuid(const char *p, uint8_t *bytes) {
    for (size_t i = 0; i < UUID_BYTES; i++, p += 2) {
        if (dash_before(i) && !take(&p, "-")) return false;
        char pair[3] = {p[0], p[1]};
        if (strspn(pair, "0123456789abcdefABCDEF") != 2) return false;
        bytes[i] = (uint8_t)strtol(pair, NULL, 16);
    }
    return true;
}

static bool read_duration(const struct jvalue *json, uint8_t *bytes) {
    for (size_t i = 0; i < 3; i++) {
        int64_t n;
        if (json->len != 3 || !jvalue_integer(jvalue_get(json, duration_parts[i]), 0, UINT32_MAX, &n))
            return false;
        put_u32(bytes + 4 * i, __builtin_bswap32((uint32_t)n));
    }
    return true;
}

bool logical_read_bytes(const struct avro_type *t, const struct jvalue *json, struct logical_bytes *value) {
    value->at = value->room;
    value->len = t->count;
    if (t->logical == LOGICAL_UUID) return read_uuid(json->text, value->room);
    return t->logical == LOGICAL_DURATION ? read_duration(json, value->room) : read_decimal(t, json, value);
}
