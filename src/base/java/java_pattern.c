/* A recursive descent over the pattern's code points, which writes PCRE2's text as it goes:
 *
 *     alternatives = sequence { "|" sequence }
 *     sequence     = { "(?" flags ")" | atom [ quantifier ] }
 *     atom         = group | class | escape | "." | "^" | "$" | character
 *     class        = "[" [ "^" ] union { "&&" union } "]"
 *     union        = { class | named set | character [ "-" character ] }
 *
 * Each atom becomes exactly one item of PCRE2, so a quantifier can follow it as it is. The first error is
 * kept and moves the cursor to the end, which ends every loop. */
#include "base/java/java_pattern.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/java/java_sets.h"
#include "base/java/jstring.h"
#include "base/mem.h"

enum { PCRE_MAX = 1 << 20, DEPTH_MAX = 100, NAME_MAX_BYTES = 128, REPEAT_MAX = 65535, UNBOUNDED = INT32_MAX };

/* A token is a code point or END. QUOTED is added to those between \Q and \E, so they equal no operator. */
enum { END = -1, QUOTED = 1 << 24, CODE_POINT_MAX = 0x10ffff };

/* Java's flags, in the order of FLAG_LETTERS. */
#define FLAG_LETTERS "imsduxU"
enum {
    ANY_CASE = 1,
    MULTILINE = 2,
    DOT_ALL = 4,
    UNIX_LINES = 8,
    UNICODE_CASE = 16,
    COMMENTS = 32,
    UNICODE_SETS = 64
};

#define ANY "[\\x00-\\x{10ffff}]"
#define LINE_ENDS "\\n\\r\\x85\\x{2028}\\x{2029}"
#define LINE_END "(?<!\\r)\\n|[\\r\\x85\\x{2028}\\x{2029}]" /* not in the middle of CRLF */

struct parser {
    int32_t *tokens;
    size_t at, n;
    unsigned flags;
    int depth;
    bool looks_behind;
    const char *error;
    struct java_pattern *out;
};

/* What a quantifier has to know about the item before it. */
struct shape {
    bool may_be_empty;
    bool has_choices; /* an alternative, or a repetition whose count may vary */
};

/* ---- tokens ---- */

static void refuse(struct parser *p, const char *why) {
    if (!p->error) p->error = why;
    p->at = p->n;
}

static void tokenize(struct parser *p, const char *s, size_t n) {
    bool quoting = false, escaped = false;
    p->tokens = xcalloc(n + 1, sizeof *p->tokens);

    for (size_t i = 0, used; i < n; i += used) {
        int32_t c = jstring_decode(s + i, n - i, &used);
        if (c < 0) {
            refuse(p, "it is not valid UTF-8");
            return;
        }
        if (c == '\\' && !escaped && i + 1 < n && s[i + 1] == (quoting ? 'E' : 'Q')) {
            quoting = !quoting;
            used = 2;
            continue;
        }
        escaped = c == '\\' && !escaped && !quoting;
        p->tokens[p->n++] = quoting ? c + QUOTED : c;
    }
}

