/* Measures, cuts, searches and joins texts. Where bytea has a function of the same name, one piece of code
 * serves both: it counts in units, which are the characters of a text and the bytes of a bytea. */
#include <stdlib.h>

#include "base/utf8.h"
#include "services/sql/functions/lists.h"
#include "services/sql/functions/text/text.h"

static bool is_bytea(const struct sql_call *call) { return call->types[0] == SQL_BYTEA; }

static int32_t count_units(const struct sql_call *call, struct kstr text) {
    return is_bytea(call) ? text.len : sql_count_chars(text);
}

/* The bytes of the first n units. */
static int32_t skip_units(const struct sql_call *call, struct kstr text, int64_t n) {
    if (n <= 0) return 0;
    if (n >= text.len) return text.len;
    return is_bytea(call) ? (int32_t)n : sql_skip_chars(text, n);
}

static struct kstr first_units(const struct sql_call *call, struct kstr text, int64_t n) {
    return sql_slice(text, 0, skip_units(call, text, n));
}

static struct kstr after_units(const struct sql_call *call, struct kstr text, int64_t n) {
    return sql_slice(text, skip_units(call, text, n), text.len);
}

static char *put(char *to, struct kstr text) {
    if (text.len) memcpy(to, text.s, (size_t)text.len);
    return to + text.len;
}

/* ---- parts ---- */

static int fail_negative_length(struct sql_call *call) {
    return sql_fail(call->error, "22011", "negative substring length not allowed");
}

static int substring(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t skipped = arguments[1].integer - 1;
    result->text = after_units(call, arguments[0].text, skipped);
    if (call->arguments_n == 2) return 0;

    /* The positions before the first count as a part of the length. */
    int64_t length = arguments[2].integer;
    if (length < 0) return fail_negative_length(call);
    result->text = first_units(call, result->text, skipped < 0 ? length + skipped : length);
    return 0;
}

static int left(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    int64_t n = arguments[1].integer;
    result->text = first_units(call, text, n < 0 ? sql_count_chars(text) + n : n);
    return 0;
}

static int right(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    int64_t n = arguments[1].integer;
    result->text = after_units(call, text, n < 0 ? -n : sql_count_chars(text) - n);
    return 0;
}

static int position(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int32_t at = sql_find_part(arguments[0].text, 0, arguments[1].text);
    result->integer = at < 0 ? 0 : count_units(call, sql_slice(arguments[0].text, 0, at)) + 1;
    return 0;
}

static int overlay(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text, inserted = arguments[1].text;
    int64_t start = arguments[2].integer;
    int64_t length = call->arguments_n == 4 ? arguments[3].integer : count_units(call, inserted);
    if (start <= 0) return fail_negative_length(call);
    if (start + length > INT32_MAX) return sql_fail(call->error, "22003", "integer out of range");

    struct kstr before = first_units(call, text, start - 1),
                after = after_units(call, text, start + length - 1);
    char *to = sql_string_allocate(call, (int64_t)before.len + inserted.len + after.len, result);
    if (!to) return OE_INVALID;

    put(put(put(to, before), inserted), after);
    return 0;
}

/* ---- trimming and padding ---- */

enum side { LEFT = 1, RIGHT = 2 };

static int trim(struct sql_call *call, const struct sql_value *arguments, unsigned sides,
                struct sql_value *result) {
    struct kstr text = arguments[0].text, removed = call->arguments_n == 2 ? arguments[1].text : KSTR(" ");
    int32_t begin = 0, end = text.len;
    int err = 0;

    while (sides & LEFT && begin < end && !(err = sql_call_check_cancel(call))) {
        int32_t next = begin + (is_bytea(call) ? 1 : sql_char_size(text.s[begin]));
        if (sql_find_part(removed, 0, sql_slice(text, begin, next)) < 0) break;
        begin = next;
    }

    while (sides & RIGHT && begin < end && !(err = sql_call_check_cancel(call))) {
        int32_t last = end - 1;
        while (!is_bytea(call) && sql_char_continues(text.s[last])) last--;
        if (sql_find_part(removed, 0, sql_slice(text, last, end)) < 0) break;
        end = last;
    }

    result->text = sql_slice(text, begin, end);
    return err;
}

