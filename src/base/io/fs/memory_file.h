/* A read-only file whose bytes are in memory, for code that passes records around as slices of files. It has
 * no descriptor, and only file_pread, file_size and file_is_cached work on it. Any thread. */
#ifndef OTTLA_BASE_IO_FS_MEMORY_FILE_H
#define OTTLA_BASE_IO_FS_MEMORY_FILE_H

#include "base/io/fs/file.h"

/* The caller has the one reference, and fills *bytes before it shares the file. NULL: no memory. */
struct file *memory_file_create(size_t size, uint8_t **bytes);
/* Valid while the caller has a reference. NULL: it is another kind of file. */
const uint8_t *memory_file_bytes(const struct file *f);

#endif
