/* PostgreSQL's texts as values of the schemas that types.c makes (types.h). */
#include <math.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/err.h"
#include "base/json/json.h"
#include "base/number.h"
#include "services/connect/connectors/postgres/placeholder.h"
#include "services/connect/connectors/postgres/source/times.h"
#include "services/connect/connectors/postgres/source/types.h"
#include "services/connect/data/decimal.h"

/* Debezium's numbers for the infinities, where they are not the limits of int64. */
#define INFINITE_MS INT64_C(9223372036825200000)
#define MINUS_INFINITE_MS INT64_C(-9223372036832400000)
enum { INFINITE_DAYS = 2146033979, MINUS_INFINITE_DAYS = -2147472691 };

enum { TEXT_MAX = 1 << 30, REAL_TEXT = 64, POINT_WKB = 21 };

static const char hex_digits[] = "0123456789abcdef";

struct reading {
    const struct cdc_type *type;
    const struct cdc_modes *modes;
    struct arena *arena;
};

static int set_integer(struct connect_value *value, enum connect_type type, int64_t integer) {
    *value = (struct connect_value){type, .integer = integer};
    return 0;
}

static int set_text(struct connect_value *value, enum connect_type type, struct kstr text) {
    *value = (struct connect_value){type, .text = text};
    return 0;
}

static int set_copy(const struct reading *r, struct connect_value *value, const char *text, size_t len) {
    const char *copy = arena_memdup(r->arena, text, len);
    return copy ? set_text(value, CONNECT_STRING, (struct kstr){copy, (int32_t)len}) : OE_LIMIT;
}

/* Frees the buffer. */
static int set_buffer(const struct reading *r, struct connect_value *value, struct strbuf *buffer) {
    int rc = strbuf_ok(buffer) ? set_copy(r, value, strbuf_str(buffer), buffer->len) : OE_LIMIT;
    strbuf_free(buffer);
    return rc;
}

/* Returns the items, which are null; NULL: the arena is full. */
static struct connect_value *set_items(const struct reading *r, struct connect_value *value,
                                       enum connect_type type, int32_t n) {
    struct connect_value *items = arena_calloc(r->arena, (size_t)n, sizeof *items);
    *value = (struct connect_value){type, .items = items, .n = n};
    return items;
}

static int32_t count_bytes(struct kstr text, char wanted) {
    int32_t n = 0;
    for (int32_t i = 0; i < text.len; i++) n += text.s[i] == wanted;
    return n;
}

/* ---- numbers ---- */

static int read_integer(struct kstr text, enum connect_type type, int64_t most, struct connect_value *value) {
    value->type = type;
    return number_parse(text, -most - 1, most, &value->integer) ? OE_RANGE : 0;
}

static int read_real(const struct reading *r, struct kstr text, enum connect_type type,
                     struct connect_value *value) {
    char on_stack[REAL_TEXT], *copy = on_stack, *end;
    if (text.len >= REAL_TEXT) copy = arena_alloc(r->arena, (size_t)text.len + 1);
    if (!copy) return OE_LIMIT;
    memcpy(copy, text.s, (size_t)text.len);
    copy[text.len] = 0;

    /* Both read NaN and Infinity. By way of a double, a few floats would be rounded wrongly. */
    value->type = type;
    value->real = type == CONNECT_FLOAT32 ? strtof(copy, &end) : strtod(copy, &end);
    bool has_overflowed = isinf(value->real) && !memchr(copy, 'I', (size_t)text.len);
    return text.len && end == copy + text.len && !has_overflowed ? 0 : OE_RANGE;
}

static int read_scaled(const struct reading *r, struct kstr text, int32_t scale,
                       struct connect_value *value) {
    value->type = CONNECT_BYTES;
    int rc = connect_decimal_parse_scaled(text, scale, r->arena, &value->text);
    return rc == OE_MALFORMED ? OE_RANGE : rc;
}

