/* Keeps a folder's data with its owner when root works on it. Otherwise one command under sudo would leave
 * files that the service's user cannot open. Any thread; nothing is logged; no effect in a simulation. */
#ifndef OTTLA_BASE_IO_FS_FILE_OWNER_H
#define OTTLA_BASE_IO_FS_FILE_OWNER_H

#include <dirent.h>
#include <stdbool.h>
#include <time.h>

/* From now on, if this process is root's, what it creates at or below this path belongs to the owner of the
 * file `marker` in the folder. Without that file the folder's owner counts, and without the folder that of
 * the nearest one above it. Where that user cannot write, root creates files as itself. Root uses the
 * symbolic and hard links that a user can have placed only with that user's rights. Call it before the first
 * file is read. */
void file_owner_keep(const char *folder, const char *marker);
/* Does that apply to this path? */
bool file_owner_is_kept(const char *path);
/* What to do after EACCES, in sentences that the caller frees. NULL: the path is in no such folder. */
char *file_owner_explain_refusal(const char *path);
/* Does the marker belong to another user, and is neither of the two root? Then *user is that user's id. */
bool file_owner_is_other(const char *folder, const char *marker, unsigned *user);

/* As open, opendir, utimensat, chmod, mkdir, unlink, rmdir and renameat2, for the real file system. */
int file_owner_open(const char *path, int flags, unsigned mode);
DIR *file_owner_opendir(const char *path);
int file_owner_set_times(const char *path, const struct timespec times[2]);
int file_owner_chmod(const char *path, unsigned mode);
int file_owner_mkdir(const char *path, unsigned mode);
int file_owner_unlink(const char *path);
int file_owner_rmdir(const char *path);
int file_owner_rename(const char *from, const char *to, unsigned flags);

#endif
