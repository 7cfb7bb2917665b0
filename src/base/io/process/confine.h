/* Has the kernel confine this process for good, so that code which takes it over can do little else than the
 * process's own work. Not in a simulation.
 *
 *   Landlock   it opens only the files that it has named, and cannot look into other processes
 *   seccomp    it makes only the system calls of a list (confine_calls.h): it starts no program or process,
 *              signals only itself, changes no file's mode or owner, and listens on no socket
 *
 * It can still find out whether a file exists, and how large it is. */
#ifndef OTTLA_BASE_IO_PROCESS_CONFINE_H
#define OTTLA_BASE_IO_PROCESS_CONFINE_H

#include <stdbool.h>

#include "base/vec.h"

/* Lists of paths end with NULL. A folder stands for all that is in it; a path that is missing is skipped. */
struct confinement {
    /* Besides these it may read the system's libraries, and what they read of /proc and /sys. */
    const char *const *readable;
    const char *const *writable; /* folders */
    bool connects;               /* it may look up names, and connect by TCP and UDP */
    bool uses_ticket_cache;      /* Kerberos's cache may be behind a Unix socket or in the kernel's keyring */
};

/* The readable paths that were no folders, as they were then. Begins as zeros. */
struct granted_files {
    VEC_OF(struct granted_file);
};

/* Once, while the process has one thread: others would stay free, which is logged. It uses what the kernel
 * has, and fills *granted unless that is NULL. 0, or OE_IO with a static text in *why: the kernel has a part,
 * but it has failed, so the process must not continue. */
int confine_process(const struct confinement *confinement, struct granted_files *granted, const char **why);
/* Has one of them been replaced or created since? The kernel knows files by their identity, so the
 * process cannot read the new one. Any thread. */
bool granted_files_are_outdated(const struct granted_files *granted);
void granted_files_free(struct granted_files *granted);

/* For the paths that have the user's number in them. */
unsigned confine_user_id(void);

/* Whether confine_process can use these two here. Any thread. */
bool confine_has_landlock(void);
bool confine_has_seccomp(void);

#endif