/* Without the zeros at the end of its fraction. */
static int read_variable_decimal(const struct reading *r, struct kstr text, struct connect_value *value) {
    const char *point = memchr(text.s, '.', (size_t)text.len);
    int32_t scale = point ? (int32_t)(text.s + text.len - point) - 1 : 0;
    while (scale > 0 && point[scale] == '0') scale--;

    struct connect_value *fields = set_items(r, value, CONNECT_STRUCT, 2);
    if (!fields) return OE_LIMIT;
    set_integer(&fields[0], CONNECT_INT32, scale);
    return read_scaled(r, text, scale, &fields[1]);
}

static int read_numeric(const struct reading *r, struct kstr text, struct connect_value *value) {
    if (r->modes->decimal == CDC_DECIMAL_DOUBLE) return read_real(r, text, CONNECT_FLOAT64, value);

    const char *special = NULL;
    if (kstr_equal(text, KSTR("NaN"))) special = "NAN";
    if (kstr_equal(text, KSTR("Infinity"))) special = "POSITIVE_INFINITY";
    if (kstr_equal(text, KSTR("-Infinity"))) special = "NEGATIVE_INFINITY";

    if (r->modes->decimal == CDC_DECIMAL_STRING)
        return set_text(value, CONNECT_STRING, special ? kstr_of(special) : text);
    if (special) return set_integer(value, CONNECT_NULL, 0);
    if (r->type->modifier < 0) return read_variable_decimal(r, text, value);
    return read_scaled(r, text, cdc_numeric_scale(r->type->modifier), value);
}

static int set_decimal_text(const struct reading *r, struct connect_value *value, struct kstr unscaled,
                            int32_t scale) {
    struct strbuf text;
    strbuf_init(&text, TEXT_MAX);
    if (connect_decimal_print(unscaled, scale, &text)) text.failed = true;
    return set_buffer(r, value, &text);
}

/* The session's lc_monetary is C, so the digits of "-$1,234.56" are the number that is stored. */
static int read_money(const struct reading *r, struct kstr text, struct connect_value *value) {
    char digits[REAL_TEXT];
    int32_t n = 0;
    if (text.len >= REAL_TEXT) return OE_RANGE;
    for (int32_t i = 0; i < text.len; i++)
        if (text.s[i] == '-' || (text.s[i] >= '0' && text.s[i] <= '9')) digits[n++] = text.s[i];

    int rc = read_scaled(r, (struct kstr){digits, n}, 0, value);
    if (rc || r->modes->decimal == CDC_DECIMAL_PRECISE) return rc;

    rc = set_decimal_text(r, value, value->text, r->modes->money_digits);
    if (rc || r->modes->decimal == CDC_DECIMAL_STRING) return rc;
    return read_real(r, value->text, CONNECT_FLOAT64, value);
}

/* "(1.5,-2)", with its well-known binary: little-endian, the type 1, and the two doubles. */
static int read_point(const struct reading *r, struct kstr text, struct connect_value *value) {
    const char *comma = memchr(text.s, ',', (size_t)text.len), *end = text.s + text.len;
    if (!comma || text.s[0] != '(' || end[-1] != ')') return OE_RANGE;

    struct connect_value *fields = set_items(r, value, CONNECT_STRUCT, 4);
    char *wkb = arena_calloc(r->arena, POINT_WKB, 1);
    if (!fields || !wkb) return OE_LIMIT;

    struct kstr x = {text.s + 1, (int32_t)(comma - text.s) - 1}, y = {comma + 1, (int32_t)(end - comma) - 2};
    int rc = read_real(r, x, CONNECT_FLOAT64, &fields[0]);
    if (!rc) rc = read_real(r, y, CONNECT_FLOAT64, &fields[1]);

    wkb[0] = wkb[1] = 1;
    memcpy(wkb + 5, &fields[0].real, 8);
    memcpy(wkb + 13, &fields[1].real, 8);
    set_text(&fields[2], CONNECT_BYTES, (struct kstr){wkb, POINT_WKB});
    return rc;
}

