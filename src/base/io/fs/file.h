/* Files and directories behind a small table of functions, so that storage runs on the machine's disk
 * (fs_real) or on a simulated one that loses power (base/io/sim/sim_disk.h).
 *
 * Errors everywhere: OE_IO (errno was logged), OE_NOSPC (disk or quota full), OE_NOTFOUND, OE_EXISTS,
 * OE_LIMIT. A call that gets no descriptor has other files closed (fs_relief) and tries again. If that does
 * not help, it waits; on a thread that serves clients it fails with OE_DESCRIPTORS instead
 * (base/io/process/descriptors.h). Any thread; callers must not race on one name. Paths are NUL-ended.
 *
 * A file is reference-counted: each kept pointer owns one reference, and giving up the last one closes the
 * file. So a deleted segment lives on until the last response that sends from it is done. */
#ifndef OTTLA_BASE_IO_FS_FILE_H
#define OTTLA_BASE_IO_FS_FILE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

struct fs;
struct file;
struct shmem_ops;

enum fs_open_flags {
    FS_READ = 0,
    FS_WRITE = 1,
    FS_CREATE = 2,
    FS_EXCL = 4,
    FS_TRUNC = 8,
    /* Past the page cache, where the file system can do that. Writes must be whole blocks of 4 KiB, from
     * memory that is aligned likewise. */
    FS_DIRECT = 16,
    /* Reads do not update its access time, if that is allowed. The update may wait for the disk. */
    FS_NO_ATIME = 32
};

struct fs_stat {
    int64_t size, mtime_ms;
    int64_t allocated; /* the bytes that it takes of a real disk; 0 when simulated */
    uint64_t device, inode;
    bool is_dir;
};

/* A name in a directory. inode is 0 for a link, because its target may be on another disk. */
struct fs_entry {
    const char *name;
    uint64_t inode;
    bool is_dir, is_link; /* is_dir: of a link's target */
};

enum { FS_MOUNT_ID = 128 }; /* bytes of a mount's id, with the NUL */

struct file_ops {
    int64_t (*pread)(struct file *f, void *to, size_t n, int64_t at);
    int (*pwritev)(struct file *f, struct iovec *iov, int count, int64_t at);
    int (*datasync)(struct file *f);
    int (*truncate)(struct file *f, int64_t size);
    int (*allocate)(struct file *f, int64_t size);
    int64_t (*size)(struct file *f);
    bool (*is_cached)(struct file *f, int64_t at, size_t n);
    void (*forget)(struct file *f);
    void (*close)(struct file *f); /* frees f */
    int (*sync_fs)(struct file *f);
};

struct fs_ops {
    int (*open)(struct fs *fs, const char *path, unsigned flags, struct file **f);
    int (*rename)(struct fs *fs, const char *from, const char *to);
    int (*unlink)(struct fs *fs, const char *path);
    int (*mkdir)(struct fs *fs, const char *path);
    int (*rmdir)(struct fs *fs, const char *path);
    int (*sync_dir)(struct fs *fs, const char *path);
    int (*sync_all)(struct fs *fs, const char *path);
    int (*list)(struct fs *fs, const char *path, void (*each)(void *to, const struct fs_entry *e), void *to);
    int (*stat)(struct fs *fs, const char *path, struct fs_stat *st);
    int (*lock)(struct fs *fs, const char *path, struct file **lock);
    void (*mount_id)(struct fs *fs, const char *path, char id[FS_MOUNT_ID]);
    int (*set_mtime)(struct fs *fs, const char *path, int64_t mtime_ms);
};

/* A cache of files that can be closed and opened again at any time (node/storage/open_files.h). */
struct fs_relief {
    /* Closes some of them; false: none was open. Any thread, even one that holds locks. */
    bool (*close_some)(struct fs_relief *r);
};

struct fs {
    const struct fs_ops *ops;
    const struct shmem_ops *shmem;      /* base/io/process/shmem.h */
    _Atomic(struct fs_relief *) relief; /* asked when descriptors run out; may be NULL */
};

struct file {
    const struct file_ops *ops;
    _Atomic int refs;
    int fd;     /* -1 when simulated */
    void *disk; /* the lane of jobs that read it (base/io/worker.h); NULL: its owner has not said */
    /* Some file systems report a failed write only when the file is closed. Called with `disk`, on the thread
     * that gives up the last reference; may be NULL. */
    void (*close_failed)(void *disk, int err);
};

/* Closes some files that can be opened again, to make room for a more important one; false: none was open. */
static inline bool fs_close_some(struct fs *fs) {
    struct fs_relief *r = atomic_load(&fs->relief);
    return r && r->close_some(r);
}

/* The machine's own file system; in a simulation, that of the current host. Never freed. */
struct fs *fs_real(void);

/* The new file has one reference, the caller's. FS_CREATE creates it if it is missing (with FS_EXCL,
 * OE_EXISTS if it is not). */
int fs_open(struct fs *fs, const char *path, unsigned flags, struct file **f);
/* The same, but never waits for a descriptor, on any thread. */
static inline int fs_open_now(struct fs *fs, const char *path, unsigned flags, struct file **f) {
    return fs->ops->open(fs, path, flags, f);
}
static inline int fs_rename(struct fs *fs, const char *from, const char *to) {
    return fs->ops->rename(fs, from, to);
}
static inline int fs_unlink(struct fs *fs, const char *path) { return fs->ops->unlink(fs, path); }
static inline int fs_mkdir(struct fs *fs, const char *path) { return fs->ops->mkdir(fs, path); }
static inline int fs_rmdir(struct fs *fs, const char *path) { return fs->ops->rmdir(fs, path); }
/* Makes the creations, deletions and renames in the directory durable. */
int fs_sync_dir(struct fs *fs, const char *path);
/* Makes everything durable on the directory's file system, and on those that links in it point to: one call
 * instead of thousands of fsyncs. */
