/* Each skip_ function takes the first byte of something, and returns the byte after it; NULL: it is not JSON.
 * A scan of a topic spends most of its time here. */
#include "services/sql/tables/members.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "base/hex.h"
#include "base/utf8.h"

#define HOT static inline __attribute__((always_inline))

enum { REPLACEMENT = 0xFFFD, ESCAPE_BYTES = 6 /* the length of \u0000 */ };

typedef int8_t block __attribute__((vector_size(16), aligned(1), may_alias));
typedef uint64_t halves __attribute__((vector_size(16)));

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the first byte of a word is its lowest");
_Static_assert(SQL_PADDING >= sizeof(block), "a block may begin at the end of the text");

HOT bool is_digit(char c) { return (unsigned)(c - '0') < 10; }

HOT const char *skip_blanks(const char *p) {
    while ((uint8_t)*p <= ' ' && (*p == ' ' || *p == '\n' || *p == '\r' || *p == '\t')) p++;
    return p;
}

/* ---- strings ---- */

/* Finds the next quote, backslash, control character or byte beyond ASCII. */
HOT const char *find_special(const char *p) {
    for (;; p += sizeof(block)) {
        block bytes = *(const block *)p;
        halves found = (halves)((bytes == '"') | (bytes == '\\') | (bytes < ' '));
#ifdef __SSE2__
        unsigned mask = (unsigned)_mm_movemask_epi8((__m128i)found);
        if (mask) return p + (unsigned)__builtin_ctz(mask);
#else
        if (found[0]) return p + (unsigned)__builtin_ctzll(found[0]) / 8;
        if (found[1]) return p + 8 + (unsigned)__builtin_ctzll(found[1]) / 8;
#endif
    }
}

/* The code unit of the \u escape at p, or -1. */
static int read_code_unit(const char *p) { return p[0] == '\\' && p[1] == 'u' ? hex_read(p + 2, 4) : -1; }

/* What a backslash and this letter stand for, or 0. */
static char unescape_letter(char letter) {
    switch (letter) {
    case '"':
    case '\\':
    case '/': return letter;
    case 'b': return '\b';
    case 'f': return '\f';
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    default: return 0;
    }
}

/* p is at a special byte within the string. */
static const char *skip_rest_of_string(const char *p) {
    for (; *p != '"'; p = find_special(p)) {
        if ((uint8_t)*p >= 0x80) {
            while ((uint8_t)*p >= 0x80) p++;
        } else if (*p == '\\' && unescape_letter(p[1])) {
            p += 2;
        } else if (read_code_unit(p) >= 0) {
            p += ESCAPE_BYTES;
        } else {
            return NULL;
        }
    }
    return p + 1;
}

HOT const char *skip_string(const char *p, bool *is_irregular) {
    p = find_special(p + 1);
    if (__builtin_expect(*p == '"', 1)) return p + 1;

    *is_irregular = true;
    return skip_rest_of_string(p);
}

/* ---- values ---- */

HOT const char *skip_digits(const char *p) {
    if (!is_digit(*p)) return NULL;
    do p++;
    while (is_digit(*p));
    return p;
}

HOT const char *skip_number(const char *p, uint8_t *kind) {
    p += *p == '-';
    p = *p == '0' ? p + 1 : skip_digits(p);
    *kind = SQL_TOKEN_INTEGER;

    if (p && *p == '.') {
        *kind = SQL_TOKEN_REAL;
        p = skip_digits(p + 1);
    }
    if (p && (*p | 0x20) == 'e') {
        *kind = SQL_TOKEN_REAL;
        p = skip_digits(p + 1 + (p[1] == '+' || p[1] == '-'));
    }
    return p;
}

HOT const char *skip_scalar(const char *p, struct sql_token *token) {
    if (*p == '"') {
        token->kind = SQL_TOKEN_STRING;
        return skip_string(p, &token->is_irregular);
    }
    if (*p <= '9') return skip_number(p, &token->kind);

    if (!memcmp(p, "fals", 4) && p[4] == 'e') {
        token->kind = SQL_TOKEN_FALSE;
        return p + 5;
    }
    token->kind = *p == 't' ? SQL_TOKEN_TRUE : SQL_TOKEN_NULL;
    return !memcmp(p, "true", 4) || !memcmp(p, "null", 4) ? p + 4 : NULL;
}

/* From the end of a name to its value. */
HOT const char *skip_colon(const char *p) {
    p = skip_blanks(p);
    return *p == ':' ? skip_blanks(p + 1) : NULL;
}

