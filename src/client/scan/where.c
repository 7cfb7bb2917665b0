/* The conditions of filter.h: parsed by recursive descent into a tree, which is evaluated for each record.
 *
 *   or       and { OR and }
 *   and      not { AND not }
 *   not      NOT not | ( or ) | field test
 *   field    WORD { . name | [ NUMBER ] }          a name is a word, or any text in "…"
 *   test     OPERATOR literal | [NOT] LIKE '…' | IS [NOT] NULL
 *
 * The text, the depth and the patterns have limits, so a record takes bounded time and stack. */
#include "client/scan/filter.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/io/local_zone.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "base/time/parse.h"

enum { TEXT_MOST = 2048, DEPTH_MOST = 32, PATTERN_MOST = 256, JSON_MOST = 16 << 20, NUMBER_TEXT = 48 };
enum { JSON_DEPTH_MOST = 2048 };

enum source { KEY, VALUE, HEADER, PARTITION, OFFSET, TIMESTAMP, SOURCES };
enum { BELOW = 1, SAME = 2, ABOVE = 4 };
/* In this order, AND is the least of its operands, OR the greatest, and NOT the mirror image. */
enum truth { NO = -1, UNKNOWN, YES };

/* Holds any int64_t exactly. An arena aligns to 8 bytes. */
typedef long double real __attribute__((aligned(8)));

/* A literal, or what a record has. */
struct scalar {
    enum { MISSING, BYTES, STRING, NUMBER, BOOLEAN, OTHER } type;
    struct kstr text;
    real number;
};

struct path {
    struct path *next;
    struct kstr name; /* null: an index */
    size_t index;
};

struct term {
    enum { AND, OR, NOT, COMPARE, LIKE, IS_NULL } kind;
    struct term *left, *right;
    enum source source;
    struct path *path; /* for a header, this holds its name */
    unsigned outcomes; /* COMPARE: for which it is true */
    struct scalar literal;
};

struct where {
    struct arena arena;
    struct term *root;
};

/* ---- parsing ---- */

struct parser {
    const char *at;
    const char *wanted; /* the first thing that was missing */
    struct arena *arena;
    int64_t now_ms;
    int depth;
};

static void *expected(struct parser *p, const char *what) {
    if (!p->wanted) p->wanted = what;
    return NULL;
}

static bool is_letter(char c) { return isalnum((unsigned char)c) || c == '_' || c & 0x80; }

static void skip_blanks(struct parser *p) {
    while (isspace((unsigned char)*p->at)) p->at++;
}

/* Passes over the word or sign, if it comes next. */
static bool take(struct parser *p, const char *token) {
    size_t n = strlen(token);
    skip_blanks(p);
    if (p->wanted || strncasecmp(p->at, token, n) != 0 || (is_letter(*token) && is_letter(p->at[n])))
        return false;
    p->at += n;
    return true;
}

/* The text between the quotes that come next; a doubled quote stands for one. Null: there is none. */
static struct kstr take_quoted(struct parser *p, char quote) {
    skip_blanks(p);
    if (*p->at != quote) return KSTR_NULL;
    char *text = arena_calloc(p->arena, strlen(p->at), 1);
    int32_t n = 0;
    for (p->at++; *p->at; text[n++] = *p->at++)
        if (*p->at == quote && *++p->at != quote) return (struct kstr){text, n};
    expected(p, "a closing quote");
    return KSTR_NULL;
}

static bool parse_step(struct parser *p, struct path *step, bool is_index) {
    const char *from = p->at;
    char *end;
    step->name = KSTR_NULL;
    if (is_index) {
        if (!isdigit((unsigned char)*from)) return expected(p, "an index");
        step->index = strtoul(from, &end, 10);
        p->at = end;
        return take(p, "]") || expected(p, "]");
    }
    while (is_letter(*p->at)) p->at++;
    step->name = p->at > from ? (struct kstr){from, (int32_t)(p->at - from)} : take_quoted(p, '"');
    return step->name.len >= 0 || expected(p, "a name");
}

