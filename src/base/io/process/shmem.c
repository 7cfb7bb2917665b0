#include "base/io/process/shmem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/process/descriptors.h"

#define FOLDER "/dev/shm"
#define PREFIX "ottla-"

static void path_of(const char *name, char path[sizeof FOLDER PREFIX + SHMEM_NAME + 1]) {
    snprintf(path, sizeof FOLDER PREFIX + SHMEM_NAME + 1, FOLDER "/" PREFIX "%s", name);
}

/* Anybody may create files in /dev/shm, so this accepts only files that nobody else can open, and that are in
 * memory. */
static bool is_ours(int fd) {
    struct stat st;
    struct statfs fs;
    return !fstat(fd, &st) && S_ISREG(st.st_mode) && st.st_uid == geteuid() && !(st.st_mode & 077) &&
           !fstatfs(fd, &fs) && fs.f_type == TMPFS_MAGIC;
}

static bool is_empty(int fd) {
    struct stat st;
    return !fstat(fd, &st) && !st.st_size;
}

/* Opens and locks the file (LOCK_SH, LOCK_EX); a descriptor or an error. */
static int open_locked(const char *name, int flags, int lock) {
    char path[sizeof FOLDER PREFIX + SHMEM_NAME + 1];
    path_of(name, path);
    int fd;
    do fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | flags, 0600);
    while (fd < 0 && descriptors_are_out(errno) && descriptors_wait());
    if (fd < 0) return errno == ENOENT ? OE_NOTFOUND : OE_IO;

    /* A file cannot be created and locked in one step. It stays empty until its maker has the lock, and
     * meanwhile must not pass for that of a dead process. */
    bool is_being_made = !(flags & O_CREAT) && is_empty(fd);
    int err = is_ours(fd) ? 0 : OE_IO;
    if (!err && (is_being_made || flock(fd, lock | LOCK_NB))) err = OE_AGAIN;
    if (!err) return fd;
    close(fd);
    return err;
}

static int real_read(struct fs *fs, const char *name, size_t most, uint8_t **bytes, size_t *n) {
    struct stat st;
    int fd = open_locked(name, 0, LOCK_SH);
    if (fd < 0) return fd;
    int err = fstat(fd, &st) ? OE_IO : 0;
    size_t size = err ? 0 : (uint64_t)st.st_size < most ? (size_t)st.st_size : most;
    uint8_t *p = malloc(size + 1);
    ssize_t k = p ? pread(fd, p, size, 0) : -1;
    if (k < 0) err = p ? OE_IO : OE_NOMEM;
    close(fd);
    if (err) {
        free(p);
        return err;
    }
    *bytes = p;
    *n = (size_t)k;
    return 0;
}

static void real_forget(struct fs *fs, const char *name) {
    char path[sizeof FOLDER PREFIX + SHMEM_NAME + 1];
    path_of(name, path);
    unlink(path);
}

static int real_make(struct fs *fs, const char *name, size_t size, size_t limit, struct shmem *m) {
    int fd = open_locked(name, O_CREAT, LOCK_EX);
    if (fd < 0) return fd;
    void *at = MAP_FAILED;
    int err = ftruncate(fd, 0) || posix_fallocate(fd, 0, (off_t)size) ? OE_NOSPC : 0;
    if (!err) at = mmap(NULL, limit, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED) {
        real_forget(fs, name);
        close(fd);
        return err ? err : OE_NOMEM;
    }
    *m = (struct shmem){.at = at, .size = size, .limit = limit, .fd = fd};
    snprintf(m->name, sizeof m->name, "%s", name);
    return 0;
}

/* Allocates all pages now. Otherwise a store could fail later, and only by a signal. */
static int real_grow(struct fs *fs, struct shmem *m, size_t size) {
    if (size > m->limit) return OE_LIMIT;
    if (posix_fallocate(m->fd, (off_t)m->size, (off_t)(size - m->size))) return OE_NOSPC;
    m->size = size;
    return 0;
}

static int real_rename(struct fs *fs, struct shmem *m, const char *name) {
    char from[sizeof FOLDER PREFIX + SHMEM_NAME + 1], to[sizeof from];
    path_of(m->name, from);
    path_of(name, to);
    if (rename(from, to)) return OE_IO;
    snprintf(m->name, sizeof m->name, "%s", name);
    return 0;
}

static void real_leave(struct fs *fs, struct shmem *m) {
    munmap(m->at, m->limit);
    close(m->fd);
    m->at = NULL;
}

static void real_each(struct fs *fs, void (*each)(void *to, const char *name), void *to) {
    DIR *d = opendir(FOLDER);
    if (!d) return;
    for (struct dirent *e; (e = readdir(d));)
        if (!strncmp(e->d_name, PREFIX, sizeof PREFIX - 1) &&
            strlen(e->d_name) < sizeof PREFIX - 1 + SHMEM_NAME)
            each(to, e->d_name + sizeof PREFIX - 1);
    closedir(d);
}

const struct shmem_ops shmem_real = {real_read,  real_make,   real_grow, real_rename,
                                     real_leave, real_forget, real_each};
