#include "services/sql/values/scalar.h"

#include <strings.h>

#include "base/hex.h"
#include "base/utf8.h"

enum { NAME_BYTES_MAX = 63, TOPIC_BYTES_MAX = 249 };

struct kstr sql_strip_spaces(struct kstr text) {
    while (text.len > 0 && sql_is_space(text.s[text.len - 1])) text.len--;
    while (text.len > 0 && sql_is_space(text.s[0])) text = (struct kstr){text.s + 1, text.len - 1};
    return text;
}

static bool begins_word(struct kstr text, const char *word) {
    return text.len > 0 && (size_t)text.len <= strlen(word) && !strncasecmp(text.s, word, (size_t)text.len);
}

bool sql_is_word(struct kstr text, const char *word) { return begins_word(text, word) && !word[text.len]; }

int sql_fail_syntax(struct sql_error *error, uint32_t type, struct kstr text) {
    return sql_fail(error, "22P02", "invalid input syntax for type %s: \"%.*s\"", sql_type_label(type),
                    text.len, text.len ? text.s : "");
}

int sql_check_size(struct kstr bytes, int32_t size, struct sql_error *error) {
    if (bytes.len < size) return sql_fail(error, "08P01", "insufficient data left in message");
    if (bytes.len > size) return sql_fail(error, "22P03", "incorrect binary data format");
    return 0;
}

int sql_check_encoding(struct kstr bytes, struct sql_error *error) {
    const unsigned char *p = (const unsigned char *)bytes.s;
    for (int32_t at = 0; at < bytes.len;) {
        size_t n = p[at] < 0x80 ? p[at] != 0 : utf8_sequence(p + at, (size_t)(bytes.len - at));
        if (!n) return sql_fail(error, "22021", "invalid byte sequence for encoding \"UTF8\": 0x%02x", p[at]);
        at += (int32_t)n;
    }
    return 0;
}

/* ---- booleans and integers ---- */

int sql_bool_read(struct kstr text, bool *out, struct sql_error *error) {
    struct kstr word = sql_strip_spaces(text);

    *out = begins_word(word, "true") || begins_word(word, "yes") || sql_is_word(word, "on") ||
           kstr_is(word, "1");
    bool is_false = begins_word(word, "false") || begins_word(word, "no") ||
                    (word.len > 1 && begins_word(word, "off")) || kstr_is(word, "0");
    return *out || is_false ? 0 : sql_fail_syntax(error, SQL_BOOL, text);
}

static uint64_t largest_magnitude(uint32_t type, bool is_negative) {
    switch (type) {
    case SQL_INT2: return (uint64_t)INT16_MAX + is_negative;
    case SQL_INT4: return (uint64_t)INT32_MAX + is_negative;
    case SQL_INT8: return (uint64_t)INT64_MAX + is_negative;
    default: return is_negative ? (uint64_t)INT32_MAX + 1 : UINT32_MAX;
    }
}

int sql_integer_read(uint32_t type, struct kstr text, int64_t *out, struct sql_error *error) {
    struct kstr number = sql_strip_spaces(text);
    bool is_negative = number.len > 0 && number.s[0] == '-';
    int32_t at = is_negative || (number.len > 0 && number.s[0] == '+');
    if (at == number.len) return sql_fail_syntax(error, type, text);

    uint64_t magnitude = 0, largest = largest_magnitude(type, is_negative);
    for (; at < number.len; at++) {
        if (!sql_is_digit(number.s[at])) return sql_fail_syntax(error, type, text);

        unsigned digit = (unsigned)(number.s[at] - '0');
        if (magnitude > (largest - digit) / 10)
            return sql_fail(error, "22003", "value \"%.*s\" is out of range for type %s", text.len, text.s,
                            sql_type_label(type));
        magnitude = magnitude * 10 + digit;
    }

    *out = (int64_t)(is_negative ? -magnitude : magnitude);
    if (type == SQL_OID || type == SQL_XID) *out = (uint32_t)*out;
    return 0;
}

/* ---- bytea and uuid ---- */

/* The byte that \ooo at the beginning of the text stands for, or -1. */
static int octal_escape(const char *s, int32_t left) {
    if (left < 4 || s[0] != '\\' || s[1] > '3') return -1;

    int byte = 0;
    for (int i = 1; i < 4; i++) {
        if (s[i] < '0' || s[i] > '7') return -1;
        byte = byte * 8 + s[i] - '0';
    }
    return byte;
}

static int read_hex(struct kstr text, char *bytes, int32_t *n, struct sql_error *error) {
    int high = -1;
    for (int32_t at = 2; at < text.len; at++) {
        char c = text.s[at];
        if (high < 0 && (c == ' ' || c == '\n' || c == '\t' || c == '\r')) continue;

        int digit = hex_value(c);
        if (digit < 0) {
            const unsigned char *p = (const unsigned char *)text.s + at;
            int size = *p < 0x80 ? 1 : (int)utf8_sequence(p, (size_t)(text.len - at));
            return sql_fail(error, "22023", "invalid hexadecimal digit: \"%.*s\"", size, text.s + at);
        }
        if (high >= 0) bytes[(*n)++] = (char)(high << 4 | digit);
        high = high < 0 ? digit : -1;
    }
    return high < 0 ? 0 : sql_fail(error, "22023", "invalid hexadecimal data: odd number of digits");
}