/* ---- bytes ---- */

static void put_hex(char *out, const void *bytes, size_t n) {
    for (const uint8_t *at = bytes; n; n--, at++) {
        *out++ = hex_digits[*at >> 4];
        *out++ = hex_digits[*at & 15];
    }
}

/* As binary.handling.mode says. */
static int set_binary(const struct reading *r, struct connect_value *value, struct kstr bytes) {
    if (r->modes->binary == CDC_BINARY_BYTES) return set_text(value, CONNECT_BYTES, bytes);

    size_t n = (size_t)bytes.len;
    if (r->modes->binary == CDC_BINARY_HEX) {
        char *hex = n < TEXT_MAX ? arena_alloc(r->arena, 2 * n) : NULL;
        if (!hex) return OE_LIMIT;
        put_hex(hex, bytes.s, n);
        return set_text(value, CONNECT_STRING, (struct kstr){hex, 2 * bytes.len});
    }

    struct strbuf text;
    strbuf_init(&text, TEXT_MAX);
    base64_add(&text, bytes.s, n);
    for (size_t i = 0; r->modes->binary == CDC_BINARY_BASE64_URL && i < text.len; i++) {
        if (text.s[i] == '+') text.s[i] = '-';
        if (text.s[i] == '/') text.s[i] = '_';
    }
    return set_buffer(r, value, &text);
}

static unsigned hex_value(char digit) { return ((unsigned)digit & 15) + (digit > '9' ? 9 : 0); }

static int read_bytea(const struct reading *r, struct kstr text, struct connect_value *value) {
    if (text.len < 2 || text.len % 2 || text.s[0] != '\\' || text.s[1] != 'x') return OE_RANGE;
    struct kstr hex = {text.s + 2, text.len - 2};
    if (r->modes->binary == CDC_BINARY_HEX) return set_text(value, CONNECT_STRING, hex);

    char *bytes = arena_alloc(r->arena, (size_t)hex.len / 2);
    if (!bytes) return OE_LIMIT;
    for (int32_t i = 0; i < hex.len; i += 2)
        bytes[i / 2] = (char)(hex_value(hex.s[i]) << 4 | hex_value(hex.s[i + 1]));
    return set_binary(r, value, (struct kstr){bytes, hex.len / 2});
}

/* A number with its lowest byte first, and no zeros at the end. */
static int read_bits(const struct reading *r, struct kstr text, struct connect_value *value) {
    if (r->type->modifier == 1) {
        *value = (struct connect_value){CONNECT_BOOLEAN, .boolean = kstr_equal(text, KSTR("1"))};
        return 0;
    }

    uint8_t *bytes = arena_calloc(r->arena, (size_t)text.len / 8 + 1, 1);
    if (!bytes) return OE_LIMIT;

    int32_t n = 0;
    for (int32_t bit = 0; bit < text.len; bit++) {
        if (text.s[text.len - 1 - bit] != '1') continue;
        bytes[bit / 8] |= (uint8_t)(1 << bit % 8);
        n = bit / 8 + 1;
    }
    return set_text(value, CONNECT_BYTES, (struct kstr){(const char *)bytes, n});
}

/* ---- times ---- */

/* 1 or -1 for the infinities, otherwise 0. */
static int infinity_sign(struct kstr text) {
    return kstr_equal(text, KSTR("infinity")) - kstr_equal(text, KSTR("-infinity"));
}

static int read_date(struct kstr text, struct connect_value *value) {
    int sign = infinity_sign(text);
    if (sign) return set_integer(value, CONNECT_INT32, sign > 0 ? INFINITE_DAYS : MINUS_INFINITE_DAYS);

    struct cdc_time time;
    if (!cdc_date_read(text, &time) || llabs(time.days) > INT32_MAX) return OE_RANGE;
    return set_integer(value, CONNECT_INT32, time.days);
}

