/* Compiles a condition by recursive descent, with the grammar and precedence of CEL's language definition:
 *
 *   expression   or [ "?" or ":" expression ]
 *   or, and, relation, sum, product     by the table of operators
 *   unary        { "!" | "-" } member
 *   member       primary { "." name [ "(" arguments ")" ] | "[" expression "]" }
 *   primary      literal | variable | function "(" arguments ")" | "(" expression ")" | "[" items "]"
 *
 * Every function returns NULL after the first problem. The height of the tree is bounded, which bounds the
 * stack of its evaluation. */
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/re2.h"
#include "base/utf8.h"
#include "data/cel/cel_tree.h"
#include "data/formats/format.h"

enum { NESTING_MAX = 50, HEIGHT_MAX = 200, PATTERN_INSTRUCTIONS_MAX = 20000 };

struct name {
    const char *s;
    size_t len;
};

struct parser {
    const char *text, *at, *end;
    struct cel *cel;
    struct schema_problem *why;
    int *patterns;
    struct name variables[CEL_VARIABLES];
    int variable_count, nesting;
    bool failed;
};

static struct cel_node *expression(struct parser *p);

/* quoted: or empty. */
static struct cel_node *refuse_name(struct parser *p, const char *problem, struct name quoted) {
    if (!p->failed)
        schema_refuse(p->why, OE_MALFORMED, "%s%s%.*s at position %d", problem, quoted.len ? " " : "",
                      (int)quoted.len, quoted.s, (int)(p->at - p->text) + 1);
    p->failed = true;
    return NULL;
}

static struct cel_node *refuse(struct parser *p, const char *problem) {
    return refuse_name(p, problem, (struct name){"", 0});
}

static struct cel_node *node(struct parser *p, enum cel_op op, const struct cel_node *a,
                             const struct cel_node *b) {
    if (p->failed) return NULL;
    struct cel_node *n = arena_calloc(&p->cel->arena, 1, sizeof *n);
    if (!n) return refuse(p, "out of memory");
    *n = (struct cel_node){.op = op, .a = a, .b = b, .height = a ? a->height + 1 : 1};
    if (b && b->height >= n->height) n->height = b->height + 1;
    return n->height > HEIGHT_MAX ? refuse(p, "too many operators in a row") : n;
}

static struct cel_node *constant(struct parser *p, struct cel_value value) {
    struct cel_node *n = node(p, OP_CONSTANT, NULL, NULL);
    if (n) n->value = value;
    return n;
}

/* ---- words ---- */

static bool in_name(char c) { return isalnum((unsigned char)c) || c == '_'; }
static bool is(struct name n, const char *word) { return n.len == strlen(word) && !memcmp(n.s, word, n.len); }

/* The text has a NUL after it, so the next character can always be read. */
static void skip_space(struct parser *p) {
    for (;;) {
        p->at += strspn(p->at, " \t\r\n\f");
        if (p->at[0] != '/' || p->at[1] != '/') return;
        p->at += strcspn(p->at, "\n");
    }
}

static bool take(struct parser *p, const char *word) {
    size_t n = strlen(word);
    skip_space(p);
    if (p->failed || strncmp(p->at, word, n) != 0 || (in_name(word[0]) && in_name(p->at[n]))) return false;
    p->at += n;
    return true;
}

static void expect(struct parser *p, const char *word) {
    if (!take(p, word)) refuse_name(p, "expected", (struct name){word, strlen(word)});
}

static struct name take_name(struct parser *p) {
    skip_space(p);
    struct name n = {p->at, 0};
    while (in_name(n.s[n.len]) && !isdigit((unsigned char)n.s[0])) n.len++;
    p->at += n.len;
    if (!n.len) refuse(p, "expected a name or a value");
    return n;
}

/* ---- literals ---- */

static struct cel_node *number(struct parser *p) {
    const char *digits = p->at + (*p->at == '-'), *after = digits + strspn(digits, "0123456789");
    bool hex = digits[0] == '0' && (digits[1] == 'x' || digits[1] == 'X');
    bool whole =
        hex || !((*after == '.' && isdigit((unsigned char)after[1])) || *after == 'e' || *after == 'E');
    struct cel_value v = {.type = whole ? TYPE_INT : TYPE_DOUBLE};
    char *end;
    errno = 0;
    if (whole)
        v.i = strtoll(p->at, &end, hex ? 16 : 10);
    else
        v.d = strtod(p->at, &end);
    if (whole ? errno == ERANGE : !isfinite(v.d)) return refuse(p, "a number out of range");
    p->at = end + (whole && (*end == 'u' || *end == 'U'));
    return in_name(*p->at) ? refuse(p, "a malformed number") : constant(p, v);
}

