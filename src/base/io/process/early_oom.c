#include "base/io/process/early_oom.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/io/process/child.h"
#include "base/io/process/machine.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"

enum {
    RESERVE_PART = 8,
    RESERVE_MOST = 512 << 20,
    GROWTH_BYTES = 2 << 20, /* that one core can fill in a millisecond */
    GROWING_CORES_MOST = 8,
    PAUSE_MS_LEAST = 2,
    PAUSE_MS_MOST = 1000,
    RETURN_MS = 1000, /* in which a killed process gives its memory back */
    NAME_SIZE = 16,
    STACK_BYTES = 256 << 10,
};

struct member {
    int pid, parent;
    char name[NAME_SIZE];
    const char *family; /* the name of our child that it is or descends from; NULL: it is a stranger */
    int64_t bytes;
};

struct members {
    VEC_OF(struct member);
};

/* ---- the container's processes ---- */

/* "PID (NAME) STATE PARENT ...", where NAME may have any character. False: the process has ended. */
static bool read_member(int pid, struct member *member) {
    char path[32], text[128];
    snprintf(path, sizeof path, "/proc/%d/stat", pid);
    FILE *file = fopen(path, "re");
    if (!file) return false;
    text[fread(text, 1, sizeof text - 1, file)] = 0;
    fclose(file);

    const char *name = strchr(text, '('), *end = strrchr(text, ')');
    *member = (struct member){.pid = pid};
    if (!name || !end || end < name || sscanf(end, ") %*c %d", &member->parent) != 1) return false;

    snprintf(member->name, sizeof member->name, "%.*s", (int)(end - name - 1), name + 1);
    return true;
}

static void add_member(void *members, int pid) {
    struct member member;
    if (read_member(pid, &member)) vec_push((struct members *)members, member);
}

/* Rule 2. Only relatives are measured. */
static void find_families(struct members *members) {
    int self = getpid();
    vec_each (member, members) {
        if (member->parent == self) member->family = member->name;
        for (int i = 0; i < members->n && !member->family; i++) {
            const struct member *other = &members->at[i];
            if (other->pid == member->parent && other->parent == self) member->family = other->name;
        }
        if (member->family) member->bytes = child_memory(member->pid);
    }
}

/* ---- whom to kill ---- */

struct family {
    const struct member *largest;
    int64_t bytes;
};

static struct family find_largest_family(struct members *members) {
    VEC(struct family) families = {0};
    struct family result = {0};

    vec_each (member, members) {
        if (!member->family) continue;

        int i = 0;
        while (i < families.n && strcmp(families.at[i].largest->family, member->family) != 0) i++;
        if (i == families.n) vec_push(&families, (struct family){member});

        struct family *family = &families.at[i];
        family->bytes += member->bytes;
        if (member->bytes > family->largest->bytes) family->largest = member;
        if (family->bytes > result.bytes) result = *family;
    }

    vec_free(&families);
    return result;
}

static void report_kill(const struct early_oom *watch, const struct member *victim, int64_t headroom) {
    LOG_WARN("web",
             "the container has only %" PRId64 " of its %" PRId64 " MiB left: killing the process %d (%s), "
             "which has %" PRId64 " MiB. Raise the container's memory limit, or run less in it",
             headroom >> 20, watch->limits->memory >> 20, victim->pid, victim->name, victim->bytes >> 20);
}

/* Rules 2 and 3. False: no child is worth it. */
static bool kill_largest_child(const struct early_oom *watch, int64_t headroom, bool is_urgent) {
    struct members members = {0};
    cgroup_each_process(watch->root, watch->limits, add_member, &members);
    find_families(&members);

    struct family family = find_largest_family(&members);
    bool is_killed = family.largest && (is_urgent ? family.bytes : family.largest->bytes) > headroom;
    if (is_killed) {
        ASSERT(family.largest->pid > 0);
        child_kill(family.largest->pid);
        report_kill(watch, family.largest, headroom);
    }

    vec_free(&members);
    return is_killed;
}

/* Rule 4. */
static void kill_self(const struct early_oom *watch, int64_t headroom, int64_t reserve) {
    struct member self;
    if (!read_member(getpid(), &self)) return;
    self.bytes = child_memory(self.pid);
    if (headroom + self.bytes < reserve) return;

    report_kill(watch, &self, headroom);
    kill(self.pid, SIGKILL);
}

/* ---- watching ---- */

/* Short enough that growing processes cannot use up so many bytes unseen. */
static int pause_for(int64_t bytes) {
    int cores = machine_cores() < GROWING_CORES_MOST ? machine_cores() : GROWING_CORES_MOST;
    int64_t ms = bytes / GROWTH_BYTES / cores;
    if (ms < PAUSE_MS_LEAST) return PAUSE_MS_LEAST;
    return ms < PAUSE_MS_MOST ? (int)ms : PAUSE_MS_MOST;
}

int early_oom_check(struct early_oom *watch, int64_t now_ms) {
    int64_t reserve = watch->limits->memory / RESERVE_PART;
    if (reserve > RESERVE_MOST) reserve = RESERVE_MOST;

    int64_t headroom = cgroup_memory_headroom(watch->root, watch->limits);
    if (headroom >= reserve) {
        watch->killed_ms = 0;
        return pause_for(headroom - reserve / 2);
    }

    /* The last kill may yet be enough, unless the others have gone on growing. */
    bool is_returning = watch->killed_ms && now_ms - watch->killed_ms < RETURN_MS;
    if (is_returning && headroom >= watch->killed_headroom / 2) return PAUSE_MS_LEAST;

    bool is_urgent = headroom < reserve / 4;
    if (kill_largest_child(watch, headroom, is_urgent)) {
        watch->killed_ms = now_ms;
        watch->killed_headroom = headroom;
    } else if (watch->is_restarted && is_urgent) {
        kill_self(watch, headroom, reserve);
    }
    return pause_for(headroom / 2);
}

static void *watch_memory(void *watch) {
    for (;;) clock_sleep_ms(early_oom_check(watch, clock_mono_ms()));
    return NULL;
}

void early_oom_start(bool is_restarted) {
    const struct cgroup_limits *limits = machine_container();
    if (!limits) return;

    struct early_oom *watch = xmalloc(sizeof *watch);
    *watch = (struct early_oom){.root = "", .limits = limits, .is_restarted = is_restarted};
    if (!thread_start_detached("early-oom", STACK_BYTES, watch_memory, watch)) return;

    LOG_WARN("web",
             "no thread can watch the container's memory; if it runs out, the kernel decides what ends");
    free(watch);
}
