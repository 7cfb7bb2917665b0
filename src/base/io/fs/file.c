#include "base/io/fs/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <linux/openat2.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/cache_line.h"
#include "base/err.h"
#include "base/io/fs/ephemeral_dir.h"
#include "base/io/fs/file_copy.h"
#include "base/io/fs/file_modes.h"
#include "base/io/fs/file_owner.h"
#include "base/io/fs/file_system.h"
#include "base/io/fs/full_disk.h"
#include "base/io/fs/mount.h"
#include "base/io/fs/sync_tree.h"
#include "base/io/process/descriptors.h"
#include "base/io/process/shmem.h"
#include "base/io/sim/sim.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"

struct real_file {
    struct file file;            /* first */
    struct space_keeper *keeper; /* the keeper of its directory, if it is open for writing; may be NULL */
};

/* After a failed call on the file, or one that makes a name: is it to be repeated? It is if room was made for
 * it (base/io/fs/full_disk.h), or if it was interrupted: FUSE and SMB allow that, even by `docker pause`. */
static bool is_to_repeat(struct file *f, int64_t bytes) {
    return errno == EINTR || full_disk_retries(((struct real_file *)f)->keeper, bytes, false);
}
static bool is_to_repeat_for_name(const char *path, bool inode) {
    return errno == EINTR || full_disk_retries(full_disk_keeper_of(path), 0, inode);
}

/* The kernel is too old for the call or its flags, the file system lacks it, or a sandbox forbids it. */
static bool is_unavailable(int error) {
    return error == ENOSYS || error == EINVAL || error == EOPNOTSUPP || error == EPERM;
}

/* Translates errno for callers, and logs what is unexpected. */
static int fs_error(const char *what, const char *path) {
    int e = errno;
    if (e == EAGAIN && this_thread.hurries) return OE_AGAIN;
    if (e == ENOENT) return OE_NOTFOUND;
    if (e == EEXIST || e == ENOTEMPTY) return OE_EXISTS;
    if (descriptors_are_out(e)) return OE_DESCRIPTORS;

    char *advice = e == EACCES ? file_owner_explain_refusal(path) : NULL;
    LOG_LIMITED(LOG_ERROR, "storage", "%s %s: %s%s%s", what, path, strerror(e), advice ? ". " : "",
                advice ?: "");
    free(advice);
    return e == ENOSPC || e == EDQUOT ? OE_NOSPC : OE_IO;
}

static bool runs_loop(void) { return this_thread.loop && !this_thread.shortcut; }

static bool is_before_end(int fd, int64_t at) {
    struct stat st;
    return fstat(fd, &st) || at < st.st_size;
}

/* True if that cannot be found out. The page is mapped, but never touched. */
static bool is_page_resident(int fd, int64_t at) {
    int64_t page = sysconf(_SC_PAGESIZE);
    void *mapped = mmap(NULL, 1, PROT_NONE, MAP_SHARED, fd, at / page * page);
    if (mapped == MAP_FAILED) return true;

    unsigned char state;
    bool is_resident = mincore(mapped, 1, &state) || state & 1;
    munmap(mapped, 1);
    return is_resident;
}

/* Reads only from the page cache. Linux 5.9 and 5.10 may return 0 before the end of a file, which says
 * nothing: then the cache is asked in another way. */
static ssize_t pread_nowait(int fd, void *to, size_t n, int64_t at) {
    struct iovec v = {to, n};
    ssize_t k = preadv2(fd, &v, 1, at, RWF_NOWAIT);
    if (k != 0 || !is_before_end(fd, at)) return k;

    size_t in_page = (size_t)(sysconf(_SC_PAGESIZE) - at % sysconf(_SC_PAGESIZE));
    if (is_page_resident(fd, at)) return pread(fd, to, n < in_page ? n : in_page, at);
    errno = EAGAIN;
    return -1;
}

/* Some file systems cannot tell what is in the page cache. Then a loop leaves the read to a job, and any
 * other thread reads from the disk after all. */