/* An array or an object. Instead of recursion, it keeps the brackets that must close the open ones. */
static const char *skip_nested(const char *p, bool *is_irregular) {
    char closers[SQL_MEMBER_DEPTH_MAX];
    struct sql_token scalar = {0};
    int depth = 0;

    for (;;) {
        if (depth && closers[depth - 1] == '}') {
            p = *p == '"' ? skip_string(p, &scalar.is_irregular) : NULL;
            if (p) p = skip_colon(p);
            if (!p) return NULL;
        }

        if (*p == '{' || *p == '[') {
            if (depth == SQL_MEMBER_DEPTH_MAX) return NULL;
            closers[depth++] = *p == '{' ? '}' : ']';
            p = skip_blanks(p + 1);
            if (*p != closers[depth - 1]) continue;
        } else if (!(p = skip_scalar(p, &scalar))) {
            return NULL;
        }

        for (p = skip_blanks(p); depth && *p == closers[depth - 1]; p = skip_blanks(p + 1)) {
            if (--depth) continue;
            *is_irregular = scalar.is_irregular;
            return p + 1;
        }
        if (*p != ',') return NULL;
        p = skip_blanks(p + 1);
    }
}

HOT const char *skip_value(const char *p, struct sql_token *token) {
    const char *end;
    token->is_irregular = false;
    if (*p == '{' || *p == '[') {
        bool is_irregular = false; /* so that the token can stay in registers */
        end = skip_nested(p, &is_irregular);
        token->kind = SQL_TOKEN_NESTED;
        token->is_irregular = is_irregular;
    } else {
        end = skip_scalar(p, token);
    }
    if (!end) return NULL;

    token->text = p;
    token->len = (int32_t)(end - p);
    return end;
}

bool sql_token_read(const char *text, size_t len, struct sql_token *out) {
    const char *end = skip_value(skip_blanks(text), out);
    return end && skip_blanks(end) == text + len;
}

bool sql_token_unquote_number(const struct sql_token *string, struct sql_token *out) {
    if (string->kind != SQL_TOKEN_STRING) return false;

    *out = (struct sql_token){string->text + 1, string->len - 2};
    return skip_number(out->text, &out->kind) == out->text + out->len;
}

/* ---- characters ---- */

/* Reads a \u escape, or two that are a surrogate pair. */
static unsigned take_escaped(const char **p) {
    int unit = read_code_unit(*p);
    *p += ESCAPE_BYTES;
    if (unit < 0xD800 || unit > 0xDFFF) return unit > 0 ? (unsigned)unit : REPLACEMENT;

    int low = unit < 0xDC00 ? read_code_unit(*p) : -1;
    if (low < 0xDC00 || low > 0xDFFF) return REPLACEMENT;
    *p += ESCAPE_BYTES;
    return 0x10000 + ((unsigned)(unit - 0xD800) << 10) + (unsigned)(low - 0xDC00);
}

static size_t copy_characters(const char *p, const char *end, bool keeps_escapes, char *out) {
    char *to = out;
    while (p < end) {
        const char *begin = p;
        size_t length = 1;

        if (*p == '\\' && p[1] == 'u') {
            unsigned character = take_escaped(&p);
            if (!keeps_escapes || character == REPLACEMENT) {
                to += utf8_put(character, to);
                continue;
            }
            length = (size_t)(p - begin);
        } else if (*p == '\\' && !keeps_escapes) {
            *to++ = unescape_letter(p[1]);
            p += 2;
            continue;
        } else if (*p == '\\') {
            length = 2;
        } else if ((uint8_t)*p >= 0x80 && !(length = utf8_sequence((const uint8_t *)p, (size_t)(end - p)))) {
            to += utf8_put(REPLACEMENT, to);
            p++;
            continue;
        }
        for (p = begin; length; length--) *to++ = *p++;
    }
    return (size_t)(to - out);
}

bool sql_token_loses_characters(const struct sql_token *token) {
    for (const char *p = token->text, *end = p + token->len; p < end;) {
        size_t length = *p == '\\' ? 2 : 1;
        int unit = read_code_unit(p);
        if (unit >= 0) {
            if (take_escaped(&p) == REPLACEMENT && unit != REPLACEMENT) return true;
            continue;
        }
        if ((uint8_t)*p >= 0x80 && !(length = utf8_sequence((const uint8_t *)p, (size_t)(end - p))))
            return true;
        p += length;
    }
    return false;
}

