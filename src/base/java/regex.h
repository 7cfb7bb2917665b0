/* Regular expressions that users write, over PCRE2: a pattern is one of Java's (java.util.regex), and matches
 * a whole text. It is translated (base/java/java_pattern.h): it means what it means in Java, or it is
 * refused.
 *
 * Patterns and texts are UTF-8. A compiled pattern does not change: any thread may use it. */
#ifndef OTTLA_BASE_JAVA_REGEX_H
#define OTTLA_BASE_JAVA_REGEX_H

#include <stdbool.h>
#include <stddef.h>

struct regex;
struct strbuf;

enum { REGEX_WHY = 160 };

/* 0 and *out (regex_free); OE_INVALID with the reason in `why` (may be NULL); or OE_LIMIT: longer than
 * REGEX_LONGEST bytes. */
enum { REGEX_LONGEST = 16 << 10 };
int regex_compile(const char *pattern, size_t n, struct regex **out, char why[REGEX_WHY]);
void regex_free(struct regex *r); /* NULL: nothing */

/* 0: it matches; OE_NOTFOUND: it does not; OE_LIMIT: the answer is not known, because the text is not UTF-8
 * or the match takes too much work. */
int regex_match(const struct regex *r, const char *s, size_t n);
/* For callers to whom "not known" is as good as "no". */
bool regex_matches(const struct regex *r, const char *s, size_t n);
/* False only if no text that begins with the prefix matches. It compiles the pattern for each call. */
bool regex_may_begin_with(const char *pattern, const char *prefix);

/* ---- groups and replacements ---- */

/* The number of capturing groups. */
int regex_groups(const struct regex *r);
/* In a replacement, $1 or ${name} stands for a group, $0 for the match, and \x for x. NULL, or why this one
 * is refused (a static text). */
const char *regex_check_replacement(const struct regex *r, const char *with);
/* String.replaceAll, or replaceFirst: appends the text with its matches replaced. 0; OE_INVALID: the
 * replacement is refused; OE_LIMIT: as for regex_match, or *out is full. */
int regex_replace(const struct regex *r, const char *s, size_t n, const char *with, bool all,
                  struct strbuf *out);

#endif
