/* A folder for test data, which is deleted when the last process that uses it ends, however it ends.
 *
 * It is in memory (/dev/shm) if there is plenty, else in $TMPDIR or /tmp. The processes hold a lock on it,
 * and a small process of its own waits for that lock, then deletes the folder. If it was killed, too, the
 * next such process deletes all unlocked folders. */
#ifndef OTTLA_BASE_IO_EPHEMERAL_DIR_H
#define OTTLA_BASE_IO_EPHEMERAL_DIR_H

#include <stdbool.h>

enum { EPHEMERAL_PATH = 1024 };

/* The files of this process go with it: syncs do nothing, and nothing is noted for a process after this
 * one. */
extern bool files_are_ephemeral;

/* Makes the folder for this process and those that it forks later. Call it before the first thread starts. 0,
 * or OE_IO or OE_LIMIT with errno set. */
int ephemeral_dir_make(char path[EPHEMERAL_PATH]);

#endif
