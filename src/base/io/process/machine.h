/* The machine's resources as far as this process may use them: within a container's limits
 * (base/io/process/cgroup.h), and on the cores that it may run on. */
#ifndef OTTLA_BASE_IO_PROCESS_MACHINE_H
#define OTTLA_BASE_IO_PROCESS_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

struct cgroup_limits;

/* Bytes of memory; 0: unknown. */
int64_t machine_memory(void);
/* The limits of the container, if they leave the process less memory than the machine has; else NULL. They
 * last as long as the process. */
const struct cgroup_limits *machine_container(void);
/* At least 1. */
int machine_cores(void);
/* How many threads and processes there may be, this one's and those of its relatives together. */
int machine_threads(void);
/* Does the page cache hold so much unwritten data that writers should begin to write theirs back? Both the
 * machine and a container with a memory limit can be the reason. It reads files of /proc and of the cgroup,
 * and is false without /proc, and in a simulation. */
bool machine_has_many_dirty_pages(void);
/* The version of Linux. All zero if it is not known, and in a simulation. */
struct kernel_release {
    int major, minor;
};
struct kernel_release machine_kernel(void);
/* The host name. */
enum { MACHINE_NAME = 256 };
void machine_name(char name[MACHINE_NAME]);

#endif
