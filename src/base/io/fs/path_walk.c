#include "base/io/fs/path_walk.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/assert.h"

enum { LINKS_MAX = 40 }; /* as in the kernel */

static int fail_with(int cause) {
    errno = cause;
    return -1;
}

/* Takes over the descriptor, which is -1 after a failed open. */
static int enter_folder(struct path_walk *walk, int folder) {
    if (folder < 0) return -1;
    if (walk->folder >= 0) close(walk->folder);
    walk->folder = folder;

    if (fstat(folder, &walk->folder_status)) return -1;
    if (walk->folder_status.st_uid) walk->nearest_user = walk->folder_status.st_uid;
    return 0;
}

/* Moves the first name of the rest to walk->name. */
static int take_name(struct path_walk *walk) {
    const char *name = walk->rest + strspn(walk->rest, "/"), *end = strchrnul(name, '/');
    if (end - name > NAME_MAX) return fail_with(ENAMETOOLONG);

    snprintf(walk->name, sizeof walk->name, "%.*s", *name ? (int)(end - name) : 1, *name ? name : ".");
    end += strspn(end, "/");
    memmove(walk->rest, end, strlen(end) + 1);
    return 0;
}

static int walk_to_next_stop(struct path_walk *walk) {
    if (*walk->rest == '/' && enter_folder(walk, open("/", O_PATH | O_CLOEXEC))) return -1;

    while (!take_name(walk)) {
        bool is_last = !*walk->rest;
        if (is_last && !walk->follows_last) return 0;

        /* Only O_DIRECTORY triggers an automount. */
        int how = O_PATH | O_NOFOLLOW | O_CLOEXEC;
        int next = openat(walk->folder, walk->name, is_last ? how : how | O_DIRECTORY);
        if (next < 0 && errno == ENOTDIR) next = openat(walk->folder, walk->name, how);
        if (next < 0) return is_last && errno == ENOENT ? 0 : -1;

        if (!fstat(next, &walk->link_status) && S_ISLNK(walk->link_status.st_mode)) {
            walk->link = next;
            return 0;
        }
        if (is_last) return close(next);
        if (enter_folder(walk, next)) break;
    }
    return -1;
}

int path_walk_begin(struct path_walk *walk, const char *path, bool follows_last) {
    *walk = (struct path_walk){.folder = -1, .link = -1, .follows_last = follows_last};
    if (snprintf(walk->rest, sizeof walk->rest, "%s", path) >= PATH_MAX) return fail_with(ENAMETOOLONG);
    if (*path != '/' && enter_folder(walk, open(".", O_PATH | O_CLOEXEC))) return -1;
    return walk_to_next_stop(walk);
}

static int prepend_target(struct path_walk *walk) {
    char target[PATH_MAX];
    ssize_t len = readlinkat(walk->link, "", target, sizeof target);
    if (len < 0) return -1;

    size_t rest_size = strlen(walk->rest) + 1;
    if ((size_t)len + 1 + rest_size > sizeof walk->rest) return fail_with(ENAMETOOLONG);
    memmove(walk->rest + len + 1, walk->rest, rest_size);
    memcpy(walk->rest, target, (size_t)len);
    walk->rest[len] = '/';
    return 0;
}

int path_walk_follow(struct path_walk *walk) {
    ASSERT(walk->link >= 0);
    if (++walk->links_followed > LINKS_MAX) return fail_with(ELOOP);

    /* The text of a link such as /proc/1/root does not say where it leads. */
    if (path_walk_is_in_proc(walk)) {
        if (enter_folder(walk, openat(walk->folder, walk->name, O_PATH | O_CLOEXEC))) return -1;
    } else if (prepend_target(walk)) {
        return -1;
    }

    close(walk->link);
    walk->link = -1;
    return walk_to_next_stop(walk);
}

bool path_walk_is_in_proc(const struct path_walk *walk) {
    struct statfs system;
    return !fstatfs(walk->folder, &system) && system.f_type == PROC_SUPER_MAGIC;
}

void path_walk_end(const struct path_walk *walk) {
    int cause = errno;
    if (walk->folder >= 0) close(walk->folder);
    if (walk->link >= 0) close(walk->link);
    errno = cause;
}
