/* Reads JSON text (RFC 8259) into the tree of value.h. The items and members of all containers that are open
 * wait on one stack, and move into the arena when their container ends. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/hex.h"
#include "base/utf8.h"
#include "base/json/value.h"

enum { WAITING_INLINE = 64, FEW_MEMBERS = 12, EXPONENT_DIGITS_MAX = 15, TEXT_MAX = 1 << 30 };

struct reader {
    const uint8_t *begin, *at, *end;
    struct arena *arena;
    struct jmember *waiting, *heap; /* `first`, until that is too small */
    size_t count, room;
    struct jvalue_rules rules;
    char *why;
    struct jmember first[WAITING_INLINE];
};

static int wrong(const struct reader *r, int error, const char *what) {
    if (!r->why) return error;

    size_t line = 1, column = 1;
    for (const uint8_t *p = r->begin; p < r->at; p++) {
        line += *p == '\n';
        column = *p == '\n' ? 1 : column + ((*p & 0xc0) != 0x80);
    }

    if (error == OE_MALFORMED && r->at == r->end) what = "the text ends too early";
    snprintf(r->why, JVALUE_WHY, "%s JSON at line %zu, column %zu: %s",
             error == OE_MALFORMED ? "invalid" : "unsupported", line, column, what);
    return error;
}

/* What stands here is not what is expected. People write some things that JSON lacks, and those are named. */
static int unexpected(const struct reader *r, const char *expected) {
    size_t left = (size_t)(r->end - r->at);
    if (left >= 2 && r->at[0] == '/' && (r->at[1] == '/' || r->at[1] == '*'))
        return wrong(r, OE_MALFORMED, "JSON has no comments");
    if (left >= 2 && r->at[0] == '#') return wrong(r, OE_MALFORMED, "JSON has no comments");
    if (left && r->at[0] == '\'') return wrong(r, OE_MALFORMED, "JSON needs double quotes");
    return wrong(r, OE_MALFORMED, expected);
}

static int too_large(const struct reader *r) {
    return wrong(r, r->rules.tells_nomem ? OE_NOMEM : OE_LIMIT, "it takes too much memory");
}

/* The next byte that is not a blank, or -1. */
static int peek(struct reader *r) {
    for (; r->at < r->end; r->at++)
        if (*r->at > ' ' || (*r->at != ' ' && *r->at != '\n' && *r->at != '\t' && *r->at != '\r'))
            return *r->at;
    return -1;
}

static bool take(struct reader *r, uint8_t c) {
    if (r->at == r->end || *r->at != c) return false;
    r->at++;
    return true;
}

static size_t take_digits(struct reader *r) {
    const uint8_t *from = r->at;
    while (r->at < r->end && *r->at >= '0' && *r->at <= '9') r->at++;
    return (size_t)(r->at - from);
}

static int copy_with_nul(struct reader *r, struct jvalue *v) {
    v->text = arena_strndup(r->arena, v->text, v->len);
    return v->text ? 0 : too_large(r);
}

static int read_number(struct reader *r, struct jvalue *out) {
    const uint8_t *from = r->at;
    take(r, '-');
    if (!take(r, '0') && !take_digits(r)) return unexpected(r, "a value is expected");
    if (take(r, '.') && !take_digits(r)) return wrong(r, OE_MALFORMED, "a digit is expected");
    if (take(r, 'e') || take(r, 'E')) {
        if (!take(r, '-')) take(r, '+');
        size_t digits = take_digits(r);
        if (!digits) return wrong(r, OE_MALFORMED, "a digit is expected");
        if (digits > EXPONENT_DIGITS_MAX && !r->rules.lenient)
            return wrong(r, OE_LIMIT, "the exponent is too long");
    }

    enum jkind kind = r->rules.numbers_as_strings ? J_STRING : J_NUMBER;
    *out = (struct jvalue){kind, (uint32_t)(r->at - from), .text = (const char *)from};
    if (!r->rules.c_strings) return 0;

    int err = copy_with_nul(r, out);
    if (err) return err;

    int64_t integer;
    bool is_too_large = r->rules.c_types && !r->rules.lenient && isinf(jvalue_real(out));
    if (r->rules.int64_only && jvalue_is_integer(out))
        is_too_large = !jvalue_integer(out, INT64_MIN, INT64_MAX, &integer);
    return is_too_large ? wrong(r, OE_MALFORMED, "the number is too large") : 0;
}

/* The unit of the "\uXXXX" at p, or -1. */
static int32_t unit_at(const uint8_t *p, const uint8_t *end) {
    return end - p >= 6 && p[0] == '\\' && p[1] == 'u' ? hex_read((const char *)p + 2, 4) : -1;
}

