/* Literals follow Protobuf's language specification; within an option's braces its text format allows a few
 * more ("t", "1.5f", an enum's number), which are accepted everywhere. */
#include "data/formats/protobuf/scalar.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/real_text.h"
#include "base/utf8.h"

enum pb_wire pb_wire_of(enum pb_type type) {
    switch (type) {
    case PB_DOUBLE:
    case PB_FIXED64:
    case PB_SFIXED64: return PB_I64;
    case PB_FLOAT:
    case PB_FIXED32:
    case PB_SFIXED32: return PB_I32;
    case PB_STRING:
    case PB_BYTES:
    case PB_MESSAGE: return PB_LEN;
    case PB_GROUP: return PB_START_GROUP;
    default: return PB_VARINT;
    }
}

/* ---- numbers ---- */

static bool is_unsigned(enum pb_type t) {
    return t == PB_UINT32 || t == PB_UINT64 || t == PB_FIXED32 || t == PB_FIXED64 || t == PB_BOOL;
}

bool pb_is_64_bits(enum pb_type t) {
    return t == PB_INT64 || t == PB_UINT64 || t == PB_SINT64 || t == PB_FIXED64 || t == PB_SFIXED64;
}

bool pb_integer_parse(const char *text, struct pb_integer *i) {
    i->negative = *text == '-';
    text += i->negative;
    if (!isdigit((unsigned char)*text) || tolower((unsigned char)text[1]) == 'b') return false;
    char *end;
    errno = 0;
    i->magnitude = strtoull(text, &end, 0);
    return !errno && !*end;
}

bool pb_integer_to_wire(enum pb_type type, struct pb_integer i, uint64_t *n) {
    bool negative = i.negative && i.magnitude;
    uint64_t most = type == PB_BOOL ? 1 : pb_is_64_bits(type) ? UINT64_MAX : UINT32_MAX;
    if (!is_unsigned(type))
        most = most / 2 + negative;
    else if (negative)
        return false;
    if (type == PB_SINT32 || type == PB_SINT64)
        *n = 2 * i.magnitude - negative;
    else
        *n = negative ? -i.magnitude : i.magnitude;
    return i.magnitude <= most;
}

struct pb_integer pb_integer_from_wire(enum pb_type type, uint64_t n) {
    if (type == PB_BOOL) return (struct pb_integer){false, n != 0};
    if (!pb_is_64_bits(type)) n = (uint32_t)n;
    if (is_unsigned(type)) return (struct pb_integer){false, n};
    if (type == PB_SINT32 || type == PB_SINT64) return (struct pb_integer){n & 1, n / 2 + (n & 1)};
    if (!pb_is_64_bits(type)) n = (uint64_t)(int32_t)n;
    return (struct pb_integer){n >> 63, n >> 63 ? -n : n};
}

union real {
    double wide;
    float narrow;
    uint64_t bits64;
    uint32_t bits32;
};

uint64_t pb_real_to_wire(enum pb_type type, double x) {
    return type == PB_FLOAT ? (union real){.narrow = (float)x}.bits32 : (union real){.wide = x}.bits64;
}

double pb_real_from_wire(enum pb_type type, uint64_t n) {
    return type == PB_FLOAT ? (union real){.bits32 = (uint32_t)n}.narrow : (union real){.bits64 = n}.wide;
}

const char *pb_number_text(enum pb_type type, uint64_t n, char text[PB_NUMBER_TEXT]) {
    if (type == PB_BOOL) return n ? "true" : "false";
    if (!pb_is_real(type)) {
        struct pb_integer i = pb_integer_from_wire(type, n);
        snprintf(text, PB_NUMBER_TEXT, "%s%" PRIu64, i.negative ? "-" : "", i.magnitude);
        return text;
    }
    double x = pb_real_from_wire(type, n);
    if (isnan(x)) return "nan";
    if (isinf(x)) return x < 0 ? "-inf" : "inf";
    real_text_c(x, type == PB_FLOAT ? REAL_FLOAT : REAL_DOUBLE, text);

    /* Protobuf reads a float by way of a double. That rounds twice, which changes 7.038531e-26. */
    if (type == PB_FLOAT && (float)strtod(text, NULL) != x) snprintf(text, PB_NUMBER_TEXT, "%.8g", x);
    return text;
}

/* ---- literals ---- */

static bool read_real(enum pb_type type, const char *text, uint64_t *n) {
    struct pb_integer i;
    if (pb_integer_parse(text, &i)) {
        *n = pb_real_to_wire(type, i.negative ? -(double)i.magnitude : (double)i.magnitude);
        return true;
    }
    char *end;
    *n = pb_real_to_wire(type, strtod(text, &end));
    return end != text && (!*end || !strcasecmp(end, "f"));
}

