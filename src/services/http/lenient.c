#include "services/http/lenient.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/number.h"
#include "base/utf8.h"
#include "client/admin/times.h"

enum { ESCAPE = sizeof "\\u0000" - 1, RESEMBLANCE_MIN = 3 /* letters */ };

static const char blanks[] = " \t\r\n";

/* ---- encodings ---- */

static bool is_high_surrogate(unsigned c) { return c >> 10 == 0x36; }
static bool is_low_surrogate(unsigned c) { return c >> 10 == 0x37; }

/* A lone surrogate becomes bytes that are no UTF-8. */
static struct kstr from_utf16(struct kstr text, bool is_big, struct arena *a) {
    const unsigned char *p = (const unsigned char *)text.s;
    char *start = arena_alloc(a, (size_t)text.len / 2 * 3 + 1), *to = start;
    if (!start) return text;

    for (int32_t i = 0; i + 1 < text.len; i += 2) {
        unsigned c = (unsigned)p[i + !is_big] << 8 | p[i + is_big];
        unsigned low = i + 3 < text.len ? (unsigned)p[i + 2 + !is_big] << 8 | p[i + 2 + is_big] : 0;
        if (is_high_surrogate(c) && is_low_surrogate(low)) {
            c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
            i += 2;
        }
        to += utf8_put(c, to);
    }
    *to = 0;
    return (struct kstr){start, (int32_t)(to - start)};
}

/* JSON begins with an ASCII character, which shows the encoding. */
struct kstr lenient_utf8(struct kstr text, struct arena *a) {
    bool is_big = text.len > 1 && (!text.s[0] || !memcmp(text.s, "\xfe\xff", 2));
    bool is_little = text.len > 1 && (!text.s[1] || !memcmp(text.s, "\xff\xfe", 2));
    if (is_big || is_little) text = from_utf16(text, is_big, a);

    bool has_mark = text.len > 2 && !memcmp(text.s, "\xef\xbb\xbf", 3);
    return has_mark ? (struct kstr){text.s + 3, text.len - 3} : text;
}

/* ---- rewriting JSON, which may be broken ---- */

/* The code of the \u escape at p; 0: there is none. */
static unsigned escape_at(const char *p, const char *end) {
    char digits[5] = {0};
    if (end - p < ESCAPE || p[0] != '\\' || p[1] != 'u') return 0;
    memcpy(digits, p + 2, 4);
    return strspn(digits, "0123456789abcdefABCDEF") == 4 ? (unsigned)strtoul(digits, NULL, 16) : 0;
}

void lenient_replace_surrogates(struct kstr text, struct strbuf *out) {
    const char *copied = text.s, *end = text.s + text.len;
    for (const char *p = text.s; p < end && (p = memchr(p, '\\', (size_t)(end - p)));) {
        unsigned c = escape_at(p, end);
        if (is_high_surrogate(c) && is_low_surrogate(escape_at(p + ESCAPE, end))) {
            p += 2 * (ptrdiff_t)ESCAPE;
        } else if (is_high_surrogate(c) || is_low_surrogate(c)) {
            strbuf_add(out, copied, (size_t)(p - copied));
            strbuf_adds(out, "\\u003f");
            copied = p += ESCAPE;
        } else {
            p += p + 1 < end ? 2 : 1;
        }
    }
    strbuf_add(out, copied, (size_t)(end - copied));
}

/* The next number from p on, which is not within a string; null: there is none. */
static struct kstr find_number(const char *p, const char *end) {
    for (bool in_string = false; p < end; p++) {
        if (in_string && *p == '\\' && p + 1 < end)
            p++;
        else if (*p == '"')
            in_string = !in_string;
        else if (!in_string && (*p == '-' || isdigit((unsigned char)*p)))
            break;
    }

    const char *start = p;
    while (p < end && *p && strchr("0123456789+-.eE", *p)) p++;
    return p > start ? (struct kstr){start, (int32_t)(p - start)} : KSTR_NULL;
}

