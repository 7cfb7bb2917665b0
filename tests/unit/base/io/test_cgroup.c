/* A container's limits, as /proc and /sys/fs/cgroup show them in both versions; each case is a small tree of
 * files. */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <cmocka.h>

#include "base/io/process/cgroup.h"
#include "base/io/process/machine.h"

enum { FILES = 8, MB = 1 << 20 };

struct story {
    const char *name;
    struct {
        const char *path, *text;
    } files[FILES];
    int64_t memory;
    int cores;
    int threads; /* 0: no limit */
};

#define V2_MOUNT "30 20 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n"
#define V1_MOUNTS(root)                                                                                      \
    "35 32 0:29 " root " /sys/fs/cgroup/cpu,cpuacct ro shared:9 - cgroup cgroup rw,cpu,cpuacct\n"            \
    "36 32 0:30 " root " /sys/fs/cgroup/memory ro shared:10 - cgroup cgroup rw,memory\n"

static const struct story stories[] = {
    {"no control groups", {{"/proc/self/cgroup", ""}}, INT64_MAX, INT_MAX},
    {"version 2, nothing limited",
     {{"/proc/self/cgroup", "0::/user.slice\n"},
      {"/proc/self/mountinfo", V2_MOUNT},
      {"/sys/fs/cgroup/user.slice/memory.max", "max\n"},
      {"/sys/fs/cgroup/user.slice/cpu.max", "max 100000\n"}},
     INT64_MAX,
     INT_MAX},
    {"version 2, a container that sees its group as the root",
     {{"/proc/self/cgroup", "0::/\n"},
      {"/proc/self/mountinfo", "30 20 0:26 /../../pod /sys/fs/cgroup ro - cgroup2 cgroup rw\n"},
      {"/sys/fs/cgroup/memory.max", "536870912\n"},
      {"/sys/fs/cgroup/cpu.max", "150000 100000\n"},
      {"/sys/fs/cgroup/pids.max", "4096\n"}},
     512 * MB,
     2,
     4096},
    {"version 2, the group around it is limited more",
     {{"/proc/self/cgroup", "0::/pod/container\n"},
      {"/proc/self/mountinfo", V2_MOUNT},
      {"/sys/fs/cgroup/pod/container/memory.max", "1073741824\n"},
      {"/sys/fs/cgroup/pod/container/cpu.max", "400000 100000\n"},
      {"/sys/fs/cgroup/pod/memory.max", "max\n"},
      {"/sys/fs/cgroup/pod/memory.high", "268435456\n"},
      {"/sys/fs/cgroup/pod/cpu.max", "50000 100000\n"}},
     256 * MB,
     1},
    {"version 1, a container whose mount begins at its group",
     {{"/proc/self/cgroup", "11:memory:/docker/ab12\n4:cpu,cpuacct:/docker/ab12\n"},
      {"/proc/self/mountinfo", V1_MOUNTS("/docker/ab12")},
      {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "134217728\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "300000\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n"}},
     128 * MB,
     3},
    {"version 1 beside version 2, a group within a limited one",
     {{"/proc/self/cgroup", "11:memory:/pod/inner\n4:cpuset:/other\n0::/init.scope\n"},
      {"/proc/self/mountinfo", V1_MOUNTS("/") V2_MOUNT},
      {"/sys/fs/cgroup/memory/pod/inner/memory.limit_in_bytes", "9223372036854771712\n"},
      {"/sys/fs/cgroup/memory/pod/memory.limit_in_bytes", "67108864\n"}},
     64 * MB,
     INT_MAX},
    {"version 1, a limit on threads",
     {{"/proc/self/cgroup", "5:pids:/unit\n"},
      {"/proc/self/mountinfo", "37 32 0:31 / /sys/fs/cgroup/pids ro - cgroup cgroup rw,pids\n"},
      {"/sys/fs/cgroup/pids/pids.max", "max\n"},
      {"/sys/fs/cgroup/pids/unit/pids.max", "100\n"}},
     INT64_MAX,
     INT_MAX,
     100},
};

static void write_below(const char *root, const char *path, const char *text) {
    char full[512];
    snprintf(full, sizeof full, "%s%s", root, path);
    for (char *p = full + strlen(root) + 1; (p = strchr(p, '/')); *p++ = '/') {
        *p = 0;
        mkdir(full, 0755);
    }
    FILE *f = fopen(full, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static void the_least_limit_counts(void **state) {
    for (size_t i = 0; i < sizeof stories / sizeof *stories; i++) {
        const struct story *s = &stories[i];
        char root[] = "/tmp/ottla-test-cgroup-XXXXXX", command[64];
        struct cgroup_limits l;
        assert_non_null(mkdtemp(root));
        for (int k = 0; k < FILES && s->files[k].path; k++)
            write_below(root, s->files[k].path, s->files[k].text);
        cgroup_read(root, &l);
        snprintf(command, sizeof command, "rm -r %s", root);
        assert_int_equal(system(command), 0);
        if (l.memory != s->memory || l.cores != s->cores || l.threads != (s->threads ? s->threads : INT_MAX))
            fail_msg("%s: %lld bytes, %d cores, %d threads", s->name, (long long)l.memory, l.cores,
                     l.threads);
    }
}

static void the_machine_has_something(void **state) {
    assert_true(machine_memory() > 0);
    assert_true(machine_cores() >= 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_least_limit_counts),
        cmocka_unit_test(the_machine_has_something),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
