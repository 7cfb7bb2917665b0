/* A name for a folder of temporary files that only this user can enter, and that does not outlive its owner
 * for long. Whoever needs the folder makes it. Not for a simulation. Any thread.
 *
 * It lies in NAME-UID in $TMPDIR, or else in /var/tmp, since /tmp is often memory. The next reservation there
 * removes the folders of processes that have died. */
#ifndef OTTLA_BASE_IO_FS_PRIVATE_DIR_H
#define OTTLA_BASE_IO_FS_PRIVATE_DIR_H

#include <stdbool.h>
#include <stdint.h>

enum { PRIVATE_DIR_PATH = 1024 };

struct private_dir {
    char path[PRIVATE_DIR_PATH]; /* empty: there is none */
    int parent_fd;               /* holds the reservation */
};

/* 0, or OE_IO and an empty path: no place can be written, or somebody else owns NAME-UID. */
int private_dir_reserve(struct private_dir *dir, const char *name);
/* Removes the folder with all that is in it. An empty path is allowed. */
void private_dir_release(struct private_dir *dir);
/* Does it have a file that is not empty, while its file system has less than so many bytes free? 0 stands for
 * a tenth of that file system, and at most 16 GiB. An empty path is allowed. */
bool private_dir_is_crowding(const struct private_dir *dir, int64_t free_bytes);
/* How many more bytes it can take before that is so; negative: none. INT64_MAX: it is not known. */
int64_t private_dir_room(const struct private_dir *dir, int64_t free_bytes);
/* Removes the folders of processes that have died. base: their $TMPDIR; NULL: ours. */
void private_dir_sweep(const char *base, const char *name);

#endif