static bool parse_field(struct parser *p, struct term *t) {
    static const char *const names[SOURCES] = {"key", "value", "header", "partition", "offset", "timestamp"};
    while (t->source < SOURCES && !take(p, names[t->source])) t->source++;
    if (t->source == SOURCES) return expected(p, "key, value, header.NAME, partition, offset or timestamp");
    if (t->source == HEADER)
        return take(p, ".") ? parse_step(p, t->path = arena_calloc(p->arena, 1, sizeof *t->path), false)
                            : expected(p, ".NAME") != NULL;
    for (struct path **last = &t->path; t->source <= VALUE; last = &(*last)->next) {
        bool is_index = take(p, "[");
        if (!is_index && !take(p, ".")) break;
        if (!parse_step(p, *last = arena_calloc(p->arena, 1, sizeof **last), is_index)) return false;
    }
    return true;
}

/* Returns the length of the decimal number at the start of the text. */
static size_t read_number(const char *text, real *number) {
    char *end;
    *number = strtold(text, &end);
    return (size_t)(end - text) <= strspn(text, "+-.eE0123456789") ? (size_t)(end - text) : 0;
}

static bool parse_literal(struct parser *p, struct term *t) {
    struct scalar *l = &t->literal;
    int64_t ms;
    *l = (struct scalar){STRING, take_quoted(p, '\'')};
    if (l->text.len >= 0 && t->source < PARTITION) return true;
    if (l->text.len >= 0) {
        if (t->source != TIMESTAMP) return expected(p, "a number, not a text");
        const char *wrong = time_parse(l->text.s, p->now_ms, local_zone_offset, &ms);
        if (wrong) return expected(p, arena_printf(p->arena, "a time (%s)", wrong) ?: "a time");
        *l = (struct scalar){NUMBER, .number = ms};
        return true;
    }
    bool is_true = take(p, "true");
    if (is_true || take(p, "false")) {
        *l = (struct scalar){BOOLEAN, .number = is_true};
        return true;
    }
    size_t n = read_number(p->at, &l->number);
    l->type = NUMBER;
    p->at += n;
    return n || expected(p, "a number, true, false, or a text in single quotes");
}

static struct term *term_new(struct parser *p, struct term t) { return arena_memdup(p->arena, &t, sizeof t); }

static struct term *parse_test(struct parser *p) {
    static const struct {
        const char *sign;
        unsigned outcomes;
    } operators[] = {{"<=", BELOW | SAME},
                     {">=", SAME | ABOVE},
                     {"<>", BELOW | ABOVE},
                     {"!=", BELOW | ABOVE},
                     {"<", BELOW},
                     {">", ABOVE},
                     {"=", SAME}};
    struct term *t = term_new(p, (struct term){COMPARE});
    if (!parse_field(p, t)) return NULL;
    for (size_t i = 0; i < sizeof operators / sizeof *operators; i++) {
        t->outcomes = operators[i].outcomes;
        if (take(p, operators[i].sign)) return parse_literal(p, t) ? t : NULL;
    }
    t->kind = take(p, "is") ? IS_NULL : LIKE;
    bool negated = take(p, "not");
    if (t->kind == IS_NULL) {
        if (!take(p, "null")) return expected(p, "NULL");
    } else {
        if (!take(p, "like")) return expected(p, "=, !=, <, <=, >, >=, LIKE or IS NULL");
        t->literal.text = take_quoted(p, '\'');
        if (t->literal.text.len < 0 || t->literal.text.len > PATTERN_MOST)
            return expected(p, "a pattern of at most 256 bytes in single quotes");
    }
    return negated ? term_new(p, (struct term){NOT, t}) : t;
}

static struct term *parse_list(struct parser *p, bool of_or);

static struct term *parse_not(struct parser *p) {
    struct term *t;
    if (++p->depth > DEPTH_MOST) return expected(p, "less nesting");
    if (take(p, "not"))
        t = term_new(p, (struct term){NOT, parse_not(p)});
    else if (!take(p, "("))
        t = parse_test(p);
    else if ((t = parse_list(p, true)) && !take(p, ")"))
        expected(p, "AND, OR or )");
    p->depth--;
    return t;
}

