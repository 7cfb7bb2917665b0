#include "base/io/process/machine.h"

#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/io/process/cgroup.h"
#include "base/io/sim/sim.h"

enum { SIM_CORES = 2, SIM_MEMORY = 1 << 30 };

static struct cgroup_limits limits;
static void read_limits(void) { cgroup_read("", &limits); }

/* As they were when first asked for: it takes dozens of files, and a start asks several times. */
static const struct cgroup_limits *our_limits(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, read_limits);
    return &limits;
}

int64_t machine_memory(void) {
    if (simulated()) return SIM_MEMORY;
    int64_t pages = sysconf(_SC_PHYS_PAGES), page = sysconf(_SC_PAGESIZE);
    int64_t all = pages > 0 && page > 0 ? pages * page : 0;
    int64_t ours = our_limits()->memory;
    return ours < INT64_MAX && (!all || ours < all) ? ours : all;
}

const struct cgroup_limits *machine_container(void) {
    return !simulated() && machine_memory() == our_limits()->memory ? our_limits() : NULL;
}

int machine_cores(void) {
    if (simulated()) return SIM_CORES;
    cpu_set_t mine; /* respects cpusets and taskset */
    long n = sched_getaffinity(0, sizeof mine, &mine) ? sysconf(_SC_NPROCESSORS_ONLN) : CPU_COUNT(&mine);
    if (n > our_limits()->cores) n = our_limits()->cores;
    return n > 1 ? (int)n : 1;
}

int machine_threads(void) {
    struct rlimit of_user;
    if (simulated()) return INT_MAX;
    int ours = our_limits()->threads;
    return !getrlimit(RLIMIT_NPROC, &of_user) && of_user.rlim_cur < (rlim_t)ours ? (int)of_user.rlim_cur
                                                                                 : ours;
}

bool machine_has_many_dirty_pages(void) {
    return !simulated() && cgroup_has_many_dirty_pages("", our_limits());
}

struct kernel_release machine_kernel(void) {
    struct utsname system;
    struct kernel_release release = {0};
    if (simulated() || uname(&system)) return release;

    char *rest;
    release.major = (int)strtol(system.release, &rest, 10);
    if (*rest == '.') release.minor = (int)strtol(rest + 1, NULL, 10);
    return release;
}

void machine_name(char name[MACHINE_NAME]) {
    memcpy(name, "localhost", sizeof "localhost");
    if (!simulated()) gethostname(name, MACHINE_NAME - 1);
}
