#include "kafka/security/refresher.h"

#include <stdlib.h>

#include "base/io/clock.h"
#include "base/io/dry_run.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum { RETRY_FIRST_MS = 200, RETRY_MAX_MS = 10000, NS_PER_MS = 1000000 };
#define PAUSE_MAX_MS (INT64_C(365) * 24 * 3600 * 1000) /* so that nanoseconds do not overflow */

struct refresher {
    const struct refresher_kind *kind;
    void *ctx;

    struct mutex lock;
    struct cond changed;
    uint64_t begun, ended; /* counts of loads */
    uint64_t wanted;       /* the load that somebody has asked for, by its count */
    bool stopped;
};

static void refresher_free(struct refresher *r) {
    cond_destroy(&r->changed);
    mutex_destroy(&r->lock);
    free(r);
}

static void *refresh_until_stopped(void *arg) {
    struct refresher *r = arg;
    int64_t due_ns = 0, retry_ms = RETRY_FIRST_MS;

    mutex_lock(&r->lock);
    while (!r->stopped) {
        if (r->wanted <= r->begun && clock_mono_ns() < due_ns) {
            cond_wait_until(&r->changed, &r->lock, due_ns);
            continue;
        }

        r->begun++;
        mutex_unlock(&r->lock);
        int64_t pause_ms = dry_run ? PAUSE_MAX_MS : r->kind->load(r->ctx);
        mutex_lock(&r->lock);
        r->ended++;
        cond_broadcast(&r->changed);

        if (pause_ms < 0) {
            pause_ms = retry_ms;
            retry_ms = 2 * retry_ms < RETRY_MAX_MS ? 2 * retry_ms : RETRY_MAX_MS;
        } else {
            retry_ms = RETRY_FIRST_MS;
        }
        due_ns = clock_mono_ns() + (pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS) * NS_PER_MS;
    }
    mutex_unlock(&r->lock);

    r->kind->free(r->ctx);
    refresher_free(r);
    return NULL;
}

struct refresher *refresher_start(const struct refresher_kind *kind, void *ctx) {
    struct refresher *r = xcalloc(1, sizeof *r);
    *r = (struct refresher){.kind = kind, .ctx = ctx, .wanted = 1};
    mutex_init(&r->lock);
    cond_init(&r->changed);

    if (!thread_start_detached(kind->name, 0, refresh_until_stopped, r)) return r;
    refresher_free(r);
    return NULL;
}

void refresher_stop(struct refresher *r) {
    mutex_lock(&r->lock);
    r->stopped = true;
    cond_broadcast(&r->changed);
    mutex_unlock(&r->lock);
}

void refresher_request(struct refresher *r) {
    mutex_lock(&r->lock);
    r->wanted = r->begun + 1;
    cond_broadcast(&r->changed);
    mutex_unlock(&r->lock);
}

bool refresher_is_pending(struct refresher *r) {
    mutex_lock(&r->lock);
    bool pending = r->ended < r->wanted;
    mutex_unlock(&r->lock);
    return pending;
}

void refresher_wait(struct refresher *r, int timeout_ms) {
    int64_t until_ns = clock_mono_ns() + (int64_t)timeout_ms * NS_PER_MS;
    mutex_lock(&r->lock);
    uint64_t wanted = r->wanted;
    while (r->ended < wanted && cond_wait_until(&r->changed, &r->lock, until_ns)) continue;
    mutex_unlock(&r->lock);
}