static int read_time(const struct reading *r, struct kstr text, struct connect_value *value) {
    struct cdc_time time;
    if (!cdc_time_read(text, &time)) return OE_RANGE;

    if (r->type->kind == CDC_TIMETZ) {
        char printed[CDC_TIME_TEXT];
        return set_copy(r, value, printed, (size_t)cdc_time_print(time, printed));
    }
    if (cdc_type_counts_ms(r->type, r->modes)) return set_integer(value, CONNECT_INT32, time.us / 1000);
    return set_integer(value, CONNECT_INT64, time.us);
}

static int read_timestamp(const struct reading *r, struct kstr text, struct connect_value *value) {
    bool counts_ms = cdc_type_counts_ms(r->type, r->modes);
    int sign = infinity_sign(text);
    if (sign > 0) return set_integer(value, CONNECT_INT64, counts_ms ? INFINITE_MS : INT64_MAX);
    if (sign < 0) return set_integer(value, CONNECT_INT64, counts_ms ? MINUS_INFINITE_MS : INT64_MIN);

    struct cdc_time time;
    if (!cdc_timestamp_read(text, &time)) return OE_RANGE;

    int64_t unit = counts_ms ? 1000 : 1, count;
    if (__builtin_mul_overflow(time.days, CDC_DAY_US / unit, &count) ||
        __builtin_add_overflow(count, time.us / unit, &count))
        return OE_RANGE;
    return set_integer(value, CONNECT_INT64, count);
}

static int read_timestamptz(const struct reading *r, struct kstr text, struct connect_value *value) {
    if (infinity_sign(text)) return set_text(value, CONNECT_STRING, text);

    struct cdc_time time;
    if (!cdc_timestamp_read(text, &time)) return OE_RANGE;

    char printed[CDC_TIME_TEXT];
    int len = cdc_timestamp_print(time, r->type->modifier < 0 ? 6 : r->type->modifier, printed);
    return set_copy(r, value, printed, (size_t)len);
}

static int read_interval(const struct reading *r, struct kstr text, struct connect_value *value) {
    struct cdc_interval interval;
    if (!cdc_interval_read(text, &interval)) return OE_RANGE;

    if (r->modes->is_interval_text) {
        char printed[CDC_TIME_TEXT];
        return set_copy(r, value, printed, (size_t)cdc_interval_print(&interval, printed));
    }
    value->type = CONNECT_INT64;
    return cdc_interval_us(&interval, &value->integer) ? 0 : OE_RANGE;
}

/* ---- hstore and arrays ---- */

static bool skip_prefix(struct kstr *text, struct kstr prefix) {
    if (text->len < prefix.len || memcmp(text->s, prefix.s, (size_t)prefix.len)) return false;
    *text = (struct kstr){text->s + prefix.len, text->len - prefix.len};
    return true;
}

/* Takes an item off the front: in quotes with backslashes, or bare until a comma. A bare NULL is null. */
static int take_item(const struct reading *r, struct kstr *text, struct kstr *item) {
    if (!skip_prefix(text, KSTR("\""))) {
        const char *comma = memchr(text->s, ',', (size_t)text->len);
        *item = (struct kstr){text->s, comma ? (int32_t)(comma - text->s) : text->len};
        skip_prefix(text, *item);
        if (kstr_equal(*item, KSTR("NULL"))) *item = KSTR_NULL;
        return 0;
    }

    int32_t end = 0;
    while (end < text->len && text->s[end] != '"') end += text->s[end] == '\\' ? 2 : 1;
    if (end >= text->len) return OE_RANGE;

    char *plain = arena_alloc(r->arena, (size_t)end);
    if (!plain) return OE_LIMIT;
    *item = (struct kstr){plain, 0};
    for (int32_t i = 0; i < end; i++) {
        if (text->s[i] == '\\') i++;
        plain[item->len++] = text->s[i];
    }
    *text = (struct kstr){text->s + end + 1, text->len - end - 1};
    return 0;
}