/* After the backslash. An escape is never shorter than what it stands for. NULL: it is none. */
static char *unescape(struct parser *p, char *to) {
    static const char letters[] = "abfnrtv\\?\"'`", meanings[] = "\a\b\f\n\r\t\v\\?\"'`";
    char c = *p->at, digits[9] = "";
    const char *letter = c ? strchr(letters, c) : NULL;
    bool octal = c >= '0' && c <= '3';
    size_t n = octal ? 3 : c == 'x' || c == 'X' ? 2 : c == 'u' ? 4 : c == 'U' ? 8 : 0;
    if (!letter && !n) return NULL;
    p->at += !octal;
    if (letter) return to + utf8_put((uint32_t)meanings[letter - letters], to);
    if (strspn(p->at, octal ? "01234567" : "0123456789abcdefABCDEF") < n) return NULL;
    memcpy(digits, p->at, n);
    p->at += n;
    unsigned long code = strtoul(digits, NULL, octal ? 8 : 16);
    return code > 0x10ffff || (code >= 0xd800 && code < 0xe000) ? NULL : to + utf8_put((uint32_t)code, to);
}

static struct cel_node *string(struct parser *p, bool raw) {
    const char *quote = p->at;
    size_t quotes = quote[1] == quote[0] && quote[2] == quote[0] ? 3 : 1;
    const char *end = p->at += quotes;
    for (; strncmp(end, quote, quotes) != 0; end += !raw && end[0] == '\\' && end[1] ? 2 : 1)
        if (!*end || (*end == '\n' && quotes == 1)) return refuse(p, "a string that does not end");
    char *s = arena_alloc(&p->cel->arena, (size_t)(end - p->at) + 1), *to = s;
    if (!s) return refuse(p, "out of memory");
    while (p->at < end) {
        char c = *p->at++;
        if (raw || c != '\\')
            *to++ = c;
        else if (!(to = unescape(p, to)))
            return refuse(p, "an unknown escape (a pattern needs \\\\ or r'...')");
    }
    *to = 0;
    p->at = end + quotes;
    return constant(p, (struct cel_value){.type = TYPE_STRING, .s = s, .len = (size_t)(to - s)});
}

/* A list of constants is built once, not for each message. */
static struct cel_node *fold(struct parser *p, struct cel_node *list) {
    if (!list || p->failed) return NULL;
    struct cel_value *items = arena_calloc(&p->cel->arena, list->value.len + 1, sizeof *items), *to = items;
    for (const struct cel_node *item = list->a; item; item = item->next) {
        if (!items || item->op != OP_CONSTANT) return list;
        *to++ = item->value;
    }
    return constant(
        p, (struct cel_value){.type = TYPE_LIST, .is_spelled = true, .items = items, .len = list->value.len});
}

/* After the bracket. */
static struct cel_node *list(struct parser *p) {
    struct cel_node *all = node(p, OP_LIST, NULL, NULL), *last = NULL;
    while (!take(p, "]")) {
        struct cel_node *item = expression(p);
        if (!item || !all) return NULL;
        if (last)
            last->next = item;
        else
            all->a = item;
        last = item;
        all->value.len++;
        if (item->height >= all->height) all->height = item->height + 1;
        skip_space(p);
        if (*p->at != ']') expect(p, ",");
    }
    return fold(p, all);
}

/* ---- functions ---- */

static struct cel_node *matches(struct parser *p, const struct cel_node *text,
                                const struct cel_node *pattern) {
    const char *error = "";
    struct cel_node *n = node(p, OP_MATCHES, text, NULL);
    if (!n) return NULL;
    if (pattern->op != OP_CONSTANT || pattern->value.type != TYPE_STRING)
        return refuse(p, "the pattern of matches() must be a string in quotes");
    if (--*p->patterns < 0) return refuse(p, "too many patterns");
    n->pattern = re2_compile(pattern->value.s, pattern->value.len, &error);
    if (!n->pattern) return refuse_name(p, "a pattern with", (struct name){error, strlen(error)});
    n->earlier = p->cel->last_pattern;
    p->cel->last_pattern = n;
    return re2_instructions(n->pattern) > PATTERN_INSTRUCTIONS_MAX ? refuse(p, "too large a pattern") : n;
}

static struct cel_node *macro(struct parser *p, enum cel_op op, const struct cel_node *range) {
    if (p->variable_count == CEL_VARIABLES) return refuse(p, "too many macros within macros");
    p->variables[p->variable_count++] = take_name(p);
    expect(p, ",");
    struct cel_node *n = node(p, op, range, expression(p));
    p->variable_count--;
    if (n) n->variable = p->variable_count;
    return n;
}