static bool is_one_of(int32_t c, const char *these) { return c > 0 && c < 0x80 && strchr(these, c); }
static bool is_digit(int32_t c) { return c >= '0' && c <= '9'; }
static bool is_letter(int32_t c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

/* The token that is `ahead` places after the cursor, even if it is white space or a comment. */
static int32_t peek_raw(const struct parser *p, size_t ahead) {
    return p->at + ahead < p->n ? p->tokens[p->at + ahead] : END;
}

static int32_t take_raw(struct parser *p) { return p->at < p->n ? p->tokens[p->at++] : END; }

static void skip_comment(struct parser *p) {
    for (int32_t c; (c = peek_raw(p, 0)) != END && c != 0 && c != '\n'; p->at++) {
        bool ends_line = c == '\r' || c == 0x85 || c == 0x2028 || c == 0x2029;
        if (ends_line && !(p->flags & UNIX_LINES)) return;
        if (c >= QUOTED) {
            refuse(p, "\\Q in a comment is not supported");
            return;
        }
    }
}

/* The next token. With (?x), Java skips white space and comments almost everywhere, even in a class. */
static int32_t peek(struct parser *p) {
    while (p->flags & COMMENTS) {
        int32_t c = peek_raw(p, 0);
        if (c == '#')
            skip_comment(p);
        else if (is_one_of(c, " \t\n\v\f\r"))
            p->at++;
        else
            break;
    }
    return peek_raw(p, 0);
}

static int32_t take(struct parser *p) {
    peek(p);
    return take_raw(p);
}

static bool take_if(struct parser *p, int32_t c) {
    if (peek(p) != c) return false;
    p->at++;
    return true;
}

static void emit(struct parser *p, const char *text) { strbuf_adds(&p->out->pcre, text); }

/* ---- sets of characters ---- */

/* A union: what fits into one class of PCRE2, and further items that match one character each. */
struct set {
    struct strbuf items;
    struct strbuf others; /* each after a | */
};

static void set_init(struct set *set) {
    strbuf_init(&set->items, PCRE_MAX);
    strbuf_init(&set->others, PCRE_MAX);
}

static bool set_is_empty(const struct set *set) { return !set->items.len && !set->others.len; }

/* Writes the set as one item, and frees it. */
static void set_finish(struct parser *p, struct set *set, bool negated, struct strbuf *out) {
    const char *items = strbuf_str(&set->items), *others = strbuf_str(&set->others);
    if (!strbuf_ok(&set->items) || !strbuf_ok(&set->others)) refuse(p, "it is too long");

    if (!*others) {
        strbuf_addf(out, "[%s%s]", negated ? "^" : "", items);
    } else {
        strbuf_adds(out, negated ? "(?:(?!" : "(?>");
        strbuf_adds(out, others + 1);
        if (*items) strbuf_addf(out, "|[%s]", items);
        strbuf_adds(out, negated ? ")" ANY ")" : ")");
    }
    strbuf_free(&set->items);
    strbuf_free(&set->others);
}

static void set_add_named(struct set *set, const char *items, bool negated) {
    if (negated)
        strbuf_addf(&set->others, "|[^%s]", items);
    else
        strbuf_adds(&set->items, items);
}

static bool ignores_unicode_case(const struct parser *p) {
    return (p->flags & ANY_CASE) && (p->flags & UNICODE_CASE);
}

/* (?i) alone pairs only the letters of ASCII, where PCRE2 would pair all. */
static void set_add_range(struct parser *p, struct set *set, int32_t from, int32_t to) {
    /* With (?iu), these count as a letter of ASCII: as its upper case too, or only as its lower case. */
    static const struct {
        int32_t c;
        char upper, lower;
    } lookalikes[] = {{0x130, 'i', 'i'}, {0x131, 'I', 'i'}, {0x17f, 'S', 's'}, {0x212a, 'k', 'k'}};

    strbuf_addf(&set->items, "\\x{%x}-\\x{%x}", (unsigned)from, (unsigned)to);
    if (!(p->flags & ANY_CASE)) return;
    for (int32_t c = from; c <= to && c <= 'z'; c++)
        if (is_letter(c)) strbuf_addf(&set->items, "%c", c ^ 0x20);

    if (!ignores_unicode_case(p)) return;
    if (to >= 0x80) refuse(p, "with (?iu), a range beyond ASCII is not supported");
    for (size_t i = 0; i < sizeof lookalikes / sizeof *lookalikes; i++) {
        int32_t upper = (uint8_t)lookalikes[i].upper, lower = (uint8_t)lookalikes[i].lower;
        if ((from <= upper && upper <= to) || (from <= lower && lower <= to))
            strbuf_addf(&set->items, "\\x{%x}", (unsigned)lookalikes[i].c);
    }
}

static void set_add_character(struct parser *p, struct set *set, int32_t c) {
    enum { AFTER_CYRILLIC = 0x530 };
    bool has_no_simple_upper_case = c == 0xdf || c == 0x390 || c == 0x3b0;

    if (!ignores_unicode_case(p))
        set_add_range(p, set, c, c);
    else if (c == 'i' || c == 'I' || c == 0x130 || c == 0x131) /* Java joins the Turkish ones with i */
        strbuf_adds(&set->items, "iI\\x{130}\\x{131}");
    else if (c < AFTER_CYRILLIC && !has_no_simple_upper_case)
        strbuf_addf(&set->others, "|(?i:\\x{%x})", (unsigned)c);
    else
        refuse(p, "with (?iu), only Latin, Greek and Cyrillic letters with two cases are supported");
}

/* After \p or \P: one letter, or a name in braces. */
static void parse_property(struct parser *p, struct set *set, bool negated) {
    struct strbuf name, items;
    strbuf_init(&name, NAME_MAX_BYTES);
    strbuf_init(&items, PCRE_MAX);

    bool braces = peek_raw(p, 0) == '{';
    p->at += braces;
    do {
        int32_t c = take_raw(p);
        if (is_letter(c) || is_digit(c) || is_one_of(c, "_="))
            strbuf_addf(&name, "%c", c);
        else
            refuse(p, "\\p is not followed by the name of a property");
    } while (braces && !p->error && peek_raw(p, 0) != '}');
    if (braces) take_raw(p);

    if (java_set_of_property(strbuf_str(&name), p->flags & UNICODE_SETS, p->flags & ANY_CASE, &items))
        set_add_named(set, strbuf_str(&items), negated);
    else
        refuse(p, "the property after \\p is unknown or not supported");
    strbuf_free(&name);
    strbuf_free(&items);
}

/* Reads \d, \W, \p{Lu} or the like into the set. false: something else is at the cursor. */
static bool parse_named_set(struct parser *p, struct set *set) {
    int32_t letter = peek(p) == '\\' ? peek_raw(p, 1) : END;
    if (!is_one_of(letter, "dDhHsSvVwWpP")) return false;
    p->at += 2;

    bool negated = letter < 'a';
    const char *items = java_set_of_escape(letter | 0x20, p->flags & UNICODE_SETS);
    if (items)
        set_add_named(set, items, negated);
    else
        parse_property(p, set, negated);
    return true;
}

/* ---- characters ---- */

static int digit_value(int32_t c, int base) {
    int value = base;
    if (is_digit(c)) value = c - '0';
    if (is_letter(c)) value = (c | 0x20) - 'a' + 10;
    return value < base ? value : -1;
}

/* Reads from `least` to `most` digits. A value beyond the last code point stops growing. */
static int32_t parse_digits(struct parser *p, int base, int least, int most) {
    int32_t value = 0;
    int n = 0;
    for (; n < most && digit_value(peek(p), base) >= 0; n++) {
        int digit = digit_value(take(p), base);
        if (value <= CODE_POINT_MAX) value = value * base + digit;
    }
    if (n < least) refuse(p, "digits are missing");
    return value;
}

/* After \x: two digits, or any number of them in braces. */
static int32_t parse_hexadecimal(struct parser *p) {
    if (!take_if(p, '{')) return parse_digits(p, 16, 2, 2);
    int32_t c = parse_digits(p, 16, 1, INT32_MAX);
    if (c > CODE_POINT_MAX || !take_if(p, '}')) refuse(p, "\\x{ is not followed by a code point and }");
    return c;
}

/* After \u: a unit of UTF-16, of which two in a row may make one character. */
static int32_t parse_utf16(struct parser *p) {
    int32_t high = parse_digits(p, 16, 4, 4);
    if (high < 0xd800 || high > 0xdfff) return high;

    int32_t low = take_if(p, '\\') && take_if(p, 'u') ? parse_digits(p, 16, 4, 4) : 0;
    if (high > 0xdbff || low < 0xdc00 || low > 0xdfff) refuse(p, "half a surrogate pair is not supported");
    return 0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff);
}

