/* See full_disk.h. Open files point to their keeper and may outlive its owner, so keepers are never freed.
 * One whose owner has gone is used again for the same directory. The list only grows, and is read without a
 * lock. */
#include "base/io/fs/full_disk.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/io/process/process.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"

enum { RETRY_MS = 100, STOP_TIMEOUT_MS = 5000 };

struct space_keeper {
    struct space_keeper *next;
    struct mutex lock;      /* held during `release` */
    space_release *release; /* NULL: the directory is closed */
    void *arg;
    size_t len;
    char directory[];
};

enum reserve_claim full_disk_set_claim(enum reserve_claim claim) {
    enum reserve_claim former = this_thread.reserve_claim;
    this_thread.reserve_claim = (uint8_t)claim;
    return former;
}

/* ---- keepers ---- */

struct space_keeper *full_disk_keeper_of(const char *path) {
    struct space_keeper *innermost = NULL;
    for (struct space_keeper *k = fs_real_keepers()->first; k; k = k->next) {
        bool contains = !strncmp(path, k->directory, k->len) && path[k->len] == '/';
        if (contains && (!innermost || k->len > innermost->len)) innermost = k;
    }
    return innermost;
}

static struct space_keeper *find_or_add_keeper(const char *directory) {
    for (struct space_keeper *k = fs_real_keepers()->first; k; k = k->next)
        if (!strcmp(k->directory, directory)) return k;

    size_t len = strlen(directory);
    struct space_keeper *k = xcalloc(1, sizeof *k + len + 1);
    mutex_init(&k->lock);
    k->len = len;
    memcpy(k->directory, directory, len + 1);

    struct space_keepers *all = fs_real_keepers();
    k->next = all->first;
    while (!atomic_compare_exchange_weak(&all->first, &k->next, k)) continue;
    return k;
}

static void set_owner(struct space_keeper *k, space_release *release, void *arg) {
    mutex_lock(&k->lock);
    k->release = release;
    k->arg = arg;
    mutex_unlock(&k->lock);
}

struct space_keeper *full_disk_keep(const char *directory, space_release *release, void *arg) {
    struct space_keeper *k = find_or_add_keeper(directory);
    set_owner(k, release, arg);
    return k;
}

void full_disk_end_keeping(struct space_keeper *keeper) {
    if (keeper) set_owner(keeper, NULL, NULL);
}

/* ---- waiting ---- */

void full_disk_expect_stop(void) {
    int64_t not_yet = 0;
    if (simulated()) return;
    atomic_compare_exchange_strong(&fs_real_keepers()->stop_began_ms, &not_yet, clock_mono_ms());
}

void full_disk_cancel_stop(void) {
    if (!simulated()) fs_real_keepers()->stop_began_ms = 0;
}

/* A node that is still starting has blocked these signals, and does not wait for them yet. */
static bool is_stop_signal_pending(void) {
    sigset_t pending;
    return !sigpending(&pending) && (sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT));
}

static void wait_for_room(const struct space_keeper *k) {
    LOG_LIMITED(LOG_ERROR, "storage",
                "%s is full, and its reserve is used up: a write waits until you free some space",
                k->directory);
    if (is_stop_signal_pending()) full_disk_expect_stop();

    /* A failed write would make the next start distrust the directory, and a kill does not. */
    int64_t stop_began_ms = fs_real_keepers()->stop_began_ms;
    if (stop_began_ms && clock_mono_ms() - stop_began_ms > STOP_TIMEOUT_MS) {
        LOG_ERROR("storage", "%s is full, so it is left as if the node had been killed", k->directory);
        log_drain();
        process_exit(1);
    }
    clock_sleep_ms(RETRY_MS);
}

bool full_disk_retries(struct space_keeper *keeper, int64_t bytes, bool inode) {
    int error = errno;
    if ((error != ENOSPC && error != EDQUOT) || !keeper || this_thread.reserve_claim == CLAIM_NONE)
        return false;

    /* The keeper's own calls must not come back here. */
    struct space_need need = {bytes, inode, full_disk_set_claim(CLAIM_NONE)};
    mutex_lock(&keeper->lock);
    bool is_kept = keeper->release != NULL;
    bool released = is_kept && keeper->release(keeper->arg, &need);
    mutex_unlock(&keeper->lock);
    full_disk_set_claim(need.claim);

    bool waits = is_kept && !released && need.claim == CLAIM_ALL;
    if (waits) wait_for_room(keeper);
    errno = error;
    return released || waits;
}
