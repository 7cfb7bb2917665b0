/* One pass over the pattern, without recursion, that writes RE2's pattern as it goes. The grammar and the
 * errors are those of com.google.re2j.Parser 1.8.
 *
 * 1. Every piece that is written stands alone and carries its own flags, so that it can be copied.
 * 2. RE2 refuses nested counts whose product is above COUNT_MAX. Such a count is split: x{5} = x{2}x{2}x{1}.
 * 3. The size is checked before anything is copied. A check alone writes nothing.
 * 4. The first error sticks, and ends the input. */
#include "base/java/re2j.h"

#include <stdlib.h>

#include "base/hashmap.h"
#include "base/java/jstring.h"
#include "base/match.h"
#include "base/mem.h"
#include "base/re2.h"
#include "base/strbuf.h"

enum { COUNT_MAX = 1000, UNBOUNDED = -1, CODE_POINT_MAX = 0x10ffff, ASCII_END = 0x80 };
enum { UNICODE_CLASSES_MAX = 1000 }; /* RE2 needs up to a millisecond for each */
enum { TRANSLATION_MAX = 64 << 20 }; /* bytes */
enum { FOLD_CASE = 1, MULTI_LINE = 2, DOT_ALL = 4, UNGREEDY = 8 };

#define NO_CHARACTER "[^\\s\\S]"

static const char bad_escape[] = "invalid escape sequence";
static const char bad_range[] = "invalid character class range";

/* Each name is between spaces. */
static const char posix_classes[] =
    " alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit ";
/* Those of Unicode 6.0. RE2 knows later scripts, too. */
static const char unicode_classes[] =
    " Any C Cc Cf Co Cs L Ll Lm Lo Lt Lu M Mc Me Mn N Nd Nl No P Pc Pd Pe Pf Pi Po Ps S Sc Sk Sm So Z Zl Zp"
    " Zs Arabic Armenian Avestan Balinese Bamum Batak Bengali Bopomofo Brahmi Braille Buginese Buhid"
    " Canadian_Aboriginal Carian Cham Cherokee Common Coptic Cuneiform Cypriot Cyrillic Deseret Devanagari"
    " Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi Han Hangul Hanunoo"
    " Hebrew Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi Inscriptional_Parthian Javanese Kaithi"
    " Kannada Katakana Kayah_Li Kharoshthi Khmer Lao Latin Lepcha Limbu Linear_B Lisu Lycian Lydian Malayalam"
    " Mandaic Meetei_Mayek Mongolian Myanmar New_Tai_Lue Nko Ogham Ol_Chiki Old_Italic Old_Persian"
    " Old_South_Arabian Old_Turkic Oriya Osmanya Phags_Pa Phoenician Rejang Runic Samaritan Saurashtra"
    " Shavian Sinhala Sundanese Syloti_Nagri Syriac Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu"
    " Thaana Thai Tibetan Tifinagh Ugaritic Unknown Vai Yi ";

/* What a count applies to: a character, a class, an anchor or a group, with its earlier counts. */
struct piece {
    size_t at;        /* where it begins in the output, which it ends */
    int64_t before;   /* the pattern's elements without it */
    int64_t shortest; /* characters of its shortest match */
    int product;      /* the product of its nested counts, as RE2 computes it; 0: there is no piece */
    bool is_repeated;
};

/* A group that is open. The whole pattern is the first. */
struct group {
    struct piece whole; /* sums up the alternatives that have ended */
    int64_t shortest;   /* the shortest match of the current alternative, without `last` */
    struct piece last;
    unsigned outer_flags;
};

struct parser {
    const char *at, *end;
    const char *last_posix_end; /* the pattern's last ":]", or NULL */
    const struct re2j_use *use;
    const char *error;
    unsigned flags;
    struct group *groups, *group; /* the stack, and its top */
    struct hashmap names;         /* the names of the groups */
    int64_t elements;
    int unicode_classes;
    bool writes;
    struct strbuf out;
    bool class_has_unicode; /* the class that is being written names more than ASCII */
};