/* Reads a character, or an escape that stands for one. */
static int32_t parse_character(struct parser *p) {
    int32_t c = take(p);
    if (c == END) refuse(p, "it ends too early");
    if (c != '\\') return c >= QUOTED ? c - QUOTED : c;

    switch (c = take_raw(p)) {
    case 'a': return '\a';
    case 'e': return 0x1b;
    case 'f': return '\f';
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case '0': return parse_digits(p, 8, 1, peek(p) <= '3' ? 3 : 2);
    case 'x': return parse_hexadecimal(p);
    case 'u': return parse_utf16(p);
    case 'c':
        c = take(p);
        if (c == END || c >= 0x80) refuse(p, "\\c is not followed by a character of ASCII");
        return c ^ 0x40;
    default: break;
    }

    if (c == END) refuse(p, "it ends with a backslash");
    if (is_one_of(c, "GNRX")) refuse(p, "\\G, \\N, \\R and \\X are not supported");
    if (is_letter(c) || is_digit(c)) refuse(p, "an escape is unknown, or not allowed in a class");
    return c;
}

/* ---- classes ---- */

static void parse_class(struct parser *p, struct strbuf *out);

/* A - is itself unless it stands between two characters: [\w-.] and [a-] hold it. */
static void parse_range(struct parser *p, struct set *set) {
    int32_t from = parse_character(p);
    if (peek(p) != '-' || is_one_of(peek_raw(p, 1), "[]")) {
        set_add_character(p, set, from);
        return;
    }

    p->at++;
    int32_t to = parse_character(p);
    if (to < from) refuse(p, "a range ends before it begins");
    if (!p->error) set_add_range(p, set, from, to);
}