static struct term *parse_list(struct parser *p, bool of_or) {
    struct term *all = NULL;
    do {
        struct term *t = of_or ? parse_list(p, false) : parse_not(p);
        all = all ? term_new(p, (struct term){of_or ? OR : AND, all, t}) : t;
    } while (take(p, of_or ? "or" : "and"));
    return all;
}

struct where *where_parse(const char *text, int64_t now_ms, char why[WHERE_WHY]) {
    size_t n = strlen(text);
    if (n > TEXT_MOST) {
        snprintf(why, WHERE_WHY, "it is longer than %d bytes", TEXT_MOST);
        return NULL;
    }
    struct where *w = xmalloc(sizeof *w);
    arena_init(&w->arena, SIZE_MAX);
    const char *copy = arena_strndup(&w->arena, text, n);
    struct parser p = {.at = copy, .arena = &w->arena, .now_ms = now_ms};
    w->root = parse_list(&p, true);
    if (*p.at) expected(&p, "AND or OR");
    if (!p.wanted) return w;
    if (*p.at)
        snprintf(why, WHERE_WHY, "expected %s at character %d", p.wanted, (int)(p.at - copy) + 1);
    else
        snprintf(why, WHERE_WHY, "expected %s at the end", p.wanted);
    where_free(w);
    return NULL;
}

void where_free(struct where *w) {
    if (w) arena_free(&w->arena);
    free(w);
}

/* ---- evaluating ---- */

struct subject {
    int32_t partition;
    const struct record *record;
    struct jvalue json[VALUE + 1]; /* null also if it is not JSON */
    bool parsed[VALUE + 1];
    struct arena arena; /* holds the values in `json` */
};

static struct scalar of_bytes(const void *bytes, int32_t n) {
    return (struct scalar){bytes ? BYTES : MISSING, {bytes, n}};
}

static struct jvalue parse_json(struct kstr text, struct arena *arena) {
    struct jvalue_rules rules = {.depth_max = JSON_DEPTH_MOST, .c_types = true};
    struct jvalue x;
    if (!text.s || text.len > JSON_MOST ||
        jvalue_parse_with(text.s, (size_t)text.len, rules, arena, &x, NULL))
        return (struct jvalue){J_NULL};
    return x;
}

/* An integer of 64 bits is exact. Any other number is a double. */
static real number_of(const char *text) {
    char *end;
    errno = 0;
    long long whole = strtoll(text, &end, 10);
    if (!errno && !*end) return whole;
    return strtod(text, NULL);
}

static const struct jvalue *step_into(const struct jvalue *x, const struct path *p) {
    if (p->name.len < 0) return jvalue_item(x, p->index);
    const struct jmember *m =
        jvalue_member(x, &(struct jvalue){J_STRING, (uint32_t)p->name.len, .text = p->name.s});
    return m ? &m->value : NULL;
}

static struct scalar of_json(const struct jvalue *x, const struct path *p) {
    for (; x && p; p = p->next) x = step_into(x, p);

    switch (x ? x->kind : J_NULL) {
    case J_NULL: return (struct scalar){MISSING};
    case J_STRING: return (struct scalar){STRING, {x->text, (int32_t)x->len}};
    case J_NUMBER: return (struct scalar){NUMBER, .number = number_of(x->text)};
    case J_FALSE:
    case J_TRUE: return (struct scalar){BOOLEAN, .number = x->kind == J_TRUE};
    default: return (struct scalar){OTHER};
    }
}

/* The last of that name, as Headers.lastHeader has it. */
static struct scalar of_header(const struct record *r, struct kstr name) {
    struct scalar found = {MISSING};
    const uint8_t *at = r->headers;
    struct record_header h;
    for (int32_t left = r->header_count; record_next_header(&at, r->headers + r->headers_len, &left, &h);)
        if (kstr_equal((struct kstr){h.key, h.key_len}, name)) found = of_bytes(h.value, h.value_len);
    return found;
}

