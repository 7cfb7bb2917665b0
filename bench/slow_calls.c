/* Preloaded into a node by bench/slow_calls.py. Makes each call wait that opens or changes a file in the
 * folder $SLOW_CALLS_FOLDER. Reads do not wait, as if the page cache had everything. Calls wait side by side,
 * as on a network volume with a deep queue.
 *
 * The file $SLOW_CALLS_STATE is a struct state, which the benchmark shares with the node. */
#undef _FILE_OFFSET_BITS /* with these, the headers would rename or define the functions below */
#undef _TIME_BITS
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { ENTRIES = 1 << 16, NAME_BYTES = 16, NS_PER_SECOND = 1000000000 };

struct state {
    _Atomic int64_t delay_ns;
    _Atomic int64_t stall_end_ns; /* on the monotonic clock; no call returns earlier */
    _Atomic int64_t delayed;      /* calls so far; `entries` is a ring with the latest of them */
    struct entry {
        char thread[NAME_BYTES], call[NAME_BYTES];
    } entries[ENTRIES];
};

static struct state *state; /* NULL: nothing waits */
static const char *folder;

__attribute__((constructor)) static void map_state(void) {
    const char *path = getenv("SLOW_CALLS_STATE");
    folder = getenv("SLOW_CALLS_FOLDER");
    if (!path || !folder) return;

    int fd = open(path, O_RDWR);
    void *mapped = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) {
        perror(path);
        _exit(1);
    }
    close(fd);
    state = mapped;
}

/* ---- which calls wait ---- */

static bool is_in_folder(const char *path) {
    size_t n = strlen(folder);
    return !strncmp(path, folder, n) && (path[n] == '/' || !path[n]);
}

/* path: NULL for the descriptor's own file. A relative one counts as the folder that it starts from. */
static bool is_slow(int fd, const char *path) {
    if (!state) return false;
    if (path && path[0] == '/') return is_in_folder(path);

    /* Most writes go to sockets, and fstat rules those out at a fraction of the cost of readlink. */
    struct stat status;
    if (fd < 0 || fstat(fd, &status) || !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode))) return false;

    char name[sizeof "/proc/self/fd/2147483647"], file[PATH_MAX];
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    ssize_t n = readlink(name, file, sizeof file - 1);
    file[n < 0 ? 0 : n] = 0;
    return is_in_folder(file);
}

/* When a call that begins now may continue; 0: at once. */
static int64_t release_time_ns(int fd, const char *path) {
    if (!is_slow(fd, path)) return 0;

    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    int64_t now_ns = (int64_t)now.tv_sec * NS_PER_SECOND + now.tv_nsec;
    int64_t stall_end_ns = state->stall_end_ns;
    int64_t release_ns = (stall_end_ns > now_ns ? stall_end_ns : now_ns) + state->delay_ns;
    return release_ns > now_ns ? release_ns : 0;
}

static void wait_for_disk(const char *call, int fd, const char *path) {
    int saved_errno = errno;
    int64_t release_ns = release_time_ns(fd, path);
    if (release_ns) {
        struct entry *entry = &state->entries[state->delayed++ % ENTRIES];
        prctl(PR_GET_NAME, entry->thread);
        snprintf(entry->call, sizeof entry->call, "%s", call);

        struct timespec release = {release_ns / NS_PER_SECOND, release_ns % NS_PER_SECOND};
        while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &release, NULL) == EINTR) continue;
    }
    errno = saved_errno;
}

/* ---- the C library's functions ---- */

#pragma GCC visibility push(default)

