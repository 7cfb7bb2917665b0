/* What the control groups of this process allow it: a container's limits, which the machine's own figures do
 * not show. Both versions, as the kernel documents them (admin-guide/cgroup-v2, cgroup-v1). */
#ifndef OTTLA_BASE_IO_PROCESS_CGROUP_H
#define OTTLA_BASE_IO_PROCESS_CGROUP_H

#include <stdint.h>

struct cgroup_limits {
    int64_t memory; /* bytes; INT64_MAX: no limit */
    int cores;      /* rounded up; INT_MAX: no limit */
    int threads;    /* the limit for all of the cgroup's processes together; INT_MAX: no limit */
};

/* The strictest limits of the process's own groups and the groups around them. `root` is put in front of
 * every path that is read: "" on a real machine. A file that cannot be read limits nothing. Any thread. */
void cgroup_read(const char *root, struct cgroup_limits *l);

#endif
