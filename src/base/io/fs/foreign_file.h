/* Files that other programs write, rename and delete at any time, such as their logs. Unlike
 * base/io/fs/file.h, nothing here logs or waits for a descriptor, and the last name of a path is never
 * followed if it is a link.
 *
 * Errors: OE_NOTFOUND, or OE_IO with the reason in errno. Not for a simulation. Any thread; these block. */
#ifndef OTTLA_BASE_IO_FS_FOREIGN_FILE_H
#define OTTLA_BASE_IO_FS_FOREIGN_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* File systems reuse an inode at once. The time of birth tells its files apart; 0: it is not recorded. */
struct file_identity {
    uint64_t device, inode;
    int64_t birth_ns;
};

static inline bool file_identity_equal(const struct file_identity *a, const struct file_identity *b) {
    return a->device == b->device && a->inode == b->inode && a->birth_ns == b->birth_ns;
}

enum foreign_kind { FOREIGN_OTHER, FOREIGN_REGULAR, FOREIGN_FOLDER, FOREIGN_LINK };

struct foreign_stat {
    struct file_identity identity;
    int64_t size;
    int64_t mtime_ns, ctime_ns; /* since 1970 */
    uint32_t links;             /* 0: it is deleted */
    enum foreign_kind kind;
};

int foreign_stat(const char *path, struct foreign_stat *st);
int foreign_stat_open(int fd, struct foreign_stat *st);
/* The absolute path without links, which the caller frees; NULL with errno. */
char *foreign_resolve(const char *path);

typedef void foreign_visit(void *context, const char *name, uint64_t inode, enum foreign_kind kind);
/* Calls `visit` for every name except . and .. , in no particular order. The folder may be a link. */
int foreign_list(const char *folder, foreign_visit *visit, void *context);

/* A descriptor for reading. OE_NOTFOUND also if the path leads to another file than the expected one. */
int foreign_open(const char *path, const struct file_identity *expected);
void foreign_close(int fd);
/* Returns the number of bytes, less than n at the end of the file. It is one system call, because the file
 * may be truncated and written again between two. */
int64_t foreign_read(int fd, void *to, size_t n, int64_t at);
/* Where the hole at the beginning of the file ends, at the earliest. */
int64_t foreign_hole_end(int fd);

#endif
