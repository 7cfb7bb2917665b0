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
    struct java_pattern java; /* its groups */
};

/* ---- compiling and matching ---- */

/* must_end: the code itself demands the text's end, since a partial match has no option for that. */
static int compile(const char *pattern, size_t n, bool must_end, struct regex **out, char why[REGEX_WHY]) {
    char unused[REGEX_WHY];
    if (!why) why = unused;
    *out = NULL;
    snprintf(why, REGEX_WHY, "%s", n > REGEX_LONGEST ? "it is too long" : "");
    if (n > REGEX_LONGEST) return OE_LIMIT;

    struct regex *r = xcalloc(1, sizeof *r);
    const char *refusal = java_pattern_translate(pattern, n, &r->java);
    if (refusal) {
        snprintf(why, REGEX_WHY, "%s", refusal);
    } else {
        int error;
        PCRE2_SIZE at;
        /* In PCRE2 10.42, these two optimizations lose some matches with lookaheads and atomic groups. */
        uint32_t options =
            PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C | PCRE2_NO_START_OPTIMIZE | PCRE2_NO_AUTO_POSSESS;
        char *ended = must_end ? xasprintf("(?:%s)\\z", strbuf_str(&r->java.pcre)) : NULL;
        const char *text = ended ?: strbuf_str(&r->java.pcre);
        r->code = pcre2_compile((PCRE2_SPTR)text, ended ? strlen(ended) : r->java.pcre.len, options, &error,
                                &at, NULL);
        free(ended);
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

int regex_compile(const char *pattern, size_t n, struct regex **out, char why[REGEX_WHY]) {
    return compile(pattern, n, false, out, why);
}

/* The match has reached a place where Java's answer is not known (base/java/java_pattern.h). */
static int give_up(pcre2_callout_block *place, void *unused) { return PCRE2_ERROR_CALLOUT; }

/* Searches from `at` on, with these options of PCRE2. As regex_match; a partial match counts. */
static int find(const struct regex *r, const char *s, size_t n, size_t at, uint32_t options,
                pcre2_match_data *found) {
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    int got = PCRE2_ERROR_NOMEMORY;
    if (limits && found) {
        pcre2_set_match_limit(limits, MOST_STEPS);
        pcre2_set_depth_limit(limits, MOST_DEPTH);
        pcre2_set_heap_limit(limits, MOST_KIB);
        pcre2_set_callout(limits, give_up, NULL);
        /* The first search has checked the whole text. Another check would also keep nested lookbehinds from
         * seeing all that precedes `at`. */
        if (at) options |= PCRE2_NO_UTF_CHECK;
        got = pcre2_match(r->code, (PCRE2_SPTR)s, n, at, options, found, limits);
    }
    pcre2_match_context_free(limits);

    if (got >= 0 || got == PCRE2_ERROR_PARTIAL) return 0;
    return got == PCRE2_ERROR_NOMATCH ? OE_NOTFOUND : OE_LIMIT;
}

int regex_match(const struct regex *r, const char *s, size_t n) {
    pcre2_match_data *found = pcre2_match_data_create(1, NULL);
    int err = find(r, s, n, 0, PCRE2_ANCHORED | PCRE2_ENDANCHORED, found);
    pcre2_match_data_free(found);
    return err;
}

bool regex_matches(const struct regex *r, const char *s, size_t n) { return !regex_match(r, s, n); }

bool regex_may_begin_with(const char *pattern, const char *prefix) {
    struct regex *r;
    if (!*prefix || compile(pattern, strlen(pattern), true, &r, NULL)) return true;

    pcre2_match_data *found = pcre2_match_data_create(1, NULL);
    int err = find(r, prefix, strlen(prefix), 0, PCRE2_ANCHORED | PCRE2_PARTIAL_HARD, found);
    pcre2_match_data_free(found);
    regex_free(r);
    return err != OE_NOTFOUND;
}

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

    while (at <= n && !(err = find(r, s, n, at, 0, found))) {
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
