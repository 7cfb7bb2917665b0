/* A container's limits and dirty pages, as /proc and /sys/fs/cgroup show them in both versions; each case is
 * a small tree of files. */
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

struct sample {
    const char *path, *text;
};

struct story {
    const char *name;
    struct sample files[FILES];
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
    {"version 1, a container within a limited group that it cannot see",
     {{"/proc/self/cgroup", "11:memory:/pod/inner\n"},
      {"/proc/self/mountinfo", V1_MOUNTS("/pod/inner")},
      {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"},
      {"/sys/fs/cgroup/memory/memory.stat", "cache 0\nhierarchical_memory_limit 67108864\n"}},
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

static void write_tree(char *root, const struct sample files[FILES]) {
    assert_non_null(mkdtemp(root));
    for (int k = 0; k < FILES && files[k].path; k++) write_below(root, files[k].path, files[k].text);
}

static void remove_tree(const char *root) {
    char command[64];
    snprintf(command, sizeof command, "rm -r %s", root);
    assert_int_equal(system(command), 0);
}

static void the_least_limit_counts(void **state) {
    for (size_t i = 0; i < sizeof stories / sizeof *stories; i++) {
        const struct story *s = &stories[i];
        char root[] = "/tmp/ottla-test-cgroup-XXXXXX";
        struct cgroup_limits l;
        write_tree(root, s->files);
        cgroup_read(root, &l);
        remove_tree(root);
        if (l.memory != s->memory || l.cores != s->cores || l.threads != (s->threads ? s->threads : INT_MAX))
            fail_msg("%s: %lld bytes, %d cores, %d threads", s->name, (long long)l.memory, l.cores,
                     l.threads);
    }
}

/* ---- dirty pages ---- */

/* Linux's threshold is a tenth of the memory that the page cache could take, so a twentieth is many. */
#define VMSTAT(dirty)                                                                                        \
    "nr_free_pages 60000000\nnr_zone_active_file 1\nnr_inactive_file 30000000\nnr_active_file 10000000\n"    \
    "nr_dirty " dirty "\nnr_dirty_threshold 20000000\nnr_dirty_background_threshold 10000000\n"
#define GROUPS "/sys/fs/cgroup"
#define V2_GROUP(name)                                                                                       \
    {"/proc/self/cgroup", "0::" name "\n"}, { "/proc/self/mountinfo", V2_MOUNT }

/* Each group has 100,000,000 bytes of page cache. */
static const struct {
    const char *name;
    struct sample files[FILES];
    const char *stat_path;
    long long most; /* dirty bytes that are not many yet */
} containers[] = {
    {"version 2, a container that sees its group as the root",
     {V2_GROUP("/"), {GROUPS "/memory.max", "500000000\n"}, {GROUPS "/memory.current", "200000000\n"}},
     GROUPS "/memory.stat",
     20000000},
    {"version 2, above memory.high",
     {V2_GROUP("/a"),
      {GROUPS "/a/memory.max", "500000000\n"},
      {GROUPS "/a/memory.high", "190000000\n"},
      {GROUPS "/a/memory.current", "200000000\n"}},
     GROUPS "/a/memory.stat",
     5000000},
    {"version 2, neighbours use most of a larger limit above",
     {V2_GROUP("/pod/a"),
      {GROUPS "/pod/a/memory.max", "500000000\n"},
      {GROUPS "/pod/a/memory.current", "200000000\n"},
      {GROUPS "/pod/memory.max", "900000000\n"},
      {GROUPS "/pod/memory.current", "800000000\n"},
      {GROUPS "/pod/memory.stat", "file_dirty 600000000\n"}},
     GROUPS "/pod/a/memory.stat",
     10000000},
    {"version 2, a group without the memory controller",
     {V2_GROUP("/pod/a/inner"),
      {GROUPS "/pod/a/memory.max", "max\n"},
      {GROUPS "/pod/memory.max", "500000000\n"},
      {GROUPS "/pod/memory.current", "200000000\n"}},
     GROUPS "/pod/a/memory.stat",
     20000000},
    {"version 2, so large that the disk's time decides",
     {V2_GROUP("/"), {GROUPS "/memory.max", "100000000000\n"}, {GROUPS "/memory.current", "200000000\n"}},
     GROUPS "/memory.stat",
     2LL << 30},
    {"version 1 beside version 2, a group within a limited one",
     {{"/proc/self/cgroup", "11:memory:/pod/a\n0::/\n"},
      {"/proc/self/mountinfo", V1_MOUNTS("/") V2_MOUNT},
      {GROUPS "/memory/pod/a/memory.limit_in_bytes", "9223372036854771712\n"},
      {GROUPS "/memory/pod/a/memory.usage_in_bytes", "200000000\n"},
      {GROUPS "/memory/pod/memory.limit_in_bytes", "500000000\n"},
      {GROUPS "/memory/pod/memory.usage_in_bytes", "400000000\n"}},
     GROUPS "/memory/pod/a/memory.stat",
     10000000},
    {"version 1, within a limited group that it cannot see",
     {{"/proc/self/cgroup", "11:memory:/pod/a\n"},
      {"/proc/self/mountinfo", V1_MOUNTS("/pod/a")},
      {GROUPS "/memory/memory.limit_in_bytes", "9223372036854771712\n"},
      {GROUPS "/memory/memory.usage_in_bytes", "200000000\n"}},
     GROUPS "/memory/memory.stat",
     20000000},
};

static bool has_many(const char *root, const char *vmstat) {
    struct cgroup_limits l;
    write_below(root, "/proc/vmstat", vmstat);
    cgroup_read(root, &l);
    return cgroup_has_many_dirty_pages(root, &l);
}

static void write_stat(const char *root, const char *path, long long dirty) {
    char text[256];
    if (strstr(path, "/memory/"))
        snprintf(text, sizeof text,
                 "dirty 0\nactive_file 0\nhierarchical_memory_limit 500000000\ntotal_dirty %lld\n"
                 "total_inactive_file 70000000\ntotal_active_file 30000000\n",
                 dirty);
    else
        snprintf(text, sizeof text, "file 1\nfile_dirty %lld\ninactive_file 70000000\nactive_file 30000000\n",
                 dirty);
    write_below(root, path, text);
}

static void a_container_has_a_threshold_of_its_own(void **state) {
    for (size_t i = 0; i < sizeof containers / sizeof *containers; i++) {
        char root[] = "/tmp/ottla-test-cgroup-XXXXXX";
        write_tree(root, containers[i].files);

        /* The host has gigabytes of dirty pages, but is below its own threshold until the last line. */
        write_stat(root, containers[i].stat_path, containers[i].most + 1);
        bool above = has_many(root, VMSTAT("1000000"));
        write_stat(root, containers[i].stat_path, containers[i].most - 1);
        bool below = has_many(root, VMSTAT("1000000"));
        bool on_full_host = has_many(root, VMSTAT("5000001"));

        remove_tree(root);
        if (!above || below || !on_full_host)
            fail_msg("%s: above %d, below %d, on a full host %d", containers[i].name, above, below,
                     on_full_host);
    }
}

static void without_a_limit_or_figures_the_host_decides(void **state) {
    static const struct sample trees[][FILES] = {
        {V2_GROUP("/a"), {GROUPS "/a/memory.max", "max\n"}, {GROUPS "/a/memory.stat", "file_dirty 4096\n"}},
        {V2_GROUP("/a"), {GROUPS "/a/memory.max", "500000000\n"}},
    };
    for (size_t i = 0; i < sizeof trees / sizeof *trees; i++) {
        char root[] = "/tmp/ottla-test-cgroup-XXXXXX";
        write_tree(root, trees[i]);
        bool few = has_many(root, VMSTAT("1000")), gigabytes = has_many(root, VMSTAT("1000000"));
        remove_tree(root);
        assert_false(few);
        assert_true(gigabytes);
    }
}

/* ---- headroom ---- */

#define V2_STAT(anon)                                                                                        \
    "anon " anon "\nfile 300000\nkernel 9000\nkernel_stack 1\npagetables 20\nsock 300\nshmem 4000\n"         \
    "slab_reclaimable 8000\nslab_unreclaimable 50000\n"

#define SWAP_FREE                                                                                            \
    { "/proc/meminfo", "SwapTotal:   8 kB\nSwapFree:    1 kB\n" }
#define SWAP                                                                                                 \
    SWAP_FREE, { "/proc/sys/vm/swappiness", "60\n" }

static void caches_count_as_headroom(void **state) {
    static const struct {
        struct sample files[FILES];
        int64_t headroom;
    } trees[] = {
        {{V2_GROUP("/"), {GROUPS "/memory.max", "954321\n"}, {GROUPS "/memory.stat", V2_STAT("600000")}},
         300000},
        {{V2_GROUP("/"), {GROUPS "/memory.high", "500000\n"}, {GROUPS "/memory.stat", V2_STAT("600000")}},
         INT64_MAX},
        {{V2_GROUP("/"),
          {GROUPS "/memory.max", "954321\n"},
          {GROUPS "/memory.stat", V2_STAT("600000")},
          {GROUPS "/memory.swap.max", "70\n"},
          {GROUPS "/memory.swap.current", "20\n"},
          SWAP},
         300050},
        {{V2_GROUP("/"),
          {GROUPS "/memory.max", "954321\n"},
          {GROUPS "/memory.stat", V2_STAT("600000")},
          {GROUPS "/memory.swap.max", "max\n"},
          SWAP},
         301024},
        {{{"/proc/self/cgroup", "11:memory:/a\n"},
          {"/proc/self/mountinfo", V1_MOUNTS("/a")},
          {GROUPS "/memory/memory.limit_in_bytes", "900\n"},
          {GROUPS "/memory/memory.memsw.limit_in_bytes", "970\n"},
          {GROUPS "/memory/memory.stat", "total_rss 300\ntotal_swap 20\n"},
          SWAP_FREE,
          {GROUPS "/memory/memory.swappiness", "1\n"}},
         650},
        {{V2_GROUP("/"),
          {GROUPS "/memory.max", "954321\n"},
          {GROUPS "/memory.stat", V2_STAT("600000")},
          SWAP_FREE,
          {"/proc/sys/vm/swappiness", "0\n"}},
         300000},
        {{V2_GROUP("/pod/a"),
          {GROUPS "/pod/a/memory.max", "954321\n"},
          {GROUPS "/pod/a/memory.stat", V2_STAT("600000")},
          {GROUPS "/pod/memory.max", "2054321\n"},
          {GROUPS "/pod/memory.stat", V2_STAT("1900000")}},
         100000},
        {{{"/proc/self/cgroup", "11:memory:/pod/a\n"},
          {"/proc/self/mountinfo", V1_MOUNTS("/pod/a")},
          {GROUPS "/memory/memory.stat",
           "rss 1\nhierarchical_memory_limit 900\ntotal_cache 400\ntotal_rss 300\ntotal_shmem 100\n"}},
         500},
        {{V2_GROUP("/"), {GROUPS "/memory.max", "max\n"}, {GROUPS "/memory.stat", V2_STAT("600000")}},
         INT64_MAX},
        {{V2_GROUP("/"), {GROUPS "/memory.max", "500000\n"}}, INT64_MAX},
    };
    for (size_t i = 0; i < sizeof trees / sizeof *trees; i++) {
        char root[] = "/tmp/ottla-test-cgroup-XXXXXX";
        struct cgroup_limits l;
        write_tree(root, trees[i].files);
        cgroup_read(root, &l);
        int64_t headroom = cgroup_memory_headroom(root, &l);
        remove_tree(root);
        assert_int_equal(headroom, trees[i].headroom);
    }
}

static void the_machine_has_something(void **state) {
    assert_true(machine_memory() > 0);
    assert_true(machine_cores() >= 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_least_limit_counts),
        cmocka_unit_test(a_container_has_a_threshold_of_its_own),
        cmocka_unit_test(without_a_limit_or_figures_the_host_decides),
        cmocka_unit_test(caches_count_as_headroom),
        cmocka_unit_test(the_machine_has_something),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
