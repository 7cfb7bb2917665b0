#include "base/java/regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/java/java_pattern.h"
#include "base/mem.h"
#include "base/strbuf.h"

/* Steps of a match; stack is not used, memory in KiB. */
enum { MOST_STEPS = 1000000, MOST_DEPTH = 10000, MOST_KIB = 4096 };

struct regex {
    pcre2_code *code;
    struct java_pattern java; /* its groups; empty for RE2 */
};

/* ---- RE2's syntax: PCRE2's, without what RE2 lacks ---- */

/* After "(?". */
static const char *const foreign_groups[] = {"R", "&", "P>", "P=", "+", "|", "C", "(", "0",
                                             "1", "2", "3",  "4",  "5", "6", "7", "8", "9"};
static const char *const around_groups[] = {"=", "!", "<=", "<!", ">"};

static bool starts_with_one(const char *s, size_t n, const char *const *words, size_t words_n) {
    for (size_t i = 0; i < words_n; i++) {
        size_t len = strlen(words[i]);
        if (n >= len && !memcmp(s, words[i], len)) return true;
    }
    return false;
}
#define ONE_OF(s, n, words) starts_with_one(s, n, words, sizeof(words) / sizeof *(words))

/* Quantifiers that give nothing back: a++, a*+, a?+, a{2}+. */
static bool is_possessive(const char *s, size_t at, size_t n) {
    return at + 1 < n && strchr("+*?}", s[at]) && s[at + 1] == '+';
}

/* Where the escape at s[at] = '\\' ends: \p{…} and its like, or one character. */
static size_t escape_end(const char *s, size_t at, size_t n) {
    if (at + 2 >= n || s[at + 2] != '{' || !strchr("pPxNko", s[at + 1])) return at + 1;
    const char *close = memchr(s + at, '}', n - at);
    return close ? (size_t)(close - s) : at + 1;
}

static const char *why_not_re2(const char *s, size_t n) {
    bool in_class = false;
    for (size_t i = 0; i < n; i++) {
        if (s[i] == '\\' && i + 1 < n && s[i + 1] == 'Q') { /* literal up to \E */
            const char *end = memmem(s + i, n - i, "\\E", 2);
            if (!end) return NULL;
            i = (size_t)(end - s) + 1;
        } else if (s[i] == '\\') {
            if (i + 1 < n && !in_class && strchr("123456789gkGKRXZ", s[i + 1])) return "an unknown escape";
            i = escape_end(s, i, n);
        } else if (in_class) {
            in_class = s[i] != ']';
        } else if (s[i] == '[') {
            in_class = true;
            if (i + 1 < n && s[i + 1] == '^') i++;
            if (i + 1 < n && s[i + 1] == ']') i++; /* stands for itself */
        } else if (s[i] == '(' && i + 1 < n && s[i + 1] == '*') {
            return "a quantifier without anything before it";
        } else if (s[i] == '(' && i + 2 < n && s[i + 1] == '?') {
            if (ONE_OF(s + i + 2, n - i - 2, foreign_groups) ||
                (s[i + 2] == '-' && i + 3 < n && s[i + 3] >= '0' && s[i + 3] <= '9'))
                return "an unknown group";
            if (ONE_OF(s + i + 2, n - i - 2, around_groups)) return "looking around";
        } else if (is_possessive(s, i, n)) {
            return "a possessive quantifier";
        }
    }
    return NULL;
}

/* ---- compiling and matching ---- */

int regex_compile(enum regex_syntax syntax, const char *pattern, size_t n, struct regex **out,
                  char why[REGEX_WHY]) {
    char unused[REGEX_WHY];
    if (!why) why = unused;
    *out = NULL;
    snprintf(why, REGEX_WHY, "%s", n > REGEX_LONGEST ? "it is too long" : "");
    if (n > REGEX_LONGEST) return OE_LIMIT;

    struct regex *r = xcalloc(1, sizeof *r);
    const char *refusal;
    if (syntax == REGEX_JAVA) {
        refusal = java_pattern_translate(pattern, n, &r->java);
        pattern = strbuf_str(&r->java.pcre);
        n = r->java.pcre.len;
    } else {
        refusal = why_not_re2(pattern, n);
    }

    if (refusal) {
        snprintf(why, REGEX_WHY, "%s", refusal);
    } else {
        int error;
        PCRE2_SIZE at;
        /* In PCRE2 10.42, these two optimizations lose some matches with lookaheads and atomic groups. */
        uint32_t options =
            PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C | PCRE2_NO_START_OPTIMIZE | PCRE2_NO_AUTO_POSSESS;
        r->code = pcre2_compile((PCRE2_SPTR)pattern, n, options, &error, &at, NULL);
        if (!r->code) pcre2_get_error_message(error, (PCRE2_UCHAR *)why, REGEX_WHY);
    }
    strbuf_free(&r->java.pcre);

    if (!r->code) {
        regex_free(r);
        return OE_INVALID;
    }
    *out = r;
    return 0;
}

