/* String.toLowerCase and toUpperCase of Java in English, with which the rules for principals end. */
#ifndef OTTLA_BASE_JAVA_JAVA_CASE_H
#define OTTLA_BASE_JAVA_JAVA_CASE_H

#include <stddef.h>

#include "base/strbuf.h"

/* Appends the n bytes of UTF-8 in lower case (to = 'L'), in upper case ('U'), or as they are (0). 0, or
 * OE_UNSUPPORTED if Java's result is not known: the text has one of the few letters that become several, or
 * goes beyond ASCII on a machine without the locale C.UTF-8. Any thread. */
int java_case_add(struct strbuf *out, const char *s, size_t n, char to);

#endif
