/* /proc/self/cgroup names the process's group in each hierarchy, /proc/self/mountinfo where that hierarchy is
 * mounted. A group is limited by its own files and by those of every group above it, so all of them are read
 * up to the mount point. A container often sees its group as the mount's root: then what lies above it cannot
 * be seen, and the mount point has its limits. */
#include "base/io/process/cgroup.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PATH_SIZE = 4096, LINE_SIZE = 2 * PATH_SIZE };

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

/* The first line of a group's file; "" if there is no such file. */
static void read_file(const char *root, const char *group, const char *name, char text[64]) {
    char path[LINE_SIZE];
    int n = snprintf(path, sizeof path, "%s/%s", group, name);
    FILE *f = n > 0 && (size_t)n < sizeof path ? open_below(root, path) : NULL;
    if (!f || !fgets(text, 64, f)) *text = 0;
    if (f) fclose(f);
}

static void limit_memory(struct cgroup_limits *l, const char *text) {
    long long bytes = strtoll(text, NULL, 10); /* "max" parses as 0: no limit */
    if (bytes > 0 && bytes < l->memory) l->memory = bytes;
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
        read_file(root, group, "memory.max", text);
        limit_memory(l, text);
        read_file(root, group, "memory.high", text);
        limit_memory(l, text);
        read_file(root, group, "cpu.max", text);
        if (sscanf(text, "%lld %lld", &quota, &in) == 2) limit_cores(l, quota, in);
        read_file(root, group, "pids.max", text);
        limit_threads(l, text);
    } else if (!strcmp(controller, "pids")) {
        read_file(root, group, "pids.max", text);
        limit_threads(l, text);
    } else if (!strcmp(controller, "memory")) {
        read_file(root, group, "memory.limit_in_bytes", text);
        limit_memory(l, text);
    } else {
        read_file(root, group, "cpu.cfs_quota_us", text);
        read_file(root, group, "cpu.cfs_period_us", period);
        limit_cores(l, strtoll(text, NULL, 10), strtoll(period, NULL, 10));
    }
}

/* Applies the controller's limits ("": version 2) for our group and every visible group above it. */
static void read_groups(const char *root, const struct mount *m, const char *controller,
                        struct cgroup_limits *l) {
    char path[LINE_SIZE], group[PATH_SIZE];
    if (!find_group(root, controller, group)) return;
    size_t top = strlen(m->at), above = strcmp(m->root, "/") != 0 ? strlen(m->root) : 0;
    bool below = !strncmp(group, m->root, above) && (!group[above] || group[above] == '/');
    snprintf(path, sizeof path, "%s%s", m->at, below && !strstr(group, "/..") ? group + above : "");
    read_group(root, path, controller, l);
    for (char *end; (end = strrchr(path, '/')) && end >= path + top;) {
        *end = 0;
        read_group(root, path, controller, l);
    }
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
