/* Between texts and bytes: hex, base64, encodings and hashes; and single bytes and bits. */
#include <ctype.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <strings.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/hex.h"
#include "base/utf8.h"
#include "services/sql/functions/lists.h"
#include "services/sql/functions/text/text.h"

/* ---- encode and decode ---- */

enum byte_format { FORMAT_HEX, FORMAT_BASE64, FORMAT_ESCAPE, FORMATS };

static int find_format(struct sql_call *call, struct kstr name, enum byte_format *format) {
    static const char *const names[FORMATS] = {"hex", "base64", "escape"};

    for (*format = FORMAT_HEX; *format < FORMATS; ++*format) {
        size_t length = strlen(names[*format]);
        if ((size_t)name.len == length && !strncasecmp(name.s, names[*format], length)) return 0;
    }
    return sql_fail(call->error, "22023", "unrecognized encoding: \"%.*s\"", name.len, name.s);
}

static int encode_hex(struct sql_call *call, struct kstr bytes, struct sql_value *result) {
    char *to = sql_string_allocate(call, 2 * (int64_t)bytes.len, result);
    if (!to) return OE_INVALID;

    hex_write(to, bytes.s, (size_t)bytes.len);
    return 0;
}

/* A line break follows each full line, as in MIME. */
static void add_base64(struct strbuf *out, struct kstr bytes) {
    enum { LINE_BYTES = 57 };

    for (int32_t at = 0; at < bytes.len; at += LINE_BYTES) {
        bool is_full = bytes.len - at >= LINE_BYTES;
        base64_add(out, bytes.s + at, (size_t)(is_full ? LINE_BYTES : bytes.len - at));
        if (is_full) strbuf_adds(out, "\n");
    }
}

static void add_escaped(struct strbuf *out, struct kstr bytes) {
    for (int32_t i = 0; i < bytes.len; i++) {
        uint8_t c = (uint8_t)bytes.s[i];
        if (!c || c >= 0x80)
            strbuf_addf(out, "\\%03o", c);
        else if (c == '\\')
            strbuf_adds(out, "\\\\");
        else
            strbuf_add(out, &c, 1);
    }
}

static int encode(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    enum byte_format format;
    int err = find_format(call, arguments[1].text, &format);
    if (err) return err;
    if (format == FORMAT_HEX) return encode_hex(call, arguments[0].text, result);

    struct strbuf out = sql_string_begin(call);
    (format == FORMAT_BASE64 ? add_base64 : add_escaped)(&out, arguments[0].text);
    return sql_string_end(call, &out, 0, result);
}

static int decode_base64(struct sql_call *call, struct kstr text, struct sql_value *result) {
    char *digits = arena_alloc(call->arena, (size_t)text.len);
    if (!digits) return sql_fail_memory(call->error);

    size_t n = 0;
    for (int32_t i = 0; i < text.len; i++)
        if (!strchr(" \t\n\r", text.s[i])) digits[n++] = text.s[i];

    struct strbuf out = sql_string_begin(call);
    int err = base64_decode(digits, n, &out) ? sql_fail(call->error, "22023", "invalid base64 sequence") : 0;
    return sql_string_end(call, &out, err, result);
}

/* The other two are the text forms of bytea, where hex begins with \x. */
static int decode(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    enum byte_format format;
    int err = find_format(call, arguments[1].text, &format);
    if (err) return err;
    if (format == FORMAT_BASE64) return decode_base64(call, text, result);

    if (format == FORMAT_HEX) {
        text = kstr_of(arena_printf(call->arena, "\\x%.*s", text.len, text.s));
        if (!text.s) return sql_fail_memory(call->error);
    } else if (text.len >= 2 && !memcmp(text.s, "\\x", 2)) {
        return sql_fail(call->error, "22P02", "invalid input syntax for type bytea");
    }
    return sql_value_read(sql_type_of(SQL_BYTEA), SQL_FORMAT_TEXT, text, call->context, call->arena, result,
                          call->error);
}