static int btrim(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return trim(call, arguments, LEFT | RIGHT, result);
}

static int ltrim(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return trim(call, arguments, LEFT, result);
}

static int rtrim(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return trim(call, arguments, RIGHT, result);
}

static int pad(struct sql_call *call, const struct sql_value *arguments, enum side side,
               struct sql_value *result) {
    enum { CHAR_BYTES_MAX = 4 };
    struct kstr filler = call->arguments_n == 3 ? arguments[2].text : KSTR(" ");
    int64_t length = arguments[1].integer;
    struct kstr text = result->text = first_units(call, arguments[0].text, length);

    int64_t missing = length - sql_count_chars(text), filler_chars = sql_count_chars(filler);
    if (missing <= 0 || !filler_chars) return 0;
    if (length * CHAR_BYTES_MAX > SQL_STRING_MAX)
        return sql_fail(call->error, "54000", "requested length too large");

    int64_t copies = missing / filler_chars;
    struct kstr rest = first_units(call, filler, missing % filler_chars);
    char *to = sql_string_allocate(call, text.len + copies * filler.len + rest.len, result);
    if (!to) return OE_INVALID;

    if (side == RIGHT) to = put(to, text);
    for (int64_t i = 0; i < copies; i++) to = put(to, filler);
    to = put(to, rest);
    if (side == LEFT) put(to, text);
    return 0;
}

static int lpad(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return pad(call, arguments, LEFT, result);
}

static int rpad(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    return pad(call, arguments, RIGHT, result);
}

/* ---- changing ---- */

static int replace(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = result->text = arguments[0].text, old = arguments[1].text;
    int32_t found = old.len ? sql_find_part(text, 0, old) : -1;
    if (found < 0) return 0;

    struct strbuf out = sql_string_begin(call);
    int32_t copied = 0;
    for (; found >= 0 && strbuf_ok(&out); found = sql_find_part(text, copied, old)) {
        sql_string_add(&out, sql_slice(text, copied, found));
        sql_string_add(&out, arguments[2].text);
        copied = found + old.len;
    }
    sql_string_add(&out, sql_slice(text, copied, text.len));
    return sql_string_end(call, &out, 0, result);
}

static int translate(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text, from = arguments[1].text, to = arguments[2].text;
    struct strbuf out = sql_string_begin(call);
    int err = 0;

    for (int32_t at = 0; at < text.len && !err; at += sql_char_size(text.s[at])) {
        struct kstr c = sql_char_at(text, at);
        int32_t found = sql_find_part(from, 0, c);
        if (found >= 0)
            c = first_units(call, after_units(call, to, sql_count_chars(sql_slice(from, 0, found))), 1);

        sql_string_add(&out, c);
        err = sql_call_check_cancel(call);
    }
    return sql_string_end(call, &out, err, result);
}

static int repeat(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    int64_t length = arguments[1].integer > 0 ? arguments[1].integer * text.len : 0;
    char *to = sql_string_allocate(call, length, result);
    if (!to) return OE_INVALID;
    if (!length) return 0;

    /* Each step doubles what is there. */
    put(to, text);
    for (int64_t done = text.len; done < length; done *= 2)
        memcpy(to + done, to, (size_t)(done < length - done ? done : length - done));
    return 0;
}

static int reverse(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    char *to = sql_string_allocate(call, text.len, result);
    if (!to) return OE_INVALID;

    for (int32_t at = 0; at < text.len;) {
        struct kstr c = sql_char_at(text, at);
        at += c.len;
        put(to + text.len - at, c);
    }
    return 0;
}

/* ---- splitting ---- */

/* Takes the field that begins at *at. After the last one, *at is beyond the end. An empty delimiter occurs
 * nowhere. */
static struct kstr take_field(struct kstr text, struct kstr delimiter, int32_t *at) {
    int32_t begin = *at, end = delimiter.len ? sql_find_part(text, begin, delimiter) : -1;
    *at = end < 0 ? text.len + 1 : end + delimiter.len;
    return sql_slice(text, begin, end < 0 ? text.len : end);
}

