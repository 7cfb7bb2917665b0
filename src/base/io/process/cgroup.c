/* /proc/self/cgroup names the process's group in each hierarchy, /proc/self/mountinfo where that hierarchy is
 * mounted. A group is limited by its own files and by those of every group above it, so all of them are read
 * up to the mount point. A container often sees its group as the mount's root: then what lies above it cannot
 * be seen, and the mount point has its limits.
 *
 * Dirty pages (Linux's mm/page-writeback.c). The machine has a threshold at which write-back begins, a share
 * of the memory that its page cache could take. In version 2 each group has one too: the same share of its
 * own page cache plus its headroom, which is the least that the group or any above it may still allocate. A
 * writer is subject to both. Version 1 has no such threshold, so dirty pages can fill a group, and each
 * allocation then waits for the disk. The same rule prevents that. */
#include "base/io/process/cgroup.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATH_SIZE = 4096, LINE_SIZE = 2 * PATH_SIZE };
#define UNLIMITED_BYTES (INT64_C(1) << 62)  /* version 1 shows no limit as a number above this */
#define MOST_DIRTY_BYTES (INT64_C(2) << 30) /* a few seconds of a disk's time */

struct mount {
    char root[PATH_SIZE], at[PATH_SIZE], type[32], options[PATH_SIZE];
};

static FILE *open_below(const char *root, const char *path) {
    char full[LINE_SIZE];
    int n = snprintf(full, sizeof full, "%s%s", root, path);
    return n > 0 && (size_t)n < sizeof full ? fopen(full, "re") : NULL;
}

/* Is the word in a comma-separated list? */
static bool lists(const char *list, const char *word) {
    size_t n = strlen(word);
    for (const char *p = list; (p = strstr(p, word)); p += n)
        if ((p == list || p[-1] == ',') && (!p[n] || p[n] == ',')) return true;
    return false;
}

/* The process's group in the hierarchy that has this controller; with "", in the version 2 hierarchy. */
static bool find_group(const char *root, const char *controller, char group[PATH_SIZE]) {
    char line[LINE_SIZE];
    bool found = false;
    FILE *f = open_below(root, "/proc/self/cgroup");
    while (f && !found && fgets(line, sizeof line, f)) {
        char *controllers = strchr(line, ':'), *path = controllers ? strchr(controllers + 1, ':') : NULL;
        if (!path) continue;
        *path++ = 0;
        path[strcspn(path, "\n")] = 0;
        found = *controller ? lists(controllers + 1, controller) : !controllers[1];
        if (found) snprintf(group, PATH_SIZE, "%s", path);
    }
    if (f) fclose(f);
    return found;
}

/* "36 27 0:32 /root /mount/point rw shared:1 - type source options" */
static bool parse_mount(const char *line, struct mount *m) {
    const char *rest = strstr(line, " - ");
    return rest && sscanf(line, "%*s %*s %*s %4095s %4095s", m->root, m->at) == 2 &&
           sscanf(rest, " - %31s %*s %4095s", m->type, m->options) == 2;
}

static FILE *open_in(const char *root, const char *folder, const char *name) {
    char path[LINE_SIZE];
    int n = snprintf(path, sizeof path, "%s/%s", folder, name);
    return n > 0 && (size_t)n < sizeof path ? open_below(root, path) : NULL;
}

/* The first line of a group's file; "" if there is no such file. */
static void read_file(const char *root, const char *group, const char *name, char text[64]) {
    FILE *f = open_in(root, group, name);
    if (!f || !fgets(text, 64, f)) *text = 0;
    if (f) fclose(f);
}

/* 0 if there is no such file, and for "max". */
static int64_t read_number(const char *root, const char *group, const char *name) {
    char text[64];
    read_file(root, group, name, text);
    return strtoll(text, NULL, 10);
}

/* For a file with a name and a number on each line: sets values[i] to the number of names[i], if the file has
 * it. `names` ends with NULL. False: there is no such file. */