int sql_bytea_read(struct kstr text, struct arena *arena, struct kstr *out, struct sql_error *error) {
    char *bytes = arena_alloc(arena, (size_t)text.len + 1);
    if (!bytes) return sql_fail_memory(error);
    *out = (struct kstr){bytes, 0};
    if (text.len >= 2 && text.s[0] == '\\' && text.s[1] == 'x')
        return read_hex(text, bytes, &out->len, error);

    for (int32_t at = 0; at < text.len;) {
        int escaped = octal_escape(text.s + at, text.len - at);
        if (escaped >= 0) {
            bytes[out->len++] = (char)escaped;
            at += 4;
            continue;
        }
        if (text.s[at] == '\\' && (++at == text.len || text.s[at] != '\\'))
            return sql_fail(error, "22P02", "invalid input syntax for type bytea");
        bytes[out->len++] = text.s[at++];
    }
    return 0;
}

void sql_bytea_write(struct kstr bytes, struct strbuf *out) {
    strbuf_adds(out, "\\x");
    hex_add(out, (const uint8_t *)bytes.s, (size_t)bytes.len);
}

/* It may be in braces, and have a hyphen after any four digits. */
int sql_uuid_read(struct kstr text, uint8_t out[16], struct sql_error *error) {
    bool has_braces = text.len >= 2 && text.s[0] == '{' && text.s[text.len - 1] == '}';
    int32_t at = has_braces, end = text.len - has_braces;

    for (int i = 0; i < 16; i++, at += 2) {
        if (i > 0 && i % 2 == 0 && at < end && text.s[at] == '-') at++;
        if (end - at < 2) return sql_fail_syntax(error, SQL_UUID, text);

        int high = hex_value(text.s[at]), low = hex_value(text.s[at + 1]);
        if (high < 0 || low < 0) return sql_fail_syntax(error, SQL_UUID, text);
        out[i] = (uint8_t)(high << 4 | low);
    }
    return at == end ? 0 : sql_fail_syntax(error, SQL_UUID, text);
}

void sql_uuid_write(const uint8_t uuid[16], struct strbuf *out) {
    static const size_t ends[] = {0, 4, 6, 8, 10, 16};
    for (int group = 0; group < 5; group++) {
        if (group) strbuf_adds(out, "-");
        hex_add(out, uuid + ends[group], ends[group + 1] - ends[group]);
    }
}

/* ---- texts with a length ---- */

uint8_t sql_char_byte(struct kstr text) {
    if (text.len == 0) return 0;
    int escaped = text.len == 4 ? octal_escape(text.s, 4) : -1;
    return (uint8_t)(escaped < 0 ? text.s[0] : escaped);
}

int sql_char_from_byte(uint8_t byte, struct arena *arena, struct kstr *out, struct sql_error *error) {
    const char *text = byte < 0x80 ? arena_printf(arena, "%c", byte) : arena_printf(arena, "\\%03o", byte);
    if (!text) return sql_fail_memory(error);

    *out = kstr_of(text);
    return 0;
}

struct kstr sql_bpchar_trim(struct kstr text) {
    while (text.len > 0 && text.s[text.len - 1] == ' ') text.len--;
    return text;
}

static bool continues_character(char byte) { return ((uint8_t)byte & 0xc0) == 0x80; }

static int fit_characters(struct sql_type type, bool is_explicit, struct arena *arena, struct kstr *text,
                          struct sql_error *error) {
    int32_t length = type.modifier - SQL_MODIFIER_BASE, missing = length, end = 0;
    for (; missing > 0 && end < text->len; missing--) {
        end++;
        while (end < text->len && continues_character(text->s[end])) end++;
    }

    if (!is_explicit && sql_bpchar_trim(*text).len > end)
        return sql_fail(error, "22001", "value too long for type %s(%d)", sql_type_label(type.oid), length);
    text->len = end;
    if (type.oid == SQL_VARCHAR || !missing) return 0;

    char *padded = arena_alloc(arena, (size_t)end + (size_t)missing);
    if (!padded) return sql_fail_memory(error);
    if (end) memcpy(padded, text->s, (size_t)end);
    memset(padded + end, ' ', (size_t)missing);
    *text = (struct kstr){padded, end + missing};
    return 0;
}

static bool may_name_topic(struct kstr text) {
    for (int32_t i = 0; i < text.len; i++)
        if (!strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-", text.s[i]))
            return false;
    return text.len <= TOPIC_BYTES_MAX;
}

int sql_text_fit(struct sql_type type, bool is_explicit, struct arena *arena, struct kstr *text,
                 struct sql_error *error) {
    switch (type.oid) {
    case SQL_CHAR: return sql_char_from_byte(sql_char_byte(*text), arena, text, error);
    case SQL_NAME:
        /* Tools compare a constant or a parameter with the catalog, which has the full names of topics. */
        if (text->len <= NAME_BYTES_MAX || (!is_explicit && may_name_topic(*text))) return 0;
        text->len = NAME_BYTES_MAX;
        while (continues_character(text->s[text->len])) text->len--;
        return 0;
    case SQL_BPCHAR:
    case SQL_VARCHAR:
        return type.modifier < SQL_MODIFIER_BASE ? 0 : fit_characters(type, is_explicit, arena, text, error);
    default: return 0;
    }
}