static struct cel_node *has(struct parser *p) {
    struct cel_node *n = expression(p);
    if (!n || n->op != OP_SELECT) return refuse(p, "has() needs a field, as in has(message.name),");
    n->op = OP_HAS;
    return n;
}

enum { GLOBAL = 1, METHOD = 2 };

static const struct {
    char name[11];
    uint8_t forms, operands, op;
} functions[] = {
    {"size", GLOBAL | METHOD, 1, OP_SIZE},
    {"matches", GLOBAL | METHOD, 2, OP_MATCHES},
    {"startsWith", METHOD, 2, OP_STARTS_WITH},
    {"endsWith", METHOD, 2, OP_ENDS_WITH},
    {"contains", METHOD, 2, OP_CONTAINS},
    {"int", GLOBAL, 1, OP_INT},
    {"double", GLOBAL, 1, OP_DOUBLE},
    {"has", GLOBAL, 1, OP_HAS},
    {"all", METHOD, 2, OP_ALL},
    {"exists", METHOD, 2, OP_EXISTS},
    {"exists_one", METHOD, 2, OP_EXISTS_ONE},
};
enum { FUNCTIONS = sizeof functions / sizeof *functions };

static struct cel_node *arguments(struct parser *p, enum cel_op op, int operands, const struct cel_node *of) {
    if (op == OP_HAS) return has(p);
    if (op == OP_ALL || op == OP_EXISTS || op == OP_EXISTS_ONE) return macro(p, op, of);
    const struct cel_node *a = of ? of : expression(p);
    if (operands == 2 && !of) expect(p, ",");
    const struct cel_node *b = operands == 2 ? expression(p) : NULL;
    return op == OP_MATCHES ? matches(p, a, b) : node(p, op, a, b);
}

/* After the parenthesis. of: what a method is called on, or NULL. */
static struct cel_node *call(struct parser *p, struct name name, const struct cel_node *of) {
    for (int i = 0; i < FUNCTIONS; i++) {
        if (!is(name, functions[i].name) || !(functions[i].forms & (of ? METHOD : GLOBAL))) continue;
        struct cel_node *n = arguments(p, functions[i].op, functions[i].operands, of);
        expect(p, ")");
        return p->failed ? NULL : n;
    }
    p->at = name.s;
    return refuse_name(p, "the unknown function", name);
}

/* ---- expressions ---- */

static struct cel_node *named(struct parser *p) {
    struct name name = take_name(p);
    if (is(name, "true") || is(name, "false"))
        return constant(p, (struct cel_value){.type = TYPE_BOOL, .b = is(name, "true")});
    if (is(name, "null")) return constant(p, (struct cel_value){.type = TYPE_NULL});
    if ((is(name, "r") || is(name, "R")) && (*p->at == '"' || *p->at == '\'')) return string(p, true);
    if (take(p, "(")) return call(p, name, NULL);
    for (int i = p->variable_count - 1; i >= 0; i--) {
        if (p->variables[i].len != name.len || memcmp(p->variables[i].s, name.s, name.len) != 0) continue;
        struct cel_node *n = node(p, OP_VARIABLE, NULL, NULL);
        if (n) n->variable = i;
        return n;
    }
    p->at = name.s;
    return refuse_name(p, "the unknown name", name);
}

static bool at_number(const char *at) {
    at += *at == '-';
    return isdigit((unsigned char)at[*at == '.']);
}

static struct cel_node *primary(struct parser *p) {
    if (take(p, "[")) return list(p);
    if (take(p, "(")) {
        struct cel_node *n = expression(p);
        expect(p, ")");
        return p->failed ? NULL : n;
    }
    if (*p->at == '"' || *p->at == '\'') return string(p, false);
    return at_number(p->at) ? number(p) : named(p);
}

static struct cel_node *field(struct parser *p, const struct cel_node *of, struct name name) {
    struct cel_node *n = node(p, OP_SELECT, of, NULL);
    const char *s = arena_strndup(&p->cel->arena, name.s, name.len);
    if (!n || !s) return refuse(p, "out of memory");
    n->value = (struct cel_value){.type = TYPE_STRING, .s = s, .len = name.len};
    return n;
}

static struct cel_node *member(struct parser *p) {
    struct cel_node *n = primary(p);
    while (n) {
        if (take(p, ".")) {
            struct name name = take_name(p);
            n = take(p, "(") ? call(p, name, n) : field(p, n, name);
        } else if (take(p, "[")) {
            const struct cel_node *index = expression(p);
            expect(p, "]");
            n = node(p, OP_INDEX, n, index);
        } else {
            break;
        }
    }
    return n;
}

/* Calls `parse` one level deeper. */
static struct cel_node *nested(struct parser *p, struct cel_node *(*parse)(struct parser *p)) {
    if (p->failed || p->nesting == NESTING_MAX) return refuse(p, "too deep a nesting");
    p->nesting++;
    struct cel_node *n = parse(p);
    p->nesting--;
    return p->failed ? NULL : n;
}

