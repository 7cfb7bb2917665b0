/* A pattern is first rewritten where ECMA-262 and PCRE2 differ. It is compiled with a callout before each
 * item, which charges the search's budget for the item and for the distance that the search has moved. */
#include "data/formats/json/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/hex.h"

enum { BYTES_PER_STEP = 16, MOST_KIB = 32 << 10, UNMETERED_TRIES = 1000 };

/* ECMA-262's blanks include Unicode's. */
#define BLANKS "\\s\\p{Z}\\x{feff}"

/* The names of ECMA-262 and Java for which PCRE2 has only short ones. */
static const char categories[][2][24] = {
    {"Letter", "L"},
    {"Lowercase_Letter", "Ll"},
    {"Uppercase_Letter", "Lu"},
    {"Mark", "M"},
    {"Number", "N"},
    {"Decimal_Number", "Nd"},
    {"digit", "Nd"},
    {"Digit", "Nd"},
    {"Symbol", "S"},
    {"Punctuation", "P"},
    {"Punct", "P"},
    {"Separator", "Z"},
    {"Alnum", "Xan"},
    {"Control", "Cc"},
    {"Cntrl", "Cc"},
    {"Currency_Symbol", "Sc"},
};

/* Each of the following three rewrites the escape at s, and returns how many bytes it had. */

static size_t rewrite_category(const char *s, struct strbuf *out) {
    const char *name = s + 3 + (strncmp(s + 3, "Is", 2) ? 0 : 2);
    size_t n = strcspn(name, "}\\"), taken = (size_t)(name - s) + n;
    for (size_t i = 0; i < sizeof categories / sizeof *categories; i++) {
        if (strlen(categories[i][0]) != n || memcmp(categories[i][0], name, n) != 0) continue;
        name = categories[i][1];
        n = strlen(name);
        break;
    }
    strbuf_addf(out, "%.3s%.*s", s, (int)n, name);
    return taken;
}

static long unit_of(const char *s) { return s[0] == '\\' && s[1] == 'u' ? hex_read(s + 2, 4) : -1; }

static size_t rewrite_unicode(const char *s, struct strbuf *out) {
    long unit = unit_of(s), low = unit >= 0xd800 && unit < 0xdc00 ? unit_of(s + 6) : -1;
    if (unit < 0) {
        strbuf_adds(out, s[2] == '{' ? "\\x" : "u");
        return 2;
    }
    bool pair = low >= 0xdc00 && low < 0xe000;
    strbuf_addf(out, "\\x{%lx}", pair ? 0x10000 + (unit - 0xd800) * 1024 + (low - 0xdc00) : unit);
    return pair ? 12 : 6;
}

static size_t rewrite_escape(const char *s, bool in_class, struct strbuf *out) {
    if (s[1] == 'u') return rewrite_unicode(s, out);
    if ((s[1] == 'p' || s[1] == 'P') && s[2] == '{') return rewrite_category(s, out);
    if (s[1] == 's')
        strbuf_adds(out, in_class ? BLANKS : "[" BLANKS "]");
    else if (s[1] == 'S' && !in_class)
        strbuf_adds(out, "[^" BLANKS "]");
    else
        strbuf_add(out, s, 2);
    return 2;
}

static bool is_set(const char *s) { return s[0] == '\\' && s[1] && strchr("dDwWsSpP", s[1]); }

/* s has a NUL after its n bytes. */
static void rewrite(const char *s, size_t n, struct pattern *p, struct strbuf *out) {
    bool in_class = false, after_set = false;
    for (size_t i = 0; i < n;) {
        if (s[i] == '\\' && i + 1 < n) {
            p->refers_back |= s[i + 1] && strchr("123456789kg", s[i + 1]);
            after_set = is_set(s + i);
            i += rewrite_escape(s + i, in_class, out);
            continue;
        }
        /* [\w-.] has no range, and [[:a:]] no POSIX class. */
        if (in_class && (s[i] == '[' || (s[i] == '-' && (after_set || is_set(s + i + 1)))))
            strbuf_add(out, "\\", 1);
        if (s[i] == '{' && isdigit((uint8_t)s[i + 1])) { /* a{9000} can fail late, without a callout */
            uint32_t weight = 1 + (uint32_t)(strtoul(s + i + 1, NULL, 10) & 0xffff) / (4 * BYTES_PER_STEP);
            if (weight > p->weight) p->weight = weight;
        }
        p->refers_back |= !strncmp(s + i, "(?P=", 4);
        in_class = in_class ? s[i] != ']' : s[i] == '[';
        after_set = after_set && s[i] == '}';
        strbuf_add(out, s + i++, 1);
    }
}