/* Makes JSON of a map, unless hstore.handling.mode wants the map. */
static int finish_hstore(const struct reading *r, struct connect_value *value) {
    if (r->modes->is_hstore_map) return 0;

    struct json json = {.escapes = ESCAPES_JACKSON};
    strbuf_init(&json.out, TEXT_MAX);
    json_open(&json, '{');
    for (const struct connect_value *pair = value->items; pair < value->items + value->n; pair += 2) {
        json_key_bytes(&json, pair[0].text.s, (size_t)pair[0].text.len);
        json_str(&json, NULL, pair[1].type == CONNECT_NULL ? KSTR_NULL : pair[1].text);
    }
    json_close(&json, '}');
    return set_buffer(r, value, &json.out);
}

/* "a"=>"1", "b"=>NULL */
static int read_hstore(const struct reading *r, struct kstr text, struct connect_value *value) {
    int32_t most_pairs = count_bytes(text, '>');
    struct connect_value *items = set_items(r, value, CONNECT_MAP, 2 * most_pairs);
    if (!items) return OE_LIMIT;

    for (value->n = 0; text.len; value->n += 2) {
        struct kstr key, item;
        if (value->n && !skip_prefix(&text, KSTR(", "))) return OE_RANGE;
        int rc = take_item(r, &text, &key);
        if (!rc && (key.len < 0 || !skip_prefix(&text, KSTR("=>")))) rc = OE_RANGE;
        if (!rc) rc = take_item(r, &text, &item);
        if (rc) return rc;

        items[value->n] = connect_string(key);
        if (item.len >= 0) items[value->n + 1] = connect_string(item);
    }
    return finish_hstore(r, value);
}

static int read_scalar(const struct reading *r, struct kstr text, struct connect_value *value) {
    switch (r->type->kind) {
    case CDC_UNKNOWN:
        if (r->modes->is_unknown_binary) return set_binary(r, value, text);
        break;
    case CDC_TEXT:
    case CDC_UUID:
    case CDC_ENUM: break;
    case CDC_BOOLEAN:
        *value = (struct connect_value){CONNECT_BOOLEAN, .boolean = kstr_equal(text, KSTR("t"))};
        return 0;
    case CDC_INT16: return read_integer(text, CONNECT_INT16, INT16_MAX, value);
    case CDC_INT32: return read_integer(text, CONNECT_INT32, INT32_MAX, value);
    case CDC_INT64: return read_integer(text, CONNECT_INT64, INT64_MAX, value);
    case CDC_FLOAT32: return read_real(r, text, CONNECT_FLOAT32, value);
    case CDC_FLOAT64: return read_real(r, text, CONNECT_FLOAT64, value);
    case CDC_NUMERIC: return read_numeric(r, text, value);
    case CDC_MONEY: return read_money(r, text, value);
    case CDC_BYTEA: return read_bytea(r, text, value);
    case CDC_BITS: return read_bits(r, text, value);
    case CDC_DATE: return read_date(text, value);
    case CDC_TIME:
    case CDC_TIMETZ: return read_time(r, text, value);
    case CDC_TIMESTAMP: return read_timestamp(r, text, value);
    case CDC_TIMESTAMPTZ: return read_timestamptz(r, text, value);
    case CDC_INTERVAL: return read_interval(r, text, value);
    case CDC_HSTORE: return read_hstore(r, text, value);
    case CDC_POINT: return read_point(r, text, value);
    }
    return set_text(value, CONNECT_STRING, text);
}

