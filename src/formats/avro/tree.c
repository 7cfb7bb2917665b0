/* A recursive parser for RFC 8259, and the printer of its trees. */
#include "formats/avro/tree.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/utf8.h"
#include "formats/format.h"

/* A union adds one level to each level of a value, and a record within a union four to a schema. */
enum { TREE_DEPTH_MAX = 2 * DATA_DEPTH_MAX + 2 };

struct scanner {
    const char *at, *end;
    bool comments;
    struct arena *arena;
    const char *wrong; /* what was expected; NULL if a limit was reached */
};

static bool expected(struct scanner *s, const char *what) {
    s->wrong = what;
    return false;
}

static bool take(struct scanner *s, const char *word) {
    size_t n = strlen(word);
    if ((size_t)(s->end - s->at) < n || memcmp(s->at, word, n) != 0) return false;
    s->at += n;
    return true;
}

static void skip_blanks(struct scanner *s) {
    for (;;) {
        while (s->at < s->end && (*s->at == ' ' || *s->at == '\n' || *s->at == '\t' || *s->at == '\r'))
            s->at++;
        if (!s->comments || s->end - s->at < 2 || *s->at != '/') return;
        const char *body = s->at + 2, *stop;
        size_t left = (size_t)(s->end - body);
        if (s->at[1] == '/')
            s->at = (stop = memchr(body, '\n', left)) ? stop : s->end;
        else if (s->at[1] == '*' && (stop = memmem(body, left, "*/", 2)))
            s->at = stop + 2;
        else
            return;
    }
}

static bool take_digits(struct scanner *s) {
    const char *begin = s->at;
    while (s->at < s->end && *s->at >= '0' && *s->at <= '9') s->at++;
    return s->at > begin;
}

static bool read_number(struct scanner *s, struct tree *t) {
    const char *begin = s->at;
    take(s, "-");
    if (!take(s, "0") && !take_digits(s)) return expected(s, "a value");
    const char *whole = s->at;
    if (take(s, ".") && !take_digits(s)) return expected(s, "a digit");
    if (take(s, "e") || take(s, "E")) {
        if (!take(s, "+")) take(s, "-");
        if (!take_digits(s)) return expected(s, "a digit");
    }
    t->kind = s->at == whole ? TREE_INTEGER : TREE_REAL;
    t->len = (uint32_t)(s->at - begin);
    return (t->text = arena_strndup(s->arena, begin, t->len)) != NULL;
}

/* The number of a \uXXXX, or -1. */
static int32_t read_unit(struct scanner *s) {
    char hex[5] = "";
    if (!take(s, "\\u") || s->end - s->at < 4) return -1;
    memcpy(hex, s->at, 4);
    if (strspn(hex, "0123456789abcdefABCDEF") != 4) return -1;
    s->at += 4;
    return (int32_t)strtol(hex, NULL, 16);
}

/* Returns the end of what it wrote, or NULL. */
static char *read_escape(struct scanner *s, char *to) {
    static const char letters[] = "\"\\/bfnrt", meant[] = "\"\\/\b\f\n\r\t";
    const char *letter = memchr(letters, s->at[1], sizeof letters - 1);
    if (letter) {
        s->at += 2;
        *to = meant[letter - letters];
        return to + 1;
    }
    int32_t c = read_unit(s);
    if (c < 0 || (c & 0xfc00) == 0xdc00) return NULL;
    if ((c & 0xfc00) == 0xd800) {
        int32_t low = read_unit(s);
        if ((low & 0xfc00) != 0xdc00) return NULL;
        c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
    }
    int more = c < 0x80 ? 0 : c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;
    *to++ = (char)(more ? (0xff80 >> more) | c >> 6 * more : c);
    while (more--) *to++ = (char)(0x80 | (c >> 6 * more & 0x3f));
    return to;
}

/* After the opening quote. */
static bool read_string(struct scanner *s, const char **text, uint32_t *len) {
    size_t size = 0, left = (size_t)(s->end - s->at);
    while (size < left && s->at[size] != '"') size += s->at[size] == '\\' ? 2 : 1;
    if (size >= left) return expected(s, "a string that ends");
    const char *quote = s->at + size;
    char *to = arena_alloc(s->arena, size + 1);
    if (!(*text = to)) return false;
    while (s->at < quote) {
        const unsigned char *p = (const unsigned char *)s->at;
        if (*p == '\\') {
            if (!(to = read_escape(s, to))) return expected(s, "a valid escape");
            continue;
        }
        size_t n = *p < 0x80 ? *p >= 0x20 : utf8_sequence(p, (size_t)(quote - s->at));
        if (!n) return expected(s, *p < 0x20 ? "an escape for the control character" : "UTF-8");
        while (n--) *to++ = *s->at++;
    }
    s->at++;
    *to = '\0';
    *len = (uint32_t)(to - *text);
    return true;
}

