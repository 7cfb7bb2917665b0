/* Reads a pattern into a tree:
 *
 *     choice    sequence { "|" sequence }
 *     sequence  { constraint | atom [ quantifier ] }
 *     atom      "(" choice ")" | "(?:" choice ")" | what sets.c reads */
#include <ctype.h>

#include "base/utf8.h"
#include "services/sql/functions/text/regex/internal.h"

enum { DEPTH_MAX = 200, COUNT_MAX = 255 };

bool sql_regex_apply_option(char letter, unsigned *options) {
    enum {
        NEWLINE = SQL_REGEX_STOPS_AT_NEWLINE | SQL_REGEX_ANCHORS_LINES,
        SYNTAX = SQL_REGEX_LITERAL | SQL_REGEX_OLD_SYNTAX,
    };
    static const struct {
        char letter;
        unsigned cleared, set;
    } letters[] = {
        {'b', SYNTAX, SQL_REGEX_OLD_SYNTAX},
        {'c', SQL_REGEX_IGNORES_CASE, 0},
        {'e', SYNTAX, SQL_REGEX_OLD_SYNTAX},
        {'i', 0, SQL_REGEX_IGNORES_CASE},
        {'m', 0, NEWLINE},
        {'n', 0, NEWLINE},
        {'p', NEWLINE, SQL_REGEX_STOPS_AT_NEWLINE},
        {'q', SYNTAX, SQL_REGEX_LITERAL},
        {'s', NEWLINE, 0},
        {'t', SQL_REGEX_EXPANDED, 0},
        {'w', NEWLINE, SQL_REGEX_ANCHORS_LINES},
        {'x', 0, SQL_REGEX_EXPANDED},
    };

    for (size_t i = 0; i < sizeof letters / sizeof *letters; i++) {
        if (letters[i].letter != letter) continue;
        *options = (*options & ~letters[i].cleared) | letters[i].set;
        return true;
    }
    return false;
}

struct rx_node *rx_fail(struct rx_parser *parser, const char *why) {
    sql_fail(parser->error, "2201B", "invalid regular expression: %s", why);
    return NULL;
}

struct rx_node *rx_new_node(struct rx_parser *parser, enum rx_kind kind) {
    struct rx_node *node = arena_calloc(parser->arena, 1, sizeof *node);
    if (!node) return rx_fail(parser, "regular expression is too complex");

    node->kind = kind;
    return node;
}

bool rx_take(struct rx_parser *parser, const char *text) {
    size_t n = strlen(text);
    if ((size_t)(parser->end - parser->at) < n || memcmp(parser->at, text, n) != 0) return false;

    parser->at += n;
    return true;
}

/* 0 at the end. */
static uint8_t peek(const struct rx_parser *parser) {
    return parser->at < parser->end ? (uint8_t)*parser->at : 0;
}

static void skip_blanks(struct rx_parser *parser) {
    for (bool is_comment = false; parser->options & SQL_REGEX_EXPANDED && peek(parser);) {
        int32_t size = sql_char_size(*parser->at);
        uint32_t c = utf8_get((const uint8_t *)parser->at, (size_t)size);

        is_comment = c == '#' || (is_comment && c != '\n');
        if (!is_comment && !sql_char_is(c, SQL_CLASS_SPACE)) return;
        parser->at += size;
    }
}

static void skip_comments(struct rx_parser *parser) {
    for (skip_blanks(parser); rx_take(parser, "(?#"); skip_blanks(parser))
        while (peek(parser) && *parser->at++ != ')') continue;
}

/* ---- quantifiers ---- */

/* A "{" without a digit after it is an ordinary character. */
static bool is_at_quantifier(const struct rx_parser *parser) {
    struct rx_parser ahead = *parser;
    if (!rx_take(&ahead, "{")) return peek(parser) == '*' || peek(parser) == '+' || peek(parser) == '?';

    skip_blanks(&ahead);
    return isdigit(peek(&ahead));
}

/* RX_UNBOUNDED: there are no digits. */
static int take_count(struct rx_parser *parser) {
    int count = RX_UNBOUNDED;
    for (skip_blanks(parser); isdigit(peek(parser)) && count <= COUNT_MAX; skip_blanks(parser))
        count = (count < 0 ? 0 : count * 10) + (*parser->at++ - '0');
    return count;
}

