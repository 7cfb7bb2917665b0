#include "services/connect/connectors/postgres/placeholder.h"

#include <openssl/evp.h>

#include "base/base64.h"
#include "base/json/json.h"
#include "services/connect/connectors/postgres/hints.h"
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

static bool is_number(const struct connect_value *value, int number) {
    if (connect_type_is_real(value->type)) return value->real == number;
    return connect_type_is_integer(value->type) && value->integer == number;
}

bool postgres_is_placeholder(const struct postgres_placeholder *placeholder,
                             const struct connect_value *value) {
    if (value->type != CONNECT_ARRAY && value->type != CONNECT_MAP)
        return is_placeholder_text(placeholder, value);

    const struct connect_value *items = value->items;
    if (value->type == CONNECT_MAP) return value->n == 2 && is_placeholder_text(placeholder, &items[0]);
    if (value->n == 1 && items[0].type == CONNECT_STRING && kstr_equal(items[0].text, placeholder->uuid))
        return true;
    if (value->n == 1 && postgres_is_placeholder(placeholder, &items[0])) return true;

    /* An array of numbers has the placeholder's bytes. */
    if (value->n != placeholder->text.len) return false;
    for (int32_t i = 0; i < value->n; i++)
        if (!is_number(&items[i], (int8_t)placeholder->text.s[i])) return false;
    return true;
}