static bool read_value(struct scanner *s, struct tree *t, int depth);

static bool read_children(struct scanner *s, struct tree *t, int depth) {
    bool object = t->kind == TREE_OBJECT;
    const char *close = object ? "}" : "]";
    if (depth == TREE_DEPTH_MAX) return false;
    skip_blanks(s);
    if (take(s, close)) return true;
    struct tree **link = &t->first;
    do {
        struct tree *child = *link = arena_calloc(s->arena, 1, sizeof *child);
        if (!child) return false;
        link = &child->next;
        t->len++;
        if (object) {
            skip_blanks(s);
            if (!take(s, "\"")) return expected(s, "a name in double quotes");
            if (!read_string(s, &child->key, &child->key_len)) return false;
            skip_blanks(s);
            if (!take(s, ":")) return expected(s, "':'");
        }
        if (!read_value(s, child, depth + 1)) return false;
    } while (take(s, ","));
    return take(s, close) || expected(s, object ? "',' or '}'" : "',' or ']'");
}

static bool read_word(struct scanner *s, struct tree *t, const char *word, enum tree_kind kind) {
    if (!take(s, word)) return false;
    t->kind = kind;
    t->text = word;
    t->len = (uint32_t)strlen(word);
    return true;
}

/* With the blanks around it. */
static bool read_value(struct scanner *s, struct tree *t, int depth) {
    bool ok;
    skip_blanks(s);
    if (take(s, "\"")) {
        t->kind = TREE_STRING;
        ok = read_string(s, &t->text, &t->len);
    } else if (take(s, "{") || take(s, "[")) {
        t->kind = s->at[-1] == '{' ? TREE_OBJECT : TREE_ARRAY;
        ok = read_children(s, t, depth);
    } else
        ok = read_word(s, t, "null", TREE_NULL) || read_word(s, t, "true", TREE_BOOLEAN) ||
             read_word(s, t, "false", TREE_BOOLEAN) || read_number(s, t);
    if (ok) skip_blanks(s);
    return ok;
}

int tree_parse(const char *text, size_t len, bool comments, struct arena *a, struct tree **out,
               struct schema_problem *why) {
    if (!len) return schema_refuse(why, OE_MALFORMED, "invalid JSON: the text is empty");
    struct scanner s = {text, text + len, comments, a, NULL};
    *out = arena_calloc(a, 1, sizeof **out);
    if (*out && read_value(&s, *out, 0) && (s.at == s.end || expected(&s, "the end of the text"))) return 0;
    if (!s.wrong)
        return schema_refuse(why, OE_LIMIT, "the JSON has too many values, or is nested more than %d deep",
                             TREE_DEPTH_MAX);
    size_t line = 1, column = 1;
    for (const char *p = text; p < s.at; p++) {
        line += *p == '\n';
        column = *p == '\n' ? 1 : column + ((*p & 0xc0) != 0x80);
    }
    return schema_refuse(why, OE_MALFORMED, "invalid JSON at line %zu, column %zu: expected %s", line, column,
                         s.wrong);
}

/* ---- looking at a tree ---- */

bool tree_has_key(const struct tree *member, const char *key) {
    return member->key_len == strlen(key) && !strcmp(member->key, key);
}

struct tree *tree_get(const struct tree *object, const char *key) {
    struct tree *found = NULL;
    for (struct tree *m = object->kind == TREE_OBJECT ? object->first : NULL; m; m = m->next)
        if (tree_has_key(m, key)) found = m;
    return found;
}

bool tree_integer(const struct tree *t, int64_t *value) {
    if (!t || t->kind != TREE_INTEGER) return false;
    errno = 0;
    *value = strtoll(t->text, NULL, 10);
    return !errno;
}

const char *tree_kind_name(const struct tree *t) {
    static const char names[][12] = {"null",     "a boolean", "a number", "a number",
                                     "a string", "an array",  "an object"};
    return names[t->kind];
}

static int compare_keys(const struct tree *a, const struct tree *b) {
    int order = memcmp(a->key, b->key, a->key_len < b->key_len ? a->key_len : b->key_len);
    return order ? order : (a->key_len > b->key_len) - (a->key_len < b->key_len);
}

/* A merge sort of the next `count` members, which it takes from *list. */
static struct tree *sort_members(struct tree **list, uint32_t count) {
    struct tree *first = *list, **link = &first;
    if (count == 1) {
        *list = first->next;
        first->next = NULL;
        return first;
    }
    struct tree *a = sort_members(list, count / 2);
    struct tree *b = sort_members(list, count - count / 2);
    while (a && b) {
        int order = compare_keys(a, b);
        struct tree **from = order <= 0 ? &a : &b;
        if (order) {
            *link = *from;
            link = &(*from)->next;
        }
        *from = (*from)->next;
    }
    *link = a ? a : b;
    return first;
}