bool pb_literal_read(const struct pb_field *f, const struct pb_value *v, struct pb_datum *d) {
    *d = (struct pb_datum){0};
    if (v->kind != (pb_is_text(f) ? PB_QUOTED : PB_WORD)) return false;
    if (pb_is_text(f)) {
        *d = (struct pb_datum){(const uint8_t *)v->text, v->len};
        return true;
    }
    if (pb_is_real(f->type)) return read_real(f->type, v->text, &d->n);
    struct pb_integer i;
    if (pb_integer_parse(v->text, &i))
        return pb_integer_to_wire(f->type, i, &d->n) && !pb_is_unknown_constant(f, d->n);
    if (f->enumeration) {
        const struct pb_constant *c = pb_find_name(&f->enumeration->by_name, v->text);
        d->n = c ? (uint64_t)c->number : 0;
        return c;
    }
    d->n = !strcmp(v->text, "true") || !strcmp(v->text, "True") || !strcmp(v->text, "t");
    return f->type == PB_BOOL &&
           (d->n || !strcmp(v->text, "false") || !strcmp(v->text, "False") || !strcmp(v->text, "f"));
}

void pb_literal_write(struct pb_build *b, const struct pb_field *f, struct pb_datum d, struct pb_value *v) {
    char number[PB_NUMBER_TEXT];
    v->kind = pb_is_text(f) ? PB_QUOTED : PB_WORD;
    if (!pb_is_text(f)) {
        const struct pb_constant *c = f->enumeration ? pb_find_constant(f->enumeration, (int32_t)d.n) : NULL;
        const char *word = c ? c->name : pb_number_text(f->type, d.n, number);
        d = (struct pb_datum){(const uint8_t *)word, strlen(word)};
    }
    v->text = pb_copy(b, d.bytes, d.n);
    v->len = b->err ? 0 : (uint32_t)d.n;
}

/* ---- strings ---- */

static const char escaped[] = "\n\r\t\\'\"\a\b\f\v?", letters[] = "nrt\\'\"abfv?";
enum { PROTOC_ESCAPES = 6, TEXT_ESCAPES = 10 }; /* how many of these a descriptor and a text use */

void pb_escape(struct strbuf *out, const char *text, size_t len, bool keep_utf8) {
    const uint8_t *p = (const uint8_t *)text;
    for (size_t i = 0, n; i < len; i += n ? n : 1) {
        n = 0;
        while (i + n < len && isalnum(p[i + n])) n++;
        if (n) {
            strbuf_add(out, p + i, n);
            continue;
        }
        const char *special = memchr(escaped, p[i], keep_utf8 ? TEXT_ESCAPES : PROTOC_ESCAPES);
        n = p[i] < 0x80 ? p[i] >= ' ' && p[i] != 0x7f : keep_utf8 ? utf8_sequence(p + i, len - i) : 0;
        if (special)
            strbuf_addf(out, "\\%c", letters[special - escaped]);
        else if (n)
            strbuf_add(out, p + i, n);
        else
            strbuf_addf(out, "\\%03o", p[i]);
    }
}

/* Returns how many digits it took. */
static int read_digits(const char **at, const char *end, uint32_t base, int most, uint32_t *n) {
    static const char digits[] = "0123456789abcdef";
    int count = 0;
    const char *digit;
    for (*n = 0; count < most && *at < end && (digit = memchr(digits, tolower((unsigned char)**at), base));
         count++, ++*at)
        *n = *n * base + (uint32_t)(digit - digits);
    return count;
}

static bool add_code_point(struct strbuf *out, const char **at, const char *end, int digits) {
    uint32_t c, low;
    if (read_digits(at, end, 16, digits, &c) != digits || c > 0x10ffff) return false;
    if (c >> 10 == 0x36 && end - *at >= 6 && !memcmp(*at, "\\u", 2)) {
        const char *after = *at + 2;
        if (read_digits(&after, end, 16, 4, &low) == 4 && low >> 10 == 0x37) {
            c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
            *at = after;
        }
    }
    size_t n = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    uint8_t bytes[4];
    for (size_t i = n - 1; i; i--, c >>= 6) bytes[i] = 0x80 | (c & 0x3f);
    bytes[0] = (uint8_t)(n == 1 ? c : 0xf00u >> n | c);
    strbuf_add(out, bytes, n);
    return true;
}

bool pb_unescape(struct strbuf *out, const char *text, size_t len) {
    for (const char *at = text, *end = text + len; at < end;) {
        const char *slash = memchr(at, '\\', (size_t)(end - at));
        strbuf_add(out, at, (size_t)((slash ? slash : end) - at));
        if (!slash) break;
        if ((at = slash + 1) == end) return false;
        uint32_t byte;
        if (!read_digits(&at, end, 8, 3, &byte)) {
            char c = *at++;
            const char *letter = memchr(letters, c, sizeof letters - 1);
            if (c == 'u' || c == 'U') {
                if (!add_code_point(out, &at, end, c == 'u' ? 4 : 8)) return false;
                continue;
            }
            if (letter)
                byte = (uint8_t)escaped[letter - letters];
            else if ((c != 'x' && c != 'X') || !read_digits(&at, end, 16, 2, &byte))
                return false;
        }
        strbuf_add(out, &(uint8_t){(uint8_t)byte}, 1);
    }
    return true;
}