static int to_hex(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    uint64_t n = (uint64_t)arguments[0].integer;
    if (call->types[0] == SQL_INT4) n &= UINT32_MAX;

    result->text = kstr_of(arena_printf(call->arena, "%" PRIx64, n));
    return result->text.s ? 0 : sql_fail_memory(call->error);
}

/* ---- encodings ---- */

/* Only the letters and digits of a name count. SQL_ASCII means that the bytes stay as they are. */
static int find_encoding(struct sql_call *call, struct kstr name, bool *is_latin1) {
    char plain[16] = {0};
    for (int32_t i = 0, n = 0; i < name.len && n < (int32_t)sizeof plain - 1; i++)
        if (isalnum((uint8_t)name.s[i])) plain[n++] = (char)tolower((uint8_t)name.s[i]);

    *is_latin1 = !strcmp(plain, "latin1") || !strcmp(plain, "iso88591");
    if (*is_latin1 || !strcmp(plain, "utf8") || !strcmp(plain, "unicode") || !strcmp(plain, "sqlascii"))
        return 0;

    sql_fail(call->error, "0A000", "the encoding \"%.*s\" is not supported", name.len, name.s);
    return sql_add_hint(call->error, "UTF8, LATIN1 and SQL_ASCII are.");
}

static int convert_to(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = result->text = arguments[0].text;
    bool is_latin1;
    int err = find_encoding(call, arguments[1].text, &is_latin1);
    if (err || !is_latin1) return err;

    char *to = sql_string_allocate(call, sql_count_chars(text), result);
    if (!to) return OE_INVALID;

    for (int32_t at = 0, size; at < text.len; at += size) {
        size = sql_char_size(text.s[at]);
        unsigned c = utf8_get((const uint8_t *)text.s + at, (size_t)size);
        if (c > UINT8_MAX)
            return sql_fail(call->error, "22P05", "character U+%04X has no equivalent in encoding \"LATIN1\"",
                            c);
        *to++ = (char)c;
    }
    return 0;
}

static int convert_from(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr bytes = result->text = arguments[0].text;
    bool is_latin1;
    int err = find_encoding(call, arguments[1].text, &is_latin1);
    if (err) return err;

    bool has_nul = sql_find_part(bytes, 0, KSTR("\0")) >= 0;
    if (has_nul || (!is_latin1 && !charset_is_utf8(bytes.s, (size_t)bytes.len)))
        return sql_fail(call->error, "22021", "invalid byte sequence for encoding \"%s\"",
                        is_latin1 ? "LATIN1" : "UTF8");
    if (!is_latin1) return 0;

    struct strbuf out = sql_string_begin(call);
    char utf8[4];
    for (int32_t i = 0; i < bytes.len; i++) strbuf_add(&out, utf8, utf8_put((uint8_t)bytes.s[i], utf8));
    return sql_string_end(call, &out, 0, result);
}

/* ---- hashes ---- */

static void free_algorithm(void *algorithm) { EVP_MD_free(algorithm); }

/* OpenSSL knows each algorithm by the function's name. md5 gives hex, the others bytes. */
static int hash(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    if (!call->kept) {
        call->kept = EVP_MD_fetch(NULL, call->function->name, NULL);
        call->free_kept = free_algorithm;
    }

    char *digest = sql_string_allocate(call, EVP_MAX_MD_SIZE, result);
    if (!digest) return OE_INVALID;

    struct kstr bytes = arguments[0].text;
    unsigned size;
    if (!call->kept || !EVP_Digest(bytes.s, (size_t)bytes.len, (uint8_t *)digest, &size, call->kept, NULL))
        return sql_fail(call->error, "XX000", "could not compute the hash %s", call->function->name);

    result->text.len = (int32_t)size;
    return call->function->result == SQL_TEXT ? encode_hex(call, result->text, result) : 0;
}

/* ---- single bytes and bits ---- */