static ssize_t pread_cached(int fd, void *to, size_t n, int64_t at) {
    ssize_t k = pread_nowait(fd, to, n, at);
    if (k >= 0 || !is_unavailable(errno)) return k;
    if (!runs_loop() || file_system_of(fd).traits & FS_IS_MEMORY) return pread(fd, to, n, at);

    errno = EAGAIN;
    return -1;
}

static bool real_is_cached(struct file *f, int64_t at, size_t n) {
    char byte;
    int64_t ends[] = {at, at + (int64_t)n - 1};
    for (int i = 0; i < (n > 1 ? 2 : 1); i++)
        if (pread_nowait(f->fd, &byte, 1, ends[i]) < 0 && errno == EAGAIN) return false;
    return true;
}

static int64_t real_pread(struct file *f, void *to, size_t n, int64_t at) {
    size_t done = 0;
    while (done < n) {
        ssize_t k = (this_thread.hurries ? pread_cached : pread)(f->fd, (char *)to + done, n - done,
                                                                 at + (int64_t)done);
        if (k < 0 && errno == EINTR) continue;
        if (k < 0) return fs_error("reading", "a file");
        if (!k) break;
        done += (size_t)k;
    }
    return (int64_t)done;
}

/* After EINVAL: the disk has larger blocks, or the file system refuses only now. Goes through the page cache
 * from now on; false: it did already. */
static bool give_up_direct(struct file *f) {
    int flags = errno == EINVAL ? fcntl(f->fd, F_GETFL) : 0;
    return flags > 0 && flags & O_DIRECT && !fcntl(f->fd, F_SETFL, flags & ~O_DIRECT);
}

static int real_pwritev(struct file *f, struct iovec *iov, int count, int64_t at) {
    while (count > 0) {
        if (!iov->iov_len) {
            iov++, count--;
            continue;
        }
        ssize_t k = pwritev(f->fd, iov, count < IOV_MAX ? count : IOV_MAX, at);
        if (k < 0 && (give_up_direct(f) || is_to_repeat(f, (int64_t)iov->iov_len))) continue;
        if (k < 0) return fs_error("writing", "a file");
        if (!k) return OE_IO;
        at += k;
        for (; count && (size_t)k >= iov->iov_len; iov++, count--) k -= (ssize_t)iov->iov_len;
        if (count) {
            iov->iov_base = (char *)iov->iov_base + k;
            iov->iov_len -= (size_t)k;
        }
    }
    return 0;
}

static int real_datasync(struct file *f) {
    if (files_are_ephemeral) return 0;
    return TEMP_FAILURE_RETRY(fdatasync(f->fd)) ? fs_error("fdatasync of", "a file") : 0;
}

static int real_truncate(struct file *f, int64_t size) {
    while (ftruncate(f->fd, size))
        if (!is_to_repeat(f, 0)) return fs_error("truncating", "a file");
    return 0;
}

static int real_allocate(struct file *f, int64_t size) {
    while ((errno = posix_fallocate(f->fd, 0, size))) {
        int e = errno;
        struct stat st;
        int64_t has = fstat(f->fd, &st) ? 0 : st.st_size;
        if (is_unavailable(e)) return size > has ? real_truncate(f, size) : 0;

        errno = e;
        if (!is_to_repeat(f, size > has ? size - has : 0)) return fs_error("allocating", "a file");
    }
    return 0;
}

static int64_t real_size(struct file *f) {
    struct stat st;
    return TEMP_FAILURE_RETRY(fstat(f->fd, &st)) ? fs_error("examining", "a file") : st.st_size;
}

static void real_forget(struct file *f) { posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED); }

static void *close_descriptor(void *fd) {
    close((int)(intptr_t)fd);
    return NULL;
}

/* The last close of a deleted file frees its pages and blocks, which takes up to a second for a segment. */
static bool close_in_background(int fd) {
    enum { LARGE = 1 << 20, STACK = 64 << 10 };
    struct stat st;
    if (!this_thread.loop || fstat(fd, &st) || st.st_nlink || st.st_size < LARGE) return false;
    return !thread_start_detached("close", STACK, close_descriptor, (void *)(intptr_t)fd);
}

static void real_close(struct file *f) {
    if (!close_in_background(f->fd) && close(f->fd) && errno != EINTR) {
        int err = fs_error("closing", "a file");
        if (f->close_failed) f->close_failed(f->disk, err);
    }
    free(f);
}

