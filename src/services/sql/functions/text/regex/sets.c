/* Reads the atoms that match one character: a letter, ".", an escape, or brackets. Each becomes a set. Where
 * case is ignored, a set gets both cases of its members now, so that the text is matched as it is.
 *
 * The functions that return a bool return false when they have filled in the error. */
#include <ctype.h>

#include "base/utf8.h"
#include "services/sql/functions/text/regex/internal.h"

enum {
    CODE_MAX = 0x7ffffffe,
    LAST_CASED = 0x1ffff, /* no later character has another case */
    FOLDED_MAX = 1 << 20,
};

/* One character, or a class. */
struct member {
    uint32_t c;
    bool is_class, is_complement;
    enum sql_char_class which;
};

static bool fail(struct rx_parser *parser, const char *why) {
    rx_fail(parser, why);
    return false;
}

static bool refuse(struct rx_parser *parser, const char *what) {
    sql_fail(parser->error, "0A000", "%s in regular expressions are not supported", what);
    return false;
}

static uint32_t take_char(struct rx_parser *parser) {
    const char *begin = parser->at;
    parser->at += sql_char_size(*begin);
    return utf8_get((const uint8_t *)begin, (size_t)(parser->at - begin));
}

/* ---- filling a set ---- */

static bool is_member(const struct rx_set *set, uint32_t c) {
    for (const struct rx_range *range = set->ranges; range; range = range->next)
        if (c >= range->first && c <= range->last) return true;

    for (unsigned which = 0; (set->classes | set->complements) >> which; which++) {
        if (set->classes >> which & 1 && sql_char_is(c, which)) return true;
        if (set->complements >> which & 1 && !sql_char_is(c, which)) return true;
    }
    return false;
}

bool rx_set_has_other(const struct rx_set *set, uint32_t c) { return is_member(set, c) != set->is_negated; }

static void add_ascii(struct rx_set *set, uint32_t c) { set->ascii[c / 64] |= UINT64_C(1) << c % 64; }

static bool add_exactly(struct rx_parser *parser, struct rx_set *set, uint32_t first, uint32_t last) {
    for (uint32_t c = first; c <= last && c < RX_ASCII_END; c++) add_ascii(set, c);
    if (last < RX_ASCII_END) return true;

    struct rx_range range = {first, last, set->ranges};
    set->ranges = arena_memdup(parser->arena, &range, sizeof range);
    return set->ranges || fail(parser, "regular expression is too complex");
}

static bool add_range(struct rx_parser *parser, struct rx_set *set, uint32_t first, uint32_t last) {
    if (!add_exactly(parser, set, first, last)) return false;
    if (!(parser->options & SQL_REGEX_IGNORES_CASE)) return true;

    for (uint32_t c = first; c <= last && c <= LAST_CASED; c++) {
        if (++parser->folded > FOLDED_MAX) return fail(parser, "regular expression is too complex");

        uint32_t lower = sql_char_lower(c), upper = sql_char_upper(c);
        if ((lower < first || lower > last) && !add_exactly(parser, set, lower, lower)) return false;
        if ((upper < first || upper > last) && !add_exactly(parser, set, upper, upper)) return false;
    }
    return true;
}

static void add_class(const struct rx_parser *parser, struct rx_set *set, struct member member) {
    bool has_case = member.which == SQL_CLASS_LOWER || member.which == SQL_CLASS_UPPER;
    if (has_case && parser->options & SQL_REGEX_IGNORES_CASE) member.which = SQL_CLASS_ALPHA;

    *(member.is_complement ? &set->complements : &set->classes) |= 1u << member.which;
    for (uint32_t c = 0; c < RX_ASCII_END; c++)
        if (sql_char_is(c, member.which) != member.is_complement) add_ascii(set, c);
}