static int check_index(struct sql_call *call, int64_t index, int64_t count) {
    if (index >= 0 && index < count) return 0;
    return sql_fail(call->error, "2202E", "index %" PRId64 " out of valid range, 0..%" PRId64, index,
                    count - 1);
}

static int get_byte(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int err = check_index(call, arguments[1].integer, arguments[0].text.len);
    if (!err) result->integer = (uint8_t)arguments[0].text.s[arguments[1].integer];
    return err;
}

static int get_bit(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t bit = arguments[1].integer;
    int err = check_index(call, bit, 8 * (int64_t)arguments[0].text.len);
    if (!err) result->integer = (uint8_t)arguments[0].text.s[bit / 8] >> bit % 8 & 1;
    return err;
}

static int copy_with_byte(struct sql_call *call, struct kstr bytes, int64_t index, uint8_t byte,
                          struct sql_value *result) {
    char *copy = sql_string_allocate(call, bytes.len, result);
    if (!copy) return OE_INVALID;

    memcpy(copy, bytes.s, (size_t)bytes.len);
    copy[index] = (char)byte;
    return 0;
}

static int set_byte(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int err = check_index(call, arguments[1].integer, arguments[0].text.len);
    if (err) return err;
    return copy_with_byte(call, arguments[0].text, arguments[1].integer, (uint8_t)arguments[2].integer,
                          result);
}

static int set_bit(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr bytes = arguments[0].text;
    int64_t bit = arguments[1].integer, value = arguments[2].integer;
    int err = check_index(call, bit, 8 * (int64_t)bytes.len);
    if (err) return err;
    if (value != 0 && value != 1) return sql_fail(call->error, "22023", "new bit must be 0 or 1");

    unsigned mask = 1u << bit % 8, old = (uint8_t)bytes.s[bit / 8];
    return copy_with_byte(call, bytes, bit / 8, (uint8_t)(value ? old | mask : old & ~mask), result);
}

static int bit_count(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr bytes = arguments[0].text;
    result->integer = 0;
    for (int32_t i = 0; i < bytes.len; i++) result->integer += __builtin_popcount((uint8_t)bytes.s[i]);
    return 0;
}

static const struct sql_function rows[] = {
    {"encode", {SQL_BYTEA, SQL_TEXT}, SQL_TEXT, encode},
    {"decode", {SQL_TEXT, SQL_TEXT}, SQL_BYTEA, decode},
    {"to_hex", {SQL_INT4}, SQL_TEXT, to_hex},
    {"to_hex", {SQL_INT8}, SQL_TEXT, to_hex},
    {"convert_to", {SQL_TEXT, SQL_NAME}, SQL_BYTEA, convert_to},
    {"convert_from", {SQL_BYTEA, SQL_NAME}, SQL_TEXT, convert_from},

    {"md5", {SQL_TEXT}, SQL_TEXT, hash},
    {"md5", {SQL_BYTEA}, SQL_TEXT, hash},
    {"sha224", {SQL_BYTEA}, SQL_BYTEA, hash},
    {"sha256", {SQL_BYTEA}, SQL_BYTEA, hash},
    {"sha384", {SQL_BYTEA}, SQL_BYTEA, hash},
    {"sha512", {SQL_BYTEA}, SQL_BYTEA, hash},

    {"get_byte", {SQL_BYTEA, SQL_INT4}, SQL_INT4, get_byte},
    {"set_byte", {SQL_BYTEA, SQL_INT4, SQL_INT4}, SQL_BYTEA, set_byte},
    {"get_bit", {SQL_BYTEA, SQL_INT8}, SQL_INT4, get_bit},
    {"set_bit", {SQL_BYTEA, SQL_INT8, SQL_INT4}, SQL_BYTEA, set_bit},
    {"bit_count", {SQL_BYTEA}, SQL_INT8, bit_count},
};

const struct sql_function_list sql_bytes_functions = SQL_FUNCTION_LIST(rows);
