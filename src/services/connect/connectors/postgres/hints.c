/* A checksum must survive every converter. So all numbers count as doubles, bytes as their base64, and a
 * struct or a map as its values in any order. A decimal may also arrive as a number, so the source sends a
 * second checksum for that. */
#include "services/connect/connectors/postgres/hints.h"

#include <math.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/crc32c.h"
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