static bool add_member(struct rx_parser *parser, struct rx_set *set, struct member member) {
    if (member.is_class) {
        add_class(parser, set, member);
        return true;
    }
    if (!(parser->options & SQL_REGEX_IGNORES_CASE)) return add_exactly(parser, set, member.c, member.c);

    uint32_t lower = sql_char_lower(member.c), upper = sql_char_upper(member.c);
    return add_exactly(parser, set, lower, lower) && add_exactly(parser, set, upper, upper);
}

static void negate(const struct rx_parser *parser, struct rx_set *set) {
    if (parser->options & SQL_REGEX_STOPS_AT_NEWLINE) add_ascii(set, '\n');
    set->ascii[0] = ~set->ascii[0];
    set->ascii[1] = ~set->ascii[1];
    set->is_negated = true;
}

static struct rx_node *new_set_node(struct rx_parser *parser, const struct rx_set *set) {
    struct rx_node *node = rx_new_node(parser, RX_SET);
    if (!node) return NULL;

    node->set = arena_memdup(parser->arena, set, sizeof *set);
    return node->set ? node : rx_fail(parser, "regular expression is too complex");
}

static struct rx_node *new_member_node(struct rx_parser *parser, struct member member) {
    struct rx_set set = {0};
    return add_member(parser, &set, member) ? new_set_node(parser, &set) : NULL;
}

struct rx_node *rx_parse_char(struct rx_parser *parser) {
    return new_member_node(parser, (struct member){take_char(parser)});
}

struct rx_node *rx_parse_dot(struct rx_parser *parser) {
    struct rx_set set = {0};
    negate(parser, &set);
    return new_set_node(parser, &set);
}

/* ---- escapes ---- */

/* Returns how many digits it has taken. *value stops growing beyond CODE_MAX. */
static int take_digits(struct rx_parser *parser, unsigned base, int most, uint32_t *value) {
    int n = 0;
    for (*value = 0; n < most && parser->at < parser->end && isxdigit((uint8_t)*parser->at);
         n++, parser->at++) {
        int c = tolower((uint8_t)*parser->at);
        unsigned digit = (unsigned)(isdigit(c) ? c - '0' : c - 'a' + 10);
        if (digit >= base) break;

        uint64_t more = (uint64_t)*value * base + digit;
        *value = more > CODE_MAX ? UINT32_MAX : (uint32_t)more;
    }
    return n;
}

static bool take_hex(struct rx_parser *parser, int least, int most, uint32_t *c) {
    return (take_digits(parser, 16, most, c) >= least && *c <= CODE_MAX) ||
           fail(parser, "invalid escape \\ sequence");
}

/* One digit, or the number of a group, is a back reference. Other digits are octal, up to 255. */
static bool take_number_escape(struct rx_parser *parser, uint32_t *c) {
    const char *begin = parser->at;
    int digits = take_digits(parser, 10, UINT8_MAX, c);
    if (*begin != '0' && *c <= (uint32_t)parser->groups) return refuse(parser, "back references");
    if (*begin != '0' && digits == 1) return fail(parser, "invalid backreference number");

    parser->at = begin;
    if (!take_digits(parser, 8, 3, c)) return fail(parser, "invalid escape \\ sequence");
    if (*c > UINT8_MAX) {
        parser->at--;
        *c /= 8;
    }
    return true;
}

/* After the backslash. */
static bool take_escape(struct rx_parser *parser, struct member *member) {
    static const char letters[] = "abBefnrtv", meant[] = "\a\b\\\033\f\n\r\t\v";

    *member = (struct member){0};
    if (parser->at == parser->end) return fail(parser, "invalid escape \\ sequence");
    if (isdigit((uint8_t)*parser->at)) return take_number_escape(parser, &member->c);

    uint32_t c = member->c = take_char(parser);
    if (c >= RX_ASCII_END || !isalpha((int)c)) return true;

    const char *letter = strchr(letters, (int)c);
    if (letter) {
        member->c = (uint8_t)meant[letter - letters];
        return true;
    }

    switch (c) {
    case 'u': return take_hex(parser, 4, 4, &member->c);
    case 'U': return take_hex(parser, 8, 8, &member->c);
    case 'x': return take_hex(parser, 1, UINT8_MAX, &member->c);
    case 'c':
        if (parser->at == parser->end) return fail(parser, "invalid escape \\ sequence");
        member->c = take_char(parser) % 32;
        return true;
    case 'd':
    case 'D': member->which = SQL_CLASS_DIGIT; break;
    case 's':
    case 'S': member->which = SQL_CLASS_SPACE; break;
    case 'w':
    case 'W': member->which = SQL_CLASS_WORD; break;
    default: return fail(parser, "invalid escape \\ sequence");
    }
    member->is_class = true;
    member->is_complement = isupper((int)c);
    return true;
}

