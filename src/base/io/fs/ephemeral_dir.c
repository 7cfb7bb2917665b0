/* A folder gets its name when it is locked: one with that name and without a lock belongs to nobody.
 *
 * The lock is on the folder itself (flock), so it belongs to the open descriptor, which processes share after
 * a fork, and ends with the last of them. The one that waits closes all inherited descriptors and reopens the
 * folder. */
#include "base/io/fs/ephemeral_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/fs/space.h"

bool files_are_ephemeral;

#define TEST_PREFIX "test-ottla-"
#define PLENTY (INT64_C(1) << 30)

enum { DESCRIPTORS = 16, MANY_DESCRIPTORS = 4096 };

static int delete_one(const char *path, const struct stat *st, int kind, struct FTW *at) {
    (void)st, (void)at;
    if (kind == FTW_DP || kind == FTW_DNR)
        rmdir(path);
    else
        unlink(path);
    return 0;
}

/* A descriptor with the lock, or -1: it is not ours, or somebody holds it. */
static int lock(const char *path, int how) {
    struct stat st;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0 && !fstat(fd, &st) && st.st_uid == geteuid() && !flock(fd, how)) return fd;
    if (fd >= 0) close(fd);
    return -1;
}

static void delete_when_free(const char *path, int how) {
    int fd = lock(path, how);
    if (fd < 0) return;
    nftw(path, delete_one, DESCRIPTORS, FTW_DEPTH | FTW_PHYS);
    close(fd);
}

static void delete_forgotten(const char *base, const char *prefix) {
    char path[EPHEMERAL_PATH];
    DIR *d = opendir(base);
    if (!d) return;
    for (struct dirent *e; (e = readdir(d));) {
        if (strncmp(e->d_name, prefix, strlen(prefix)) != 0) continue;
        if (snprintf(path, sizeof path, "%s/%s", base, e->d_name) < (int)sizeof path)
            delete_when_free(path, LOCK_EX | LOCK_NB);
    }
    closedir(d);
}

/* Whoever reads the output of the test's process must not wait for this one. */
static void close_all(void) {
#ifdef SYS_close_range
    if (!syscall(SYS_close_range, 0, ~0U, 0)) return;
#endif
    for (int fd = 0; fd < MANY_DESCRIPTORS; fd++) close(fd);
}

static _Noreturn void wait_and_delete(const char *path, const char *base, const char *prefix) {
    static const int ignored[] = {SIGHUP, SIGINT, SIGTERM};
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++) signal(ignored[i], SIG_IGN);
    setsid();
    prctl(PR_SET_NAME, "ottla-tidy");
    close_all();
    if (chdir("/")) _exit(1);
    delete_forgotten(base, prefix);
    delete_when_free(path, LOCK_EX);
    _exit(0);
}

/* A name that nobody looks for, until it is locked. */
static int make_in(const char *base, const char *prefix, struct ephemeral_dir *dir) {
    char fresh[EPHEMERAL_PATH - 8];
    if (snprintf(fresh, sizeof fresh, "%s/new-%sXXXXXX", base, prefix) >= (int)sizeof fresh) {
        errno = ENAMETOOLONG;
        return OE_LIMIT;
    }
    if (!mkdtemp(fresh)) return OE_IO;

    dir->lock = lock(fresh, LOCK_EX | LOCK_NB);
    snprintf(dir->path, sizeof dir->path, "%s/%s", base, strrchr(fresh, '/') + sizeof "/new-" - 1);
    if (dir->lock >= 0 && !rename(fresh, dir->path)) return 0;

    if (dir->lock >= 0) close(dir->lock);
    rmdir(fresh);
    return OE_IO;
}

int ephemeral_dir_open(const char *base, const char *prefix, struct ephemeral_dir *dir) {
    int err = make_in(base, prefix, dir);
    if (err) return err;

    dir->remover = fork();
    if (!dir->remover) wait_and_delete(dir->path, base, prefix);
    if (dir->remover > 0) return 0;

    rmdir(dir->path);
    close(dir->lock);
    return OE_LIMIT;
}

void ephemeral_dir_remove(struct ephemeral_dir *dir) {
    close(dir->lock);
    while (waitpid(dir->remover, NULL, 0) < 0 && errno == EINTR) {}
    delete_when_free(dir->path, LOCK_EX | LOCK_NB); /* in case that process was killed */
}

int ephemeral_dir_make(char path[EPHEMERAL_PATH]) {
    const char *memory = "/dev/shm", *chosen = getenv("TMPDIR");
    int64_t total, usable;
    bool plenty = !disk_space(memory, &total, &usable) && usable >= PLENTY;

    struct ephemeral_dir dir; /* its lock stays until the process ends */
    int err = plenty ? ephemeral_dir_open(memory, TEST_PREFIX, &dir) : OE_IO;
    if (err) err = ephemeral_dir_open(chosen && *chosen ? chosen : "/tmp", TEST_PREFIX, &dir);
    if (err) return err;

    files_are_ephemeral = true;
    memcpy(path, dir.path, sizeof dir.path);
    return 0;
}
