/* Numbers and names in sentences. */
#ifndef OTTLA_CLIENT_TEXT_WORDS_H
#define OTTLA_CLIENT_TEXT_WORDS_H

#include <stddef.h>
#include <stdint.h>

#include "base/kstr.h"

struct arena;

/* Writes n numbers as "1,2,3", cut off if text is too small. Returns text. */
char *format_ints(char *text, size_t size, const int32_t *v, int32_t n);
/* "1 topic", "2 topics". Returns text. */
enum { COUNT_TEXT = 48 };
char *format_count(char text[COUNT_TEXT], int64_t n, const char *noun);
/* "1.5 MiB". Returns text. */
char *format_bytes(char text[24], double bytes);
/* "250 ms", "4.2 s", "45 s", "12 min", "3.5 h", "2 d"; "-" if it is negative. Returns text. */
enum { DURATION_TEXT = 32 };
char *format_duration(char text[DURATION_TEXT], int64_t ms);
/* "billing-1 at 10.0.0.7", or what is known of it. In the arena; "" if that is full. */
const char *format_client(struct arena *a, struct kstr id, struct kstr host);
/* The name as one word of a command that the reader may paste into a shell. Likewise. "NAME" if it would pass
 * for an option, or end the backquotes around the command. */
const char *format_shell_word(struct arena *a, struct kstr name);

#endif
