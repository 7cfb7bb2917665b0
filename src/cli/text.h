/* Text and bytes for commands that read and print records. */
#ifndef OTTLA_CLI_TEXT_H
#define OTTLA_CLI_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/strbuf.h"

/* Without the white space around it. */
struct kstr text_strip(struct kstr text);
/* Takes the next item off a list with commas. false: the list has ended; a last comma begins no item. */
bool text_next_item(const char **list, struct kstr *item);
/* Replaces escapes, which stand for characters that are hard to type in a shell: \t
 *  \\ \0 \xHH. Works in place. Returns the length, or -1 if the text is malformed. */
long unescape(char *text);
/* Appends a stranger's text for a terminal: ASCII's control characters, except those in `kept`, and bytes
 * that are not UTF-8 become \xHH. Other control characters, which JSON allows unescaped, become \uHHHH. */
enum { PRINTABLE_MAX = 1 << 30 }; /* a limit for `out` */
void add_printable(struct strbuf *out, const char *text, size_t len, const char *kept);

#endif
