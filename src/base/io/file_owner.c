/* The thread takes the owner's file system ids for the one call. Unlike a chown afterwards, that leaves no
 * file of root's behind after a kill, and a link in the folder cannot make root give another file away. */
#include "base/io/file_owner.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/io/sim/sim.h"
#include "base/mem.h"

struct owned_folder {
    const char *path; /* without a slash at its end */
    size_t found_len; /* of the part of the path that existed; 0: the working directory */
    uid_t user;
    gid_t group;
    bool was_dumpable; /* the process, before any change of ids */
    const struct owned_folder *next;
};

static const struct owned_folder *_Atomic folders; /* it only grows */

/* ---- whose is it? ---- */

/* In a container root may lack these, and could not use the files that it has created for another user. */
static bool is_full_root(void) {
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
    unsigned needed = 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER | 1U << CAP_SETUID | 1U << CAP_SETGID;
    return !geteuid() && !syscall(SYS_capget, &header, sets) && (sets[0].effective & needed) == needed;
}

static int open_prefix(const char *path, size_t len) {
    char prefix[PATH_MAX];
    snprintf(prefix, sizeof prefix, "%.*s", (int)len, path);
    return open(len ? prefix : ".", O_PATH | O_DIRECTORY | O_CLOEXEC);
}

static size_t without_end_slashes(const char *path, size_t len) {
    while (len > 1 && path[len - 1] == '/') len--;
    return len;
}

