/* Follows a path one name at a time, and stops at each symbolic link, so that the caller can decide with
 * whose rights to continue. It holds descriptors, so a name that is replaced meanwhile cannot mislead it. For
 * the real file system; one thread. The functions return 0, or -1 with errno. */
#ifndef OTTLA_BASE_IO_FS_PATH_WALK_H
#define OTTLA_BASE_IO_FS_PATH_WALK_H

#include <limits.h>
#include <stdbool.h>
#include <sys/stat.h>

struct path_walk {
    int folder;              /* where it has stopped */
    char name[NAME_MAX + 1]; /* in that folder: a link, or else the path's last name, which need not exist */
    int link;                /* -1: it has reached the last name */
    struct stat folder_status, link_status;
    uid_t nearest_user; /* the owner of the last folder on the way that is not root's; or 0 */

    /* private */
    char rest[PATH_MAX];
    bool follows_last;
    int links_followed;
};

/* follows_last: a link as the last name counts, too. Call path_walk_end after an error as well. */
int path_walk_begin(struct path_walk *walk, const char *path, bool follows_last);
/* Continues through the link at which it has stopped. */
int path_walk_follow(struct path_walk *walk);
bool path_walk_is_in_proc(const struct path_walk *walk);
/* Keeps errno. */
void path_walk_end(const struct path_walk *walk);

#endif