/* Replaces a string by a copy without escapes. That is shorter, so there is room for a NUL after it. */
static int unescape(struct reader *r, struct jvalue *s) {
    static const char letters[] = "\"\\/bfnrt", meant[] = "\"\\/\b\f\n\r\t";
    const uint8_t *p = (const uint8_t *)s->text, *end = p + s->len;
    uint8_t *copy = arena_alloc(r->arena, s->len), *to = copy;
    if (!copy) return too_large(r);
    while (p < end) {
        if (*p != '\\') {
            *to++ = *p++;
            continue;
        }
        const char *letter = memchr(letters, p[1], sizeof letters - 1);
        int32_t c = letter ? meant[letter - letters] : unit_at(p, end);
        if (c < 0) {
            r->at = p;
            return wrong(r, OE_MALFORMED, "an unknown escape");
        }
        p += letter ? 2 : 6;
        int32_t low = c >= 0xd800 && c < 0xdc00 ? unit_at(p, end) : -1;
        if (low >= 0xdc00 && low < 0xe000) {
            c = 0x10000 + ((c - 0xd800) << 10) + low - 0xdc00;
            p += 6;
        }

        if (r->rules.no_nul && !c) return wrong(r, OE_MALFORMED, "a string has a NUL");
        if (r->rules.c_strings && c >= 0xd800 && c < 0xe000) {
            if (!r->rules.lenient) return wrong(r, OE_MALFORMED, "a string has half a surrogate pair");
            c = '?';
        }
        to += utf8_put((unsigned)c, (char *)to);
    }

    *to = 0;
    *s = (struct jvalue){J_STRING, (uint32_t)(to - copy), .text = (const char *)copy};
    return 0;
}

static int read_string(struct reader *r, struct jvalue *out) {
    const uint8_t *from = r->at + 1, *p = from, *end = r->end;
    bool escaped = false;
    for (size_t n; p < end && *p != '"'; p += n) {
        n = *p >= 0x80 ? utf8_sequence(p, (size_t)(end - p)) : *p >= ' ';
        if (!n) break;
        if (*p != '\\') continue;
        escaped = true;
        n += p + 1 < end;
    }
    r->at = p;
    if (!take(r, '"'))
        return wrong(r, OE_MALFORMED, p < end && *p < ' ' ? "a control character in a string" : "not UTF-8");
    *out = (struct jvalue){J_STRING, (uint32_t)(p - from), .text = (const char *)from};
    if (escaped) return unescape(r, out);
    return r->rules.c_strings ? copy_with_nul(r, out) : 0;
}

static bool push(struct reader *r, const struct jmember *m) {
    if (r->count == r->room) {
        size_t size = r->room * sizeof *m;
        if (2 * size > r->arena->limit) return false;
        struct jmember *more = realloc(r->heap, 2 * size);
        if (!more) return false;
        if (!r->heap) memcpy(more, r->first, size);
        r->waiting = r->heap = more;
        r->room *= 2;
    }
    r->waiting[r->count++] = *m;
    return true;
}

static int by_name(const void *x, const void *y) {
    const struct jmember *a = x, *b = y;
    int order = jvalue_order(&a->name, &b->name);
    return order ? order : a->written < b->written ? -1 : 1;
}

__attribute__((noinline)) static int named_twice(struct reader *r, const struct jvalue *name) {
    char what[160];
    snprintf(what, sizeof what, "the object that ends here has the name '%.*s' twice", JVALUE_SHOWN(name));
    r->at--;
    return wrong(r, OE_MALFORMED, what);
}

/* Fills `members` with the n at `from`, sorted by name, and returns how many names there are. *twice gets one
 * that is repeated, if any. `from` is scratch memory afterwards. */
static uint32_t sort_members(struct jmember *from, uint32_t n, struct jmember *members,
                             const struct jvalue **twice) {
    enum { DROPPED = INT32_MAX };

    /* Until the last paragraph, `written` is the member's own place in `from`. */
    for (uint32_t i = 0; i < n; i++) {
        uint32_t at = i;
        for (; n <= FEW_MEMBERS && at && jvalue_order(&members[at - 1].name, &from[i].name) > 0; at--)
            members[at] = members[at - 1];
        members[at] = from[i];
        members[at].written = i;
        from[i].written = DROPPED;
    }
    if (n > FEW_MEMBERS) qsort(members, n, sizeof *members, by_name);

    uint32_t kept = n > 0;
    for (uint32_t i = 1; i < n; i++) {
        struct jmember *last = &members[kept - 1];
        if (last->name.len != members[i].name.len || jvalue_order(&last->name, &members[i].name)) {
            members[kept++] = members[i];
            continue;
        }
        if (!*twice) *twice = &last->name;
        last->value = members[i].value;
        last->offset = members[i].offset;
    }

    for (uint32_t i = 0; i < kept; i++) from[members[i].written].written = i;
    for (uint32_t i = 0, place = 0; i < n; i++)
        if (from[i].written != DROPPED) members[place++].written = from[i].written;
    return kept;
}

const struct jvalue *jvalue_object(struct jmember *members, size_t n, struct arena *arena) {
    struct jvalue *object = arena_alloc(arena, sizeof *object);
    struct jmember *sorted = arena_alloc(arena, n * sizeof *sorted);
    if (!object || !sorted) return NULL;

    const struct jvalue *twice = NULL;
    *object =
        (struct jvalue){J_OBJECT, sort_members(members, (uint32_t)n, sorted, &twice), .members = sorted};
    return object;
}

