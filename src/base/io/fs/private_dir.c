/* A folder's name is a random number, and its owner holds a lock on the byte of the parent that has this
 * number. The lock ends with its process, and unlike a process id it means the same in every container that
 * shares the parent. It is taken before the folder exists. */
#include "base/io/fs/private_dir.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/space.h"
#include "base/number.h"

#define NUMBER_MAX (INT64_MAX / 2)
#define FREE_BYTES_MAX (INT64_C(16) << 30)

enum { DESCRIPTORS = 8, NUMBER_DIGITS = 24 };

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *at) {
    remove(path);
    return 0;
}

static void remove_tree(const char *path) { nftw(path, remove_entry, DESCRIPTORS, FTW_DEPTH | FTW_PHYS); }

static struct flock byte_lock(short type, int64_t number) {
    return (struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = number, .l_len = 1};
}

static void remove_abandoned(const char *parent, int parent_fd) {
    DIR *entries = opendir(parent);
    if (!entries) return;

    for (const struct dirent *entry; (entry = readdir(entries));) {
        int64_t number;
        if (number_parse(kstr_of(entry->d_name), 0, NUMBER_MAX, &number)) continue;

        struct flock lock = byte_lock(F_WRLCK, number);
        if (fcntl(parent_fd, F_OFD_GETLK, &lock) || lock.l_type != F_UNLCK) continue;

        char path[PRIVATE_DIR_PATH];
        if (snprintf(path, sizeof path, "%s/%" PRId64, parent, number) < (int)sizeof path) remove_tree(path);
    }
    closedir(entries);
}

/* A descriptor, or -1. Anybody can take a name in a shared folder first, so the owner is checked. */
static int open_parent(const char *path) {
    mkdir(path, S_IRWXU);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return -1;

    /* systemd-tmpfiles leaves a folder alone that is locked so. */
    flock(fd, LOCK_SH | LOCK_NB);

    struct stat status;
    if (!fstat(fd, &status) && status.st_uid == geteuid() && !(status.st_mode & (S_IRWXG | S_IRWXO)))
        return fd;
    close(fd);
    return -1;
}

static bool reserve_in(struct private_dir *dir, const char *base, const char *name) {
    char parent[PRIVATE_DIR_PATH - NUMBER_DIGITS];
    if (snprintf(parent, sizeof parent, "%s/%s-%u", base, name, geteuid()) >= (int)sizeof parent)
        return false;
    int fd = open_parent(parent);
    if (fd < 0) return false;
    remove_abandoned(parent, fd);

    int64_t number = (int64_t)(clock_entropy() % NUMBER_MAX);
    struct flock lock = byte_lock(F_RDLCK, number);
    if (fcntl(fd, F_OFD_SETLK, &lock)) {
        close(fd);
        return false;
    }
    snprintf(dir->path, sizeof dir->path, "%s/%" PRId64, parent, number);
    dir->parent_fd = fd;
    return true;
}

static int reserve(struct private_dir *dir, const char *chosen, const char *name) {
    dir->path[0] = 0;
    if (!chosen) chosen = getenv("TMPDIR");
    if (chosen && *chosen) return reserve_in(dir, chosen, name) ? 0 : OE_IO;
    return reserve_in(dir, "/var/tmp", name) || reserve_in(dir, "/tmp", name) ? 0 : OE_IO;
}

int private_dir_reserve(struct private_dir *dir, const char *name) { return reserve(dir, NULL, name); }

void private_dir_release(struct private_dir *dir) {
    if (!dir->path[0]) return;
    remove_tree(dir->path);
    close(dir->parent_fd);
    dir->path[0] = 0;
}

void private_dir_sweep(const char *base, const char *name) {
    struct private_dir dir;
    if (!reserve(&dir, base, name)) private_dir_release(&dir);
}

int64_t private_dir_room(const struct private_dir *dir, int64_t free_bytes) {
    const char *slash = strrchr(dir->path, '/');
    if (!slash) return INT64_MAX;

    char parent[PRIVATE_DIR_PATH]; /* the folder itself may not exist yet */
    int64_t total, usable;
    snprintf(parent, sizeof parent, "%.*s", (int)(slash - dir->path), dir->path);
    if (disk_space(parent, &total, &usable)) return INT64_MAX;

    if (!free_bytes) free_bytes = total / 10 < FREE_BYTES_MAX ? total / 10 : FREE_BYTES_MAX;
    return usable - free_bytes;
}

bool private_dir_is_crowding(const struct private_dir *dir, int64_t free_bytes) {
    DIR *entries = private_dir_room(dir, free_bytes) < 0 ? opendir(dir->path) : NULL;
    if (!entries) return false;

    bool has_data = false;
    for (const struct dirent *entry; !has_data && (entry = readdir(entries));) {
        struct stat status;
        has_data =
            !fstatat(dirfd(entries), entry->d_name, &status, 0) && S_ISREG(status.st_mode) && status.st_size;
    }
    closedir(entries);
    return has_data;
}