static bool read_counters(const char *root, const char *folder, const char *name, const char *const *names,
                          int64_t *values) {
    FILE *f = open_in(root, folder, name);
    if (!f) return false;

    for (char line[128]; fgets(line, sizeof line, f);) {
        char *space = strchr(line, ' ');
        if (!space) continue;

        *space = 0;
        for (int i = 0; names[i]; i++)
            if (!strcmp(line, names[i])) values[i] = strtoll(space + 1, NULL, 10);
    }
    fclose(f);
    return true;
}

/* Turns a group's path into its parent's. False: the group is the mount point, whose length is `top`. */
static bool go_up(char *path, size_t top) {
    char *end = strrchr(path, '/');
    if (!end || end < path + top) return false;

    *end = 0;
    return true;
}

/* ---- limits ---- */

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }

static int64_t as_limit(int64_t bytes) { return bytes > 0 && bytes < UNLIMITED_BYTES ? bytes : INT64_MAX; }

/* One group's own limit in bytes, or INT64_MAX. */
static int64_t read_memory_limit(const char *root, const char *group, bool is_version_1) {
    if (is_version_1) return as_limit(read_number(root, group, "memory.limit_in_bytes"));

    return least(as_limit(read_number(root, group, "memory.max")),
                 as_limit(read_number(root, group, "memory.high")));
}

static void limit_threads(struct cgroup_limits *l, const char *text) {
    long long threads = strtoll(text, NULL, 10);
    if (threads > 0 && threads < l->threads) l->threads = (int)threads;
}

/* quota and period are in microseconds. */
static void limit_cores(struct cgroup_limits *l, long long quota, long long period) {
    if (quota <= 0 || period <= 0) return;
    long long cores = (quota + period - 1) / period;
    if (cores < l->cores) l->cores = (int)cores;
}

/* Version 2 has all controllers in one hierarchy, version 1 mostly has one in each. */
static void read_group(const char *root, const char *group, const char *controller, struct cgroup_limits *l) {
    char text[64], period[64];
    if (!*controller) {
        long long quota = 0, in = 0;
        l->memory = least(l->memory, read_memory_limit(root, group, false));
        read_file(root, group, "cpu.max", text);
        if (sscanf(text, "%lld %lld", &quota, &in) == 2) limit_cores(l, quota, in);
        read_file(root, group, "pids.max", text);
        limit_threads(l, text);
    } else if (!strcmp(controller, "pids")) {
        read_file(root, group, "pids.max", text);
        limit_threads(l, text);
    } else if (!strcmp(controller, "memory")) {
        l->memory = least(l->memory, read_memory_limit(root, group, true));
    } else {
        read_file(root, group, "cpu.cfs_quota_us", text);
        read_file(root, group, "cpu.cfs_period_us", period);
        limit_cores(l, strtoll(text, NULL, 10), strtoll(period, NULL, 10));
    }
}

/* Version 1 also reports the strictest limit among groups that a container cannot see. */
static int64_t read_inherited_limit(const char *root, const char *group) {
    int64_t bytes = 0;
    read_counters(root, group, "memory.stat", (const char *[]){"hierarchical_memory_limit", NULL}, &bytes);
    return as_limit(bytes);
}

/* Applies the controller's limits ("": version 2) for our group and every visible group above it. */
static void read_groups(const char *root, const struct mount *m, const char *controller,
                        struct cgroup_limits *l) {
    char own[CGROUP_PATH], path[CGROUP_PATH], group[PATH_SIZE];
    if (!find_group(root, controller, group)) return;

    size_t top = strlen(m->at), above = strcmp(m->root, "/") != 0 ? strlen(m->root) : 0;
    bool below = !strncmp(group, m->root, above) && (!group[above] || group[above] == '/');
    snprintf(own, sizeof own, "%s%s", m->at, below && !strstr(group, "/..") ? group + above : "");

    int64_t memory_before = l->memory;
    bool is_memory_v1 = !strcmp(controller, "memory");
    if (is_memory_v1) l->memory = least(l->memory, read_inherited_limit(root, own));
    memcpy(path, own, sizeof path);
    do read_group(root, path, controller, l);
    while (go_up(path, top));
    if (l->memory == memory_before) return;

    memcpy(l->memory_group.path, own, sizeof own);
    l->memory_group.top = top;
    l->memory_group.is_version_1 = is_memory_v1;
}

