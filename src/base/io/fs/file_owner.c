/* The *owner* of a folder is the user who can change what its paths lead to. Root lends that user no right:
 *
 * 1. Beyond a symbolic link that the owner can have placed, every step is taken as the owner.
 * 2. A file that the owner can have linked into the folder is used as the owner. Data that is root's could
 *    not be used so. There we rely on the kernel, if it lets users link only files that they may write.
 * 3. The rest is the folder's own data, which root uses as itself. An earlier start may have left files of
 *    root's, and the owner may be unable to take this path, as to a container's volume from the host.
 * 4. A new file is created with the ids of the data's user. Unlike a chown afterwards, that leaves no file of
 *    root's behind after a kill. Those ids never open a file that exists. */
#include "base/io/fs/file_owner.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/io/fs/path_walk.h"
#include "base/io/process/thread_user.h"
#include "base/io/sim/sim.h"
#include "base/mem.h"

enum { ATTEMPTS_MAX = 8 }; /* to use a name whose file is replaced meanwhile */

struct owned_folder {
    const char *path; /* without a slash at its end */
    struct thread_user owner;
    struct thread_user creator; /* the user that creates new files: root, if root has set the folder up */
    bool trusts_hard_links;
    const struct owned_folder *next;
};

static const struct owned_folder *_Atomic folders; /* it only grows */

static int fail_with(int cause) {
    errno = cause;
    return -1;
}

static int close_and_return(int fd, int result) {
    int cause = errno;
    close(fd);
    errno = cause;
    return result;
}

/* ---- whose is it? ---- */

static size_t without_end_slashes(const char *path, size_t len) {
    while (len > 1 && path[len - 1] == '/') len--;
    return len;
}

/* Who can redirect this path, which ends in "."? 0: only root. */
static uid_t find_owner(const char *path, uid_t user_of_data) {
    struct path_walk walk;
    int err = path_walk_begin(&walk, path, true);
    while (!err && walk.link >= 0 && !walk.link_status.st_uid) err = path_walk_follow(&walk);
    path_walk_end(&walk);

    if (walk.link >= 0 && walk.link_status.st_uid) return walk.link_status.st_uid;
    if (walk.folder_status.st_uid) return walk.folder_status.st_uid;
    return user_of_data ?: walk.nearest_user;
}

static bool kernel_protects_hard_links(void) {
    int fd = open("/proc/sys/fs/protected_hardlinks", O_RDONLY | O_CLOEXEC);
    char value;
    return fd >= 0 && close_and_return(fd, read(fd, &value, 1) == 1 && value == '1');
}