static int split_part(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text, delimiter = arguments[1].text;
    int64_t wanted = arguments[2].integer;
    if (!wanted) return sql_fail(call->error, "22023", "field position must not be zero");

    if (wanted < 0) {
        wanted++;
        for (int32_t at = 0; at <= text.len; wanted++) take_field(text, delimiter, &at);
    }

    result->text = KSTR("");
    for (int32_t at = 0, number = 1; at <= text.len && number <= wanted; number++) {
        struct kstr field = take_field(text, delimiter, &at);
        if (number == wanted) result->text = field;
    }
    return 0;
}

/* A null delimiter splits between all characters. */
static int split_into_items(struct sql_call *call, const struct sql_value *arguments,
                            struct sql_value *result) {
    if (arguments[0].is_null) {
        *result = call->function->flags & SQL_RETURNS_SET ? sql_items_value((struct sql_items){0}) : SQL_NULL;
        return 0;
    }

    struct kstr text = arguments[0].text;
    struct kstr null_text = call->arguments_n == 3 && !arguments[2].is_null ? arguments[2].text : KSTR_NULL;
    bool by_chars = arguments[1].is_null;
    struct sql_items fields = {0};
    int err = 0;

    for (int32_t at = 0; text.len && at <= text.len - by_chars && !err;) {
        struct kstr field = by_chars ? sql_char_at(text, at) : take_field(text, arguments[1].text, &at);
        if (by_chars) at += field.len;
        err = sql_items_add(call, &fields,
                            (struct sql_value){.text = field, .is_null = kstr_equal(field, null_text)});
    }

    *result = sql_items_value(fields);
    return err;
}

/* ---- code points ---- */

static int ascii(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    result->integer = text.len ? utf8_get((const uint8_t *)text.s, (size_t)sql_char_size(text.s[0])) : 0;
    return 0;
}

static int chr(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int c = (int)arguments[0].integer;
    if (c < 0) return sql_fail(call->error, "22023", "character number must be positive");
    if (!c) return sql_fail(call->error, "54000", "null character not permitted");
    if (c > 0x10ffff)
        return sql_fail(call->error, "54000", "requested character too large for encoding: %d", c);
    if (c >= 0xd800 && c < 0xe000)
        return sql_fail(call->error, "54000", "requested character not valid for encoding: %d", c);

    char *to = sql_string_allocate(call, 4, result);
    if (!to) return OE_INVALID;
    result->text.len = (int32_t)utf8_put((unsigned)c, to);
    return 0;
}

/* Reads \XXXX, \uXXXX, \+XXXXXX or \UXXXXXXXX, and moves *at past it. false: there is none. */
static bool take_unicode_escape(struct kstr text, int32_t *at, uint32_t *c) {
    if (text.len - *at < 2 || text.s[*at] != '\\') return false;

    char prefix = text.s[*at + 1], digits[9] = "";
    int32_t begin = *at + (strchr("u+U", prefix) ? 2 : 1), n = 4;
    if (prefix == '+') n = 6;
    if (prefix == 'U') n = 8;
    if (text.len - begin < n) return false;

    memcpy(digits, text.s + begin, (size_t)n);
    *c = (uint32_t)strtoul(digits, NULL, 16);
    *at = begin + n;
    return strspn(digits, "0123456789abcdefABCDEF") == (size_t)n;
}

static int add_unicode_escape(struct sql_call *call, struct kstr text, int32_t *at, struct strbuf *out) {
    enum { HIGH_SURROGATES = 0xd800, LOW_SURROGATES = 0xdc00, SURROGATE_BITS = 0x3ff };
    uint32_t c, low;
    if (!take_unicode_escape(text, at, &c)) return sql_fail(call->error, "42601", "invalid Unicode escape");
    if (!c || c > 0x10ffff) return sql_fail(call->error, "22023", "invalid Unicode code point: %04X", c);

    if (c - HIGH_SURROGATES <= SURROGATE_BITS && take_unicode_escape(text, at, &low) &&
        low - LOW_SURROGATES <= SURROGATE_BITS)
        c = 0x10000 + ((c & SURROGATE_BITS) << 10 | (low & SURROGATE_BITS));
    if (c >= HIGH_SURROGATES && c <= LOW_SURROGATES + SURROGATE_BITS)
        return sql_fail(call->error, "42601", "invalid Unicode surrogate pair");

    char bytes[4];
    strbuf_add(out, bytes, utf8_put(c, bytes));
    return 0;
}