/* Reads up to the next && or ]. */
static void parse_union(struct parser *p, struct set *set, bool first) {
    /* After && and a nested class, what follows binds differently in different releases of Java. */
    bool only_classes = !first && peek(p) == '[';
    if (!first && is_one_of(peek(p), "&]")) refuse(p, "&& needs characters on both sides");

    for (int32_t c; (c = peek(p)) != END;) {
        int32_t next = peek_raw(p, 1);
        if ((c == ']' && !set_is_empty(set)) || (c == '&' && next == '&')) break;

        if (c == '&' && (p->flags & COMMENTS) && is_one_of(next, " \t\n\v\f\r#"))
            refuse(p, "with (?x), write \\& for a & in a class");
        if (c == '\\' && next == 'v' && peek_raw(p, 2) == '-') refuse(p, "write \\x0b for \\v in a range");
        if (only_classes && c != '[') refuse(p, "put everything after && into one pair of brackets");

        if (c == '[') {
            strbuf_adds(&set->others, "|");
            parse_class(p, &set->others);
        } else if (!parse_named_set(p, set)) {
            parse_range(p, set);
        }
    }
    if (peek(p) == END) refuse(p, "a ] is missing");
    if (set_is_empty(set)) refuse(p, "&& needs characters on both sides");
}

/* PCRE2 has no intersections: [a&&b] becomes (?=[a])[b]. */
static void parse_class(struct parser *p, struct strbuf *out) {
    struct set set;
    take(p);
    if (++p->depth > DEPTH_MAX) refuse(p, "it is nested too deeply");
    bool negated = peek_raw(p, 0) == '^';
    p->at += negated;

    set_init(&set);
    parse_union(p, &set, true);
    if (peek(p) != '&') {
        set_finish(p, &set, negated, out);
    } else {
        strbuf_adds(out, negated ? "(?:(?!" : "(?:");
        while (take_if(p, '&') && take_if(p, '&')) {
            strbuf_adds(out, "(?=");
            set_finish(p, &set, false, out);
            strbuf_adds(out, ")");
            set_init(&set);
            parse_union(p, &set, false);
        }
        set_finish(p, &set, false, out);
        strbuf_adds(out, negated ? ")" ANY ")" : ")");
    }

    take(p);
    p->depth--;
}

/* ---- groups ---- */

static struct shape parse_alternatives(struct parser *p);

int java_pattern_group(const struct java_pattern *p, const char *name, size_t n) {
    for (int i = 0; i < p->groups_n; i++) {
        const char *own = p->groups[i].name;
        if (own && strlen(own) == n && !memcmp(own, name, n)) return i + 1;
    }
    return 0;
}

/* Reads "name>". The caller frees the name. */
static char *parse_group_name(struct parser *p) {
    char name[NAME_MAX_BYTES];
    size_t n = 0;
    while (n < sizeof name && (is_letter(peek(p)) || (n && is_digit(peek(p))))) name[n++] = (char)take(p);
    if (!n || !take_if(p, '>')) refuse(p, "a group's name must be a letter, then letters and digits, then >");
    return xstrndup(name, n);
}

