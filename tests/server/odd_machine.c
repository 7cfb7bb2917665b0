/* Preloaded into ottla. It gives the answers of other kernels and file systems that $ODD names, separated by
 * commas. src/base/io/system_calls.md says who gives each. The first time that it plays one, it says so on
 * stderr, so that a test knows that the program has met it. */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

static bool is_named(const char *answer) {
    const char *all = getenv("ODD"), *at = all ? strstr(all, answer) : NULL;
    return at && (at == all || at[-1] == ',') && strchr(",", at[strlen(answer)]);
}

static bool announce(const char *answer, atomic_bool *was_played) {
    if (!atomic_exchange(was_played, true)) dprintf(STDERR_FILENO, "odd answer: %s\n", answer);
    return true;
}

#define PLAYS(answer)                                                                                        \
    ({                                                                                                       \
        static atomic_bool was_played;                                                                       \
        is_named(answer) && announce(answer, &was_played);                                                   \
    })

/* Every second call of a thread. */
#define IS_INTERRUPTED()                                                                                     \
    ({                                                                                                       \
        static _Thread_local unsigned calls;                                                                 \
        calls++ % 2 == 0 && PLAYS("eintr");                                                                  \
    })

static int fail(int error) {
    errno = error;
    return -1;
}

static bool is_directory(int fd) {
    struct stat64 status;
    return !fstat64(fd, &status) && S_ISDIR(status.st_mode);
}

/* It stays as it is. */
static bool is_shared_memory(int fd) {
    struct stat64 file, folder;
    return !fstat64(fd, &file) && !REAL(stat64)("/dev/shm", &folder) && file.st_dev == folder.st_dev;
}

/* ---- what the machine says of itself ---- */

int uname(struct utsname *system) {
    int result = REAL(uname)(system);
    if (getenv("ODD_RELEASE")) snprintf(system->release, sizeof system->release, "%s", getenv("ODD_RELEASE"));
    return result;
}

static int with_type(int result, struct statfs64 *status) {
    if (!result && getenv("ODD_TYPE")) status->f_type = strtol(getenv("ODD_TYPE"), NULL, 0);
    return result;
}
int statfs64(const char *path, struct statfs64 *s) { return with_type(REAL(statfs64)(path, s), s); }
int fstatfs64(int fd, struct statfs64 *s) {
    int result = REAL(fstatfs64)(fd, s);
    return is_shared_memory(fd) ? result : with_type(result, s);
}

int statvfs64(const char *path, struct statvfs64 *s) {
    if (IS_INTERRUPTED()) return fail(EINTR);
    if (REAL(statvfs64)(path, s)) return -1;

    if (PLAYS("free-inodes-undefined")) s->f_files = 4321, s->f_ffree = s->f_favail = (fsfilcnt64_t)-1;
    if (PLAYS("free-inodes-zero")) s->f_files = 4321, s->f_ffree = s->f_favail = 0;
    if (PLAYS("no-size")) s->f_blocks = s->f_bfree = s->f_bavail = s->f_files = s->f_ffree = s->f_favail = 0;
    if (PLAYS("endless-size")) s->f_blocks = s->f_bfree = s->f_bavail = (fsblkcnt64_t)-1 / s->f_frsize;
    if (PLAYS("overdrawn")) s->f_bavail = (fsblkcnt64_t)-1000;
    return 0;
}

/* ---- reading ---- */

ssize_t preadv64v2(int fd, const struct iovec *v, int count, off64_t at, int flags) {
    if (flags & RWF_NOWAIT && PLAYS("nowait-returns-zero")) return 0;
    if (PLAYS("no-nowait")) return fail(EOPNOTSUPP);
    if (PLAYS("forbids-new-calls")) return fail(EPERM);
    return REAL(preadv64v2)(fd, v, count, at, flags);
}

ssize_t pread64(int fd, void *to, size_t n, off64_t at) {
    enum { SHORT = 1000 };
    ssize_t got = REAL(pread64)(fd, to, n, at);
    return got > SHORT && PLAYS("short-reads-and-writes") ? SHORT + (got - SHORT) / 2 : got;
}

ssize_t sendfile64(int socket, int fd, off64_t *at, size_t n) {
    return PLAYS("no-sendfile") ? fail(EINVAL) : REAL(sendfile64)(socket, fd, at, n);
}

/* ---- writing ---- */

ssize_t pwritev64(int fd, const struct iovec *v, int count, off64_t at) {
    if (IS_INTERRUPTED()) return fail(EINTR);
    if (v->iov_len > 1 && PLAYS("short-reads-and-writes"))
        return pwrite64(fd, v->iov_base, v->iov_len / 2, at);
    return REAL(pwritev64)(fd, v, count, at);
}

int ftruncate64(int fd, off64_t size) { return IS_INTERRUPTED() ? fail(EINTR) : REAL(ftruncate64)(fd, size); }

