/* The text of .ottla-cut: a line with the offset, and a line with that one's CRC-32C in hex. Earlier versions
 * write and read only the first line.
 *
 * Recovery believes the checkpoints up to that offset. If it were too high, the log would get back an end
 * that the truncation has removed. */
#ifndef OTTLA_NODE_STORAGE_CUT_FILE_H
#define OTTLA_NODE_STORAGE_CUT_FILE_H

#include <stddef.h>
#include <stdint.h>

enum { CUT_TEXT_MAX = 32 };

/* Returns the length. */
size_t cut_file_format(int64_t offset, char text[CUT_TEXT_MAX]);
/* text: n bytes and a NUL. Returns the offset, or 0 if the text is damaged: the cut may be anywhere. */
int64_t cut_file_parse(const char *text, size_t n);

#endif
