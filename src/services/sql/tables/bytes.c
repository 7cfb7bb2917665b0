#include "services/sql/tables/bytes.h"

#include "base/charset.h"

static const char hex_digits[] = "0123456789abcdef";

static bool is_valid_text(struct kstr bytes) {
    return !bytes.len ||
           (!memchr(bytes.s, 0, (size_t)bytes.len) && charset_is_utf8(bytes.s, (size_t)bytes.len));
}

static bool looks_like_hex(struct kstr text) {
    if (text.len < 4 || text.len % 2 || text.s[0] != '\\' || text.s[1] != 'x') return false;

    for (int32_t i = 2; i < text.len; i++)
        if (!memchr(hex_digits, text.s[i], sizeof hex_digits - 1)) return false;
    return true;
}

static int value_of_digit(char digit) { return digit <= '9' ? digit - '0' : digit - 'a' + 10; }

static bool decode_hex(struct kstr text, struct arena *arena, struct kstr *out) {
    int32_t len = text.len / 2 - 1;
    char *bytes = arena_alloc(arena, (size_t)len);
    if (!bytes) return false;

    const char *digit = text.s + 2;
    for (int32_t i = 0; i < len; i++, digit += 2)
        bytes[i] = (char)(value_of_digit(digit[0]) << 4 | value_of_digit(digit[1]));
    *out = (struct kstr){bytes, len};
    return true;
}

/* Do the bytes need the hex form? Each turn halves them. */
static bool check_form(struct kstr bytes, struct arena *arena, bool *needs_hex) {
    while (looks_like_hex(bytes))
        if (!decode_hex(bytes, arena, &bytes)) return false;

    *needs_hex = !is_valid_text(bytes);
    return true;
}

bool sql_text_of_bytes(struct kstr bytes, struct arena *arena, struct kstr *out) {
    bool needs_hex;
    *out = bytes;
    if (!check_form(bytes, arena, &needs_hex)) return false;
    if (!needs_hex) return true;

    char *text = bytes.len < INT32_MAX / 2 ? arena_alloc(arena, 2 + 2 * (size_t)bytes.len) : NULL;
    if (!text) return false;
    *out = (struct kstr){text, 2 + 2 * bytes.len};

    *text++ = '\\';
    *text++ = 'x';
    for (int32_t i = 0; i < bytes.len; i++) {
        *text++ = hex_digits[(uint8_t)bytes.s[i] >> 4];
        *text++ = hex_digits[bytes.s[i] & 15];
    }
    return true;
}

bool sql_bytes_of_text(struct kstr text, struct arena *arena, struct kstr *out) {
    bool is_hex = false;
    *out = text;
    if (looks_like_hex(text) && !check_form(text, arena, &is_hex)) return false;
    return !is_hex || decode_hex(text, arena, out);
}