struct rx_node *rx_parse_escape(struct rx_parser *parser) {
    struct member member;
    return take_escape(parser, &member) ? new_member_node(parser, member) : NULL;
}

/* ---- brackets ---- */

/* What stands before `closing`, such as ":]". */
static bool take_name(struct rx_parser *parser, const char *closing, struct kstr *name) {
    *name = (struct kstr){parser->at, (int32_t)(parser->end - parser->at)};
    name->len = sql_find_part(*name, 0, kstr_of(closing));
    if (name->len < 0) return fail(parser, "brackets [] not balanced");

    parser->at += name->len + 2;
    return true;
}

static bool take_class(struct rx_parser *parser, struct member *member) {
    static const char *const names[SQL_CLASSES] = {"alnum", "alpha", "ascii", "blank", "cntrl",
                                                   "digit", "graph", "lower", "print", "punct",
                                                   "space", "upper", "word",  "xdigit"};
    struct kstr name;
    if (!take_name(parser, ":]", &name)) return false;

    member->is_class = true;
    for (member->which = SQL_CLASS_ALNUM; member->which < SQL_CLASSES; member->which++)
        if (kstr_is(name, names[member->which])) return true;
    return fail(parser, "invalid character class");
}

/* [.a.] and [=a=] stand for the character alone. */
static bool take_element(struct rx_parser *parser, const char *closing, struct member *member) {
    struct kstr name;
    if (!take_name(parser, closing, &name)) return false;
    if (!name.len) return fail(parser, "invalid collating element");
    if (name.len != sql_char_size(name.s[0])) return refuse(parser, "names of characters");

    member->c = utf8_get((const uint8_t *)name.s, (size_t)name.len);
    return true;
}

static bool take_member(struct rx_parser *parser, struct member *member) {
    *member = (struct member){0};
    if (parser->at == parser->end) return fail(parser, "brackets [] not balanced");

    if (rx_take(parser, "\\")) return take_escape(parser, member);
    if (rx_take(parser, "[:")) return take_class(parser, member);
    if (rx_take(parser, "[.")) return take_element(parser, ".]", member);
    if (rx_take(parser, "[=")) return take_element(parser, "=]", member);

    member->c = take_char(parser);
    return true;
}

/* A "-" before the closing bracket is a member. */
static bool take_range_sign(struct rx_parser *parser) {
    return parser->end - parser->at >= 2 && parser->at[1] != ']' && rx_take(parser, "-");
}

struct rx_node *rx_parse_brackets(struct rx_parser *parser) {
    struct rx_set set = {0};
    bool is_negated = rx_take(parser, "^");

    /* The first member may be "]" or "-". */
    do {
        struct member first, last;
        if (!take_member(parser, &first)) return NULL;
        if (!take_range_sign(parser)) {
            if (!add_member(parser, &set, first)) return NULL;
            continue;
        }

        if (!take_member(parser, &last)) return NULL;
        if (first.is_class || last.is_class || first.c > last.c || take_range_sign(parser))
            return rx_fail(parser, "invalid character range");
        if (!add_range(parser, &set, first.c, last.c)) return NULL;
    } while (!rx_take(parser, "]"));

    if (is_negated) negate(parser, &set);
    return new_set_node(parser, &set);
}
