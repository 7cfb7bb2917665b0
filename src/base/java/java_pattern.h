/* Translates a pattern of java.util.regex into one of PCRE2 that matches the same texts and captures the same
 * groups. The two syntaxes look alike and differ in many places, so nothing is passed through: the pattern is
 * parsed by Java's grammar and written again with explicit character sets and no flags. What has no exact
 * counterpart is refused. Private to base/java/regex.c. Source: java.util.regex.Pattern. Pure; any thread. */
#ifndef OTTLA_BASE_JAVA_JAVA_PATTERN_H
#define OTTLA_BASE_JAVA_JAVA_PATTERN_H

#include <stdbool.h>
#include <stddef.h>

#include "base/strbuf.h"

struct java_group {
    char *name;      /* NULL: it has only its number */
    bool closed;     /* its ) has been read */
    bool referenced; /* by a backreference */
    /* Java may keep what this group captured in an attempt that failed, and PCRE2 never does. The same texts
     * match, but nothing may refer to the group. */
    bool differs;
};

#define JAVA_GROUP_DIFFERS                                                                                   \
    "referring to a group inside a lookaround, an atomic group or this kind of repetition is not supported"

struct java_pattern {
    /* For PCRE2_UTF. A callout in it marks a place where the answer for this text is not known. */
    struct strbuf pcre;
    struct java_group *groups; /* groups[0] is $1 */
    int groups_n;
};

/* NULL, or why the n bytes are refused (a static text). Call java_pattern_free in either case. */
const char *java_pattern_translate(const char *pattern, size_t n, struct java_pattern *out);
/* The number of the group with this name of n bytes; 0: there is none. */
int java_pattern_group(const struct java_pattern *p, const char *name, size_t n);
void java_pattern_free(struct java_pattern *p);

#endif