static int real_sync_fs(struct file *f) {
    if (files_are_ephemeral) return 0;
    return TEMP_FAILURE_RETRY(syncfs(f->fd)) ? fs_error("syncing", "a file system") : 0;
}

static const struct file_ops real_file_ops = {real_pread,    real_pwritev, real_datasync,  real_truncate,
                                              real_allocate, real_size,    real_is_cached, real_forget,
                                              real_close,    real_sync_fs};

/* O_DIRECT reads only whole blocks, into memory that is aligned like them. */
static int64_t direct_pread(struct file *f, void *to, size_t n, int64_t at) {
    enum { BLOCK = 4096 };
    size_t before = (size_t)(at % BLOCK), whole = (before + n + BLOCK - 1) / BLOCK * BLOCK, done = 0;
    bool is_aligned = whole == n && (uintptr_t)to % BLOCK == 0;
    char *blocks = is_aligned ? to : aligned_alloc(BLOCK, whole);
    if (!blocks) return OE_NOMEM;

    int err = 0;
    while (done < whole) {
        /* A part of a block is nearly always the end of the file. */
        int64_t next = at - (int64_t)before + (int64_t)done;
        if (done % BLOCK && !is_before_end(f->fd, next)) break;

        ssize_t k = pread(f->fd, blocks + done, whole - done, next);
        if (k < 0 && (errno == EINTR || give_up_direct(f))) continue;
        if (k < 0) err = fs_error("reading", "a file");
        if (k <= 0) break;
        done += (size_t)k;
    }

    size_t got = done > before ? done - before : 0;
    if (got > n) got = n;
    if (!is_aligned) {
        memcpy(to, blocks + before, got);
        free(blocks);
    }
    return err ? err : (int64_t)got;
}

static const struct file_ops direct_file_ops = {.pread = direct_pread,
                                                .pwritev = real_pwritev,
                                                .datasync = real_datasync,
                                                .size = real_size,
                                                .close = real_close};

static struct file *real_file(int fd, struct space_keeper *keeper) {
    struct real_file *real = xcalloc_lines(sizeof *real);
    struct file *f = &real->file;
    real->keeper = keeper;
    f->ops = &real_file_ops;
    f->fd = fd;
    atomic_init(&f->refs, 1);
    return f;
}

static unsigned mode_for(struct fs *fs, const char *path, bool is_folder) {
    if (fs != fs_real_for_exports()) return file_mode_at(path, is_folder);
    return is_folder ? 0755 : 0644;
}

static int open_waiting(struct fs *fs, const char *path, int how) {
    return file_owner_open(path, how, how & O_CREAT ? mode_for(fs, path, false) : 0);
}

/* Opens a file only if the system has its name and inode in memory. Older kernels cannot tell. */
static int open_cached(struct fs *fs, const char *path, int how) {
    /* In another user's folder this only probes the cache, because the path must be checked. */
    bool only_probes = file_owner_is_kept(path) && !(how & (O_CREAT | O_TRUNC));
    struct open_how h = {.flags = (uint64_t)(only_probes ? O_PATH | O_CLOEXEC : how),
                         .resolve = RESOLVE_CACHED};

    int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &h, sizeof h); /* it never creates or truncates */
    bool unable = fd < 0 && is_unavailable(errno);
    if (!unable && (fd < 0 || !only_probes)) return fd;

    if (unable && runs_loop()) {
        errno = EAGAIN;
        return -1;
    }
    if (fd >= 0) close(fd);
    return open_waiting(fs, path, how);
}

static int real_open(struct fs *fs, const char *path, unsigned flags, struct file **f) {
    int how = O_CLOEXEC | (flags & FS_WRITE ? O_RDWR : O_RDONLY) | (flags & FS_CREATE ? O_CREAT : 0) |
              (flags & FS_EXCL ? O_EXCL : 0) | (flags & FS_TRUNC ? O_TRUNC : 0);
    int fd;
    do fd = this_thread.hurries ? open_cached(fs, path, how) : open_waiting(fs, path, how);
    while (fd < 0 && is_to_repeat_for_name(path, true));
    if (fd < 0) return fs_error("opening", path);

    *f = real_file(fd, flags & FS_WRITE ? full_disk_keeper_of(path) : NULL);
    if (flags & FS_NO_ATIME) fcntl(fd, F_SETFL, O_NOATIME); /* only the file's owner may */
    if (flags & FS_DIRECT && !fcntl(fd, F_SETFL, O_DIRECT)) (*f)->ops = &direct_file_ops;
    return 0;
}

