/* The named sets of characters in Java's patterns (\d, \p{Alpha}, \p{IsLatin}), written as the inside of a
 * character class of PCRE2. Private to base/java/java_pattern.c. Source: java.util.regex.CharPredicates. */
#ifndef OTTLA_BASE_JAVA_JAVA_SETS_H
#define OTTLA_BASE_JAVA_JAVA_SETS_H

#include <stdbool.h>

#include "base/strbuf.h"

/* The set of \d, \h, \s, \v or \w, by its letter; NULL for other letters. unicode: the flag (?U) is set. */
const char *java_set_of_escape(int letter, bool unicode);
/* Appends the set of \p{name}. any_case: the flag (?i) is set. false: the name is unknown, or is that of a
 * Unicode block. Names of scripts are not checked here: PCRE2 refuses those that it does not know. */
bool java_set_of_property(const char *name, bool unicode, bool any_case, struct strbuf *out);

#endif