void cgroup_read(const char *root, struct cgroup_limits *l) {
    static const char *const controllers[] = {"memory", "cpu", "pids"};
    char line[LINE_SIZE];
    struct mount m;
    *l = (struct cgroup_limits){.memory = INT64_MAX, .cores = INT_MAX, .threads = INT_MAX};
    FILE *f = open_below(root, "/proc/self/mountinfo");
    while (f && fgets(line, sizeof line, f)) {
        if (!strstr(line, "cgroup") || !parse_mount(line, &m)) continue;
        if (!strcmp(m.type, "cgroup2")) read_groups(root, &m, "", l);
        for (size_t i = 0; i < sizeof controllers / sizeof *controllers && !strcmp(m.type, "cgroup"); i++)
            if (lists(m.options, controllers[i])) read_groups(root, &m, controllers[i], l);
    }
    if (f) fclose(f);
}

/* ---- memory that cannot be dropped ---- */

/* -1: the group does not show its figures. Version 1 does not say which of the kernel's memory is a cache. */
static int64_t read_held_bytes(const char *root, const char *group, bool is_version_1) {
    static const char *const v1[] = {"total_rss", "total_shmem", NULL};
    static const char *const v2[] = {"anon",       "shmem", "sock", "kernel_stack", "slab_unreclaimable",
                                     "pagetables", NULL};
    int64_t bytes[sizeof v2 / sizeof *v2] = {0}, sum = 0;
    if (!read_counters(root, group, "memory.stat", is_version_1 ? v1 : v2, bytes)) return -1;

    for (size_t i = 0; i < sizeof bytes / sizeof *bytes; i++) sum += bytes[i];
    return sum;
}

/* Beyond memory.high the kernel only slows a group down. */
static int64_t read_hard_limit(const char *root, const char *group, bool is_version_1) {
    if (!is_version_1) return as_limit(read_number(root, group, "memory.max"));
    return least(read_memory_limit(root, group, true), read_inherited_limit(root, group));
}

/* How much more the group may swap out. Version 1 limits memory and swap together. */
static int64_t read_swap_room(const char *root, const char *group, bool is_version_1) {
    char text[64];
    read_file(root, group, is_version_1 ? "memory.memsw.limit_in_bytes" : "memory.swap.max", text);
    int64_t limit = *text >= '0' && *text <= '9' ? strtoll(text, NULL, 10) : INT64_MAX;
    if (limit >= UNLIMITED_BYTES) return INT64_MAX;
    if (!is_version_1) return limit - least(limit, read_number(root, group, "memory.swap.current"));

    int64_t swapped = 0;
    read_counters(root, group, "memory.stat", (const char *[]){"total_swap", NULL}, &swapped);
    limit -= least(limit, read_memory_limit(root, group, true));
    return limit - least(limit, swapped);
}

int64_t cgroup_memory_headroom(const char *root, const struct cgroup_limits *l) {
    if (l->memory == INT64_MAX) return INT64_MAX;

    bool is_v1 = l->memory_group.is_version_1;
    int64_t headroom = INT64_MAX, swap_kib = 0;
    char path[CGROUP_PATH];
    memcpy(path, l->memory_group.path, sizeof path);
    read_counters(root, "/proc", "meminfo", (const char *[]){"SwapFree:", NULL}, &swap_kib);

    /* With a swappiness of 0, the kernel does not swap for a group's limit. */
    int64_t swap = swap_kib << 10;
    if (swap && !read_number(root, is_v1 ? path : "/proc/sys/vm", is_v1 ? "memory.swappiness" : "swappiness"))
        swap = 0;

    do {
        if (swap) swap = least(swap, read_swap_room(root, path, is_v1));

        int64_t limit = read_hard_limit(root, path, is_v1);
        int64_t held = limit == INT64_MAX ? -1 : read_held_bytes(root, path, is_v1);
        if (held >= 0) headroom = least(headroom, limit - least(limit, held));
    } while (go_up(path, l->memory_group.top));
    return headroom == INT64_MAX ? headroom : headroom + swap;
}

