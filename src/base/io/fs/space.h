/* The space on a file system, and the activity of its disk. Any thread. */
#ifndef OTTLA_BASE_IO_FS_SPACE_H
#define OTTLA_BASE_IO_FS_SPACE_H

#include <stdint.h>

struct file;

/* In bytes: the total size of the file system that holds the path, and what this process may still use. 0;
 * OE_UNSUPPORTED: the file system does not say; or OE_IO. */
int disk_space(const char *path, int64_t *total, int64_t *usable);

struct disk_usage {
    int64_t total, usable;               /* bytes */
    int64_t total_inodes, usable_inodes; /* INT64_MAX where the file system has no such limit */
};
/* The same with inodes. */
int disk_usage(const char *path, struct disk_usage *usage);

/* Allocates n bytes from that position on without changing the file's size, so that appending them cannot
 * fail for lack of space. Does nothing where that is not possible. */
void disk_allocate_ahead(struct file *f, int64_t at, int64_t n);

/* Extends a real file from one size to another, so that it really takes that much of the disk, and truncating
 * it gives the room back. The new content is undefined. After an error, some of it may be there. */
int disk_take_room(struct file *f, int64_t from, int64_t to);

/* How many writes the block device (fs_stat.device) has completed; -1: not known, as for a network file
 * system. Does not wait for the device. */
int64_t disk_writes_completed(uint64_t device);

#endif