static struct scalar field_of(struct subject *s, const struct term *t) {
    const struct record *r = s->record;
    if (t->source == HEADER) return of_header(r, t->path->name);
    if (t->source > HEADER)
        return (struct scalar){NUMBER, .number = t->source == PARTITION ? s->partition
                                                 : t->source == OFFSET  ? r->offset
                                                                        : r->timestamp};
    struct scalar whole = t->source == KEY ? of_bytes(r->key, r->key_len) : of_bytes(r->value, r->value_len);
    if (!t->path) return whole;
    if (!s->parsed[t->source]) s->json[t->source] = parse_json(whole.text, &s->arena);
    s->parsed[t->source] = true;
    return of_json(&s->json[t->source], t->path);
}

/* Bytes have no type: they are a text, or the number that they spell. */
static struct scalar cast(struct scalar x, const struct scalar *like) {
    char text[NUMBER_TEXT] = "";
    if (x.type != BYTES) return x;
    x.type = STRING;
    if (like->type != NUMBER || !x.text.len || x.text.len >= NUMBER_TEXT) return x;
    memcpy(text, x.text.s, (size_t)x.text.len);
    if (read_number(text, &x.number) == (size_t)x.text.len) x.type = NUMBER;
    return x;
}

/* A fraction is compared as a double, because JSON's was read as one. */
static real rounded(real x) { return x > -1e15L && x < 1e15L ? (double)x : x; }

static enum truth compare(struct scalar x, const struct term *t) {
    const struct scalar *l = &t->literal;
    x = cast(x, l);
    if (x.type != l->type) return UNKNOWN;
    real a = rounded(x.number), b = rounded(l->number);
    int order = x.type == STRING ? kstr_compare(x.text, l->text) : (a > b) - (a < b);
    return t->outcomes & (order < 0 ? BELOW : order ? ABOVE : SAME) ? YES : NO;
}

/* % is any text, _ one character, and \ makes the next one plain. After a mismatch only the last % takes
 * more, which is enough. */
static bool is_like(struct kstr text, struct kstr pattern) {
    int32_t i = 0, k = 0, again_i = -1, again_k = 0;
    while (i < text.len) {
        int c = k < pattern.len ? (uint8_t)pattern.s[k] : -1;
        bool escaped = c == '\\' && k + 1 < pattern.len;
        if (c == '%') {
            again_i = i;
            again_k = ++k;
        } else if (c == '_') {
            for (i++, k++; i < text.len && (text.s[i] & 0xc0) == 0x80;) i++;
        } else if (c >= 0 && pattern.s[k + escaped] == text.s[i]) {
            i++;
            k += 1 + escaped;
        } else if (again_i < 0) {
            return false;
        } else {
            i = ++again_i;
            k = again_k;
        }
    }
    while (k < pattern.len && pattern.s[k] == '%') k++;
    return k == pattern.len;
}

static enum truth evaluate(struct subject *s, const struct term *t) {
    if (t->kind == NOT) return -evaluate(s, t->left);
    if (t->kind == AND || t->kind == OR) {
        enum truth decides = t->kind == AND ? NO : YES, left = evaluate(s, t->left);
        if (left == decides) return left;
        enum truth right = evaluate(s, t->right);
        return right == decides || right == UNKNOWN ? right : left;
    }
    struct scalar x = field_of(s, t);
    if (t->kind == COMPARE) return compare(x, t);
    if (t->kind == IS_NULL) return x.type == MISSING ? YES : NO;
    return x.type != BYTES && x.type != STRING ? UNKNOWN : is_like(x.text, t->literal.text) ? YES : NO;
}

bool where_holds(const struct where *w, int32_t partition, const struct record *r) {
    uint64_t memory[512]; /* enough for most records */
    struct subject s = {partition, r};
    arena_init_with(&s.arena, memory, sizeof memory, SIZE_MAX);
    bool holds = evaluate(&s, w->root) == YES;
    arena_free(&s.arena);
    return holds;
}