/* The end of a function's body: waits, and then calls the function that it stands in for. */
#define WAIT_AND_CALL(function, fd, path, ...)                                                               \
    static typeof(function) *_Atomic next;                                                                   \
    if (!next) next = (typeof(function) *)dlsym(RTLD_NEXT, #function);                                       \
    wait_for_disk(#function, fd, path);                                                                      \
    return next(__VA_ARGS__)
#define ON_FILE(function, fd, ...) WAIT_AND_CALL(function, fd, NULL, fd, __VA_ARGS__)
#define ON_PATH(function, path, ...) WAIT_AND_CALL(function, AT_FDCWD, path, path, __VA_ARGS__)
#define ON_PATH_AT(function, fd, path, ...) WAIT_AND_CALL(function, fd, path, fd, path, __VA_ARGS__)

ssize_t write(int fd, const void *bytes, size_t n) { ON_FILE(write, fd, bytes, n); }
ssize_t writev(int fd, const struct iovec *parts, int n) { ON_FILE(writev, fd, parts, n); }
ssize_t pwrite(int fd, const void *bytes, size_t n, off_t at) { ON_FILE(pwrite, fd, bytes, n, at); }
ssize_t pwrite64(int fd, const void *bytes, size_t n, off64_t at) { ON_FILE(pwrite64, fd, bytes, n, at); }
ssize_t pwritev(int fd, const struct iovec *parts, int n, off_t at) { ON_FILE(pwritev, fd, parts, n, at); }
ssize_t pwritev64(int fd, const struct iovec *parts, int n, off64_t at) {
    ON_FILE(pwritev64, fd, parts, n, at);
}

ssize_t pwritev64v2(int fd, const struct iovec *parts, int n, off64_t at, int flags) {
    if (flags & RWF_NOWAIT && release_time_ns(fd, NULL)) {
        errno = EAGAIN;
        return -1;
    }
    ON_FILE(pwritev64v2, fd, parts, n, at, flags);
}

ssize_t copy_file_range(int from, off64_t *from_at, int to, off64_t *to_at, size_t n, unsigned flags) {
    WAIT_AND_CALL(copy_file_range, to, NULL, from, from_at, to, to_at, n, flags);
}

int ftruncate(int fd, off_t size) { ON_FILE(ftruncate, fd, size); }
int ftruncate64(int fd, off64_t size) { ON_FILE(ftruncate64, fd, size); }
int fallocate64(int fd, int mode, off64_t at, off64_t n) { ON_FILE(fallocate64, fd, mode, at, n); }
int posix_fallocate64(int fd, off64_t at, off64_t n) { ON_FILE(posix_fallocate64, fd, at, n); }

int fsync(int fd) { WAIT_AND_CALL(fsync, fd, NULL, fd); }
int fdatasync(int fd) { WAIT_AND_CALL(fdatasync, fd, NULL, fd); }
int syncfs(int fd) { WAIT_AND_CALL(syncfs, fd, NULL, fd); }
int sync_file_range(int fd, off64_t at, off64_t n, unsigned flags) {
    ON_FILE(sync_file_range, fd, at, n, flags);
}

int mkdir(const char *path, mode_t mode) { ON_PATH(mkdir, path, mode); }
int mkdirat(int fd, const char *path, mode_t mode) { ON_PATH_AT(mkdirat, fd, path, mode); }
int rmdir(const char *path) { WAIT_AND_CALL(rmdir, AT_FDCWD, path, path); }
int link(const char *path, const char *to) { ON_PATH(link, path, to); }
int unlink(const char *path) { WAIT_AND_CALL(unlink, AT_FDCWD, path, path); }
int unlinkat(int fd, const char *path, int flags) { ON_PATH_AT(unlinkat, fd, path, flags); }
int rename(const char *path, const char *to) { ON_PATH(rename, path, to); }
int renameat(int fd, const char *path, int to_fd, const char *to) {
    ON_PATH_AT(renameat, fd, path, to_fd, to);
}
int renameat2(int fd, const char *path, int to_fd, const char *to, unsigned flags) {
    ON_PATH_AT(renameat2, fd, path, to_fd, to, flags);
}

/* Declares `mode`, which a caller passes only if the call may create a file. */
#define TAKE_MODE(flags)                                                                                     \
    va_list rest;                                                                                            \
    va_start(rest, flags);                                                                                   \
    bool may_create = (flags)&O_CREAT || ((flags)&O_TMPFILE) == O_TMPFILE;                                   \
    mode_t mode = may_create ? va_arg(rest, mode_t) : 0;                                                     \
    va_end(rest)

int open(const char *path, int flags, ...) {
    TAKE_MODE(flags);
    ON_PATH(open, path, flags, mode);
}

int open64(const char *path, int flags, ...) {
    TAKE_MODE(flags);
    ON_PATH(open64, path, flags, mode);
}

int openat(int fd, const char *path, int flags, ...) {
    TAKE_MODE(flags);
    ON_PATH_AT(openat, fd, path, flags, mode);
}

int openat64(int fd, const char *path, int flags, ...) {
    TAKE_MODE(flags);
    ON_PATH_AT(openat64, fd, path, flags, mode);
}

/* What openat without a mode becomes in a program that is built with _FORTIFY_SOURCE. */
int fortified_openat(int fd, const char *path, int flags) __asm__("__openat64_2");
int fortified_openat(int fd, const char *path, int flags) { return openat64(fd, path, flags); }

#pragma GCC visibility pop
