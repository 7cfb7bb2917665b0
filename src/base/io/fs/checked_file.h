/* A read-only view of a file in which each byte reads as it did the first time, or not at all: file_pread
 * returns OE_CORRUPT then. So whoever has verified a file through it can send exactly those bytes later,
 * without keeping them in memory. It takes about 1 MiB for each GiB.
 *
 * It has no descriptor, and only file_pread and file_size work on it. One thread, until all of it has been
 * read; any number after that. */
#ifndef OTTLA_BASE_IO_FS_CHECKED_FILE_H
#define OTTLA_BASE_IO_FS_CHECKED_FILE_H

#include "base/io/fs/file.h"

/* Creates a view of the first `size` bytes of the file, to which it keeps a reference. The caller has the one
 * reference to the view. NULL: no memory. */
struct file *checked_file_create(struct file *file, size_t size);

#endif
