/* What the control groups of this process allow it: a container's limits, which the machine's own figures do
 * not show. Both versions, as the kernel documents them (admin-guide/cgroup-v2, cgroup-v1). */
#ifndef OTTLA_BASE_IO_PROCESS_CGROUP_H
#define OTTLA_BASE_IO_PROCESS_CGROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { CGROUP_PATH = 8192 };

struct cgroup_limits {
    int64_t memory; /* bytes; INT64_MAX: no limit */
    int cores;      /* rounded up; INT_MAX: no limit */
    int threads;    /* the limit for all of the cgroup's processes together; INT_MAX: no limit */
    struct {
        char path[CGROUP_PATH]; /* the folder of the process's own group */
        size_t top;             /* the length of the mount point in it */
        bool is_version_1;
    } memory_group; /* in the hierarchy that limits memory, if one does */
};

/* The strictest limits of the process's own groups and the groups around them. `root` is put in front of
 * every path that is read: "" on a real machine. A file that cannot be read limits nothing. Any thread. */
void cgroup_read(const char *root, struct cgroup_limits *l);

/* As machine_has_many_dirty_pages, for a process with these limits. It reads the present figures, which
 * takes a few files. Any thread. */
bool cgroup_has_many_dirty_pages(const char *root, const struct cgroup_limits *l);

/* The bytes that may still be allocated before the kernel must kill, if it drops its caches and swaps.
 * INT64_MAX: there is no such limit, or the figures cannot be read. It reads a few files. Any thread. */
int64_t cgroup_memory_headroom(const char *root, const struct cgroup_limits *l);

/* Calls `visit` for each process of the group whose memory is limited. Any thread. */
void cgroup_each_process(const char *root, const struct cgroup_limits *l, void (*visit)(void *arg, int pid),
                         void *arg);

#endif
