/* What a log directory does in the background: flushes that are due, files that are to be deleted, logs that
 * are idle or that a crash has left.
 *
 * A log that wants to be flushed is in a heap of its directory, by time, so that a round looks only at those:
 * a node may have 100,000 logs of which a few have a flush.ms. All of them are looked at once a minute, for
 * those that are idle. */

#include "base/assert.h"
#include "base/container_of.h"
#include "base/io/clock.h"
#include "node/storage/directory/logdir_internal.h"

enum {
    SOON_MS = 100,   /* what must be flushed so soon is flushed now: many logs are due at as many times */
    AGAIN_MS = 1000, /* after a flush that failed */
    IDLE_EVERY_MS = 60 * 1000
};

/* ---- flushes ---- */

void logdir_flush_at(struct log *l, int64_t at_ms) {
    struct logdir *d = l->dir;
    ASSERT(log_is_locked(l));
    if (at_ms >= l->flush_asked) return; /* mostly so: the first write since the last flush has asked */
    l->flush_asked = at_ms;
    mutex_lock(&d->lock);
    if (heap_has(&l->flush_at)) heap_remove(&d->flushes, &l->flush_at);
    l->flush_at.key = at_ms;
    heap_insert(&d->flushes, &l->flush_at);
    mutex_unlock(&d->lock);
}

void logdir_flush_never(struct log *l) {
    struct logdir *d = l->dir;
    ASSERT(log_is_locked(l));
    mutex_lock(&d->lock);
    if (heap_has(&l->flush_at)) heap_remove(&d->flushes, &l->flush_at);
    mutex_unlock(&d->lock);
    l->flush_asked = INT64_MAX;
}

int64_t logdir_next_flush(struct logdir *d) {
    if (logdir_is_offline(d)) return INT64_MAX;

    mutex_lock(&d->lock);
    const struct heap_node *first = heap_min(&d->flushes);
    int64_t at_ms = first ? first->key : INT64_MAX;
    mutex_unlock(&d->lock);
    return at_ms;
}

struct log *logdir_take_flush(struct logdir *d, int64_t now_ms) {
    if (logdir_is_offline(d)) return NULL;

    struct log *l = NULL;
    mutex_lock(&d->lock);
    struct heap_node *first = heap_min(&d->flushes);
    if (first && first->key <= now_ms + SOON_MS) {
        l = container_of(first, struct log, flush_at);
        ASSERT(l->dir == d);
        heap_remove(&d->flushes, first);
        atomic_fetch_add(&l->pins, 1);
    }
    mutex_unlock(&d->lock);
    return l;
}

/* With the log's lock, which it releases meanwhile. The log stays out of the heap until the end: other jobs
 * could only wait for this one, and none would be left for other logs. */
static void flush_and_requeue(struct log *l, int64_t now_ms) {
    bool flushes = !l->deleted && log_durable_due(l) - SOON_MS <= now_ms;
    bool writes_back = !flushes && !l->deleted && log_flush_due(l) - SOON_MS <= now_ms;
    l->flush_asked = FLUSH_TAKEN;
    if (writes_back) writeback_begin(l);
    log_unlock(l);

    int err = flushes ? log_flush(l, now_ms) : 0;

    log_lock(l);
    l->flush_asked = INT64_MAX;
    int64_t due = l->deleted || logdir_is_offline(l->dir) ? INT64_MAX : log_flush_due(l);
    if (err && due < now_ms + AGAIN_MS) due = now_ms + AGAIN_MS;
    logdir_flush_at(l, due);
}

void log_flush_taken(struct log *l, int64_t now_ms) {
    log_lock(l);
    if (l->flush_asked != FLUSH_TAKEN) flush_and_requeue(l, now_ms);
    log_unlock(l);
    logdir_release(l);
}

/* ---- rounds ---- */

static void close_idle(struct logdir *d, int64_t now_ms, int64_t idle_before) {
    struct pinned p = logdir_pin_all(d);
    for (size_t i = 0; i < p.count; i++) {
        struct log *l = p.logs[i];
        log_lock(l);
        if (!l->deleted && l->last_used < idle_before) log_close_if_harmless(l, now_ms);
        log_unlock(l);
    }
    logdir_unpin_all(&p);
}

void logdir_tidy(struct logdir *d, int64_t now_ms, int64_t idle_before) {
    if (logdir_is_offline(d)) return;
    if (d->stale) logdir_checkpoint(d);

    if (now_ms - d->idle_seen >= IDLE_EVERY_MS || now_ms < d->idle_seen) {
        d->idle_seen = now_ms;
        close_idle(d, now_ms, idle_before);
        aside_trim(d, now_ms);
    }
}

/* The next log that a crash has left, held. One may change its place while the walk continues, so another
 * walk follows until one has found nothing to do. */
static struct log *next_unverified(struct logdir *d) {
    struct hashmap_entry *e;
    struct log *l = NULL;
    mutex_lock(&d->lock);
    for (;;) {
        while ((e = hashmap_next(&d->logs, &d->recover_at)) && !((struct log *)e->value)->unverified)
            ;
        if (e || !d->recovered_some) break;
        d->recover_at = 0;
        d->recovered_some = false;
    }
    if (e) {
        l = e->value;
        atomic_fetch_add(&l->pins, 1);
    }
    mutex_unlock(&d->lock);
    return l;
}

/* True: it need not be looked at again. */
static bool verify(struct log *l, int64_t now_ms) {
    log_lock(l);
    int64_t used = l->last_used;
    if (!l->deleted && l->unverified && !log_open(l, now_ms)) log_close_if_harmless(l, now_ms);
    l->last_used = used;
    bool done = !l->unverified;
    log_unlock(l);
    return done;
}

bool logdir_recover_some(struct logdir *d, int64_t now_ms, int64_t until_ms) {
    struct log *l;
    for (bool any = false; (l = next_unverified(d)); any = true) {
        bool over = logdir_is_offline(d) || (any && clock_mono_ms() >= until_ms);
        if (over)
            d->recover_at--; /* it is the first of the next round */
        else
            d->recovered_some |= verify(l, now_ms);
        logdir_release(l);
        if (over) return !logdir_is_offline(d);
    }
    return false;
}