/* {1,NULL,"a b"}. Bounds in front of it, as in [0:1]={5,6}, are left out. */
static int read_array(const struct reading *r, struct kstr text, struct connect_value *value) {
    const char *brace = memchr(text.s, '{', (size_t)text.len), *end = text.s + text.len;
    if (!brace || end[-1] != '}' || brace[1] == '{') return OE_RANGE;
    text = (struct kstr){brace + 1, (int32_t)(end - brace) - 2};

    struct connect_value *items = set_items(r, value, CONNECT_ARRAY, count_bytes(text, ',') + 1);
    if (!items) return OE_LIMIT;

    for (value->n = 0; text.len; value->n++) {
        struct kstr item;
        if (value->n && !skip_prefix(&text, KSTR(","))) return OE_RANGE;
        int rc = take_item(r, &text, &item);
        if (!rc && item.len >= 0) rc = read_scalar(r, item, &items[value->n]);
        if (rc) return rc;
    }
    return 0;
}

int cdc_value_read(const struct cdc_type *type, const struct cdc_modes *modes, struct kstr text,
                   struct arena *arena, struct connect_value *value) {
    const struct reading r = {type, modes, arena};
    return type->is_array ? read_array(&r, text, value) : read_scalar(&r, text, value);
}

/* ---- values that the log lacks ---- */

int cdc_value_zero(const struct cdc_type *type, const struct cdc_modes *modes, struct arena *arena,
                   struct connect_value *value) {
    const struct reading r = {type, modes, arena};
    if (type->is_array) return read_array(&r, KSTR("{}"), value);

    switch (type->kind) {
    case CDC_NUMERIC:
        if (modes->decimal != CDC_DECIMAL_STRING || type->modifier < 0) break;
        return set_decimal_text(&r, value, KSTR(""), cdc_numeric_scale(type->modifier));
    case CDC_TEXT:
    case CDC_UNKNOWN:
    case CDC_UUID:
    case CDC_ENUM:
    case CDC_HSTORE: return read_scalar(&r, KSTR(""), value);
    case CDC_BYTEA: return set_binary(&r, value, KSTR(""));
    case CDC_DATE: return read_date(KSTR("1970-01-01"), value);
    case CDC_TIMESTAMP: return set_integer(value, CONNECT_INT64, 0);
    case CDC_TIMESTAMPTZ: return set_text(value, CONNECT_STRING, KSTR("1970-01-01T00:00:00Z"));
    case CDC_INTERVAL: return read_interval(&r, KSTR("PT0S"), value);
    case CDC_POINT: return read_point(&r, KSTR("(0,0)"), value);
    default: break;
    }
    return read_scalar(&r, KSTR("0"), value);
}

static int set_scalar_placeholder(const struct reading *r, struct connect_value *value) {
    const struct cdc_modes *modes = r->modes;
    enum cdc_kind kind = r->type->kind;
    if (kind == CDC_UUID) {
        struct kstr uuid = postgres_placeholder_uuid(modes->placeholder, r->arena);
        return uuid.s ? set_text(value, CONNECT_STRING, uuid) : OE_RANGE;
    }

    if (kind == CDC_HSTORE) {
        struct connect_value *pair = set_items(r, value, CONNECT_MAP, 2);
        if (!pair) return OE_LIMIT;
        pair[0] = pair[1] = connect_string(modes->placeholder);
        return finish_hstore(r, value);
    }

    bool is_decimal = kind == CDC_NUMERIC || kind == CDC_MONEY;
    if (kind == CDC_NUMERIC && modes->decimal == CDC_DECIMAL_PRECISE && r->type->modifier < 0) {
        struct connect_value *fields = set_items(r, value, CONNECT_STRUCT, 2);
        if (!fields) return OE_LIMIT;
        set_integer(&fields[0], CONNECT_INT32, 0);
        return set_text(&fields[1], CONNECT_BYTES, modes->placeholder);
    }

    bool is_binary = kind == CDC_BYTEA || (kind == CDC_UNKNOWN && modes->is_unknown_binary);
    if ((is_binary && modes->binary == CDC_BINARY_BYTES) || (kind == CDC_BITS && r->type->modifier != 1))
        return set_text(value, CONNECT_BYTES, modes->placeholder);

    bool is_text = is_binary || kind == CDC_TEXT || kind == CDC_UNKNOWN || kind == CDC_ENUM ||
                   kind == CDC_TIMETZ || kind == CDC_TIMESTAMPTZ ||
                   (is_decimal && modes->decimal == CDC_DECIMAL_STRING) ||
                   (kind == CDC_INTERVAL && modes->is_interval_text);
    return is_text ? set_text(value, CONNECT_STRING, modes->placeholder) : OE_RANGE;
}