void tree_sort(struct tree *t) {
    struct tree *members = t->first;
    if (!members) return;
    if (t->kind == TREE_OBJECT) t->first = sort_members(&members, t->len);
    t->len = 0;
    for (struct tree *child = t->first; child; child = child->next, t->len++) tree_sort(child);
}

/* ---- printing ---- */

static void print_quoted(const uint8_t *p, size_t len, bool widen, struct strbuf *out) {
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt", hex[] = "0123456789ABCDEF";
    strbuf_add(out, "\"", 1);
    for (const uint8_t *end = p + len; p < end; p++) {
        const uint8_t *run = p;
        while (p < end && *p >= 0x20 && *p != '"' && *p != '\\' && (*p < 0x80 || !widen)) p++;
        strbuf_add(out, run, (size_t)(p - run));
        if (p == end) break;
        const char *known = memchr(special, *p, sizeof special - 1);
        if (known)
            strbuf_add(out, (char[]){'\\', letters[known - special]}, 2);
        else if (*p < 0xa0)
            strbuf_add(out, (char[]){'\\', 'u', '0', '0', hex[*p >> 4], hex[*p & 15]}, 6);
        else
            strbuf_add(out, (uint8_t[]){0xc0 | *p >> 6, 0x80 | (*p & 0x3f)}, 2);
    }
    strbuf_add(out, "\"", 1);
}

void tree_print_string(const char *utf8, size_t len, struct strbuf *out) {
    print_quoted((const uint8_t *)utf8, len, false, out);
}

void tree_print_bytes(const uint8_t *bytes, size_t len, struct strbuf *out) {
    print_quoted(bytes, len, true, out);
}

/* Writes the significant digits of a positive value, and returns the power of ten of the first. */
static int shortest_digits(double value, bool single, char digits[static 32]) {
    /* Any value with up to 6 or 15 digits survives, so fewer need no trial unless it is subnormal. */
    bool normal = single ? isnormal((float)value) : isnormal(value);
    for (int count = !normal ? 2 : single ? 6 : 15; count <= 17; count++) {
        snprintf(digits, 32, "%.*e", count - 1, value);
        if (single ? strtof(digits, NULL) == (float)value : strtod(digits, NULL) == value) break;
    }
    char *end = strchr(digits, 'e');
    int exponent = (int)strtol(end + 1, NULL, 10);
    while (end[-1] == '0') end--;
    *end = '\0';
    memmove(digits + 1, digits + 2, (size_t)(end - digits) - 1);
    return exponent;
}

void tree_print_real(double value, unsigned style, struct strbuf *out) {
    if (!isfinite(value)) {
        strbuf_adds(out, isnan(value) ? "\"NaN\"" : value < 0 ? "\"-Infinity\"" : "\"Infinity\"");
        return;
    }
    static const char zeros[] = "00000000000000000000";
    char digits[32];
    int exponent = shortest_digits(fabs(value), style & REAL_FLOAT, digits), count = (int)strlen(digits);
    if (signbit(value)) strbuf_add(out, "-", 1);
    if (style & REAL_SPELLED ? exponent < -7 || exponent >= 21 : exponent < -3 || exponent >= 7)
        strbuf_addf(out, "%c.%sE%d", digits[0], count > 1 ? digits + 1 : "0", exponent);
    else if (exponent < 0)
        strbuf_addf(out, "0.%.*s%s", -exponent - 1, zeros, digits);
    else if (count > exponent + 1)
        strbuf_addf(out, "%.*s.%s", exponent + 1, digits, digits + exponent + 1);
    else
        strbuf_addf(out, "%s%.*s.0", digits, exponent + 1 - count, zeros);
}

void tree_print_member(const struct tree *t, struct strbuf *out) {
    tree_print_string(t->key, t->key_len, out);
    strbuf_add(out, ":", 1);
    tree_print(t, out);
}

void tree_print(const struct tree *t, struct strbuf *out) {
    double real;
    if (t->kind == TREE_STRING)
        tree_print_string(t->text, t->len, out);
    else if (t->kind == TREE_REAL && isfinite(real = strtod(t->text, NULL)))
        tree_print_real(real, REAL_DOUBLE, out);
    else if (t->kind < TREE_STRING)
        strbuf_add(out, t->text, t->len);
    else {
        bool object = t->kind == TREE_OBJECT;
        strbuf_add(out, object ? "{" : "[", 1);
        for (const struct tree *child = t->first; child; child = child->next) {
            (object ? tree_print_member : tree_print)(child, out);
            if (child->next) strbuf_add(out, ",", 1);
        }
        strbuf_add(out, object ? "}" : "]", 1);
    }
}