/* The match has reached a place where Java's answer is not known (base/java/java_pattern.h). */
static int give_up(pcre2_callout_block *place, void *unused) { return PCRE2_ERROR_CALLOUT; }

/* Searches from `at` on; whole: the pattern must match all of the rest. As regex_match. */
static int find(const struct regex *r, const char *s, size_t n, size_t at, bool whole,
                pcre2_match_data *found) {
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    int got = PCRE2_ERROR_NOMEMORY;
    if (limits && found) {
        pcre2_set_match_limit(limits, MOST_STEPS);
        pcre2_set_depth_limit(limits, MOST_DEPTH);
        pcre2_set_heap_limit(limits, MOST_KIB);
        pcre2_set_callout(limits, give_up, NULL);
        uint32_t options = whole ? PCRE2_ANCHORED | PCRE2_ENDANCHORED : 0;
        /* The first search has checked the whole text. Another check would also keep nested lookbehinds from
         * seeing all that precedes `at`. */
        if (at) options |= PCRE2_NO_UTF_CHECK;
        got = pcre2_match(r->code, (PCRE2_SPTR)s, n, at, options, found, limits);
    }
    pcre2_match_context_free(limits);

    if (got >= 0) return 0;
    return got == PCRE2_ERROR_NOMATCH ? OE_NOTFOUND : OE_LIMIT;
}

int regex_match(const struct regex *r, const char *s, size_t n) {
    pcre2_match_data *found = pcre2_match_data_create(1, NULL);
    int err = find(r, s, n, 0, true, found);
    pcre2_match_data_free(found);
    return err;
}

bool regex_matches(const struct regex *r, const char *s, size_t n) { return !regex_match(r, s, n); }

int regex_groups(const struct regex *r) { return r->java.groups_n; }

void regex_free(struct regex *r) {
    if (!r) return;
    pcre2_code_free(r->code);
    java_pattern_free(&r->java);
    free(r);
}

/* ---- replacements ---- */

/* Reads what follows a $: {name}, or as many digits as make the number of a group. -1: it names no group. */
static int read_reference(const struct regex *r, const char **at) {
    const char *p = *at;
    if (*p == '{') {
        size_t n = strcspn(++p, "}");
        int group = p[n] ? java_pattern_group(&r->java, p, n) : 0;
        if (!group) return -1;
        *at = p + n + 1;
        return group;
    }

    if (*p < '0' || *p > '9' || *p - '0' > regex_groups(r)) return -1;
    int group = *p++ - '0';
    while (*p >= '0' && *p <= '9' && group * 10 + *p - '0' <= regex_groups(r))
        group = group * 10 + *p++ - '0';
    *at = p;
    return group;
}

const char *regex_check_replacement(const struct regex *r, const char *with) {
    while (*with) {
        char c = *with++;
        if (c == '\\' && !*with++) return "the replacement ends with a backslash";
        if (c != '$') continue;

        int group = read_reference(r, &with);
        if (group < 0)
            return "a $ in the replacement names no group of the pattern (write \\$ for a dollar sign)";
        if (group > 0 && r->java.groups[group - 1].differs) return JAVA_GROUP_DIFFERS;
    }
    return NULL;
}

static void add_replacement(const struct regex *r, const char *with, const char *s, const PCRE2_SIZE *ends,
                            struct strbuf *out) {
    while (*with) {
        char c = *with++;
        int group = c == '$' ? read_reference(r, &with) : -1;
        if (c == '\\') c = *with++;
        if (group < 0)
            strbuf_add(out, &c, 1);
        else if (ends[2 * group] != PCRE2_UNSET)
            strbuf_add(out, s + ends[2 * group], ends[2 * group + 1] - ends[2 * group]);
    }
}

int regex_replace(const struct regex *r, const char *s, size_t n, const char *with, bool all,
                  struct strbuf *out) {
    if (regex_check_replacement(r, with)) return OE_INVALID;
    pcre2_match_data *found = pcre2_match_data_create_from_pattern(r->code, NULL);
    size_t at = 0, copied = 0;
    int err = 0;

    while (at <= n && !(err = find(r, s, n, at, false, found))) {
        const PCRE2_SIZE *ends = pcre2_get_ovector_pointer(found);
        strbuf_add(out, s + copied, ends[0] - copied);
        add_replacement(r, with, s, ends, out);
        copied = ends[1];
        if (!all) break;

        /* After an empty match, the next search begins one character further on. */
        at = ends[1] > ends[0] ? ends[1] : ends[1] + 1;
        while (at < n && (s[at] & 0xc0) == 0x80) at++;
    }

    strbuf_add(out, s + copied, n - copied);
    pcre2_match_data_free(found);
    return err == OE_LIMIT || !strbuf_ok(out) ? OE_LIMIT : 0;
}