/* Appends the text, in which `rewrite` appends each number. */
static void rewrite_numbers(struct kstr text, void (*rewrite)(struct kstr number, struct strbuf *out),
                            struct strbuf *out) {
    const char *p = text.s, *end = text.s + text.len;
    for (struct kstr number; (number = find_number(p, end)).len > 0; p = number.s + number.len) {
        strbuf_add(out, p, (size_t)(number.s - p));
        rewrite(number, out);
    }
    strbuf_add(out, p, (size_t)(end - p));
}

static void quote_number(struct kstr number, struct strbuf *out) {
    strbuf_addf(out, "\"%.*s\"", (int)number.len, number.s);
}

void lenient_quote_numbers(struct kstr text, struct strbuf *out) { rewrite_numbers(text, quote_number, out); }

/* The text has a NUL after it. A record gets its numbers as they were typed, so the value does not matter. */
static void cap_number(struct kstr number, struct strbuf *out) {
    char *end;
    if (isinf(strtod(number.s, &end)) && end == number.s + number.len) number = KSTR("1e308");
    strbuf_add(out, number.s, (size_t)number.len);
}

json_t *lenient_parse(struct kstr text, size_t flags, json_error_t *why) {
    /* jansson passes over a NUL after a number, but the text that is stored would end there. */
    if (memchr(text.s, 0, (size_t)text.len)) {
        *why = (json_error_t){.line = 1, .text = "it has a NUL byte"};
        return NULL;
    }

    flags |= JSON_DECODE_INT_AS_REAL;
    json_t *parsed = json_loadb(text.s, (size_t)text.len, flags, why);
    if (parsed) return parsed;

    /* Hardly any text needs this, so it costs the others nothing. */
    struct strbuf whole, finite;
    strbuf_init(&whole, INT32_MAX);
    strbuf_init(&finite, INT32_MAX);
    lenient_replace_surrogates(text, &whole);
    rewrite_numbers((struct kstr){strbuf_str(&whole), (int32_t)whole.len}, cap_number, &finite);
    bool is_complete = strbuf_ok(&whole) && strbuf_ok(&finite);
    strbuf_free(&whole);

    bool has_changed = !kstr_equal(text, (struct kstr){strbuf_str(&finite), (int32_t)finite.len});
    if (is_complete && has_changed) parsed = json_loadb(finite.s, finite.len, flags, why);
    strbuf_free(&finite);
    return parsed;
}

/* ---- values ---- */

static struct kstr trim(struct kstr text) {
    while (text.len > 0 && *text.s && strchr(blanks, *text.s)) text.s++, text.len--;
    while (text.len > 0 && text.s[text.len - 1] && strchr(blanks, text.s[text.len - 1])) text.len--;
    return text;
}

/* Null: it is no string. */
static struct kstr trimmed_string(const json_t *x) {
    if (!json_is_string(x)) return KSTR_NULL;
    return trim((struct kstr){json_string_value(x), (int32_t)json_string_length(x)});
}

bool lenient_is_name(struct kstr text, const char *name) {
    text = trim(text);
    return text.len == (int32_t)strlen(name) && !strncasecmp(text.s, name, strlen(name));
}

bool lenient_is_absent(const json_t *x) {
    return !x || json_is_null(x) || !trimmed_string(x).len || kstr_is(trimmed_string(x), "null");
}

/* A number, also in quotes. */
static bool read_real(const json_t *x, double *v) {
    struct kstr text = trimmed_string(x);
    char *end;
    *v = json_number_value(x);
    if (text.len <= 0) return json_is_number(x);
    *v = strtod(text.s, &end);
    return end == text.s + text.len && strspn(text.s, "0123456789+-.eE") == (size_t)text.len;
}

bool lenient_integer(const json_t *x, int64_t *v) {
    struct kstr text = trimmed_string(x);
    double real;
    if (text.len > 0 && !number_parse(text, INT64_MIN, INT64_MAX, v)) return true;
    if (!read_real(x, &real) || !(fabs(real) <= 0x1p53)) return false; /* beyond that, digits were lost */
    *v = (int64_t)real;
    return true;
}

bool lenient_boolean(const json_t *x, bool *v) {
    struct kstr text = trimmed_string(x);
    int64_t number = 0;
    bool is_number = lenient_integer(x, &number);
    *v = json_is_true(x) || lenient_is_name(text, "true") || number;
    return *v || is_number || json_is_false(x) || lenient_is_name(text, "false");
}