static struct cel_node *unary(struct parser *p) {
    if (take(p, "!")) return node(p, OP_NOT, nested(p, unary), NULL);
    if (!at_number(p->at) && take(p, "-")) return node(p, OP_NEGATE, nested(p, unary), NULL);
    return member(p);
}

/* By precedence, the weakest first; a longer spelling before its beginning. */
static const struct {
    char spelling[3];
    uint8_t precedence, op;
} operators[] = {
    {"||", 0, OP_OR},      {"&&", 1, OP_AND},      {"==", 2, OP_EQUAL},    {"!=", 2, OP_UNEQUAL},
    {"<=", 2, OP_AT_MOST}, {"<", 2, OP_LESS},      {">=", 2, OP_AT_LEAST}, {">", 2, OP_GREATER},
    {"in", 2, OP_IN},      {"+", 3, OP_ADD},       {"-", 3, OP_SUBTRACT},  {"*", 4, OP_MULTIPLY},
    {"/", 4, OP_DIVIDE},   {"%", 4, OP_REMAINDER},
};
enum { OPERATORS = sizeof operators / sizeof *operators };

/* Operators of this precedence and stronger ones. */
static struct cel_node *binary(struct parser *p, int precedence) {
    struct cel_node *n = unary(p);
    while (n) {
        int i = 0;
        while (i < OPERATORS && (operators[i].precedence < precedence || !take(p, operators[i].spelling)))
            i++;
        if (i == OPERATORS) break;
        n = node(p, operators[i].op, n, binary(p, operators[i].precedence + 1));
    }
    return n;
}

static struct cel_node *choice(struct parser *p) {
    struct cel_node *n = binary(p, 0);
    if (!take(p, "?")) return n;
    n = node(p, OP_CHOOSE, n, binary(p, 0));
    expect(p, ":");
    const struct cel_node *otherwise = expression(p);
    if (!n || !otherwise) return NULL;
    n->c = otherwise;
    if (otherwise->height >= n->height) n->height = otherwise->height + 1;
    return n;
}

static struct cel_node *expression(struct parser *p) { return nested(p, choice); }

struct cel *cel_compile(const char *text, size_t len, int *patterns, struct schema_problem *why) {
    if (len > CEL_TEXT_MAX) {
        schema_refuse(why, OE_LIMIT, "it is longer than %d bytes", CEL_TEXT_MAX);
        return NULL;
    }
    struct cel *c = xcalloc(1, sizeof *c);
    char *copy = xcalloc(len + 1, 1);
    struct parser p = {.text = memcpy(copy, text, len), .at = copy, .end = copy + len, .cel = c, .why = why};
    p.patterns = patterns;
    p.variables[p.variable_count++] = (struct name){"message", strlen("message")};
    arena_init(&c->arena, SIZE_MAX);
    take(&p, ";"); /* an empty guard */
    c->condition = expression(&p);
    if (take(&p, ";")) {
        c->guard = c->condition;
        c->condition = expression(&p);
    }
    skip_space(&p);
    if (p.at != p.end) refuse(&p, "expected an operator");
    free(copy);
    if (!p.failed) return c;
    cel_free(c);
    return NULL;
}

static bool is_message(const struct cel_node *n) { return n->op == OP_VARIABLE && n->variable == 0; }

static void add_fields(const struct cel_node *n, struct field_set *fields) {
    if (!n) return;

    if ((n->op == OP_SELECT || n->op == OP_HAS) && is_message(n->a)) {
        field_set_add(fields, n->value.s, n->value.len);
    } else if (is_message(n)) {
        fields->all = true; /* as in size(message) */
    } else if (n->op == OP_LIST) {
        for (const struct cel_node *item = n->a; item; item = item->next) add_fields(item, fields);
    } else {
        add_fields(n->a, fields);
        add_fields(n->b, fields);
        add_fields(n->c, fields);
    }
}

void cel_add_fields(const struct cel *c, struct field_set *fields) {
    add_fields(c->guard, fields);
    add_fields(c->condition, fields);
}

void cel_free(struct cel *c) {
    if (!c) return;
    for (const struct cel_node *n = c->last_pattern; n; n = n->earlier) re2_free(n->pattern);
    arena_free(&c->arena);
    free(c);
}

size_t cel_size(const struct cel *c) {
    enum { OF_A_PATTERN = 256 << 10 }; /* with the states that RE2 keeps while it matches */
    size_t size = c->arena.used;
    for (const struct cel_node *n = c->last_pattern; n; n = n->earlier) size += OF_A_PATTERN;
    return size;
}
