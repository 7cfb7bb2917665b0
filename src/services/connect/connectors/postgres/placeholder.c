#include "services/connect/connectors/postgres/placeholder.h"

#include <float.h>
#include <math.h>
#include <openssl/evp.h>

#include "base/base64.h"
#include "base/json/json.h"
#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/data/json.h"
#include "services/connect/data/value.h"

struct kstr postgres_placeholder_uuid(struct kstr placeholder, struct arena *arena) {
    uint8_t md5[EVP_MAX_MD_SIZE];
    if (!EVP_Digest(placeholder.s, (size_t)placeholder.len, md5, NULL, EVP_md5(), NULL)) return KSTR_NULL;

    /* The version is 3, and the variant that of RFC 4122. */
    md5[6] = (md5[6] & 0x0f) | 0x30;
    md5[8] = (md5[8] & 0x3f) | 0x80;

    char text[36], *at = text;
    for (int i = 0; i < 16; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10) *at++ = '-';
        *at++ = "0123456789abcdef"[md5[i] >> 4];
        *at++ = "0123456789abcdef"[md5[i] & 15];
    }
    return kstr_of(arena_strndup(arena, text, sizeof text));
}

const struct postgres_placeholder *postgres_placeholder_make(struct kstr text, struct arena *arena) {
    struct strbuf base64 = {.limit = CONNECT_TEXT_MAX}, hex = base64, hstore = base64;
    base64_add(&base64, text.s, (size_t)text.len);
    for (int32_t i = 0; i < text.len; i++) strbuf_addf(&hex, "%02x", (uint8_t)text.s[i]);
    for (int i = 0; i < 2; i++) {
        strbuf_adds(&hstore, i ? ":" : "{");
        json_quote(&hstore, text.s, (size_t)text.len, ESCAPES_JACKSON);
    }
    strbuf_adds(&hstore, "}");

    struct postgres_placeholder made = {text, .uuid = postgres_placeholder_uuid(text, arena)};
    struct connect_error ignored;
    connect_keep_text(&base64, arena, &made.base64, &ignored);
    connect_keep_text(&hex, arena, &made.hex, &ignored);
    connect_keep_text(&hstore, arena, &made.hstore, &ignored);
    return made.base64.s && made.hex.s && made.hstore.s ? arena_memdup(arena, &made, sizeof made) : NULL;
}

const struct postgres_placeholder *postgres_placeholder_of(const struct connect_record *record,
                                                           const struct postgres_placeholder *configured,
                                                           struct arena *arena) {
    const struct kstr prefix = KSTR(POSTGRES_PLACEHOLDER_HEADER);
    for (int i = 0; i < record->headers_n; i++) {
        struct kstr name = record->headers[i].name;
        if (name.len > prefix.len && !memcmp(name.s, prefix.s, (size_t)prefix.len))
            return postgres_placeholder_make((struct kstr){name.s + prefix.len, name.len - prefix.len},
                                             arena);
    }
    return configured;
}

static bool is_placeholder_text(const struct postgres_placeholder *placeholder,
                                const struct connect_value *value) {
    if (value->type != CONNECT_STRING && value->type != CONNECT_BYTES) return false;
    if (kstr_equal(value->text, placeholder->text)) return true;

    return value->type == CONNECT_STRING &&
           (kstr_equal(value->text, placeholder->base64) || kstr_equal(value->text, placeholder->hex) ||
            kstr_equal(value->text, placeholder->hstore));
}

/* The member of a struct with this index, or of JSON's object for it. NULL: it is not such a value. */
static const struct connect_value *find_member(const struct connect_value *value, int32_t members,
                                               int32_t index, const char *name) {
    if (value->type == CONNECT_STRUCT && value->n == members) return &value->items[index];
    if (value->type != CONNECT_MAP || value->n != 2 * members) return NULL;

    const struct connect_value *key = &value->items[2 * index];
    return key->type == CONNECT_STRING && kstr_is(key->text, name) ? key + 1 : NULL;
}

/* The number that an item of an array stands for, or NaN. */
static double read_number(const struct connect_value *item) {
    if (connect_type_is_integer(item->type)) return (double)item->integer;
    if (connect_type_is_real(item->type)) return item->real;
    if (item->type == CONNECT_NUMBER) return connect_json_read_real(item->text);
    if (item->type == CONNECT_BYTES && item->text.len == 1) return (int8_t)item->text.s[0];

    if (item->type == CONNECT_STRING && item->text.len == 4) {
        struct strbuf bytes = {.limit = CONNECT_TEXT_MAX};
        bool is_byte = !base64_decode(item->text.s, 4, &bytes) && bytes.len == 1;
        double number = is_byte ? (int8_t)bytes.s[0] : (double)NAN;
        strbuf_free(&bytes);
        return number;
    }

    const struct connect_value *x = find_member(item, 4, 0, "x"); /* a point */
    return x ? read_number(x) : (double)NAN;
}

static bool has_bytes_of(struct kstr placeholder, const struct connect_value *array) {
    if (array->n != placeholder.len || !array->n) return false;

    /* Decimals may arrive as numbers, which their scale has divided by a power of ten. */
    double scale = round(log10((int8_t)placeholder.s[0] / read_number(array->items)));
    if (!(fabs(scale) <= DBL_MAX_10_EXP) || !postgres_placeholder_survives_scale(placeholder, (int32_t)scale))
        return false;

    for (int32_t i = 0; i < array->n; i++)
        if (!(fabs(read_number(&array->items[i]) * pow(10, scale) - (int8_t)placeholder.s[i]) < 1e-9))
            return false;
    return true;
}

static bool has_bits_of(struct kstr placeholder, const struct connect_value *array) {
    if (array->n != 8 * (int64_t)placeholder.len || !array->n) return false;

    for (int32_t i = 0; i < array->n; i++) {
        const struct connect_value *item = &array->items[i];
        if (item->type != CONNECT_BOOLEAN || item->boolean != postgres_placeholder_bit(placeholder, i))
            return false;
    }
    return true;
}

bool postgres_is_placeholder(const struct postgres_placeholder *placeholder,
                             const struct connect_value *value) {
    if (!connect_type_has_items(value->type)) return is_placeholder_text(placeholder, value);

    const struct connect_value *items = value->items;
    if (value->type == CONNECT_MAP && value->n == 2) return is_placeholder_text(placeholder, &items[0]);
    if (value->type != CONNECT_ARRAY) {
        /* A decimal of variable scale. */
        const struct connect_value *scale = find_member(value, 2, 0, "scale");
        const struct connect_value *unscaled = find_member(value, 2, 1, "value");
        return scale && unscaled && connect_type_is_integer(scale->type) &&
               (value->type == CONNECT_MAP || unscaled->type == CONNECT_BYTES) &&
               is_placeholder_text(placeholder, unscaled);
    }

    if (value->n == 1 && items[0].type == CONNECT_STRING && kstr_equal(items[0].text, placeholder->uuid))
        return true;
    if (value->n == 1 && postgres_is_placeholder(placeholder, &items[0])) return true;
    return has_bytes_of(placeholder->text, value) || has_bits_of(placeholder->text, value);
}
