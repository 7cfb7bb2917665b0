/* The file systems that ottla knows, and what it may expect of each (src/base/io/system_calls.md). It
 * expects nothing of one that it does not know. Any thread. */
#ifndef OTTLA_BASE_IO_FS_FILE_SYSTEM_H
#define OTTLA_BASE_IO_FS_FILE_SYSTEM_H

enum file_system_trait {
    FS_IS_SUPPORTED = 1, /* the crash tests run on it, and the manual names it */
    FS_IS_MEMORY = 2,
    FS_IS_SHARED = 4,     /* other machines may change it, and inotify does not report that */
    FS_COUNTS_INODES = 8, /* "no inodes are free" is a fact, not a field that it has left empty */
    FS_KEEPS_INODES = 16, /* a file keeps its inode number, and readdir reports the same one as stat */
    FS_SYNCS_ALL = 32,    /* syncfs makes every file durable */
};

struct file_system {
    const char *name; /* never NULL */
    unsigned traits;  /* enum file_system_trait */
};

/* One that cannot be examined counts as unknown. In a simulation every file system is ext4. These keep
 * errno. */
struct file_system file_system_at(const char *path);
struct file_system file_system_of(int fd);

#endif