int fs_sync_all(struct fs *fs, const char *path);
/* Calls `each` for every name except . and .. , in no particular order. */
int fs_list_entries(struct fs *fs, const char *path, void (*each)(void *to, const struct fs_entry *e),
                    void *to);
int fs_list(struct fs *fs, const char *path, void (*each)(void *to, const char *name, bool is_dir), void *to);
static inline int fs_stat(struct fs *fs, const char *path, struct fs_stat *st) {
    return fs->ops->stat(fs, path, st);
}
/* Locks the file for this process until its last reference is given up. Kafka takes the same lock. Creates
 * the file if it is missing. OE_AGAIN: another process holds the lock. */
int fs_lock(struct fs *fs, const char *path, struct file **lock);
/* A text that stays the same as long as the machine runs and the path's file system stays mounted, whichever
 * mount point it is seen through; "" if there is no such text. While it is the same, everything that write()
 * completed is there, unless the disk has failed. */
static inline void fs_mount_id(struct fs *fs, const char *path, char id[FS_MOUNT_ID]) {
    fs->ops->mount_id(fs, path, id);
}

/* Sets the time of the file's last change: a file that replaces others keeps their time. */
static inline int fs_set_mtime(struct fs *fs, const char *path, int64_t mtime_ms) {
    return fs->ops->set_mtime(fs, path, mtime_ms);
}

/* Reads the whole file; the caller frees *bytes (NUL-ended beyond *n). OE_LIMIT when it is larger than
 * limit. */
int fs_read_all(struct fs *fs, const char *path, size_t limit, uint8_t **bytes, size_t *n);
/* The same with FS_DIRECT. */
int fs_read_all_direct(struct fs *fs, const char *path, size_t limit, uint8_t **bytes, size_t *n);
/* The same after file_forget. Use it for a file that is changed in place, if a sync of it may have failed. */
int fs_forget_and_read_all(struct fs *fs, const char *path, size_t limit, uint8_t **bytes, size_t *n);
/* Replaces the whole content durably: writes path.tmp, syncs it, renames it, and syncs the directory. */
int fs_write_atomic(struct fs *fs, const char *path, const void *bytes, size_t n);
/* The same without the syncs, for content that may be lost: readers see the old or the new content, but after
 * a power cut the file may be old, new, torn or missing. */
int fs_replace(struct fs *fs, const char *path, const void *bytes, size_t n);
/* Makes the file's content durable; for its name, see fs_sync_dir. */
int fs_sync_file(struct fs *fs, const char *path);
/* Deletes a directory and everything in it, without following the links in it or entering other file systems.
 * If path itself is a link, deletes only the files in its target, and the link. OE_EXISTS: a subdirectory
 * could not be deleted, or the file system keeps a file that is still open. */
int fs_remove_tree(struct fs *fs, const char *path);

static inline struct file *file_ref(struct file *f) {
    atomic_fetch_add_explicit(&f->refs, 1, memory_order_relaxed);
    return f;
}
/* NULL is allowed. */
static inline void file_unref(struct file *f) {
    if (f && atomic_fetch_sub_explicit(&f->refs, 1, memory_order_acq_rel) == 1) f->ops->close(f);
}
/* Drops the file's clean pages, so that the next read comes from the disk. After a failed sync Linux marks
 * pages as clean that it has not written, and does not try again: the page cache must not be trusted then. */
static inline void file_forget(struct file *f) { f->ops->forget(f); }
/* Returns the number of bytes read, which is less than n only at the end of the file, or an error. */
static inline int64_t file_pread(struct file *f, void *to, size_t n, int64_t at) {
    return f->ops->pread(f, to, n, at);
}
/* Are these bytes in the page cache? Checks only the first and the last one. True if the file system cannot
 * tell. */
static inline bool file_is_cached(struct file *f, int64_t at, size_t n) {
    return f->ops->is_cached(f, at, n);
}
/* Writes all bytes, or returns an error after writing some or none. The contents of iov are undefined
 * afterwards. */
static inline int file_pwritev(struct file *f, struct iovec *iov, int count, int64_t at) {
    return f->ops->pwritev(f, iov, count, at);
}
static inline int file_pwrite(struct file *f, const void *bytes, size_t n, int64_t at) {
    struct iovec v = {(void *)bytes, n};
    return f->ops->pwritev(f, &v, 1, at);
}
static inline int file_datasync(struct file *f) { return f->ops->datasync(f); }
/* Syncs the file's whole file system. Fails if any write to it has failed since the file was opened, or
 * earlier without anybody having been notified (Linux 5.8 and later). file_datasync forgets a failed write
 * once its file has been closed and has left the cache; this does not. */
static inline int file_sync_fs(struct file *f) { return f->ops->sync_fs(f); }
static inline int file_truncate(struct file *f, int64_t size) { return f->ops->truncate(f, size); }
/* Reserves space, if the file system can. The file grows to at least `size` bytes, with zeros. */
static inline int file_allocate(struct file *f, int64_t size) { return f->ops->allocate(f, size); }
/* The file's size in bytes, or an error. */
static inline int64_t file_size(struct file *f) { return f->ops->size(f); }
/* For sendfile; -1 when simulated. */
static inline int file_fd(const struct file *f) { return f->fd; }

#endif