size_t sql_token_unescape(const struct sql_token *string, char *out) {
    return copy_characters(string->text + 1, string->text + string->len - 1, false, out);
}

size_t sql_token_clean(const struct sql_token *token, char *out) {
    return copy_characters(token->text, token->text + token->len, true, out);
}

/* ---- members ---- */

/* It is inlined with each visitor, so that picking costs no call for a member. */
HOT bool walk_members(const char *text, size_t len, bool keeps_names, sql_member_visit *visit,
                      void *context) {
    char unescaped[3 * SQL_MEMBER_NAME_MAX];
    const char *p = skip_blanks(text);
    if (*p != '{') return false;

    p = skip_blanks(p + 1);
    for (bool has_more = *p != '}'; has_more;) {
        bool is_irregular = false;
        const char *end = *p == '"' ? skip_string(p, &is_irregular) : NULL;
        if (!end) return false;

        struct kstr name = {p + 1, (int32_t)(end - p) - 2};
        bool is_short = name.len <= SQL_MEMBER_NAME_MAX;
        if (is_irregular && is_short && !keeps_names) {
            name.len = (int32_t)copy_characters(p + 1, end - 1, false, unescaped);
            name.s = unescaped;
        }

        struct sql_token value;
        if (!(p = skip_colon(end)) || !(p = skip_value(p, &value))) return false;
        if (is_short || keeps_names) visit(context, name, &value);

        p = skip_blanks(p);
        has_more = *p == ',';
        if (has_more) p = skip_blanks(p + 1);
    }
    return *p == '}' && skip_blanks(p + 1) >= text + len; /* blanks may follow a token's text */
}

bool sql_members_each(const char *text, size_t len, sql_member_visit *visit, void *context) {
    return walk_members(text, len, false, visit, context);
}

bool sql_members_each_raw(const char *text, size_t len, sql_member_visit *visit, void *context) {
    return walk_members(text, len, true, visit, context);
}

/* ---- picking: a hash table that is at most a quarter full ---- */

struct sql_picked {
    const char *name; /* NULL: the place is free */
    int32_t len, slot;
};

bool sql_picker_init(struct sql_picker *picker, int n, struct arena *arena) {
    uint32_t size = 16;
    while (size < 4 * (uint32_t)n) size *= 2;

    *picker =
        (struct sql_picker){.table = arena_calloc(arena, size, sizeof *picker->table), .mask = size - 1};
    return picker->table != NULL;
}

/* The place of the name, or the free one that it would get. The hash takes the last bytes, in which the names
 * of a long series differ, and the first. */
HOT struct sql_picked *find_place(const struct sql_picker *picker, struct kstr name) {
    uint64_t first = 0, last = 0;
    if (name.len >= 4) {
        memcpy(&first, name.s, 4);
        memcpy(&last, name.s + name.len - 4, 4);
    } else {
        for (int32_t i = 0; i < name.len; i++) last = last << 8 | (uint8_t)name.s[i];
    }

    uint32_t at = (uint32_t)(((last << 32 | first) + (uint64_t)name.len) * 0x9E3779B97F4A7C15 >> 48);
    for (;; at++) {
        struct sql_picked *place = &picker->table[at & picker->mask];
        if (!place->name) return place;
        if (place->len == name.len && !memcmp(place->name, name.s, (size_t)name.len)) return place;
    }
}

int sql_picker_add(struct sql_picker *picker, struct kstr name, int slot) {
    struct sql_picked *place = find_place(picker, name);
    if (!place->name) *place = (struct sql_picked){name.s, name.len, slot};
    picker->lengths |= UINT64_C(1) << (name.len & 63);
    return place->slot;
}

HOT int find_slot(const struct sql_picker *picker, struct kstr name) {
    if (!(picker->lengths >> (name.len & 63) & 1)) return -1;

    const struct sql_picked *place = find_place(picker, name);
    return place->name ? place->slot : -1;
}

struct picking {
    const struct sql_picker *picker;
    struct sql_token *slots;
};

static inline void pick_member(void *context, struct kstr name, const struct sql_token *value) {
    const struct picking *picking = context;
    int slot = find_slot(picking->picker, name);
    if (slot >= 0) picking->slots[slot] = *value;
}

bool sql_members_pick(const char *text, size_t len, const struct sql_picker *picker,
                      struct sql_token *slots) {
    return walk_members(text, len, false, pick_member, &(struct picking){picker, slots});
}
