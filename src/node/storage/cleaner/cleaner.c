/* Chooses the log to clean next: among the cleanable ones, the one with the largest dirty part
 * (LogCleanerManager.grabFilthiestCompactedLog).
 *
 * A closed log is opened for this only if its end has moved since the last check, or if the answer may have
 * changed with time (clean_again_ms). So idle logs cost nothing. */
#include "node/storage/cleaner/cleaner.h"

#include "base/err.h"
#include "node/storage/cleaner/clean_internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"

struct picking {
    int64_t now_ms;
    struct clean_pick best;
    double max_ratio;
};

static bool is_candidate(const struct log *l, int64_t now_ms) {
    if (l->deleted || l->future || l->copied || l->cleaning || l->uncleanable || !l->config->cleanup_compact)
        return false;
    if (l->needs_repair) return false;
    /* After a crash the log is read by its recovery, not here. */
    if (!l->on_disk || l->unverified || logdir_is_offline(l->dir)) return false;
    return l->open || l->clean_seen_end != l->end || now_ms >= l->clean_again_ms;
}

/* With the lock. */
static void consider_log(struct picking *p, struct log *l) {
    struct clean_range r;
    bool was_open = l->open != NULL;
    int64_t used = l->last_used;
    if (log_open(l, p->now_ms)) return;
    int err = clean_range(l, p->now_ms, &r);
    if (err) {
        if (err == OE_IO || err == OE_NOSPC) log_failed(l, err, "looking for what to clean");
        return;
    }
    l->clean_seen_end = l->end;
    l->clean_again_ms = r.due ? 0 : r.again_ms;
    if (r.ratio > p->max_ratio) p->max_ratio = r.ratio;
    if (r.delay_ms > p->best.max_delay_ms) p->best.max_delay_ms = r.delay_ms;
    p->best.cleanable += r.due;
    bool better = r.due && (!p->best.log || r.ratio > p->best.ratio);
    if (better) {
        if (p->best.log) logdir_release(p->best.log);
        logdir_hold(l);
        p->best.log = l;
        p->best.cuts = l->cuts;
        p->best.first_dirty = r.first_dirty;
        p->best.first_uncleanable = r.first_uncleanable;
        p->best.ratio = r.ratio;
    }
    if (!was_open && !better) log_close_if_harmless(l, p->now_ms);
    if (!was_open) l->last_used = used;
}

static void each(void *to, struct log *l) {
    struct picking *p = to;
    log_lock(l);
    if (is_candidate(l, p->now_ms)) consider_log(p, l);
    log_unlock(l);
}

int cleaner_pick(struct logdir *const *dirs, int n, int64_t now_ms, struct clean_pick *out,
                 double *max_ratio) {
    struct picking p = {.now_ms = now_ms};
    for (int i = 0; i < n; i++)
        if (!logdir_is_offline(dirs[i]) && !logdir_hangs(dirs[i])) logdir_each_stored(dirs[i], each, &p);
    if (max_ratio) *max_ratio = p.max_ratio;
    *out = p.best;
    if (!out->log) return 0;
    log_lock(out->log);
    bool taken = out->log->cleaning || out->log->deleted || out->log->copied;
    if (!taken) out->log->cleaning = true;
    log_unlock(out->log);
    if (!taken) return 1;
    logdir_release(out->log); /* another thread was first, the next round finds another one */
    out->log = NULL;
    return 0;
}

static void count_uncleanable(void *to, struct log *l) { *(int *)to += l->uncleanable; }

int logdir_uncleanable(struct logdir *d) {
    int n = 0;
    logdir_each_stored(d, count_uncleanable, &n);
    return n;
}