static struct rx_node *parse_quantifier(struct rx_parser *parser, struct rx_node *atom) {
    struct rx_node *repeat = rx_new_node(parser, RX_REPEAT);
    if (!repeat) return NULL;

    char sign = *parser->at++;
    bool has_preference = true;
    repeat->child = atom;
    repeat->min = sign == '+';
    repeat->max = sign == '?' ? 1 : RX_UNBOUNDED;

    if (sign == '{') {
        repeat->min = repeat->max = take_count(parser);
        has_preference = rx_take(parser, ","); /* {2,2} has one, and {2} has the atom's */
        if (has_preference) repeat->max = take_count(parser);

        bool is_ordered = repeat->max == RX_UNBOUNDED || repeat->min <= repeat->max;
        if (!peek(parser)) return rx_fail(parser, "braces {} not balanced");
        if (repeat->min > COUNT_MAX || repeat->max > COUNT_MAX || !is_ordered || !rx_take(parser, "}"))
            return rx_fail(parser, "invalid repetition count(s)");
    }

    unsigned preference = rx_take(parser, "?") ? RX_SHORTEST : RX_LONGEST;
    if (!repeat->max) return rx_new_node(parser, RX_EMPTY);

    repeat->traits = rx_combine(has_preference ? preference : 0, atom->traits);
    return repeat;
}

/* ---- atoms and constraints ---- */

static struct rx_node *parse_choice(struct rx_parser *parser);

/* After the opening bracket. */
static struct rx_node *parse_inside(struct rx_parser *parser) {
    if (++parser->depth > DEPTH_MAX) return rx_fail(parser, "regular expression is too complex");
    struct rx_node *inside = parse_choice(parser);
    parser->depth--;

    return !inside || rx_take(parser, ")") ? inside : rx_fail(parser, "parentheses () not balanced");
}

/* Within a lookahead or lookbehind, a group neither captures nor has a number. */
static struct rx_node *parse_group(struct rx_parser *parser) {
    if (rx_take(parser, "?:")) return parse_inside(parser);
    if (parser->looks) return parse_inside(parser);

    struct rx_node *group = rx_new_node(parser, RX_GROUP);
    if (!group) return NULL;

    group->group = ++parser->groups;
    group->child = parse_inside(parser);
    if (!group->child) return NULL;

    group->traits = group->child->traits | RX_CAPTURES;
    return group;
}

static struct rx_node *parse_look(struct rx_parser *parser, struct rx_node *look) {
    if (++parser->looks > RX_LOOKS_MAX) return rx_fail(parser, "regular expression is too complex");
    look->child = parse_inside(parser);
    parser->looks--;

    return look->child ? look : NULL;
}

static struct rx_node *parse_atom(struct rx_parser *parser) {
    if (is_at_quantifier(parser)) return rx_fail(parser, "quantifier operand invalid");

    if (rx_take(parser, "(")) return parse_group(parser);
    if (rx_take(parser, "[")) return rx_parse_brackets(parser);
    if (rx_take(parser, ".")) return rx_parse_dot(parser);
    if (rx_take(parser, "\\")) return rx_parse_escape(parser);
    return rx_parse_char(parser);
}

static struct rx_node *parse_item(struct rx_parser *parser) {
    static const struct {
        const char *text;
        enum rx_kind kind;
        bool is_behind, is_negated;
    } constraints[] = {
        {"\\A", RX_TEXT_BEGIN},        {"\\Z", RX_TEXT_END},       {"\\m", RX_WORD_BEGIN},
        {"\\M", RX_WORD_END},          {"[[:<:]]", RX_WORD_BEGIN}, {"[[:>:]]", RX_WORD_END},
        {"\\y", RX_WORD_EDGE},         {"\\Y", RX_NO_WORD_EDGE},   {"(?=", RX_LOOK},
        {"(?!", RX_LOOK, false, true}, {"(?<=", RX_LOOK, true},    {"(?<!", RX_LOOK, true, true},
    };

