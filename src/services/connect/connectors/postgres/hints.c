/* A checksum must survive every converter. So all numbers count as doubles, bytes as their base64, and a
 * struct or a map as its values in any order. A decimal may also arrive as a number, so the source sends a
 * second checksum for that. */
#include "services/connect/connectors/postgres/hints.h"

#include <math.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/number.h"
#include "services/connect/data/decimal.h"
#include "services/connect/data/json.h"
#include "services/connect/data/value.h"

enum { CHECKSUM_DIGITS = 8, CHECKSUM_STRIDE = CHECKSUM_DIGITS + 1 };

static uint32_t sum_text(struct kstr text) { return crc32c('"', text.s, (size_t)text.len); }

/* JSON has strings for the numbers that are not finite, and may drop the sign of a zero. */
static uint32_t sum_number(double number) {
    if (isnan(number)) return sum_text(KSTR("NaN"));
    if (isinf(number)) return sum_text(kstr_of(number > 0 ? "Infinity" : "-Infinity"));
    if (number == 0) number = 0;
    return crc32c('0', &number, sizeof number);
}

/* Returns the checksum of bytes or of a finite float, printed as in JSON. */
static uint32_t sum_printed(const struct connect_value *value, const int32_t *scale) {
    struct strbuf buffer;
    strbuf_init(&buffer, CONNECT_TEXT_MAX);

    bool is_number = value->type == CONNECT_FLOAT32;
    if (is_number)
        connect_json_write_real(value->real, true, &buffer);
    else if (scale)
        is_number = !connect_decimal_print(value->text, *scale, &buffer);
    else
        base64_add(&buffer, value->text.s, (size_t)value->text.len);

    struct kstr text = kstr_of(strbuf_str(&buffer));
    uint32_t sum = is_number ? sum_number(connect_json_read_real(text)) : sum_text(text);
    strbuf_free(&buffer);
    return sum;
}

/* With a scale, bytes count as the number of a decimal. */
static uint32_t sum_value(const struct connect_value *value, const int32_t *scale) {
    if (connect_type_is_integer(value->type)) return sum_number((double)value->integer);

    uint32_t sum = 0;
    switch (value->type) {
    case CONNECT_NULL: return 0;
    case CONNECT_BOOLEAN: return sum_number(value->boolean);
    case CONNECT_FLOAT32: return isfinite(value->real) ? sum_printed(value, NULL) : sum_number(value->real);
    case CONNECT_FLOAT64: return sum_number(value->real);
    case CONNECT_NUMBER: return sum_number(connect_json_read_real(value->text));
    case CONNECT_BYTES: return sum_printed(value, scale);
    case CONNECT_ARRAY:
        /* An empty array has the sum of null, because Protobuf cannot tell them apart. */
        for (int32_t i = 0; i < value->n; i++) {
            uint32_t item = sum_value(&value->items[i], scale);
            sum = crc32c(sum, &item, sizeof item);
        }
        return sum;
    case CONNECT_MAP:
        for (int32_t i = 1; i < value->n; i += 2) sum += sum_value(&value->items[i], NULL);
        return sum;
    case CONNECT_STRUCT:
        for (int32_t i = 0; i < value->n; i++) sum += sum_value(&value->items[i], NULL);
        return sum;
    default: return sum_text(value->text);
    }
}

const char *postgres_exact_write(struct kstr text, const struct connect_value *field, const int32_t *scale,
                                 struct arena *arena) {
    uint32_t sum = sum_value(field, NULL), numeric_sum = scale ? sum_value(field, scale) : sum;
    if (text.len < 0) return arena_printf(arena, POSTGRES_EXACT_NULL " %08x %08x", sum, numeric_sum);
    return arena_printf(arena, POSTGRES_EXACT_MARK "%.*s %08x %08x", text.len, text.s, sum, numeric_sum);
}

struct kstr postgres_exact_read(struct kstr header, const struct connect_value *field) {
    struct kstr exact = {header.s, header.len - 2 * CHECKSUM_STRIDE};
    if (exact.len <= 0) return KSTR("");