/* This and the next take the n that have just left the stack. */
static int end_object(struct reader *r, uint32_t n, struct jvalue *out) {
    struct jmember *members = arena_alloc(r->arena, n * sizeof *members);
    if (!members) return too_large(r);

    const struct jvalue *twice = NULL;
    uint32_t kept = sort_members(r->waiting + r->count, n, members, &twice);
    if (twice && r->rules.unique_names) return named_twice(r, twice);

    *out = (struct jvalue){J_OBJECT, kept, .members = members};
    return 0;
}

static int end_array(struct reader *r, uint32_t n, struct jvalue *out) {
    const struct jmember *from = r->waiting + r->count;
    struct jvalue *items = arena_alloc(r->arena, n * sizeof *items);
    if (!items) return too_large(r);
    for (uint32_t i = 0; i < n; i++) items[i] = from[i].value;
    *out = (struct jvalue){J_ARRAY, n, .items = items};
    return 0;
}

static int read_name(struct reader *r, struct jvalue *out) {
    if (peek(r) != '"') return unexpected(r, "a name in double quotes is expected");
    int err = read_string(r, out);
    if (err) return err;
    if (r->rules.c_types && !jvalue_text(out)) return wrong(r, OE_MALFORMED, "a name has a NUL");

    peek(r);
    return take(r, ':') ? 0 : unexpected(r, "':' is expected");
}

static int read_comma(struct reader *r, uint8_t closing) {
    const uint8_t *comma = r->at;
    if (!take(r, ','))
        return unexpected(r, closing == '}' ? "',' or '}' is expected" : "',' or ']' is expected");
    if (peek(r) != closing) return 0;

    r->at = comma;
    return wrong(r, OE_MALFORMED, "nothing follows this comma; remove it");
}

static int read_value(struct reader *r, int depth, struct jvalue *out);

static int read_container(struct reader *r, int depth, struct jvalue *out) {
    if (depth >= r->rules.depth_max) return wrong(r, OE_LIMIT, "it is nested too deeply");
    bool object = *r->at++ == '{';
    uint8_t closing = object ? '}' : ']';
    size_t first = r->count;
    struct jmember m = {0};
    uint32_t n = 0;
    for (; peek(r) != closing; n++) {
        int err = n ? read_comma(r, closing) : 0;
        if (!err && object) err = read_name(r, &m.name);
        m.offset = (uint32_t)(r->at - r->begin);
        if (!err) err = read_value(r, depth + 1, &m.value);
        if (err) return err;
        if (!push(r, &m)) return too_large(r);
    }
    r->at++;
    r->count = first;
    return (object ? end_object : end_array)(r, n, out);
}

static int read_word(struct reader *r, const char *word, enum jkind kind, struct jvalue *out) {
    size_t n = strlen(word);
    if ((size_t)(r->end - r->at) < n || memcmp(r->at, word, n) != 0)
        return wrong(r, OE_MALFORMED, "a value is expected");
    r->at += n;
    *out = (struct jvalue){.kind = kind};
    return 0;
}

static int read_value(struct reader *r, int depth, struct jvalue *out) {
    switch (peek(r)) {
    case '"': return read_string(r, out);
    case '{':
    case '[': return read_container(r, depth, out);
    case 'n': return read_word(r, "null", J_NULL, out);
    case 'f': return read_word(r, "false", J_FALSE, out);
    case 't': return read_word(r, "true", J_TRUE, out);
    default: return read_number(r, out);
    }
}

int jvalue_parse_with(const char *text, size_t len, struct jvalue_rules rules, struct arena *arena,
                      struct jvalue *out, char *why) {
    struct reader r; /* not cleared: `first` is large */
    r.begin = r.at = (const uint8_t *)(len ? text : "");
    r.end = r.begin + len;
    r.arena = arena;
    r.waiting = r.first;
    r.heap = NULL;
    r.count = 0;
    r.room = WAITING_INLINE;
    r.why = why;
    r.rules = rules;
    r.rules.c_strings |= rules.c_types || rules.int64_only;
    if (!rules.depth_max) r.rules.depth_max = JVALUE_DEPTH_MAX;

    int err = len > TEXT_MAX ? too_large(&r) : read_value(&r, 0, out);
    if (!err && peek(&r) >= 0) err = unexpected(&r, "more text follows the value");
    free(r.heap);
    return err;
}

const struct jvalue *jvalue_load(const char *text, size_t len, struct jvalue_rules rules, struct arena *arena,
                                 char *why) {
    rules.c_types = true;
    if (!rules.depth_max) rules.depth_max = JVALUE_LOAD_DEPTH_MAX;

    struct jvalue parsed;
    if (jvalue_parse_with(text, len, rules, arena, &parsed, why)) return NULL;

    const struct jvalue *root = arena_memdup(arena, &parsed, sizeof parsed);
    if (!root && why) snprintf(why, JVALUE_WHY, "the JSON takes too much memory");
    return root;
}

int jvalue_parse(const char *text, size_t len, struct arena *arena, struct jvalue *out, char *why) {
    return jvalue_parse_with(text, len, (struct jvalue_rules){0}, arena, out, why);
}