void file_owner_keep(const char *folder, const char *marker) {
    if (simulated() || !thread_user_is_possible()) return;

    /* Missing folders above it are the owner's, too. So the path is cut after the first of them. */
    char path[PATH_MAX];
    struct stat status = {0};
    size_t len = without_end_slashes(folder, strlen(folder)), found_len = len;
    for (;;) {
        snprintf(path, sizeof path, "%.*s%s", (int)found_len, folder, found_len ? "/." : ".");
        if (!stat(path, &status) || !found_len) break;

        len = found_len = without_end_slashes(folder, found_len);
        if (found_len) found_len--;
        while (found_len && folder[found_len - 1] != '/') found_len--;
    }

    /* A folder with the sticky bit is meant for everybody, as /tmp is. */
    char marker_path[PATH_MAX];
    snprintf(marker_path, sizeof marker_path, "%s/%s", folder, marker);
    if (lstat(marker_path, &status) && status.st_mode & S_ISVTX) status.st_uid = 0;

    uid_t owner = find_owner(path, status.st_uid);
    if (!owner) return;

    struct owned_folder *added = xcalloc(1, sizeof *added);
    *added = (struct owned_folder){.path = xstrndup(folder, len), .next = folders};
    thread_user_init(&added->owner, owner);
    thread_user_init(&added->creator, status.st_uid);
    added->creator.ids.group = status.st_gid;
    added->trusts_hard_links = !status.st_uid && kernel_protects_hard_links();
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

/* It never advises removing the link, because that name may be how the node finds its records. */
char *file_owner_explain_refusal(const char *path) {
    const struct owned_folder *kept = folder_of(path);
    if (!kept) return NULL;

    return xasprintf(
        "In another user's folder, root uses symbolic and hard links only with that user's rights. "
        "If you trust that user, run `chown -R %u` on %s/ and on any of its data that is linked from "
        "elsewhere. The user must also be able to reach that data",
        kept->owner.ids.user, kept->path);
}

/* ---- following a path ---- */

struct place {
    struct path_walk walk;
    bool is_redirected; /* rule 1 applies */
};

static bool only_root_writes(const struct stat *folder) {
    return !folder->st_uid && !(folder->st_mode & (S_IWGRP | S_IWOTH));
}

/* The owner can rename a link of root's. But data that is root's could not be reached as the owner. */
static bool is_link_trusted(const struct owned_folder *kept, const struct path_walk *walk) {
    const struct stat *folder = &walk->folder_status;
    if (walk->link_status.st_uid) return false;
    if (only_root_writes(folder)) return true;

    bool is_fixed = !folder->st_uid && folder->st_mode & S_ISVTX;
    return walk->link_status.st_nlink == 1 && (is_fixed || !kept->creator.ids.user);
}

/* Runs as the owner. A third user's link must not get the owner's rights, and /proc opens this process's
 * memory and descriptors to any of its threads. */
static int follow_remaining_links(void *context) {
    struct path_walk *walk = context;
    while (!path_walk_is_in_proc(walk)) {
        if (walk->link < 0) return 0;
        if (walk->link_status.st_uid && walk->link_status.st_uid != geteuid()) break;
        if (path_walk_follow(walk)) return -1;
    }
    return fail_with(EACCES);
}

/* The caller ends the walk, also after an error. */
static int find_place(const struct owned_folder *kept, const char *path, bool follows_last,
                      struct place *place) {
    struct path_walk *walk = &place->walk;
    int err = path_walk_begin(walk, path, follows_last);
    while (!err && walk->link >= 0 && is_link_trusted(kept, walk)) err = path_walk_follow(walk);

    place->is_redirected = walk->link >= 0;
    if (err || !place->is_redirected) return err;
    return thread_user_run(&kept->owner, follow_remaining_links, walk);
}

/* ---- calls ---- */

struct call {
    enum { OPEN, SET_TIMES, SET_MODE, MKDIR, UNLINK, RENAME } kind;
    int flags;
    unsigned mode;
    const struct timespec *times;
    const struct place *at, *to; /* `to`: of a rename */
};

static bool is_about_name(const struct call *call) {
    return call->kind == MKDIR || call->kind == UNLINK || call->kind == RENAME;
}

static int finish_on_file(const struct call *call, int fd) {
    if (fd < 0 || call->kind == OPEN) return fd;
    if (call->kind == SET_TIMES) return close_and_return(fd, futimens(fd, call->times));
    return close_and_return(fd, fchmod(fd, call->mode));
}

/* With the ids that the thread has. It follows no link. */
static int make_call(void *context) {
    const struct call *call = context;
    const struct path_walk *at = &call->at->walk;
    ASSERT(at->link < 0);

    switch (call->kind) {
    case MKDIR: return mkdirat(at->folder, at->name, call->mode);
    case UNLINK: return unlinkat(at->folder, at->name, call->flags);
    case RENAME:
        return renameat2(at->folder, at->name, call->to->walk.folder, call->to->walk.name,
                         (unsigned)call->flags);
    default: return finish_on_file(call, openat(at->folder, at->name, call->flags | O_NOFOLLOW, call->mode));
    }
}

/* Rule 4. Where the data's user cannot write, root creates the file as itself. */
static int create_new(const struct owned_folder *kept, struct call call) {
    call.flags |= O_EXCL;
    if (!kept->creator.ids.user) return make_call(&call);

    int result = thread_user_run(&kept->creator, make_call, &call);
    return result >= 0 || errno == EEXIST ? result : make_call(&call);
}

static bool is_own_data(const struct owned_folder *kept, const struct path_walk *at,
                        const struct stat *file) {
    if (S_ISDIR(file->st_mode) || only_root_writes(&at->folder_status)) return true;
    return S_ISREG(file->st_mode) && (file->st_nlink <= 1 || kept->trusts_hard_links);
}

/* Rules 2 and 3. Root truncates a file only when it knows which one it has opened. ESTALE: it was
 * replaced. */
static int use_existing(const struct owned_folder *kept, struct call call) {
    const struct path_walk *at = &call.at->walk;
    struct stat named, opened;
    call.flags &= ~O_CREAT;
    if (fstatat(at->folder, at->name, &named, AT_SYMLINK_NOFOLLOW)) return -1;
    if (!is_own_data(kept, at, &named)) return thread_user_run(&kept->owner, make_call, &call);

    int fd = openat(at->folder, at->name, (call.flags & ~O_TRUNC) | O_NOFOLLOW);
    if (fd < 0) return -1;

    int err = fstat(fd, &opened);
    if (!err &&
        (opened.st_dev != named.st_dev || opened.st_ino != named.st_ino || !is_own_data(kept, at, &opened)))
        err = fail_with(ESTALE);
    if (!err && call.flags & O_TRUNC) err = ftruncate(fd, 0);
    return err ? close_and_return(fd, -1) : finish_on_file(&call, fd);
}

static int call_at_place(const struct owned_folder *kept, struct call call) {
    if (call.at->is_redirected || (call.to && call.to->is_redirected))
        return thread_user_run(&kept->owner, make_call, &call);
    if (call.kind == MKDIR || (call.kind == OPEN && call.flags & O_EXCL)) return create_new(kept, call);
    if (is_about_name(&call)) return make_call(&call);

    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        int result = use_existing(kept, call);
        if (result < 0 && errno == ENOENT && call.flags & O_CREAT) result = create_new(kept, call);
        if (result >= 0 || (errno != ESTALE && errno != EEXIST)) return result;
    }
    return -1;
}