    char sum[CHECKSUM_STRIDE + 1];
    snprintf(sum, sizeof sum, " %08x", sum_value(field, NULL));
    return memmem(exact.s + exact.len, (size_t)(header.len - exact.len), sum, strlen(sum)) ? exact : KSTR("");
}

/* ---- units ---- */

/* Base64 such as "1300" is also a number's text. It counts as this many digits more, so that a field that a
 * program has turned into text never matches a header that was written for ordinary base64. */
enum { AMBIGUOUS_DIGITS = 1000000 };

static int64_t count_integer_digits(int64_t number) {
    int64_t digits = 1;
    while (number /= 10) digits++;
    return digits;
}

static int64_t count_unscaled_digits(struct kstr bytes) {
    if (bytes.len <= 0) return 0;
    if (bytes.len <= 8) {
        uint64_t bits = bytes.s[0] & 0x80 ? UINT64_MAX : 0;
        for (int32_t i = 0; i < bytes.len; i++) bits = bits << 8 | (uint8_t)bytes.s[i];
        return count_integer_digits((int64_t)bits);
    }

    struct strbuf text = {.limit = CONNECT_TEXT_MAX};
    int64_t digits = connect_decimal_print(bytes, 0, &text) ? 0 : (int64_t)text.len - (text.s[0] == '-');
    strbuf_free(&text);
    return digits;
}

static int64_t count_decimal_digits(struct kstr bytes) {
    int64_t digits = count_unscaled_digits(bytes);

    /* Base64 begins with a digit or a plus only from this byte on. A number's text has no padding. */
    if (bytes.len <= 0 || (uint8_t)bytes.s[0] < 0xd0 || bytes.len % 3) return digits;

    struct strbuf text = {.limit = CONNECT_TEXT_MAX};
    base64_add(&text, bytes.s, (size_t)bytes.len);
    if (strspn(strbuf_str(&text), "0123456789+eE") == text.len) digits += AMBIGUOUS_DIGITS;
    strbuf_free(&text);
    return digits;
}

/* A decimal has the same count as bytes and as their base64. An array has the sum of its items. */
static int64_t count_digits(const struct connect_value *value) {
    if (connect_type_is_integer(value->type)) return count_integer_digits(value->integer);
    if (value->type == CONNECT_BYTES) return count_decimal_digits(value->text);

    int64_t digits = 0;
    for (int32_t i = 0; value->type == CONNECT_ARRAY && i < value->n; i++)
        digits += count_digits(&value->items[i]);
    if (value->type != CONNECT_STRING) return digits;

    struct strbuf bytes = {.limit = CONNECT_TEXT_MAX};
    if (!base64_decode(value->text.s, (size_t)value->text.len, &bytes))
        digits = count_decimal_digits((struct kstr){bytes.s, (int32_t)bytes.len});
    strbuf_free(&bytes);
    return digits;
}

/* This runs for each decimal and time of each record, so it avoids printf. */
struct kstr postgres_unit_write(struct kstr unit, const struct connect_value *field, struct arena *arena) {
    const struct kstr mark = KSTR(POSTGRES_UNIT_DIGITS);
    int64_t digits = count_digits(field);
    int32_t len = unit.len + mark.len + (int32_t)count_integer_digits(digits);
    char *text = arena_alloc(arena, (size_t)len);
    if (!text) return KSTR_NULL;

    memcpy(text, unit.s, (size_t)unit.len);
    memcpy(text + unit.len, mark.s, (size_t)mark.len);
    for (int32_t at = len; at > unit.len + mark.len; digits /= 10) text[--at] = (char)('0' + digits % 10);
    return (struct kstr){text, len};
}

struct kstr postgres_unit_read(struct kstr header, const struct connect_value *field) {
    const struct kstr mark = KSTR(POSTGRES_UNIT_DIGITS);
    const char *end = header.len > 0 ? memmem(header.s, (size_t)header.len, mark.s, (size_t)mark.len) : NULL;
    if (!end) return KSTR("");

    struct kstr unit = {header.s, (int32_t)(end - header.s)};
    int64_t digits;
    if (number_parse((struct kstr){end + mark.len, header.len - unit.len - mark.len}, 0, INT64_MAX, &digits))
        return KSTR("");
    return digits == count_digits(field) ? unit : KSTR("");
}