int pattern_compile(const struct jvalue *text, struct pattern *out, char why[REGEX_WHY]) {
    const uint32_t options = PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C | PCRE2_DOLLAR_ENDONLY |
                             PCRE2_ALLOW_EMPTY_CLASS | PCRE2_MATCH_UNSET_BACKREF;
    *out = (struct pattern){.text = text, .weight = 1, .metered = true};
    struct strbuf source, ours;
    strbuf_init(&source, 4 * REGEX_LONGEST);
    strbuf_init(&ours, 64 * REGEX_LONGEST);
    strbuf_add(&source, text->text, text->len);
    rewrite(strbuf_str(&source), source.len, out, &ours);
    int error = PCRE2_ERROR_PATTERN_TOO_LARGE;
    pcre2_compile_context *context = pcre2_compile_context_create(NULL);
    if (context && strbuf_ok(&source) && strbuf_ok(&ours)) {
        PCRE2_SIZE at;
        PCRE2_SPTR s = (PCRE2_SPTR)strbuf_str(&ours);
        pcre2_set_compile_extra_options(context, PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
        out->code = pcre2_compile(s, ours.len, options | PCRE2_AUTO_CALLOUT, &error, &at, context);
        out->metered = out->code;
        if (!out->code && error == PCRE2_ERROR_PATTERN_TOO_LARGE)
            out->code = pcre2_compile(s, ours.len, options, &error, &at, context);
    }
    pcre2_compile_context_free(context);
    strbuf_free(&source);
    strbuf_free(&ours);
    if (!out->code) pcre2_get_error_message(error, (PCRE2_UCHAR *)why, REGEX_WHY);
    return out->code ? 0 : OE_MALFORMED;
}

size_t pattern_size(const struct pattern *p) {
    size_t size = 0;
    pcre2_pattern_info(p->code, PCRE2_INFO_SIZE, &size);
    return size;
}

void pattern_free(struct pattern *p) { pcre2_code_free(p->code); }

static int charge(pcre2_callout_block *at, void *budget) {
    struct budget *s = budget;
    size_t now = at->current_position, moved = now > s->position ? now - s->position : s->position - now;
    s->position = now;
    s->steps -= (int64_t)(s->weight + moved / BYTES_PER_STEP + at->capture_top / BYTES_PER_STEP);
    return s->steps < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

bool pattern_is_in(const struct pattern *p, const struct jvalue *string, struct budget *s) {
    if (!s->limits) s->limits = pcre2_match_context_create(NULL);
    if (!s->found) s->found = pcre2_match_data_create(1, NULL);
    s->position = 0;
    s->weight = p->weight + (p->refers_back ? string->len / (4 * BYTES_PER_STEP) : 0);
    s->steps -= 4 + string->len / BYTES_PER_STEP;
    /* Every position may take all its tries, and each try may pass over the whole text. */
    if (!p->metered) s->steps -= (int64_t)string->len * (1 + string->len / 4) * UNMETERED_TRIES / 64;
    int got = PCRE2_ERROR_NOMEMORY;
    if (s->limits && s->found && s->steps >= 0) {
        pcre2_set_callout(s->limits, charge, s);
        pcre2_set_heap_limit(s->limits, MOST_KIB);
        pcre2_set_match_limit(s->limits, p->metered ? UINT32_MAX : 16 * UNMETERED_TRIES);
        got = pcre2_match(p->code, (PCRE2_SPTR)string->text, string->len, 0, 0, s->found, s->limits);
    }
    /* Half a surrogate pair is no text, and matches nothing. */
    if (got < PCRE2_ERROR_NOMATCH && got != PCRE2_ERROR_UTF8_ERR14) s->steps = -1;
    return got >= 0;
}

void budget_free(struct budget *s) {
    if (s->found) pcre2_match_data_free(s->found);
    if (s->limits) pcre2_match_context_free(s->limits);
}
