/* See stop_guard.h. */
#include "node/server/lifecycle/stop_guard.h"

#include <stdlib.h>

#include "base/io/clock.h"
#include "base/io/process/process.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/cluster/log/node.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"

enum { TIMEOUT_MS = 10000, CLOSE_MS = 60000, CHECK_MS = 500, STACK = 512 << 10 };

enum state { WAITS, RUNS, DONE };

struct closing {
    struct stop_guard *guard;
    int dir;
};

struct stop_guard {
    struct node *node;
    const struct logdir *metadata;
    struct thread thread;
    struct mutex lock;
    struct cond changed;
    bool handed_over, over, acts;
    int closing; /* directories */
    bool left;   /* one of them is not closed cleanly */
    enum state *parts;
    struct closing dirs[];
};

/* After a crash its logs are read before the directory is marked clean. Whether a gap in a log is a loss, or
 * was left by compaction, depends on the topic's configuration. A node that does not know its topics yet
 * leaves the directory as after a kill. */
bool node_may_close(const struct node *n, const struct logdir *d) {
    return !logdir_is_offline(d) && (logdir_was_clean(d) || !n->is_broker || n->partitions->replicas);
}

/* ---- when the guard has taken over; with the lock ---- */

/* The part is over, unless it was not begun. */
static void await_end(struct stop_guard *g, int part) {
    while (g->parts[part] == RUNS) cond_wait(&g->changed, &g->lock);
}

static void end_control(struct stop_guard *g) {
    await_end(g, STOP_CONTROL);
    if (g->parts[STOP_CONTROL] == WAITS) {
        mutex_unlock(&g->lock);
        control_stop(g->node->control);
        mutex_lock(&g->lock);
    }
    await_end(g, STOP_METADATA);
}

static void *close_one(void *arg) {
    const struct closing *c = arg;
    struct stop_guard *g = c->guard;
    struct logdir *d = g->node->dirs->logdirs[c->dir];
    int part = STOP_DIRECTORY_0 + c->dir;
    bool hangs = logdir_hangs(d), clean = !hangs;
    mutex_lock(&g->lock);
    if (!hangs && d == g->metadata) end_control(g);
    if (!hangs) await_end(g, part);
    if (!hangs && g->parts[part] == WAITS) {
        mutex_unlock(&g->lock);
        clean = node_may_close(g->node, d) && logdir_leave(d, clock_wall_ms());
        mutex_lock(&g->lock);
    }
    if (!clean) LOG_WARN("server", "%s is left as if the node had been killed", logdir_path(d));
    g->left |= !clean;
    g->closing--;
    cond_broadcast(&g->changed);
    mutex_unlock(&g->lock);
    return NULL;
}

static _Noreturn void end_process(struct stop_guard *g) {
    int dirs = g->node->dirs->logdirs_n;
    int64_t until = clock_mono_ns() + CLOSE_MS * INT64_C(1000000);
    LOG_WARN("server",
             "the stop is taking long, perhaps because a disk hangs: closing each directory separately");
    for (int i = 0; i < dirs; i++) {
        g->dirs[i] = (struct closing){g, i};
        g->closing++;
        if (thread_start_detached("stop", STACK, close_one, &g->dirs[i])) g->left = true, g->closing--;
    }
    while (g->closing && cond_wait_until(&g->changed, &g->lock, until)) continue;
    if (g->closing)
        LOG_ERROR("server", "%d directories hang, and are left as if the node had been killed", g->closing);
    LOG_INFO("server", "stopped");
    log_drain();
    process_exit(g->closing || g->left);
}

static void *watch(void *arg) {
    struct stop_guard *g = arg;
    mutex_lock(&g->lock);

    /* The handover may take long, but it never ends while the control thread waits for its disk. */
    while (!g->handed_over && !logdir_hangs(g->metadata))
        cond_wait_until(&g->changed, &g->lock, clock_mono_ns() + CHECK_MS * INT64_C(1000000));

    int64_t until = clock_mono_ns() + TIMEOUT_MS * INT64_C(1000000);
    while (!g->over && cond_wait_until(&g->changed, &g->lock, until)) continue;
    if (!g->over) {
        g->acts = true;
        end_process(g);
    }
    mutex_unlock(&g->lock);
    return NULL;
}

/* ---- the thread that stops the node ---- */

struct stop_guard *stop_guard_begin(struct node *n) {
    if (simulated()) return NULL;
    size_t dirs = (size_t)n->dirs->logdirs_n;
    struct stop_guard *g = xcalloc(1, sizeof *g + dirs * sizeof *g->dirs);
    g->node = n;
    g->metadata = kraft_logdir(n->control->kraft);
    g->parts = xcalloc(STOP_DIRECTORY_0 + dirs, sizeof *g->parts);
    mutex_init(&g->lock);
    cond_init(&g->changed);
    if (!thread_start(&g->thread, "stop", STACK, watch, g)) return g;
    free(g->parts);
    free(g);
    return NULL;
}

static void set(struct stop_guard *g, int part, enum state state) {
    if (!g) return;
    mutex_lock(&g->lock);
    while (g->acts && state == RUNS) cond_wait(&g->changed, &g->lock); /* until the process ends */
    g->parts[part] = state;
    cond_broadcast(&g->changed);
    mutex_unlock(&g->lock);
}

void stop_guard_handed_over(struct stop_guard *g) {
    if (!g) return;
    mutex_lock(&g->lock);
    g->handed_over = true;
    cond_broadcast(&g->changed);
    mutex_unlock(&g->lock);
}

void stop_guard_take(struct stop_guard *g, int part) { set(g, part, RUNS); }
void stop_guard_done(struct stop_guard *g, int part) { set(g, part, DONE); }

void stop_guard_end(struct stop_guard *g) {
    if (!g) return;
    mutex_lock(&g->lock);
    while (g->acts) cond_wait(&g->changed, &g->lock);
    g->over = true;
    cond_broadcast(&g->changed);
    mutex_unlock(&g->lock);
    thread_join(&g->thread);
    mutex_destroy(&g->lock);
    cond_destroy(&g->changed);
    free(g->parts);
    free(g);
}
