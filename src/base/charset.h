/* The encodings in which editors, Windows and spreadsheets save text, and their conversion to UTF-8. iconv
 * would need its modules, which the container image and the release do not have. No state; any thread. */
#ifndef OTTLA_BASE_CHARSET_H
#define OTTLA_BASE_CHARSET_H

#include <stdbool.h>
#include <stddef.h>

#include "base/strbuf.h"

enum charset {
    CHARSET_UTF8,
    CHARSET_UTF16LE,
    CHARSET_UTF16BE,
    CHARSET_UTF32LE,
    CHARSET_UTF32BE,
    CHARSET_CP1252, /* ISO-8859-1, with printable characters in place of most of its C1 controls */
};

enum { CHARSET_SAMPLE = 32 }; /* bytes that charset_detect looks at */

/* "UTF-16LE", "windows-1252" */
const char *charset_name(enum charset c);
/* The encoding of a text that begins with these bytes: by its byte order mark, or UTF-16 by its zeros.
 * Otherwise CHARSET_UTF8, which says nothing about the bytes. *mark: the length of the mark, or 0. */
enum charset charset_detect(const void *bytes, size_t n, size_t *mark);
/* The length of the UTF-8 byte order mark that the text begins with: 0 or 3. */
size_t charset_utf8_mark(const void *bytes, size_t n);
/* Well-formed UTF-8 (no overlong forms, no surrogates)? */
bool charset_is_utf8(const void *bytes, size_t n);
bool charset_is_ascii(const void *bytes, size_t n);

/* Appends the text as UTF-8, and returns how many of the bytes it has converted. It stops before a character
 * that is incomplete or invalid. CHARSET_UTF8 is copied unchecked. */
size_t charset_convert(enum charset from, const void *bytes, size_t n, struct strbuf *to);
/* Makes UTF-8 without a byte order mark of a whole file in UTF-8, UTF-16 or UTF-32; any other bytes stay.
 * *text is from malloc, and has a NUL after its *n bytes. It may be replaced; the old one is wiped. */
void charset_normalize(char **text, size_t *n);

#endif