/* ---- input and output ---- */

static void fail(struct parser *p, const char *error) {
    if (!p->error) p->error = error;
    p->at = p->end;
}

static bool looking_at(const struct parser *p, const char *text) {
    return (size_t)(p->end - p->at) >= strlen(text) && !memcmp(p->at, text, strlen(text));
}

static bool skip(struct parser *p, const char *text) {
    if (!looking_at(p, text)) return false;
    p->at += strlen(text);
    return true;
}

/* -1 at the end. */
static int32_t take_character(struct parser *p) {
    if (p->at == p->end) return -1;

    size_t used;
    int32_t c = jstring_decode(p->at, (size_t)(p->end - p->at), &used);
    p->at += used;
    return c < 0 ? 0xfffd : c;
}

/* Takes the text before `mark`, and the mark. Null: there is no mark. */
static struct kstr take_until(struct parser *p, const char *mark) {
    const char *from = p->at, *found = memmem(from, (size_t)(p->end - from), mark, strlen(mark));
    if (!found) return KSTR_NULL;

    p->at = found + strlen(mark);
    return (struct kstr){from, (int32_t)(found - from)};
}

/* Takes a digit of that base; -1: none follows. */
static int take_digit(struct parser *p, int base) {
    int c = p->at < p->end ? *p->at : 0, letter = c | 0x20, value = base;
    if (c >= '0' && c <= '9') value = c - '0';
    if (letter >= 'a' && letter <= 'f') value = letter - 'a' + 10;
    if (value >= base) return -1;

    p->at++;
    return value;
}