bool lenient_text(const json_t *x, struct arena *a, struct kstr *v) {
    int64_t number;
    if (json_is_boolean(x))
        *v = json_is_true(x) ? KSTR("true") : KSTR("false");
    else if (json_is_number(x) && lenient_integer(x, &number) && (double)number == json_number_value(x))
        *v = kstr_of(arena_printf(a, "%lld", (long long)number));
    else
        return false;
    return v->len >= 0;
}

bool lenient_time(const json_t *x, int64_t now_ms, int64_t *ms) {
    double number;
    if (read_real(x, &number)) {
        bool is_seconds =
            (number >= 1e9 && number < 1e10) || (fabs(number) < 1e10 && number != (double)(int64_t)number);
        /* Half a microsecond makes up for the rounding of the fraction to a double. */
        if (is_seconds) number = number * 1000 + 0.0005;
        if (!(fabs(number) <= 0x1p53)) return false;
        *ms = (int64_t)number;
        return true;
    }

    const char *text = json_string_value(x);
    return text && strlen(text) == json_string_length(x) && !times_parse(text, now_ms, ms);
}

/* ---- bytes ---- */

static bool add_base64(const char *text, size_t n, struct strbuf *out) {
    char last[4] = "====";
    while (n && text[n - 1] == '=') n--;
    if (memchr(text, '=', n)) return false;

    size_t whole = n - n % 4;
    memcpy(last, text + whole, n % 4);
    return !base64_decode(text, whole, out) && (whole == n || !base64_decode(last, sizeof last, out));
}

bool lenient_base64(const json_t *x, struct strbuf *out) {
    return json_is_string(x) && add_base64(json_string_value(x), json_string_length(x), out);
}

/* Java's bytes have a sign, so both -1 and 255 are taken. */
static bool add_numbers(const json_t *list, struct strbuf *out) {
    for (size_t i = 0; i < json_array_size(list); i++) {
        int64_t number;
        if (!lenient_integer(json_array_get(list, i), &number) || number < INT8_MIN || number > UINT8_MAX)
            return false;
        strbuf_add(out, &(uint8_t){(uint8_t)number}, 1);
    }
    return true;
}

bool lenient_bytes(const json_t *x, struct strbuf *out) {
    if (json_is_array(x)) return add_numbers(x, out);
    if (!json_is_string(x) || strlen(json_string_value(x)) != json_string_length(x)) return false;

    /* A piece ends with its line or its padding. Only the last one may lack its padding. */
    for (const char *p = json_string_value(x); *(p += strspn(p, blanks));) {
        size_t n = strcspn(p, "= \t\r\n");
        n += strspn(p + n, "=");
        bool is_last = !p[n + strspn(p + n, blanks)];
        if ((n % 4 && !is_last) || !add_base64(p, n, out)) return false;
        p += n;
    }
    return true;
}

/* ---- members ---- */

/* Does one name begin with the other, but for case and punctuation? Keys and key, schemaId and schema_id. */
static bool resembles(const char *name, struct kstr known) {
    const char *other = known.s, *end = known.s + known.len;

    for (int letters = 0;; letters++, name++, other++) {
        name += strspn(name, "_-. ");
        while (other < end && *other == '_') other++;
        if (!*name || other == end) return letters >= RESEMBLANCE_MIN;
        if (tolower((unsigned char)*name) != *other) return false;
    }
}

/* Takes the next name off a list. Its length is 0 at the end. */
static struct kstr next_name(const char **list) {
    struct kstr name = {*list, (int32_t)strcspn(*list, " ")};
    *list += name.len + (name.s[name.len] == ' ');
    return name;
}

const char *lenient_stray_member(json_t *object, const char *known) {
    const char *name;
    json_t *value;

    json_object_foreach(object, name, value) {
        bool is_known = false, may_stand_in = false;
        const char *list = known;
        for (struct kstr one; (one = next_name(&list)).len;) {
            bool is_wanted = one.s == known || resembles(name, one);
            is_known |= kstr_is(one, name);
            may_stand_in |= is_wanted && !json_object_getn(object, one.s, (size_t)one.len);
        }
        if (!is_known && may_stand_in) return name;
    }
    return NULL;
}