static int real_rename(struct fs *fs, const char *from, const char *to) {
    while (file_owner_rename(from, to, 0))
        if (!is_to_repeat_for_name(to, false)) return fs_error("renaming", from);
    return 0;
}
static int real_unlink(struct fs *fs, const char *path) {
    while (file_owner_unlink(path)) {
        /* NFS keeps a deleted file under such a name for as long as it is open. */
        if (errno == EBUSY && strstr(path, "/.nfs")) return OE_EXISTS;

        /* A copy-on-write file system needs room even for this. */
        if (!is_to_repeat_for_name(path, false)) return fs_error("deleting", path);
    }
    return 0;
}
static int real_mkdir(struct fs *fs, const char *path) {
    while (file_owner_mkdir(path, mode_for(fs, path, true)))
        if (!is_to_repeat_for_name(path, true)) return fs_error("making", path);
    return 0;
}
/* If the path is a link to a directory, removes only the link. */
static int real_rmdir(struct fs *fs, const char *path) {
    struct stat st;
    if (!TEMP_FAILURE_RETRY(file_owner_rmdir(path))) return 0;
    if (errno == ENOTDIR && !lstat(path, &st) && S_ISLNK(st.st_mode)) return real_unlink(fs, path);
    return fs_error("deleting", path);
}

static int with_dir(const char *path, int (*sync)(int fd)) {
    if (files_are_ephemeral) return 0;
    int fd = (int)TEMP_FAILURE_RETRY(file_owner_open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0));
    if (fd < 0) return fs_error("opening", path);
    int e = sync(fd) ? fs_error("syncing", path) : 0;
    close(fd);
    return e;
}
static int real_sync_dir(struct fs *fs, const char *path) { return with_dir(path, sync_directory); }

/* For a link, and for file systems whose readdir does not know the type, as XFS without ftype. Returns 0, or
 * -1 with errno. */
static int examine_entry(DIR *d, struct fs_entry *entry) {
    struct stat st;
    if (TEMP_FAILURE_RETRY(fstatat(dirfd(d), entry->name, &st, AT_SYMLINK_NOFOLLOW))) return -1;

    entry->is_link = S_ISLNK(st.st_mode);
    entry->inode = entry->is_link ? 0 : st.st_ino;
    bool leads_nowhere = entry->is_link && TEMP_FAILURE_RETRY(fstatat(dirfd(d), entry->name, &st, 0));
    entry->is_dir = !leads_nowhere && S_ISDIR(st.st_mode);
    return 0;
}