/* Takes over the name. Returns the group's number. */
static int open_capture(struct parser *p, char *name) {
    struct java_pattern *out = p->out;
    if (name && java_pattern_group(out, name, strlen(name))) refuse(p, "two groups have the same name");

    out->groups = xrealloc(out->groups, ((size_t)out->groups_n + 1) * sizeof *out->groups);
    out->groups[out->groups_n++] = (struct java_group){.name = name};
    emit(p, "(");
    return out->groups_n;
}

/* Marks the groups that were opened after the first `before`. */
static void mark_differing(struct parser *p, int before) {
    for (int i = before; i < p->out->groups_n; i++) p->out->groups[i].differs = true;
}

/* Reads the "is-x" of (?is-x) into the parser's flags. */
static void parse_flags(struct parser *p) {
    static const char letters[] = FLAG_LETTERS;
    bool clears = false;
    for (int32_t c; is_one_of(c = peek(p), clears ? FLAG_LETTERS : FLAG_LETTERS "-"); p->at++) {
        if (c == '-') {
            clears = true;
            continue;
        }
        unsigned flag = 1U << (strchr(letters, c) - letters);
        if (flag == UNICODE_SETS) flag |= UNICODE_CASE;
        p->flags = clears ? p->flags & ~flag : p->flags | flag;
    }
}

enum group_kind { CAPTURE, PLAIN, ATOMIC, LOOKAHEAD, LOOKBEHIND, ONLY_FLAGS };

/* Reads and writes what a group begins with, after its parenthesis. */
static enum group_kind open_group(struct parser *p) {
    if (!take_if(p, '?')) {
        open_capture(p, NULL);
        return CAPTURE;
    }

    int32_t c = peek_raw(p, 0);
    if (is_one_of(c, "=!>")) {
        strbuf_addf(&p->out->pcre, "(?%c", take_raw(p));
        return c == '>' ? ATOMIC : LOOKAHEAD;
    }
    if (c == '<') {
        p->at++;
        if (is_one_of(peek(p), "=!")) {
            strbuf_addf(&p->out->pcre, "(?<%c", take(p));
            return LOOKBEHIND;
        }
        open_capture(p, parse_group_name(p));
        return CAPTURE;
    }

    parse_flags(p);
    if (take_if(p, ')')) return ONLY_FLAGS;
    if (!take_if(p, ':')) refuse(p, "what follows (? is unknown or not supported");
    emit(p, "(?:");
    return PLAIN;
}

/* *shape is not set for ONLY_FLAGS, whose flags count until the enclosing group ends. */
static enum group_kind parse_group(struct parser *p, struct shape *shape) {
    unsigned outer_flags = p->flags;
    bool outer_looks_behind = p->looks_behind;
    int before = p->out->groups_n;
    take(p);
    enum group_kind kind = open_group(p);
    if (kind == ONLY_FLAGS) return kind;

    if (++p->depth > DEPTH_MAX) refuse(p, "it is nested too deeply");
    p->looks_behind |= kind == LOOKBEHIND;
    *shape = parse_alternatives(p);
    if (!take_if(p, ')')) refuse(p, "a ) is missing");
    emit(p, ")");
    p->depth--;
    p->flags = outer_flags;
    p->looks_behind = outer_looks_behind;

    if (kind == CAPTURE) p->out->groups[before].closed = true;
    if (kind != CAPTURE && kind != PLAIN) mark_differing(p, before);
    if (kind == LOOKAHEAD || kind == LOOKBEHIND) *shape = (struct shape){.may_be_empty = true};
    return kind;
}

/* After the backslash: k<name>, or as many digits as make the number of a group that has been opened. */
static void parse_backreference(struct parser *p) {
    int32_t first = take_raw(p);
    int number = first - '0';
    if (first == 'k') {
        char *name = take_if(p, '<') ? parse_group_name(p) : NULL;
        number = name ? java_pattern_group(p->out, name, strlen(name)) : 0;
        free(name);
    }
    while (first != 'k' && is_digit(peek(p)) && number * 10 + peek(p) - '0' <= p->out->groups_n)
        number = number * 10 + take(p) - '0';

    if (!number || number > p->out->groups_n || !p->out->groups[number - 1].closed)
        refuse(p, "a backreference does not name a group that ends before it");
    else if ((p->flags & ANY_CASE) || p->looks_behind)
        refuse(p, "a backreference with (?i) or in a lookbehind is not supported");
    else
        p->out->groups[number - 1].referenced = true;
    strbuf_addf(&p->out->pcre, "\\g{%d}", number);
}

