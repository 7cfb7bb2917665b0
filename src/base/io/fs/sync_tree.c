/* The kernel hands written pages to a FUSE daemon or a file server, but only fsync tells that to flush them.
 * So there each file is synced, whether it has changed or not: times of files would be a guess. */
#include "base/io/fs/sync_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/io/process/descriptors.h"

static bool ignores_syncfs(const struct statfs *file_system) {
    /* FUSE, 9P, SMB, CIFS, SMB2, VirtualBox: see statfs(2) */
    static const uint32_t types[] = {0x65735546, 0x01021997, 0x517b, 0xff534d42, 0xfe534d42, 0x786f4256};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if ((uint32_t)file_system->f_type == types[i]) return true;
    return false;
}

static int open_entry(int directory, const char *name) {
    int fd;
    do fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    while (fd < 0 && descriptors_are_out(errno) && descriptors_wait());
    return fd;
}

static int sync_entry(int directory, const char *name);

/* Closes fd. Returns 0 or an errno. */
static int sync_directory(int fd) {
    DIR *listing = fdopendir(fd);
    if (!listing) {
        int error = errno;
        close(fd);
        return error;
    }

    int error = 0;
    for (const struct dirent *entry; !error && (errno = 0, entry = readdir(listing));) {
        const char *name = entry->d_name;

        /* The process would lose its lock on a file by closing any descriptor of it (fs_lock). */
        bool is_left_out = !strcmp(name, ".") || !strcmp(name, "..") || !strcmp(name, ".lock");
        if (!is_left_out) error = sync_entry(fd, name);
    }
    if (!error) error = errno;
    if (!error && fsync(fd)) error = errno;

    closedir(listing);
    return error;
}

/* Returns 0 or an errno. What has been deleted meanwhile needs no sync, nor does what this process may not
 * open, such as lost+found. */
static int sync_entry(int directory, const char *name) {
    struct stat st;
    if (fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW)) return errno == ENOENT ? 0 : errno;
    if (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode)) return 0;

    int fd = open_entry(directory, name);
    if (fd < 0) return errno == ENOENT || errno == EACCES ? 0 : errno;

    int error;
    if (S_ISDIR(st.st_mode)) {
        error = sync_directory(fd);
    } else {
        error = fsync(fd) ? errno : 0;
        close(fd);
    }
    return error == ENOENT ? 0 : error;
}

int sync_tree(int directory) {
    struct statfs file_system;
    if (syncfs(directory) || fstatfs(directory, &file_system)) return -1;
    if (!ignores_syncfs(&file_system)) return 0;

    int error = sync_entry(directory, ".");
    errno = error;
    return error ? -1 : 0;
}
