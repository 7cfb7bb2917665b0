/* Text in UTF-16 and UTF-32, and the NULs that are no text. CHARSET_UTF8 stands for every encoding in which a
 * line ends with the byte LF. Pure. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_ENCODING_H
#define OTTLA_SERVICES_COLLECT_FILES_ENCODING_H

#include "base/charset.h"
#include "base/kstr.h"

/* So many NULs in a row are padding: space that a writer has reserved, as for a memory map. */
enum { PADDING_MIN = 64 };

/* By the first bytes of a log, of which it looks at CHARSET_SAMPLE. */
enum charset encoding_detect(const char *bytes, size_t n);
/* The bytes of a code unit: 1, 2 or 4. */
size_t encoding_unit(enum charset charset);
/* The first code unit that is this ASCII character; or NULL. The bytes begin with a whole unit. */
const char *encoding_find(enum charset charset, const char *bytes, size_t n, char character);
/* Where to cut UTF-16 or UTF-32 after at most n bytes, so that no character is split. */
size_t encoding_cut(enum charset charset, const char *bytes, size_t n);
/* A line of UTF-16 or UTF-32 as UTF-8, which replaces the buffer's content. Invalid units become U+FFFD. */
struct kstr encoding_convert(enum charset charset, struct kstr line, struct strbuf *buffer);
/* The number of NULs with which the bytes begin. */
size_t encoding_count_nuls(const char *bytes, size_t n);

#endif
