/* Where a path or a descriptor really leads: an absolute path without links, "." and "..". Not for a
 * simulation. Any thread; nothing is logged. */
#ifndef OTTLA_BASE_IO_FS_REAL_PATH_H
#define OTTLA_BASE_IO_FS_REAL_PATH_H

#include <stdbool.h>

enum { REAL_PATH_MAX = 4096 }; /* with the NUL */

/* The path is absolute, and its last parts need not exist. 0, or OE_NOTFOUND if that cannot be determined: a
 * folder may not be entered, a link leads nowhere, or ".." follows what does not exist. */
int real_path_of(const char *path, char real[REAL_PATH_MAX]);
/* The path of a deleted file ends with " (deleted)". 0, or OE_NOTFOUND: it has none, as a pipe. */
int real_path_of_fd(int fd, char real[REAL_PATH_MAX]);
/* Is there anything of this name, be it only a link? */
bool real_path_exists(const char *path);

#endif
