/* The space on a file system. */
#ifndef OTTLA_BASE_IO_SPACE_H
#define OTTLA_BASE_IO_SPACE_H

#include <stdint.h>

/* In bytes: the total size of the file system that holds the path, and what this process may still use. 0 or
 * OE_IO. Any thread. */
int disk_space(const char *path, int64_t *total, int64_t *usable);

#endif