static bool is_alphanumeric(int32_t c) {
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

#define EMIT(p, ...) ((p)->writes ? strbuf_addf(&(p)->out, __VA_ARGS__) : (void)0)

static void set_elements(struct parser *p, int64_t elements) {
    p->elements = elements;
    if (elements > p->use->most_elements) fail(p, p->use->too_large);
}

/* ---- pieces ---- */

/* No count can follow the group's last piece any more. */
static void end_piece(struct group *g) {
    g->shortest += g->last.shortest;
    if (g->last.product > g->whole.product) g->whole.product = g->last.product;
    g->last = (struct piece){0};
}

static void begin_piece(struct parser *p, int shortest) {
    end_piece(p->group);
    p->group->last =
        (struct piece){.at = p->out.len, .before = p->elements, .shortest = shortest, .product = 1};
}

static void add_fixed_piece(struct parser *p, const char *text, int shortest) {
    begin_piece(p, shortest);
    set_elements(p, p->elements + 1);
    EMIT(p, "%s", text);
}

/* ---- characters and classes ---- */

/* After "\x". -1: malformed. */
static int32_t take_hexadecimal(struct parser *p) {
    if (!skip(p, "{")) {
        int high = take_digit(p, 16), low = take_digit(p, 16);
        return high < 0 || low < 0 ? -1 : high * 16 + low;
    }

    int32_t c = take_digit(p, 16);
    for (int digit; c >= 0 && c <= CODE_POINT_MAX && (digit = take_digit(p, 16)) >= 0;) c = c * 16 + digit;
    return c <= CODE_POINT_MAX && skip(p, "}") ? c : -1;
}

/* After the backslash and the first digit. -1: it would be a backreference. */
static int32_t take_octal(struct parser *p, int32_t c) {
    int digits = 1;
    for (int digit; digits < 3 && (digit = take_digit(p, 8)) >= 0; digits++) c = c * 8 + digit;
    return digits == 1 && c ? -1 : c;
}

/* A character, which may be escaped. The input has not ended. */
static int32_t take_literal(struct parser *p) {
    static const char letters[] = "afnrtv", controls[] = "\a\f\n\r\t\v";
    if (!skip(p, "\\")) return take_character(p);

    int32_t c = take_character(p);
    if (c < 0) fail(p, "trailing backslash at end of expression");
    if (!is_alphanumeric(c)) return c;

    const char *letter = strchr(letters, c);
    if (letter) return controls[letter - letters];

    int32_t code = -1;
    if (c == 'x') code = take_hexadecimal(p);
    if (c >= '0' && c <= '7') code = take_octal(p, c - '0');
    if (code < 0) fail(p, bad_escape);
    return code;
}

static void begin_class(struct parser *p, bool is_negated) {
    begin_piece(p, 1);
    p->class_has_unicode = false;
    EMIT(p, "(?%s:[%s", p->flags & FOLD_CASE ? "i" : "", is_negated ? "^" : "");
}

static void add_range(struct parser *p, int32_t low, int32_t high) {
    set_elements(p, p->elements + 1);
    p->class_has_unicode |= high >= ASCII_END;
    EMIT(p, "\\x{%x}-\\x{%x}", (unsigned)low, (unsigned)high);
}

/* Replaces the class that was just written by its ASCII characters. \pL alone has over 1,000 instructions. */
static void narrow_to_ascii(struct parser *p) {
    const char *error;
    size_t at = p->group->last.at;
    struct re2_pattern *class = re2_compile(p->out.s + at, p->out.len - at, &error);
    if (!class) {
        fail(p, error);
        return;
    }

    bool has[ASCII_END + 1] = {0};
    for (int c = 0; c < ASCII_END; c++) has[c] = re2_matches(class, &(char){(char)c}, 1);
    re2_free(class);

    p->out.len = at;
    EMIT(p, "[\\x80"); /* in no text; a class cannot be empty */
    for (int low = 0, end; low < ASCII_END; low = end + 1) {
        for (end = low; has[end];) end++;
        if (end > low) EMIT(p, "\\x%02x-\\x%02x", low, end - 1);
    }
    EMIT(p, "]");
}

static void end_class(struct parser *p) {
    EMIT(p, "])");
    if (p->writes && p->use->is_ascii && p->class_has_unicode && !p->error && strbuf_ok(&p->out))
        narrow_to_ascii(p);
}

static void add_character(struct parser *p, int32_t c) {
    begin_class(p, false);
    add_range(p, c, c);
    end_class(p);
}

/* After "\p" or "\P": a letter, or a name in braces. */
static void parse_unicode_class(struct parser *p, bool is_negated) {
    struct kstr name = KSTR_NULL;
    if (skip(p, "{")) {
        is_negated ^= skip(p, "^");
        name = take_until(p, "}");
    } else if (p->at < p->end) {
        name = (struct kstr){p->at++, 1};
    }

    if (!words_have(unicode_classes, name)) fail(p, bad_range);
    if (++p->unicode_classes > UNICODE_CLASSES_MAX) fail(p, "it has more than 1000 Unicode classes");
    if (p->error) return;

    if (kstr_is(name, "Unknown")) name = KSTR("Co"); /* RE2 has no class for unassigned characters */
    p->class_has_unicode = true;
    EMIT(p, "\\%c{%.*s}", is_negated ? 'P' : 'p', name.len, name.s);
}

static bool is_at_class_escape(const struct parser *p) {
    return p->end - p->at >= 2 && p->at[0] == '\\' && p->at[1] && strchr("dDsSwWpP", p->at[1]);
}

static void parse_class_escape(struct parser *p) {
    char letter = p->at[1];
    p->at += 2;
    set_elements(p, p->elements + 1);

    if (letter == 'p' || letter == 'P')
        parse_unicode_class(p, letter == 'P');
    else
        EMIT(p, "\\%c", letter);
}

/* At "[:", and ":]" follows somewhere. */
static void parse_posix_class(struct parser *p) {
    skip(p, "[:");
    bool is_negated = skip(p, "^");
    struct kstr name = take_until(p, ":]");
    if (!words_have(posix_classes, name)) {
        fail(p, bad_range);
        return;
    }

    set_elements(p, p->elements + 1);
    EMIT(p, "[:%s%.*s:]", is_negated ? "^" : "", name.len, name.s);
}

static int32_t take_class_character(struct parser *p) {
    if (p->at < p->end) return take_literal(p);

    fail(p, "missing closing ]");
    return -1;
}

static void parse_range(struct parser *p) {
    int32_t low = take_class_character(p), high = low;
    if (!looking_at(p, "-]") && skip(p, "-")) high = take_class_character(p);

    if (high < low) fail(p, bad_range);
    add_range(p, low, high);
}

/* After "[". A "]" in the first place stands for itself. */
static void parse_class(struct parser *p) {
    begin_class(p, skip(p, "^"));
    do {
        if (looking_at(p, "[:") && p->last_posix_end && p->last_posix_end > p->at)
            parse_posix_class(p);
        else if (is_at_class_escape(p))
            parse_class_escape(p);
        else
            parse_range(p);
    } while (!p->error && !skip(p, "]"));
    end_class(p);
}

/* After "\Q": plain characters up to "\E", or to the end. */
static void parse_quoted(struct parser *p) {
    while (p->at < p->end && !skip(p, "\\E")) add_character(p, take_character(p));
}

/* ---- groups ---- */

static void open_group(struct parser *p) {
    end_piece(p->group);
    *++p->group = (struct group){
        .whole = {.at = p->out.len, .before = p->elements, .shortest = INT64_MAX, .product = 1},
        .outer_flags = p->flags,
    };
    set_elements(p, p->elements + 1);
    EMIT(p, "(?:");
}

static void end_alternative(struct group *g) {
    end_piece(g);
    if (g->shortest < g->whole.shortest) g->whole.shortest = g->shortest;
    g->shortest = 0;
}

/* RE2 merges alternatives of one character each, and then loses the "A" of "a|[Aa]". An empty group at the
 * end of an alternative keeps it from that. */
static void begin_alternative(struct parser *p) {
    end_alternative(p->group);
    set_elements(p, p->elements + 1);
    EMIT(p, "(?:)|");
}

static void close_group(struct parser *p) {
    if (p->group == p->groups) {
        fail(p, "regexp/syntax: internal error"); /* so RE2/J calls a ")" without a "(" */
        return;
    }

    struct group *closed = p->group--;
    end_alternative(closed);
    p->group->last = closed->whole;
    p->flags = closed->outer_flags;
    EMIT(p, ")");
}

/* After "(?P<" or "(?<". Nothing is captured, but the name must be valid. */
static void parse_named_group(struct parser *p) {
    struct kstr name = take_until(p, ">");
    bool is_valid = name.len > 0;
    for (int32_t i = 0; i < name.len; i++) is_valid &= name.s[i] == '_' || is_alphanumeric(name.s[i]);

    if (!is_valid)
        fail(p, "invalid named capture");
    else if (hashmap_put(&p->names, name.s, (size_t)name.len, p))
        fail(p, "duplicate capture group name");
    else
        open_group(p);
}

/* Takes letters such as "is". */
static unsigned take_flags(struct parser *p) {
    unsigned flags = 0;
    for (;;) {
        if (skip(p, "i"))
            flags |= FOLD_CASE;
        else if (skip(p, "m"))
            flags |= MULTI_LINE;
        else if (skip(p, "s"))
            flags |= DOT_ALL;
        else if (skip(p, "U"))
            flags |= UNGREEDY; /* makes no difference to whether a text matches */
        else
            return flags;
    }
}

/* After "(?": "i-s)" sets flags for the rest of this group, and "i-s:" opens a group that has them. */
static void parse_flags(struct parser *p) {
    unsigned set = take_flags(p);
    bool has_minus = skip(p, "-");
    unsigned cleared = take_flags(p);

    bool opens = skip(p, ":");
    if ((has_minus && !cleared) || (!opens && !skip(p, ")"))) {
        fail(p, "invalid or unsupported Perl syntax");
        return;
    }
    if (opens) open_group(p);
    p->flags = (p->flags | set) & ~cleared;
}

/* ---- counts ---- */

struct count {
    int min, max; /* max may be UNBOUNDED */
};

/* -1: there is none, or it has a leading zero. Large numbers become COUNT_MAX + 1. */
static int take_number(struct parser *p) {
    int number = take_digit(p, 10);
    for (int digit; number >= 0 && (digit = take_digit(p, 10)) >= 0;) {
        if (!number) return -1;
        number = number * 10 + digit;
        if (number > COUNT_MAX) number = COUNT_MAX + 1;
    }
    return number;
}

/* After "{". False: it is no count, and nothing is taken. */
static bool take_count(struct parser *p, struct count *count) {
    const char *from = p->at;
    count->min = count->max = take_number(p);
    bool is_count = count->min >= 0;

    if (is_count && skip(p, ",")) {
        bool is_open = looking_at(p, "}");
        count->max = is_open ? UNBOUNDED : take_number(p);
        is_count = is_open || count->max >= 0;
    }
    if (is_count && skip(p, "}")) return true;

    p->at = from;
    return false;
}

/* Writes the last piece with its count, in runs of at most `run` repetitions. */
static void write_repeated(struct parser *p, const struct piece *piece, struct count count, int run) {
    if (!p->writes || p->error || !strbuf_ok(&p->out)) return;

    /* Most pieces stay where they are. To copy each would take time quadratic to the depth of the groups. */
    int left = count.max == UNBOUNDED ? count.min : count.max;
    char *text = NULL;
    if (left > run || piece->is_repeated) {
        text = xstrndup(p->out.s + piece->at, p->out.len - piece->at);
        p->out.len = piece->at;
    }

    do {
        int max = left < run ? left : run, min = count.min < max ? count.min : max;
        left -= max;
        count.min -= min;

        if (text) EMIT(p, piece->is_repeated ? "(?:%s)" : "%s", text);
        EMIT(p, "{%d,", min);
        if (left || count.max != UNBOUNDED) EMIT(p, "%d", max);
        EMIT(p, "}");
    } while (left);
    free(text);
}

static void repeat_piece(struct parser *p, struct piece *piece, struct count count) {
    int64_t longest = p->use->longest;
    if (count.min * piece->shortest > longest) { /* no text is long enough */
        p->out.len = piece->at;
        EMIT(p, NO_CHARACTER);
        p->elements = piece->before + 1;
        *piece =
            (struct piece){.at = piece->at, .before = piece->before, .shortest = longest + 1, .product = 1};
        return;
    }
    if (count.max * (piece->shortest ? piece->shortest : 1) >= longest) count.max = UNBOUNDED;

    int copies = count.max == UNBOUNDED ? count.min : count.max;
    if (!copies) copies = 1;
    int run = COUNT_MAX / piece->product;
    set_elements(p, piece->before + (p->elements - piece->before) * copies + 1);
    write_repeated(p, piece, count, run);

    piece->shortest *= count.min;
    piece->product *= copies < run ? copies : run;
    piece->is_repeated = true;
}

/* After the operator. follows_repeat: so was the token before it. */
static void parse_repeat(struct parser *p, struct count count, bool follows_repeat) {
    skip(p, "?");

    bool is_reversed = count.max != UNBOUNDED && count.min > count.max;
    if (count.min > COUNT_MAX || count.max > COUNT_MAX || is_reversed)
        fail(p, "invalid repeat count");
    else if (follows_repeat)
        fail(p, "invalid nested repetition operator");
    else if (!p->group->last.product)
        fail(p, "missing argument to repetition operator");
    else
        repeat_piece(p, &p->group->last, count);
}

/* ---- the pattern ---- */

/* At a backslash. */
static void parse_escape(struct parser *p) {
    static const char *const anchors[] = {"\\A", "\\z", "\\b", "\\B"};
    for (size_t i = 0; i < sizeof anchors / sizeof *anchors; i++) {
        if (!skip(p, anchors[i])) continue;
        add_fixed_piece(p, anchors[i], 0);
        return;
    }

    if (skip(p, "\\Q")) {
        parse_quoted(p);
    } else if (is_at_class_escape(p)) {
        begin_class(p, false);
        parse_class_escape(p);
        end_class(p);
    } else {
        add_character(p, take_literal(p));
    }
}

/* After "(". */
static void parse_group(struct parser *p) {
    if (skip(p, "?P<") || skip(p, "?<"))
        parse_named_group(p);
    else if (skip(p, "?"))
        parse_flags(p);
    else
        open_group(p);
}

/* After "{", which stands for itself unless it begins a count. */
static void parse_brace(struct parser *p, bool follows_repeat) {
    struct count count;
    if (take_count(p, &count))
        parse_repeat(p, count, follows_repeat);
    else
        add_character(p, '{');
}

/* Returns whether it was a repetition operator. RE2/J takes every "{" for one, and so refuses "{*". */
static bool parse_token(struct parser *p, bool follows_repeat) {
    if (looking_at(p, "\\")) {
        parse_escape(p);
        return false;
    }

    int32_t c = take_character(p);
    switch (c) {
    case '(': parse_group(p); break;
    case ')': close_group(p); break;
    case '|': begin_alternative(p); break;
    case '[': parse_class(p); break;
    case '^': add_fixed_piece(p, p->flags & MULTI_LINE ? "(?m:^)" : "\\A", 0); break;
    case '$': add_fixed_piece(p, p->flags & MULTI_LINE ? "(?m:$)" : "\\z", 0); break;
    case '.': add_fixed_piece(p, p->flags & DOT_ALL ? "(?s:.)" : ".", 1); break;
    case '*': parse_repeat(p, (struct count){0, UNBOUNDED}, follows_repeat); break;
    case '+': parse_repeat(p, (struct count){1, UNBOUNDED}, follows_repeat); break;
    case '?': parse_repeat(p, (struct count){0, 1}, follows_repeat); break;
    case '{': parse_brace(p, follows_repeat); break;
    default: add_character(p, c);
    }
    return c == '*' || c == '+' || c == '?' || c == '{';
}

/* Sets p->error, or p->out, which the caller frees. */
static void parse(struct parser *p, struct kstr pattern) {
    p->at = pattern.len > 0 ? pattern.s : "";
    p->end = p->at + (pattern.len > 0 ? pattern.len : 0);
    strbuf_init(&p->out, TRANSLATION_MAX);
    hashmap_init(&p->names, 0);

    size_t groups = 1;
    for (const char *c = p->at; c < p->end; c++) {
        groups += *c == '(';
        if (*c == ']' && c > p->at && c[-1] == ':') p->last_posix_end = c - 1;
    }
    p->group = p->groups = xcalloc(groups, sizeof *p->groups);

    for (bool follows_repeat = false; p->at < p->end;) follows_repeat = parse_token(p, follows_repeat);
    if (p->group != p->groups) fail(p, "missing closing )");
    if (!strbuf_ok(&p->out)) fail(p, p->use->too_large);

    free(p->groups);
    hashmap_free(&p->names);
}

const char *re2j_check(struct kstr pattern, const struct re2j_use *use) {
    struct parser p = {.use = use};
    parse(&p, pattern);
    strbuf_free(&p.out);
    return p.error;
}

struct re2_pattern *re2j_compile(struct kstr pattern, const struct re2j_use *use, const char **error) {
    *error = re2j_check(pattern, use);
    if (*error) return NULL;

    struct parser p = {.use = use, .writes = true};
    parse(&p, pattern);

    struct re2_pattern *compiled = NULL;
    *error = p.error;
    if (!p.error) compiled = re2_compile_generated(strbuf_str(&p.out), p.out.len, use->is_ascii, error);
    strbuf_free(&p.out);
    return compiled;
}
