#include "base/io/fs/foreign_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/err.h"

static int last_error(void) { return errno == ENOENT || errno == ENOTDIR ? OE_NOTFOUND : OE_IO; }

/* Times beyond the year 2262 wrap around. */
static int64_t nanoseconds(struct statx_timestamp time) {
    return (int64_t)((uint64_t)time.tv_sec * 1000000000 + time.tv_nsec);
}

static enum foreign_kind kind_of_mode(unsigned mode) {
    if (S_ISREG(mode)) return FOREIGN_REGULAR;
    if (S_ISDIR(mode)) return FOREIGN_FOLDER;
    return S_ISLNK(mode) ? FOREIGN_LINK : FOREIGN_OTHER;
}

/* For sandboxes that forbid statx. Only the time of birth is lacking. */
static int stat_without_statx(int fd, const char *path, int flags, struct statx *x) {
    struct stat s;
    if (fstatat(fd, path, &s, flags)) return -1;

    *x = (struct statx){.stx_dev_major = major(s.st_dev),
                        .stx_dev_minor = minor(s.st_dev),
                        .stx_ino = s.st_ino,
                        .stx_size = (uint64_t)s.st_size,
                        .stx_mtime = {s.st_mtim.tv_sec, (uint32_t)s.st_mtim.tv_nsec},
                        .stx_ctime = {s.st_ctim.tv_sec, (uint32_t)s.st_ctim.tv_nsec},
                        .stx_nlink = (uint32_t)s.st_nlink,
                        .stx_mode = (uint16_t)s.st_mode};
    return 0;
}

static int stat_at(int fd, const char *path, int flags, struct foreign_stat *st) {
    struct statx x;
    int failed = statx(fd, path, flags, STATX_BASIC_STATS | STATX_BTIME, &x);
    if (failed && errno == EPERM) failed = stat_without_statx(fd, path, flags, &x);
    if (failed) return last_error();

    *st = (struct foreign_stat){.identity = {makedev(x.stx_dev_major, x.stx_dev_minor), x.stx_ino},
                                .size = (int64_t)x.stx_size,
                                .mtime_ns = nanoseconds(x.stx_mtime),
                                .ctime_ns = nanoseconds(x.stx_ctime),
                                .links = x.stx_nlink,
                                .kind = kind_of_mode(x.stx_mode)};
    if (x.stx_mask & STATX_BTIME) st->identity.birth_ns = nanoseconds(x.stx_btime);
    return 0;
}

int foreign_stat(const char *path, struct foreign_stat *st) {
    return stat_at(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, st);
}

int foreign_stat_open(int fd, struct foreign_stat *st) { return stat_at(fd, "", AT_EMPTY_PATH, st); }

char *foreign_resolve(const char *path) { return realpath(path, NULL); }

static enum foreign_kind kind_of_entry(DIR *folder, const struct dirent *entry) {
    struct foreign_stat st = {0};
    if (entry->d_type != DT_UNKNOWN) return kind_of_mode(DTTOIF(entry->d_type));
    return stat_at(dirfd(folder), entry->d_name, AT_SYMLINK_NOFOLLOW, &st) ? FOREIGN_OTHER : st.kind;
}

int foreign_list(const char *path, foreign_visit *visit, void *context) {
    DIR *folder = opendir(path);
    if (!folder) return last_error();

    for (struct dirent *entry; (errno = 0, entry = readdir(folder));) {
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, "..")) continue;
        visit(context, entry->d_name, entry->d_ino, kind_of_entry(folder, entry));
    }

    int reason = errno;
    closedir(folder);
    errno = reason;
    return reason ? last_error() : 0;
}

int foreign_open(const char *path, const struct file_identity *expected) {
    /* A pipe or a terminal may have taken the name since the caller has looked. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) return errno == ELOOP ? OE_NOTFOUND : last_error();

    struct foreign_stat st = {0};
    int err = foreign_stat_open(fd, &st);
    if (!err && st.kind == FOREIGN_REGULAR && file_identity_equal(&st.identity, expected)) return fd;

    int reason = errno;
    close(fd);
    errno = reason;
    return err ? err : OE_NOTFOUND;
}

void foreign_close(int fd) { close(fd); }

int64_t foreign_read(int fd, void *to, size_t n, int64_t at) {
    ssize_t got;
    do got = pread(fd, to, n, at);
    while (got < 0 && errno == EINTR);
    return got < 0 ? OE_IO : got;
}

int64_t foreign_hole_end(int fd) {
    off_t at = lseek(fd, 0, SEEK_DATA);
    return at < 0 ? 0 : at;
}