static int call_at(const struct owned_folder *kept, const char *path, struct call call) {
    struct place place;
    call.at = &place;
    int result = find_place(kept, path, !is_about_name(&call) && !(call.flags & O_EXCL), &place);
    if (!result) result = call_at_place(kept, call);

    path_walk_end(&place.walk);
    return result;
}

int file_owner_open(const char *path, int flags, unsigned mode) {
    const struct owned_folder *kept = folder_of(path);
    if (!kept) return open(path, flags, mode);
    if (!(flags & O_CREAT)) flags &= ~O_EXCL;
    return call_at(kept, path, (struct call){OPEN, flags, mode});
}

DIR *file_owner_opendir(const char *path) {
    if (!file_owner_is_kept(path)) return opendir(path);

    int fd = file_owner_open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (fd >= 0 && !folder) close_and_return(fd, -1);
    return folder;
}

int file_owner_set_times(const char *path, const struct timespec times[2]) {
    const struct owned_folder *kept = folder_of(path);
    if (!kept) return utimensat(AT_FDCWD, path, times, 0);
    return call_at(kept, path, (struct call){SET_TIMES, O_RDONLY | O_CLOEXEC, .times = times});
}

int file_owner_chmod(const char *path, unsigned mode) {
    const struct owned_folder *kept = folder_of(path);
    if (!kept) return chmod(path, mode);
    return call_at(kept, path, (struct call){SET_MODE, O_RDONLY | O_CLOEXEC, mode});
}

int file_owner_mkdir(const char *path, unsigned mode) {
    const struct owned_folder *kept = folder_of(path);
    return kept ? call_at(kept, path, (struct call){MKDIR, .mode = mode}) : mkdir(path, mode);
}

int file_owner_unlink(const char *path) {
    const struct owned_folder *kept = folder_of(path);
    return kept ? call_at(kept, path, (struct call){UNLINK}) : unlink(path);
}

int file_owner_rmdir(const char *path) {
    const struct owned_folder *kept = folder_of(path);
    return kept ? call_at(kept, path, (struct call){UNLINK, AT_REMOVEDIR}) : rmdir(path);
}

int file_owner_rename(const char *from, const char *to, unsigned flags) {
    const struct owned_folder *kept = folder_of(from) ?: folder_of(to);
    if (!kept) return flags ? renameat2(AT_FDCWD, from, AT_FDCWD, to, flags) : rename(from, to);

    struct place target;
    int result = find_place(kept, to, false, &target);
    if (!result) result = call_at(kept, from, (struct call){RENAME, (int)flags, .to = &target});

    path_walk_end(&target.walk);
    return result;
}