static int unistr(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr text = arguments[0].text;
    struct strbuf out = sql_string_begin(call);
    int err = 0;

    for (int32_t at = 0; at < text.len && !err;) {
        bool is_doubled = text.s[at] == '\\' && at + 1 < text.len && text.s[at + 1] == '\\';
        if (text.s[at] == '\\' && !is_doubled) {
            err = add_unicode_escape(call, text, &at, &out);
        } else {
            strbuf_add(&out, &text.s[at], 1);
            at += 1 + is_doubled;
        }
    }
    return sql_string_end(call, &out, err, result);
}

/* The engine has Unicode's tables for this one normal form. */
#define IF_NFC(expression)                                                                                   \
    "CASE WHEN $2 = 'NFC' THEN " expression                                                                  \
    " WHEN $2 <> 'NFC' THEN error('0A000: only the normal form NFC is supported') END"
#define NORMALIZED "nfc_normalize($1)"
#define IS_NORMALIZED "($1 = " NORMALIZED ")"

#define CHARACTERS "CAST(length($1) AS INTEGER)"
#define TEXT_BYTES "CAST(strlen($1) AS INTEGER)"
#define BYTEA_BYTES "CAST(octet_length($1) AS INTEGER)"

static const struct sql_function rows[] = {
    {"||", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, .engine = "($1 || $2)"},
    {"||", {SQL_BYTEA, SQL_BYTEA}, SQL_BYTEA, .engine = "($1 || $2)"},
    {"textcat", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, .engine = "($1 || $2)"},
    {"^@", {SQL_TEXT, SQL_TEXT}, SQL_BOOL, .engine = "starts_with($1, $2)"},
    {"starts_with", {SQL_TEXT, SQL_TEXT}, SQL_BOOL, .engine = "starts_with($1, $2)"},

    {"length", {SQL_TEXT}, SQL_INT4, .engine = CHARACTERS},
    {"char_length", {SQL_TEXT}, SQL_INT4, .engine = CHARACTERS},
    {"character_length", {SQL_TEXT}, SQL_INT4, .engine = CHARACTERS},
    {"octet_length", {SQL_TEXT}, SQL_INT4, .engine = TEXT_BYTES},
    {"octet_length", {SQL_BPCHAR}, SQL_INT4, .engine = TEXT_BYTES},
    {"bit_length", {SQL_TEXT}, SQL_INT4, .engine = "(" TEXT_BYTES " * 8)"},
    {"length", {SQL_BYTEA}, SQL_INT4, .engine = BYTEA_BYTES},
    {"octet_length", {SQL_BYTEA}, SQL_INT4, .engine = BYTEA_BYTES},
    {"bit_length", {SQL_BYTEA}, SQL_INT4, .engine = "(" BYTEA_BYTES " * 8)"},

    {"substring", {SQL_TEXT, SQL_INT4}, SQL_TEXT, substring},
    {"substring", {SQL_TEXT, SQL_INT4, SQL_INT4}, SQL_TEXT, substring},
    {"substring", {SQL_BYTEA, SQL_INT4}, SQL_BYTEA, substring},
    {"substring", {SQL_BYTEA, SQL_INT4, SQL_INT4}, SQL_BYTEA, substring},
    {"substr", {SQL_TEXT, SQL_INT4}, SQL_TEXT, substring},
    {"substr", {SQL_TEXT, SQL_INT4, SQL_INT4}, SQL_TEXT, substring},
    {"substr", {SQL_BYTEA, SQL_INT4}, SQL_BYTEA, substring},
    {"substr", {SQL_BYTEA, SQL_INT4, SQL_INT4}, SQL_BYTEA, substring},
    {"left", {SQL_TEXT, SQL_INT4}, SQL_TEXT, left},
    {"right", {SQL_TEXT, SQL_INT4}, SQL_TEXT, right},
    {"strpos", {SQL_TEXT, SQL_TEXT}, SQL_INT4, position},
    {"position", {SQL_TEXT, SQL_TEXT}, SQL_INT4, position},
    {"position", {SQL_BYTEA, SQL_BYTEA}, SQL_INT4, position},
    {"overlay", {SQL_TEXT, SQL_TEXT, SQL_INT4}, SQL_TEXT, overlay},
    {"overlay", {SQL_TEXT, SQL_TEXT, SQL_INT4, SQL_INT4}, SQL_TEXT, overlay},
    {"overlay", {SQL_BYTEA, SQL_BYTEA, SQL_INT4}, SQL_BYTEA, overlay},
    {"overlay", {SQL_BYTEA, SQL_BYTEA, SQL_INT4, SQL_INT4}, SQL_BYTEA, overlay},

    {"btrim", {SQL_TEXT}, SQL_TEXT, btrim},
    {"btrim", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, btrim},
    {"btrim", {SQL_BYTEA, SQL_BYTEA}, SQL_BYTEA, btrim},
    {"ltrim", {SQL_TEXT}, SQL_TEXT, ltrim},
    {"ltrim", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, ltrim},
    {"ltrim", {SQL_BYTEA, SQL_BYTEA}, SQL_BYTEA, ltrim},
    {"rtrim", {SQL_TEXT}, SQL_TEXT, rtrim},
    {"rtrim", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, rtrim},
    {"rtrim", {SQL_BYTEA, SQL_BYTEA}, SQL_BYTEA, rtrim},
    {"lpad", {SQL_TEXT, SQL_INT4}, SQL_TEXT, lpad},
    {"lpad", {SQL_TEXT, SQL_INT4, SQL_TEXT}, SQL_TEXT, lpad},
    {"rpad", {SQL_TEXT, SQL_INT4}, SQL_TEXT, rpad},
    {"rpad", {SQL_TEXT, SQL_INT4, SQL_TEXT}, SQL_TEXT, rpad},

    {"replace", {SQL_TEXT, SQL_TEXT, SQL_TEXT}, SQL_TEXT, replace},
    {"translate", {SQL_TEXT, SQL_TEXT, SQL_TEXT}, SQL_TEXT, translate},
    {"repeat", {SQL_TEXT, SQL_INT4}, SQL_TEXT, repeat},
    {"reverse", {SQL_TEXT}, SQL_TEXT, reverse},

    {"split_part", {SQL_TEXT, SQL_TEXT, SQL_INT4}, SQL_TEXT, split_part},
    {"string_to_array", {SQL_TEXT, SQL_TEXT}, SQL_TEXT_ARRAY, split_into_items, .flags = SQL_TAKES_NULL},
    {"string_to_array",
     {SQL_TEXT, SQL_TEXT, SQL_TEXT},
     SQL_TEXT_ARRAY,
     split_into_items,
     .flags = SQL_TAKES_NULL},
    {"string_to_table",
     {SQL_TEXT, SQL_TEXT},
     SQL_TEXT,
     split_into_items,
     .flags = SQL_TAKES_NULL | SQL_RETURNS_SET},
    {"string_to_table",
     {SQL_TEXT, SQL_TEXT, SQL_TEXT},
     SQL_TEXT,
     split_into_items,
     .flags = SQL_TAKES_NULL | SQL_RETURNS_SET},

    {"ascii", {SQL_TEXT}, SQL_INT4, ascii},
    {"chr", {SQL_INT4}, SQL_TEXT, chr},
    {"unistr", {SQL_TEXT}, SQL_TEXT, unistr},
    {"normalize", {SQL_TEXT}, SQL_TEXT, .engine = NORMALIZED},
    {"normalize", {SQL_TEXT, SQL_TEXT}, SQL_TEXT, .engine = IF_NFC(NORMALIZED)},
    {"is_normalized", {SQL_TEXT}, SQL_BOOL, .engine = IS_NORMALIZED},
    {"is_normalized", {SQL_TEXT, SQL_TEXT}, SQL_BOOL, .engine = IF_NFC(IS_NORMALIZED)},
};

const struct sql_function_list sql_string_functions = SQL_FUNCTION_LIST(rows);