    bool is_by_lines = parser->options & SQL_REGEX_ANCHORS_LINES;
    if (rx_take(parser, "^")) return rx_new_node(parser, is_by_lines ? RX_LINE_BEGIN : RX_TEXT_BEGIN);
    if (rx_take(parser, "$")) return rx_new_node(parser, is_by_lines ? RX_LINE_END : RX_TEXT_END);

    for (size_t i = 0; i < sizeof constraints / sizeof *constraints; i++) {
        if (!rx_take(parser, constraints[i].text)) continue;

        struct rx_node *node = rx_new_node(parser, constraints[i].kind);
        if (!node || node->kind != RX_LOOK) return node;
        node->is_behind = constraints[i].is_behind;
        node->is_negated = constraints[i].is_negated;
        return parse_look(parser, node);
    }

    struct rx_node *atom = parse_atom(parser);
    if (!atom) return NULL;

    skip_comments(parser);
    return is_at_quantifier(parser) ? parse_quantifier(parser, atom) : atom;
}

/* ---- sequences and choices ---- */

static struct rx_node *parse_sequence(struct rx_parser *parser) {
    bool is_literal = parser->options & SQL_REGEX_LITERAL;
    struct rx_node *sequence = rx_new_node(parser, RX_SEQUENCE);
    if (!sequence) return NULL;

    for (struct rx_node **last = &sequence->child;; last = &(*last)->next) {
        if (!is_literal) skip_comments(parser);
        if (!peek(parser) || (!is_literal && (peek(parser) == '|' || peek(parser) == ')'))) break;

        *last = is_literal ? rx_parse_char(parser) : parse_item(parser);
        if (!*last) return NULL;
        sequence->traits = rx_combine(sequence->traits, (*last)->traits);
    }

    if (!sequence->child) sequence->kind = RX_EMPTY;
    return sequence;
}

/* A choice always prefers the longest match. */
static struct rx_node *parse_choice(struct rx_parser *parser) {
    struct rx_node *last = parse_sequence(parser);
    if (!last || peek(parser) != '|') return last;

    struct rx_node *choice = rx_new_node(parser, RX_CHOICE);
    if (!choice) return NULL;

    choice->child = last;
    choice->traits = rx_combine(RX_LONGEST, last->traits);
    for (; rx_take(parser, "|"); last = last->next) {
        last->next = parse_sequence(parser);
        if (!last->next) return NULL;
        choice->traits = rx_combine(choice->traits, last->next->traits);
    }
    return choice;
}

/* A pattern may begin with "***=" (the rest is literal), "***:", and options such as "(?ix)". */
static bool take_prefixes(struct rx_parser *parser) {
    if (parser->options & SQL_REGEX_LITERAL) return true;
    if (rx_take(parser, "***=")) return sql_regex_apply_option('q', &parser->options);
    if (rx_take(parser, "***:")) parser->options &= ~(unsigned)SQL_REGEX_OLD_SYNTAX;

    struct rx_parser ahead = *parser;
    if (!rx_take(&ahead, "(?") || !isalpha(peek(&ahead))) return true;

    for (parser->at = ahead.at; isalpha(peek(parser)); parser->at++)
        if (!sql_regex_apply_option(*parser->at, &parser->options)) return false;
    return rx_take(parser, ")");
}

struct rx_node *rx_parse(struct rx_parser *parser) {
    enum { NOT_FOR_LITERALS = SQL_REGEX_EXPANDED | SQL_REGEX_STOPS_AT_NEWLINE | SQL_REGEX_ANCHORS_LINES };

    if (parser->options & SQL_REGEX_LITERAL && parser->options & NOT_FOR_LITERALS)
        return rx_fail(parser, "invalid argument to regex function");
    if (!take_prefixes(parser)) return rx_fail(parser, "invalid embedded option");
    if (parser->options & SQL_REGEX_OLD_SYNTAX) {
        sql_fail(parser->error, "0A000", "the options b and e of regular expressions are not supported");
        return NULL;
    }

    struct rx_node *root = parse_choice(parser);
    return root && peek(parser) ? rx_fail(parser, "parentheses () not balanced") : root;
}