static int grow_by_a_hole(int fd, off64_t size) {
    struct stat64 status;
    return fstat64(fd, &status) || (status.st_size < size && REAL(ftruncate64)(fd, size)) ? -1 : 0;
}

int fallocate64(int fd, int mode, off64_t at, off64_t n) {
    if (IS_INTERRUPTED()) return fail(EINTR);
    if (PLAYS("no-fallocate")) return fail(EOPNOTSUPP);
    if (PLAYS("fallocate-makes-holes")) return mode ? 0 : grow_by_a_hole(fd, at + n);
    return REAL(fallocate64)(fd, mode, at, n);
}

int posix_fallocate64(int fd, off64_t at, off64_t n) {
    if (is_shared_memory(fd)) return REAL(posix_fallocate64)(fd, at, n);

    if (IS_INTERRUPTED()) return EINTR;
    if (PLAYS("no-fallocate")) return EINVAL;
    if (PLAYS("fallocate-makes-holes")) return grow_by_a_hole(fd, at + n) ? errno : 0;
    return REAL(posix_fallocate64)(fd, at, n);
}

int fdatasync(int fd) { return IS_INTERRUPTED() ? fail(EINTR) : REAL(fdatasync)(fd); }

int fsync(int fd) {
    if (IS_INTERRUPTED()) return fail(EINTR);
    return is_directory(fd) && PLAYS("no-sync-of-directories") ? fail(EINVAL) : REAL(fsync)(fd);
}

/* It would write back what all other tests have written. */
int syncfs(int fd) {
    (void)fd;
    return IS_INTERRUPTED() ? fail(EINTR) : 0;
}

/* ---- names ---- */

struct dirent64 *readdir64(DIR *folder) {
    struct dirent64 *entry;
    do entry = REAL(readdir64)(folder);
    while (entry && entry->d_type == DT_LNK && is_named("ignores-case")); /* see mkdir */

    if (entry && PLAYS("no-types-in-listings")) entry->d_type = DT_UNKNOWN;
    if (entry && PLAYS("no-inodes-in-listings")) entry->d_ino = 0xffffffff;
    return entry;
}

/* A name that is taken but for its case becomes a link to the folder that has it. Listings hide the link. */
static bool leads_to_twin(const char *path) {
    char parent[PATH_MAX];
    const char *name = strrchr(path, '/');
    snprintf(parent, sizeof parent, "%.*s", name ? (int)(name - path) : 0, path);
    DIR *folder = opendir(parent);

    bool has_twin = false;
    for (struct dirent64 *entry; folder && !has_twin && (entry = readdir64(folder));)
        has_twin = !strcasecmp(entry->d_name, name + 1) && !symlink(entry->d_name, path);
    if (folder) closedir(folder);
    return has_twin;
}

int mkdir(const char *path, mode_t mode) {
    if (IS_INTERRUPTED()) return fail(EINTR);
    if (is_named("ignores-case") && leads_to_twin(path) && PLAYS("ignores-case")) return fail(EEXIST);
    return REAL(mkdir)(path, mode);
}

int unlink(const char *path) {
    if (IS_INTERRUPTED()) return fail(EINTR);
    return strstr(path, "/.nfs") && PLAYS("keeps-open-files") ? fail(EBUSY) : REAL(unlink)(path);
}

int rename(const char *from, const char *to) {
    return IS_INTERRUPTED() ? fail(EINTR) : REAL(rename)(from, to);
}

int renameat2(int from_folder, const char *from, int to_folder, const char *to, unsigned flags) {
    if (flags && is_named("link-is-repeated")) return fail(EINVAL);
    if (PLAYS("forbids-new-calls")) return fail(EPERM);
    return REAL(renameat2)(from_folder, from, to_folder, to, flags);
}

int link(const char *from, const char *to) {
    int result = REAL(link)(from, to);
    return !result && PLAYS("link-is-repeated") ? fail(EEXIST) : result;
}

int stat64(const char *path, struct stat64 *status) {
    bool is_below_data = strstr(path, "/data/") && !strstr(path, "/.");
    if (is_below_data && path[strlen(path) - 1] != '.' && IS_INTERRUPTED()) return fail(EINTR);
    return REAL(stat64)(path, status);
}

int statx(int folder, const char *path, int flags, unsigned mask, struct statx *status) {
    return PLAYS("forbids-new-calls") ? fail(EPERM) : REAL(statx)(folder, path, flags, mask, status);
}

long syscall(long number, ...) {
    long a[6];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < 6; i++) a[i] = va_arg(arguments, long);
    va_end(arguments);

    bool is_new = number == SYS_openat2 || number == SYS_close_range || number == SYS_sched_setattr;
    if (is_new && PLAYS("lacks-new-calls")) return fail(ENOSYS);
    if (is_new && PLAYS("forbids-new-calls")) return fail(EPERM);
    return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
