/* Regular expressions in RE2's syntax, matched in time linear to the text. Groups match topics by them,
 * through base/java/re2j.h. PCRE2 (regex.h) would not do: it has patterns that it gives up on. This is the
 * only C++ in the project; libstdc++ is there for snappy anyway. Immutable once compiled: any thread may
 * match. */
#ifndef OTTLA_BASE_RE2_H
#define OTTLA_BASE_RE2_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

struct re2_pattern;

/* NULL: not a regular expression; *error then says why, in the words of RE2/J. */
struct re2_pattern *re2_compile(const char *pattern, size_t len, const char **error);
/* The same for a pattern that a program has written, and whose size it has limited. is_ascii: pattern and
 * texts are read byte by byte, which makes the program much smaller. */
struct re2_pattern *re2_compile_generated(const char *pattern, size_t len, bool is_ascii, const char **error);
/* Whether the whole text matches. */
bool re2_matches(const struct re2_pattern *r, const char *text, size_t len);
/* Whether a part of the text matches. */
bool re2_occurs(const struct re2_pattern *r, const char *text, size_t len);
/* The instructions that it has: a match takes at most that many steps for each byte. */
int re2_instructions(const struct re2_pattern *r);
void re2_free(struct re2_pattern *r); /* NULL: nothing */

#ifdef __cplusplus
}
#endif

#endif