/* ---- anchors ---- */

/* Java's lines end with any of LINE_ENDS, or with CRLF; with (?d) only with LF. */
static const char *line_start(unsigned flags) {
    if (!(flags & MULTILINE)) return "(?:\\A)";
    if (flags & UNIX_LINES) return "(?:(?!\\z)(?<![^\\n]))";
    return "(?:(?!\\z)(?<![^" LINE_ENDS "])(?!(?<=\\r)\\n))";
}

static const char *line_end(unsigned flags) {
    if (flags & UNIX_LINES) return flags & MULTILINE ? "(?:(?=\\n|\\z))" : "(?:(?=\\n?\\z))";
    return flags & MULTILINE ? "(?:(?=" LINE_END "|\\z))" : "(?:(?=(?:\\r\\n|" LINE_END ")?\\z))";
}

/* A word consists of \w, as it has since Java 19. Whether a combining mark belongs to one depends on all that
 * precedes it, which no lookbehind can ask: there the match gives up. */
static void emit_word_boundary(struct parser *p, bool negated) {
    const char *word = java_set_of_escape('w', p->flags & UNICODE_SETS);
    if (peek(p) == '{' && peek_raw(p, 1) == 'g') refuse(p, "\\b{g} is not supported");
    strbuf_addf(&p->out->pcre, "(?>(?:(?<=\\p{Mn})|(?=\\p{Mn}))(?C)|(?<=[%s])(?%c[%s])|(?<![%s])(?%c[%s]))",
                word, negated ? '=' : '!', word, word, negated ? '!' : '=', word);
}

/* false: no anchor is at the cursor. */
static bool parse_anchor(struct parser *p) {
    int32_t c = peek(p);
    if (c == '\\' && is_one_of(peek_raw(p, 1), "AbBzZ"))
        p->at++;
    else if (c != '^' && c != '$')
        return false;

    switch (c = take_raw(p)) {
    case '^': emit(p, line_start(p->flags)); break;
    case '$': emit(p, line_end(p->flags)); break;
    case 'A': emit(p, line_start(0)); break;
    case 'Z': emit(p, line_end(p->flags & UNIX_LINES)); break;
    case 'z': emit(p, "(?:\\z)"); break;
    default: emit_word_boundary(p, c == 'B');
    }
    return true;
}

/* ---- sequences ---- */

static const char *dot(unsigned flags) {
    if (flags & DOT_ALL) return ANY;
    return flags & UNIX_LINES ? "[^\\n]" : "[^" LINE_ENDS "]";
}

static void parse_literal(struct parser *p) {
    struct set set;
    set_init(&set);
    if (!parse_named_set(p, &set)) set_add_character(p, &set, parse_character(p));
    set_finish(p, &set, false, &p->out->pcre);
}

/* Any atom but a group. */
static struct shape parse_atom(struct parser *p) {
    int32_t c = peek(p);
    if (parse_anchor(p)) return (struct shape){.may_be_empty = true};
    if (c == '\\' && is_one_of(peek_raw(p, 1), "123456789k")) {
        p->at++;
        parse_backreference(p);
        return (struct shape){.may_be_empty = true};
    }

    if (is_one_of(c, "?*+{"))
        refuse(p, "a quantifier has nothing to repeat");
    else if (c == '[')
        parse_class(p, &p->out->pcre);
    else if (take_if(p, '.'))
        emit(p, dot(p->flags));
    else
        parse_literal(p);
    return (struct shape){0};
}

struct quantifier {
    int32_t least, most;
    bool lazy, possessive;
};

