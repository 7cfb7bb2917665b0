/* The thread takes the owner's file system ids for the one call. Unlike a chown afterwards, that leaves no
 * file of root's behind after a kill, and a link in the folder cannot make root give another file away. */
#include "base/io/file_owner.h"

#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/io/sim/sim.h"
#include "base/mem.h"

struct owned_folder {
    const char *path; /* without a slash at its end */
    uid_t user;
    gid_t group;
    const struct owned_folder *next;
};

static const struct owned_folder *_Atomic folders; /* it only grows */

/* Returns the last name of the path, and writes the folder that holds it. */
static const char *split_path(const char *path, char parent[PATH_MAX]) {
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/') len--;
    while (len && path[len - 1] != '/') len--;

    snprintf(parent, PATH_MAX, "%.*s.", (int)len, path);
    return path + len;
}

/* ---- whose is it? ---- */

static bool find_owner(const char *folder, const char *marker, struct stat *status) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", folder, marker);
    if (!lstat(path, status)) return true;

    /* A folder with the sticky bit is meant for everybody, as /tmp is. */
    split_path(folder, path);
    return (!stat(folder, status) || !stat(path, status)) && !(status->st_mode & S_ISVTX);
}

void file_owner_keep(const char *folder, const char *marker) {
    struct stat status;
    if (simulated() || geteuid() || !find_owner(folder, marker, &status) || !status.st_uid) return;

    char *path = xstrdup(folder);
    for (size_t len = strlen(path); len > 1 && path[len - 1] == '/';) path[--len] = 0;

    struct owned_folder *added = xcalloc(1, sizeof *added);
    *added = (struct owned_folder){path, status.st_uid, status.st_gid, folders};
    while (!atomic_compare_exchange_weak(&folders, &added->next, added)) continue;
}

bool file_owner_is_other(const char *folder, const char *marker, unsigned *user) {
    char path[PATH_MAX];
    struct stat status;
    snprintf(path, sizeof path, "%s/%s", folder, marker);
    if (simulated() || !geteuid() || stat(path, &status)) return false;

    *user = status.st_uid;
    return status.st_uid && status.st_uid != geteuid();
}

/* ---- creating ---- */

static const struct owned_folder *folder_of(const char *path) {
    for (const struct owned_folder *folder = folders; folder; folder = folder->next) {
        size_t len = strlen(folder->path);
        if (!strncmp(path, folder->path, len) && (!path[len] || path[len] == '/')) return folder;
    }
    return NULL;
}

/* A folder if flags is O_DIRECTORY. -1: the path has no other owner, or that user cannot create it. */
static int create_as_owner(const char *path, int flags, unsigned mode) {
    const struct owned_folder *owner = folder_of(path);
    if (!owner) return -1;

    /* The owner may be unable to get there by this path, as to a container's volume from the host. */
    char parent_path[PATH_MAX];
    const char *name = split_path(path, parent_path);
    int parent = open(parent_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0) return -1;

    int death_signal = 0; /* a change of ids clears it */
    prctl(PR_GET_PDEATHSIG, &death_signal);
    gid_t own_group = (gid_t)setfsgid(owner->group);
    uid_t own_user = (uid_t)setfsuid(owner->user);

    int result = flags == O_DIRECTORY ? mkdirat(parent, name, mode) : openat(parent, name, flags, mode);

    setfsuid(own_user);
    setfsgid(own_group);
    prctl(PR_SET_PDEATHSIG, (unsigned long)death_signal);
    close(parent);
    return result;
}

int file_owner_open(const char *path, int flags, unsigned mode) {
    int fd = flags & O_CREAT ? create_as_owner(path, flags, mode) : -1;
    return fd >= 0 ? fd : open(path, flags, mode);
}

int file_owner_mkdir(const char *path, unsigned mode) {
    return create_as_owner(path, O_DIRECTORY, mode) ? mkdir(path, mode) : 0;
}