/* Makes an item, whose value is zero, stand for the byte at `at`. */
static int set_placeholder_byte(const struct reading *r, const char *at, struct connect_value *item) {
    int byte = (int)((uint8_t)*at ^ 0x80u) - 0x80; /* with a sign, as in Java */
    if (connect_type_is_integer(item->type)) return set_integer(item, item->type, byte);
    if (connect_type_is_real(item->type)) {
        item->real = byte;
        return 0;
    }
    if (r->type->kind == CDC_POINT)
        return read_point(r, kstr_of(arena_printf(r->arena, "(%d,0)", byte) ?: ""), item);

    /* A decimal, which a converter may write as a number with its scale. */
    ASSERT(item->type == CONNECT_BYTES);
    int32_t scale =
        r->type->kind == CDC_MONEY ? r->modes->money_digits : cdc_numeric_scale(r->type->modifier);
    if (!postgres_placeholder_survives_scale(r->modes->placeholder, scale)) return OE_RANGE;
    return set_text(item, CONNECT_BYTES, (struct kstr){at, 1});
}

/* If no item can hold the placeholder, the array has an item for each of its bytes, or a boolean for each
 * bit. */
static int spell_placeholder(const struct reading *r, struct connect_value *value) {
    struct kstr placeholder = r->modes->placeholder;
    struct cdc_type item_type = *r->type;
    item_type.is_array = false;

    struct connect_value zero = {0};
    int rc = r->type->kind == CDC_TIME ? read_time(r, KSTR("00:00:00"), &zero)
                                       : cdc_value_zero(&item_type, r->modes, r->arena, &zero);
    if (rc || zero.type == CONNECT_STRING) return rc ?: OE_RANGE;

    bool has_bits = zero.type == CONNECT_BOOLEAN;
    struct connect_value *items = set_items(r, value, CONNECT_ARRAY, placeholder.len * (has_bits ? 8 : 1));
    if (!items) return OE_LIMIT;

    for (int32_t i = 0; !rc && i < value->n; i++) {
        items[i] = zero;
        if (has_bits)
            items[i].boolean = postgres_placeholder_bit(placeholder, i);
        else
            rc = set_placeholder_byte(r, &placeholder.s[i], &items[i]);
    }
    return rc;
}

/* Consumers of plain JSON, such as an earlier ottla's sink, know the placeholder of these only as text. */
static bool prefers_text_placeholder(const struct cdc_type *type, const struct cdc_modes *modes) {
    switch (type->kind) {
    case CDC_NUMERIC: return modes->decimal != CDC_DECIMAL_STRING;
    case CDC_BITS: return type->modifier == 1;
    case CDC_BOOLEAN:
    case CDC_MONEY:
    case CDC_TIME:
    case CDC_TIMESTAMP:
    case CDC_INTERVAL:
    case CDC_POINT: return true;
    default: return false;
    }
}

int cdc_value_unchanged(const struct cdc_type *type, const struct cdc_modes *modes, bool must_fit,
                        struct arena *arena, struct connect_value *value) {
    if (!must_fit && prefers_text_placeholder(type, modes)) return OE_RANGE;

    const struct reading r = {type, modes, arena};
    if (!type->is_array) return set_scalar_placeholder(&r, value);

    struct connect_value *item = set_items(&r, value, CONNECT_ARRAY, 1);
    int rc = item ? set_scalar_placeholder(&r, item) : OE_LIMIT;
    return rc == OE_RANGE ? spell_placeholder(&r, value) : rc;
}