void file_owner_keep(const char *folder, const char *marker) {
    if (simulated() || !is_full_root()) return;

    /* Missing folders above it are the owner's, too. So the path is cut after the first of them. */
    size_t len = without_end_slashes(folder, strlen(folder)), found_len = len;
    int found;
    while ((found = open_prefix(folder, found_len)) < 0) {
        if (errno != ENOENT || !found_len) return;
        len = found_len = without_end_slashes(folder, found_len);
        while (found_len && folder[found_len - 1] != '/') found_len--;
    }

    /* A folder with the sticky bit is meant for everybody, as /tmp is. */
    struct stat status;
    bool has_marker = found_len == len && !fstatat(found, marker, &status, AT_SYMLINK_NOFOLLOW);
    bool has_owner = has_marker || (!fstat(found, &status) && !(status.st_mode & S_ISVTX));
    close(found);
    if (!has_owner || !status.st_uid) return;

    struct owned_folder *added = xcalloc(1, sizeof *added);
    *added = (struct owned_folder){.path = xstrndup(folder, len),
                                   .found_len = found_len,
                                   .user = status.st_uid,
                                   .group = status.st_gid,
                                   .was_dumpable = prctl(PR_GET_DUMPABLE) == 1,
                                   .next = folders};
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

static const struct owned_folder *folder_of(const char *path) {
    for (const struct owned_folder *folder = folders; folder; folder = folder->next) {
        size_t len = strlen(folder->path);
        if (!strncmp(path, folder->path, len) && (!path[len] || path[len] == '/')) return folder;
    }
    return NULL;
}

bool file_owner_is_kept(const char *path) { return folder_of(path) != NULL; }

/* ---- following a path ---- */

/* Root goes as far as it safely can, because the owner may be unable to get there by this path, as to a
 * container's volume from the host. */
struct place {
    int folder;                                        /* -1, with errno: it cannot be opened */
    const char *rest;                                  /* of the path, from there */
    enum { NO_LINK, LINK_OF_ROOT, LINK_OF_USER } link; /* what the first name of the rest is */
};

static void leave_place(const struct place *place) {
    int cause = errno;
    if (place->folder >= 0) close(place->folder);
    errno = cause;
}

/* Stops at the last name, or at a link that is not root's. */
static struct place find_place(const struct owned_folder *owner, const char *path) {
    if (!owner) return (struct place){.folder = AT_FDCWD, .rest = path};
    struct place place = {.folder = open_prefix(path, owner->found_len), .rest = path + owner->found_len};

    while (place.folder >= 0) {
        place.rest += strspn(place.rest, "/");
        if (!*place.rest) place.rest = ".";

        char name[NAME_MAX + 2]; /* one that is too long stays so */
        const char *end = strchrnul(place.rest, '/');
        snprintf(name, sizeof name, "%.*s", (int)(end - place.rest), place.rest);

        struct stat status;
        place.link = NO_LINK;
        if (!fstatat(place.folder, name, &status, AT_SYMLINK_NOFOLLOW) && S_ISLNK(status.st_mode))
            place.link = status.st_uid ? LINK_OF_USER : LINK_OF_ROOT;
        if (place.link == LINK_OF_USER || !end[strspn(end, "/")]) break;

        int next =
            openat(place.folder, name, O_PATH | O_DIRECTORY | O_CLOEXEC | (place.link ? 0 : O_NOFOLLOW));
        leave_place(&place);
        place = (struct place){.folder = next, .rest = end};
    }
    return place;
}

/* ---- calls ---- */

struct call {
    enum { OPEN, MKDIR, UNLINK, RENAME } kind;
    int flags;
    unsigned mode;
    struct place at, to; /* `to`: of a rename */
};

static int call_as_self(const struct call *call) {
    const struct place *at = &call->at;
    switch (call->kind) {
    case OPEN: return openat(at->folder, at->rest, call->flags | (at->link ? 0 : O_NOFOLLOW), call->mode);
    case MKDIR: return mkdirat(at->folder, at->rest, call->mode);
    case UNLINK: return unlinkat(at->folder, at->rest, 0);
    default: return renameat(at->folder, at->rest, call->to.folder, call->to.rest);
    }
}

/* A change of ids clears the signal for the parent's death, and turns core dumps off. */
static int call_as_owner(const struct call *call, const struct owned_folder *owner) {
    int death_signal = 0;
    prctl(PR_GET_PDEATHSIG, &death_signal);
    gid_t own_group = (gid_t)setfsgid(owner->group);
    uid_t own_user = (uid_t)setfsuid(owner->user);

    int result = call_as_self(call), cause = errno;

    setfsuid(own_user);
    setfsgid(own_group);
    prctl(PR_SET_PDEATHSIG, (unsigned long)death_signal);
    if (owner->was_dumpable) prctl(PR_SET_DUMPABLE, 1UL);
    errno = cause;
    return result;
}

static int call_at(const char *path, const struct owned_folder *owner, struct call call) {
    call.at = find_place(owner, path);
    if (call.at.folder < 0) return -1;

    bool is_redirected = call.at.link == LINK_OF_USER || call.to.link == LINK_OF_USER;
    bool creates = call.kind == MKDIR || call.flags & O_CREAT;
    int result = is_redirected || creates ? call_as_owner(&call, owner) : -1;
    if (result < 0 && !is_redirected) result = call_as_self(&call);

    leave_place(&call.at);
    return result;
}

int file_owner_open(const char *path, int flags, unsigned mode) {
    const struct owned_folder *owner = folder_of(path);
    if (!owner) return open(path, flags, mode);
    return call_at(path, owner, (struct call){.kind = OPEN, .flags = flags, .mode = mode});
}

int file_owner_mkdir(const char *path, unsigned mode) {
    const struct owned_folder *owner = folder_of(path);
    return owner ? call_at(path, owner, (struct call){.kind = MKDIR, .mode = mode}) : mkdir(path, mode);
}

int file_owner_unlink(const char *path) {
    const struct owned_folder *owner = folder_of(path);
    return owner ? call_at(path, owner, (struct call){.kind = UNLINK}) : unlink(path);
}

int file_owner_rename(const char *from, const char *to) {
    const struct owned_folder *owner = folder_of(from);
    if (!owner) return rename(from, to);

    struct place target = find_place(folder_of(to), to);
    if (target.folder == -1) return -1;

    int result = call_at(from, owner, (struct call){.kind = RENAME, .to = target});
    leave_place(&target);
    return result;
}