void cgroup_each_process(const char *root, const struct cgroup_limits *l, void (*visit)(void *arg, int pid),
                         void *arg) {
    FILE *f = open_in(root, l->memory_group.path, "cgroup.procs");
    if (!f) return;

    /* A process in another namespace is listed as 0. */
    for (int pid; fscanf(f, "%d", &pid) == 1;)
        if (pid > 0) visit(arg, pid);
    fclose(f);
}

/* ---- dirty pages ---- */

/* The lines of memory.stat and of /proc/vmstat that matter. Only the latter has the last two. */
enum { DIRTY, ACTIVE, INACTIVE, FREE, THRESHOLD, COUNTERS };

/* The page cache of the process's group, in bytes. */
struct page_cache {
    int64_t dirty, size, headroom;
};

/* False: the group does not show its figures. */
static bool read_page_cache(const char *root, const struct cgroup_limits *l, struct page_cache *cache) {
    static const char *const v1[] = {"total_dirty", "total_active_file", "total_inactive_file", NULL};
    static const char *const v2[] = {"file_dirty", "active_file", "inactive_file", NULL};
    bool is_v1 = l->memory_group.is_version_1, found = false;
    int64_t bytes[COUNTERS] = {0}, headroom = INT64_MAX;
    char path[CGROUP_PATH];
    memcpy(path, l->memory_group.path, sizeof path);

    do {
        /* A group without the memory controller is charged to the nearest one above it that has it. */
        bool is_charged = !found && read_counters(root, path, "memory.stat", is_v1 ? v1 : v2, bytes);
        found |= is_charged;

        int64_t limit = read_memory_limit(root, path, is_v1);
        if (is_v1 && is_charged) limit = least(limit, read_inherited_limit(root, path));
        if (limit == INT64_MAX) continue;

        int64_t used = read_number(root, path, is_v1 ? "memory.usage_in_bytes" : "memory.current");
        headroom = least(headroom, limit - least(limit, used));
    } while (go_up(path, l->memory_group.top));

    *cache = (struct page_cache){bytes[DIRTY], bytes[ACTIVE] + bytes[INACTIVE], headroom};
    return found;
}

bool cgroup_has_many_dirty_pages(const char *root, const struct cgroup_limits *l) {
    static const char *const names[] = {
        "nr_dirty", "nr_active_file", "nr_inactive_file", "nr_free_pages", "nr_dirty_background_threshold",
        NULL};
    int64_t pages[COUNTERS] = {[THRESHOLD] = INT64_MAX}, page_size = sysconf(_SC_PAGESIZE);
    if (!read_counters(root, "/proc", "vmstat", names, pages)) return false;

    /* Linux begins at its threshold, and throttles writers soon after. Half of it leaves time to catch up. */
    if (pages[DIRTY] > pages[THRESHOLD] / 2) return true;

    struct page_cache cache;
    int64_t available = pages[ACTIVE] + pages[INACTIVE] + pages[FREE];
    if (l->memory == INT64_MAX || !available || !read_page_cache(root, l, &cache))
        return pages[DIRTY] * page_size > MOST_DIRTY_BYTES;

    /* The share is the same whether vm.dirty_background_ratio or vm.dirty_background_bytes sets it. */
    double share = (double)pages[THRESHOLD] / (double)available;
    double threshold = share * ((double)cache.size + (double)cache.headroom);
    return (double)cache.dirty > threshold / 2 || cache.dirty > MOST_DIRTY_BYTES;
}