/* false: none is at the cursor. */
static bool parse_quantifier(struct parser *p, struct quantifier *q) {
    if (!is_one_of(peek(p), "?*+{")) return false;
    int32_t c = take(p);
    *q = (struct quantifier){.least = c == '+', .most = c == '?' ? 1 : UNBOUNDED};

    if (c == '{') {
        if (!is_digit(peek_raw(p, 0))) refuse(p, "{ is not followed by a number; write \\{ for a brace");
        q->least = q->most = parse_digits(p, 10, 1, INT32_MAX);
        if (take_if(p, ',')) q->most = peek(p) == '}' ? UNBOUNDED : parse_digits(p, 10, 1, INT32_MAX);
        if (!take_if(p, '}') || q->most < q->least) refuse(p, "a repetition is not {n}, {n,} or {n,m}");
        if (q->least > REPEAT_MAX || (q->most > REPEAT_MAX && q->most != UNBOUNDED))
            refuse(p, "a count above 65535 is not supported");
    }

    q->lazy = take_if(p, '?');
    q->possessive = !q->lazy && take_if(p, '+');
    return true;
}

/* Writes the quantifier of an item that has the groups after the first `before`. captures: the item is itself
 * the first of them. */
static void repeat_item(struct parser *p, const struct quantifier *q, struct shape *shape, int before,
                        bool captures) {
    /* Java stops repeating at the first empty round, and PCRE2 does so only in * and +. */
    if (shape->may_be_empty && q->most > 1 && (q->least > 1 || q->most != UNBOUNDED))
        refuse(p, "a counted repetition of something that may be empty is not supported");
    /* In (a|ab){2}+, Java keeps the first choice of each round, and PCRE2 tries the others. */
    if (shape->has_choices && ((q->possessive && q->least > 1) || p->looks_behind))
        refuse(p, "repeating a group with choices is not supported with {n}+, or in a lookbehind");

    /* Java repeats a group without choices in a loop that restores only that group when it backs off. */
    if (q->possessive || (q->most > 1 && shape->may_be_empty))
        mark_differing(p, before);
    else if (q->most > 1 && !shape->has_choices)
        mark_differing(p, before + captures);

    strbuf_addf(&p->out->pcre, "{%d,", q->least);
    if (q->most != UNBOUNDED) strbuf_add_int(&p->out->pcre, q->most);
    emit(p, q->lazy ? "}?" : q->possessive ? "}+" : "}");
    shape->may_be_empty |= q->least == 0;
    shape->has_choices |= q->least != q->most;
}

static struct shape parse_sequence(struct parser *p) {
    struct shape all = {.may_be_empty = true};
    for (int32_t c; (c = peek(p)) != END && c != '|' && c != ')';) {
        struct shape item;
        struct quantifier quantifier;
        int before = p->out->groups_n;

        enum group_kind kind = PLAIN;
        if (c == '(')
            kind = parse_group(p, &item);
        else
            item = parse_atom(p);
        if (kind == ONLY_FLAGS) continue;

        if (parse_quantifier(p, &quantifier)) repeat_item(p, &quantifier, &item, before, kind == CAPTURE);
        all.may_be_empty &= item.may_be_empty;
        all.has_choices |= item.has_choices;
    }
    return all;
}

static struct shape parse_alternatives(struct parser *p) {
    struct shape all = parse_sequence(p);
    while (take_if(p, '|')) {
        emit(p, "|");
        all.may_be_empty |= parse_sequence(p).may_be_empty;
        all.has_choices = true;
    }
    return all;
}

const char *java_pattern_translate(const char *pattern, size_t n, struct java_pattern *out) {
    struct parser p = {.out = out};
    *out = (struct java_pattern){0};
    strbuf_init(&out->pcre, PCRE_MAX);

    tokenize(&p, pattern, n);
    parse_alternatives(&p);
    if (peek(&p) != END) refuse(&p, "a ) closes no group");
    if (!strbuf_ok(&out->pcre)) refuse(&p, "it is too long");

    /* Only now, because a quantifier may mark a group after a backreference to it has been read. */
    for (int i = 0; i < out->groups_n; i++)
        if (out->groups[i].referenced && out->groups[i].differs) refuse(&p, JAVA_GROUP_DIFFERS);
    free(p.tokens);
    return p.error;
}

void java_pattern_free(struct java_pattern *p) {
    for (int i = 0; i < p->groups_n; i++) free(p->groups[i].name);
    free(p->groups);
    strbuf_free(&p->pcre);
}