static int real_list(struct fs *fs, const char *path, void (*each)(void *to, const struct fs_entry *e),
                     void *to) {
    DIR *d;
    do d = file_owner_opendir(path);
    while (!d && errno == EINTR);
    if (!d) return fs_error("listing", path);

    for (struct dirent *e; (errno = 0, e = readdir(d)) || errno == EINTR;) {
        if (!e || !strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")) continue;

        struct fs_entry entry = {e->d_name, e->d_ino, e->d_type == DT_DIR, false};
        bool is_known = (e->d_type != DT_UNKNOWN && e->d_type != DT_LNK) || !examine_entry(d, &entry);
        if (is_known)
            each(to, &entry);
        else if (errno != ENOENT && errno != ESTALE) /* those say that it was deleted meanwhile */
            break;
    }
    int err = errno ? fs_error("listing", path) : 0;
    closedir(d);
    return err;
}

struct linked_sync {
    const char *directory;
    int err;
};

static void sync_if_linked(void *to, const struct fs_entry *e) {
    struct linked_sync *sync = to;
    if (sync->err || !e->is_link || !e->is_dir) return;

    char *link = xasprintf("%s/%s", sync->directory, e->name);
    sync->err = with_dir(link, sync_tree);
    free(link);
}

/* Partitions may be links to other disks, so each of those is synced, too. */
static int real_sync_all(struct fs *fs, const char *path) {
    struct linked_sync links = {path, 0};
    int err = with_dir(path, sync_tree);
    if (!err) err = real_list(fs, path, sync_if_linked, &links);
    return err ?: links.err;
}

static int real_stat(struct fs *fs, const char *path, struct fs_stat *st) {
    struct stat s;
    if (TEMP_FAILURE_RETRY(stat(path, &s))) return fs_error("examining", path);
    *st = (struct fs_stat){.size = s.st_size,
                           .mtime_ms = (int64_t)s.st_mtim.tv_sec * 1000 + s.st_mtim.tv_nsec / 1000000,
                           .allocated = s.st_blocks * S_BLKSIZE,
                           .device = s.st_dev,
                           .inode = s.st_ino,
                           .is_dir = S_ISDIR(s.st_mode)};
    return 0;
}

static int real_lock(struct fs *fs, const char *path, struct file **lock) {
    int fd = (int)TEMP_FAILURE_RETRY(open_waiting(fs, path, O_RDWR | O_CREAT | O_CLOEXEC));
    if (fd < 0) return fs_error("opening", path);
    struct flock fl = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (TEMP_FAILURE_RETRY(fcntl(fd, F_SETLK, &fl))) {
        int e = errno == EAGAIN || errno == EACCES ? OE_AGAIN : fs_error("locking", path);
        close(fd);
        return e;
    }
    *lock = real_file(fd, NULL);
    return 0;
}

static int real_set_mtime(struct fs *fs, const char *path, int64_t ms) {
    struct timespec t = {ms / 1000, ms % 1000 * 1000000};
    if (t.tv_nsec < 0) t.tv_nsec += 1000000000, t.tv_sec--;
    return file_owner_set_times(path, (struct timespec[]){{.tv_nsec = UTIME_OMIT}, t})
               ? fs_error("changing the time of", path)
               : 0;
}

static const struct fs_ops real_fs_ops = {real_open,  real_rename,   real_unlink,   real_mkdir,
                                          real_rmdir, real_sync_dir, real_sync_all, real_list,
                                          real_stat,  real_lock,     mount_id,      real_set_mtime};

static struct {
    struct fs fs, exports;
    struct space_keepers keepers;
} real = {.fs = {.ops = &real_fs_ops, .shmem = &shmem_real}, .exports = {.ops = &real_fs_ops}};

struct fs *fs_real(void) {
    return simulated() ? sim_fs() : &real.fs;
}
struct fs *fs_real_for_exports(void) {
    return &real.exports;
}
struct space_keepers *fs_real_keepers(void) {
    return &real.keepers;
}

/* ---- file_copy.h ---- */

size_t file_copy_in_kernel(struct file *from, int64_t from_at, struct file *to, int64_t to_at, size_t n) {
    if (from->fd < 0 || to->fd < 0) return 0;

    off_t source = from_at, target = to_at;
    size_t done = 0;
    while (done < n) {
        ssize_t k = copy_file_range(from->fd, &source, to->fd, &target, n - done, 0);
        if (k <= 0) break;
        done += (size_t)k;
    }
    return done;
}

void file_begin_writeback(struct file *f, int64_t at, size_t n) {
    if (f->fd >= 0 && !files_are_ephemeral) sync_file_range(f->fd, at, (off_t)n, SYNC_FILE_RANGE_WRITE);
}

/* Keeps two pieces in the disk's queue. Waiting for one takes its error, which no later sync would report. */
static int write_back_in_pieces(struct file *f) {
    enum { PIECE = 8 << 20 };
    int64_t size = f->fd < 0 || files_are_ephemeral ? 0 : file_size(f);

    for (int64_t at = 0; at + PIECE < size; at += PIECE) {
        if (sync_file_range(f->fd, at, 2 * (off_t)PIECE, SYNC_FILE_RANGE_WRITE))
            return is_unavailable(errno) ? 0 : fs_error("writing back", "a file");
        if (sync_file_range(f->fd, at, PIECE, SYNC_FILE_RANGE_WAIT_AFTER))
            return fs_error("writing back", "a file");
    }
    return 0;
}

int fs_sync_large_file(struct fs *fs, const char *path) {
    struct file *f = NULL;
    int err = fs_open(fs, path, FS_WRITE, &f);
    if (!err) err = write_back_in_pieces(f);
    if (!err) err = file_datasync(f);
    file_unref(f);
    return err;
}

/* NFS repeats a request whose answer was lost, and then reports that the link exists (link(2), BUGS). Keeps
 * errno. */
static bool are_linked(const char *from, const char *to) {
    struct stat a, b;
    int before = errno;
    bool are = !stat(from, &a) && !stat(to, &b) && a.st_nlink == 2 && a.st_ino == b.st_ino;
    errno = before;
    return are;
}

int fs_rename_new(struct fs *fs, const char *from, const char *to) {
    if (fs->ops == &real_fs_ops) {
        if (!file_owner_rename(from, to, RENAME_NOREPLACE)) return 0;
        if (!is_unavailable(errno)) return fs_error("renaming", from);
    }

    /* NFS does not know that flag, but has links. */
    if (fs->ops == &real_fs_ops && !file_owner_is_kept(to)) {
        if (!link(from, to) || are_linked(from, to)) {
            unlink(from);
            return 0;
        }
        if (!is_unavailable(errno)) return fs_error("linking", from);
    }

    /* In a simulation no other task runs between these two. */
    struct fs_stat status;
    int err = fs_stat(fs, to, &status);
    if (err == OE_NOTFOUND) return fs_rename(fs, from, to);
    return err ?: OE_EXISTS;
}

int fs_remove_empty_dir(struct fs *fs, const char *path) {
    if (fs->ops != &real_fs_ops) return fs_rmdir(fs, path);
    if (!file_owner_rmdir(path)) return 0;
    return errno == ENOENT ? OE_NOTFOUND : OE_EXISTS;
}

/* ---- what needs a descriptor ---- */

static bool is_worth_a_try(struct fs *fs) { return fs_close_some(fs) || descriptors_wait(); }

int fs_open(struct fs *fs, const char *path, unsigned flags, struct file **f) {
    int err;
    do err = fs->ops->open(fs, path, flags, f);
    while (err == OE_DESCRIPTORS && is_worth_a_try(fs));
    return err;
}

int fs_sync_dir(struct fs *fs, const char *path) {
    int err;
    do err = fs->ops->sync_dir(fs, path);
    while (err == OE_DESCRIPTORS && is_worth_a_try(fs));
    return err;
}

int fs_sync_all(struct fs *fs, const char *path) {
    int err;
    do err = fs->ops->sync_all(fs, path);
    while (err == OE_DESCRIPTORS && is_worth_a_try(fs));
    return err;
}

int fs_list_entries(struct fs *fs, const char *path, void (*each)(void *to, const struct fs_entry *e),
                    void *to) {
    int err;
    do err = fs->ops->list(fs, path, each, to);
    while (err == OE_DESCRIPTORS && is_worth_a_try(fs));
    return err;
}

int fs_lock(struct fs *fs, const char *path, struct file **lock) {
    int err;
    do err = fs->ops->lock(fs, path, lock);
    while (err == OE_DESCRIPTORS && is_worth_a_try(fs));
    return err;
}

/* ---- whole files ---- */

struct plain_names {
    void (*each)(void *to, const char *name, bool is_dir);
    void *to;
};

static void see_entry(void *to, const struct fs_entry *e) {
    const struct plain_names *n = to;
    n->each(n->to, e->name, e->is_dir);
}

int fs_list(struct fs *fs, const char *path, void (*each)(void *to, const char *name, bool is_dir),
            void *to) {
    return fs_list_entries(fs, path, see_entry, &(struct plain_names){each, to});
}

enum page_cache { USE_CACHE, BYPASS_CACHE, FORGET_CACHE };

static int read_all(struct fs *fs, const char *path, enum page_cache cache, size_t limit, uint8_t **bytes,
                    size_t *n) {
    struct file *f = NULL;
    uint8_t *p = NULL;
    int err = fs_open(fs, path, cache == BYPASS_CACHE ? FS_DIRECT : FS_READ, &f);
    if (err) return err;
    if (cache == FORGET_CACHE) file_forget(f);

    int64_t size = file_size(f), got = 0;
    if (size < 0)
        err = (int)size;
    else if ((uint64_t)size > limit)
        err = OE_LIMIT;
    else if (!(p = malloc((size_t)size + 1)))
        err = OE_NOMEM;
    else if ((got = file_pread(f, p, (size_t)size, 0)) < 0)
        err = (int)got;
    file_unref(f);
    if (err) {
        free(p);
        return err;
    }
    p[got] = 0;
    *bytes = p;
    *n = (size_t)got;
    return 0;
}

int fs_read_all(struct fs *fs, const char *path, size_t limit, uint8_t **bytes, size_t *n) {
    return read_all(fs, path, USE_CACHE, limit, bytes, n);
}

int fs_read_all_direct(struct fs *fs, const char *path, size_t limit, uint8_t **bytes, size_t *n) {
    return read_all(fs, path, BYPASS_CACHE, limit, bytes, n);
}

int fs_forget_and_read_all(struct fs *fs, const char *path, size_t limit, uint8_t **bytes, size_t *n) {
    return read_all(fs, path, FORGET_CACHE, limit, bytes, n);
}

static int replace(struct fs *fs, const char *path, const void *bytes, size_t n, bool sync) {
    struct file *f = NULL;
    char *tmp = xasprintf("%s.tmp", path);
    int err = fs_open(fs, tmp, FS_WRITE | FS_CREATE | FS_TRUNC, &f);
    if (!err) err = file_pwrite(f, bytes, n, 0);
    if (!err && sync) err = file_datasync(f);
    file_unref(f);
    if (!err) err = fs_rename(fs, tmp, path);
    free(tmp);
    return err;
}

int fs_replace(struct fs *fs, const char *path, const void *bytes, size_t n) {
    return replace(fs, path, bytes, n, false);
}

int fs_write_atomic(struct fs *fs, const char *path, const void *bytes, size_t n) {
    char *dir = xstrdup(path), *slash = strrchr(dir, '/');
    ASSERT(slash && slash > dir);
    *slash = 0;
    int err = replace(fs, path, bytes, n, true);
    if (!err) err = fs_sync_dir(fs, dir);
    free(dir);
    return err;
}

int fs_sync_file(struct fs *fs, const char *path) {
    struct file *f = NULL;
    int err = fs_open(fs, path, FS_WRITE, &f);
    if (!err) err = file_datasync(f);
    file_unref(f);
    return err;
}

struct removal {
    struct fs *fs;
    const char *dir;
    int err;
};

static void remove_file(void *to, const struct fs_entry *e) {
    struct removal *r = to;
    if (e->is_dir && !e->is_link) return;

    char *path = xasprintf("%s/%s", r->dir, e->name);
    int err = fs_unlink(r->fs, path);
    if (err && err != OE_NOTFOUND && !r->err) r->err = err;
    free(path);
}

/* Somebody else has made it, so a failure says nothing about the disk: it shows when the parent stays. */
static void remove_subdirectory(void *to, const struct fs_entry *e) {
    const struct removal *r = to;
    struct fs_stat parent, child;
    if (!e->is_dir || e->is_link) return;

    char *path = xasprintf("%s/%s", r->dir, e->name);
    if (!fs_stat(r->fs, r->dir, &parent) && !fs_stat(r->fs, path, &child) && parent.device == child.device)
        fs_remove_tree(r->fs, path);
    free(path);
}

int fs_remove_tree(struct fs *fs, const char *path) {
    struct removal r = {fs, path, 0};
    int err = fs_list_entries(fs, path, remove_file, &r);
    if (!err) err = r.err;
    if (!err) err = fs_rmdir(fs, path);

    /* Only a real directory is still there now; a link is gone. */
    if (err == OE_EXISTS) {
        err = fs_list_entries(fs, path, remove_subdirectory, &r);
        if (!err) err = fs_rmdir(fs, path);
    }
    return err == OE_NOTFOUND ? 0 : err;
}
