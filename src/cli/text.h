/* Text and bytes for commands that read and print records. */
#ifndef OTTLA_CLI_TEXT_H
#define OTTLA_CLI_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/strbuf.h"

/* Well-formed UTF-8 (no overlong forms, no surrogates)? */
bool utf8_is_valid(const void *bytes, size_t n);
/* Replaces escapes, which stand for characters that are hard to type in a shell: \t
 *  \\ \0 \xHH. Works in place. Returns the length, or -1 if the text is malformed. */
long unescape(char *text);
/* Appends a stranger's text for a terminal: control characters become \xHH, except those in `kept`. */
void add_printable(struct strbuf *out, const char *text, size_t len, const char *kept);

#endif
