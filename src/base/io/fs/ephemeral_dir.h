/* A folder for the data of a test or a drill, which only its user can enter. It is deleted when the last
 * process that uses it ends, however it ends.
 *
 * The processes hold a lock on it, and a small process of its own waits for that lock, then deletes the
 * folder. If it was killed, too, the next such process deletes all unlocked folders. */
#ifndef OTTLA_BASE_IO_FS_EPHEMERAL_DIR_H
#define OTTLA_BASE_IO_FS_EPHEMERAL_DIR_H

#include <stdbool.h>

enum { EPHEMERAL_PATH = 1024 };

/* The files of this process go with it: syncs do nothing, and nothing is noted for a process after this
 * one. */
extern bool files_are_ephemeral;

struct ephemeral_dir {
    char path[EPHEMERAL_PATH];
    int lock, remover; /* private: a descriptor, and the id of the process that waits for it */
};

/* Makes a folder in `base`, an absolute path, for this process and those that it forks later. Its name begins
 * with `prefix`, and this user's other folders with that prefix are deleted unless they are in use.
 * Call it before the first thread starts. 0, or OE_IO or OE_LIMIT with errno set. */
int ephemeral_dir_open(const char *base, const char *prefix, struct ephemeral_dir *dir);
/* Deletes it, and returns when it is gone. The forked processes must have ended. Any thread; once. */
void ephemeral_dir_remove(struct ephemeral_dir *dir);

/* Like ephemeral_dir_open, for a test: in memory (/dev/shm) if there is plenty, else in $TMPDIR or /tmp. It
 * sets files_are_ephemeral. */
int ephemeral_dir_make(char path[EPHEMERAL_PATH]);

#endif
