/* Makes appends durable. A log has one flush at a time. Callers that arrive meanwhile wait for it; if it
 * began too early to cover them, one of them runs the next flush for all. The fsyncs run without the log's
 * lock.
 *
 * A flush covers, in this order: the .log of every segment that reaches above the recovery point; the indexes
 * and snapshots of segments that are no longer active; checksums and epochs; and the names in the directory.
 * Then the recovery point moves. After a power cut everything below it can be trusted, indexes included,
 * except in the segment with the record before it; that segment and later ones are read (recover.c).
 *
 * If one of these files was closed since it was written, the flush also syncs the whole file system
 * (logdir_sync). That is not needed for indexes and snapshots, which are checked when they are used. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file_copy.h"
#include "base/io/thread.h"
#include "base/vec.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/damage_internal.h"

enum { SPREAD_MS = 60 * 1000 };

/* A file of a segment that is not written any more. It is opened when its turn comes: there may be thousands
 * of them. */
struct part {
    int64_t base;
    const char *suffix;
};

struct work {
    struct file *active; /* .log */
    VEC(struct part) parts;
    int64_t target;
    char *epochs; /* NULL: they are durable */
    bool dir, metadata;
    bool closed_aborts;            /* among the parts is the transaction index of a finished segment */
    uint32_t checksums;            /* their sequence */
    char checksums_path[LOG_PATH]; /* empty: they are durable */
    int64_t missing;               /* base of a segment without a .log; −1: none */
    char path[LOG_PATH];
};

static void add(struct work *w, int64_t base, const char *suffix) {
    vec_push(&w->parts, (struct part){base, suffix});
}

/* With the lock: what is to be synced. */
static int collect(struct log *l, struct work *w) {
    struct log_open *o = l->open;
    ASSERT(o->flushing && w->target == l->end);
    /* −1: a segment that ended at the recovery point may have been finished since. */
    struct segment *first = o->count ? log_floor(l, l->recovery_point - 1) : NULL;
    if (!first && o->count) first = o->segments;
    for (struct segment *s = first; s && s < o->segments + o->count; s++) {
        if (s->has_aborts) add(w, s->base, ".txnindex");
        if (s->base > l->recovery_point && producers_has_snapshot(&o->producers, s->base))
            add(w, s->base, ".snapshot");
        if (s == log_active(l)) break;
        w->closed_aborts |= s->has_aborts;
        add(w, s->base, ".log");
        add(w, s->base, ".index");
        add(w, s->base, ".timeindex");
    }
    int err = o->count ? segment_open(l, log_active(l), true) : 0;
    if (!err && o->count) w->active = file_ref(log_active(l)->files->data);
    if (!err && o->checksums.size) err = checksums_save(l);
    log_exclude_readers(l);
    if (!err) err = epochs_settle(&o->epochs, log_fs(l), w->path);
    if (err) return err;
    w->checksums = l->checksums_written;
    if (w->checksums != l->checksums_synced) identity_checksums_path(l, w->checksums_path);
    w->dir = o->dir_unsynced;
    o->syncing_dir = w->dir;
    w->metadata = w->dir && l->metadata;
    o->dir_unsynced = false;
    w->epochs = epochs_begin(&o->epochs);
    return 0;
}

/* A file that is gone was deleted or cleaned meanwhile; for a .log that is looked at again. */
static int sync_part(struct fs *fs, struct work *w, const struct part *p) {
    char path[LOG_PATH + 64];
    snprintf(path, sizeof path, "%s/%020lld%s", w->path, (long long)p->base, p->suffix);
    int err = fs_sync_large_file(fs, path);
    if (err != OE_NOTFOUND) return err;
    if (!strcmp(p->suffix, ".log")) w->missing = p->base;
    return 0;
}

/* Without the lock. */
static int sync_all(struct fs *fs, const char *parent, struct work *w) {
    int err = w->checksums_path[0] ? fs_sync_file(fs, w->checksums_path) : 0;
    if (err == OE_NOTFOUND) err = 0; /* the next save makes it again */
    if (err) free(w->epochs);
    if (!err && w->epochs) err = epochs_sync(fs, w->path, w->epochs);
    for (int i = 0; i < w->parts.n && !err; i++) err = sync_part(fs, w, &w->parts.at[i]);
    if (!err && w->active) err = file_datasync(w->active);
    if (!err && w->metadata) err = identity_sync(fs, w->path);
    if (!err && w->dir) err = fs_sync_dir(fs, w->path);
    if (!err && w->dir) err = fs_sync_dir(fs, parent);
    return err;
}

/* With the lock again. */
static int check_missing(struct log *l, const struct work *w) {
    char path[LOG_PATH];
    struct fs_stat st;
    struct segment *s = w->missing < 0 || l->deleted ? NULL : log_floor(l, w->missing);
    if (!s || s->base != w->missing) return 0;
    log_file_path(l, s->base, ".log", path);
    int err = fs_stat(log_fs(l), path, &st);
    return err == OE_NOTFOUND && log_survives_removals(l) ? segment_replace_removed(l, s) : err;
}

/* With the lock, which it releases while it waits. After the files' own syncs, because one of them may be
 * closed until then. */
static int sync_closed_files(struct log *l, const struct work *w) {
    struct logdir *d = l->dir;
    int64_t closed = l->closed_unsynced, sync = w->closed_aborts ? logdir_next_sync(d) : closed;
    if (!sync) return 0;

    log_unlock(l);
    int err = logdir_sync(d, sync);
    log_lock(l);
    if (!err && l->closed_unsynced == closed) l->closed_unsynced = 0;
    return err;
}

static int run_flush(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    struct work w = {.target = l->end, .missing = -1};
    ASSERT(!o->flushing && !o->queued); /* whoever queues keeps the lock until it is written */
    log_path(l, w.path);
    o->flushing = true;
    int64_t unflushed = o->unflushed_since;
    bool rolled = o->rolled;
    o->unflushed_since = INT64_MAX;
    o->rolled = false;
    o->sync_at = INT64_MAX;
    writeback_cancel(l);
    int err = collect(l, &w);
    if (!err) {
        struct logdir *dir = l->dir;
        log_unlock(l);
        int64_t began_ns = clock_mono_ns();
        err = sync_all(log_fs(l), logdir_path(l->dir), &w);
        histogram_record_shared(&dir->flush_times, clock_mono_ns() - began_ns);

        /* The lock may be held for long. After a kill meanwhile, the next start would trust the page cache,
         * and drop the journal, which has the only durable copy. */
        if ((err == OE_IO || err == OE_NOSPC) && !l->deleted) logdir_fail(dir, err);

        log_lock(l);
        if (!err) err = sync_closed_files(l, &w);
        if (!err) err = check_missing(l, &w);
        log_exclude_readers(l);
        if (w.epochs) epochs_end(&o->epochs, log_fs(l), w.path, err);
    }
    ASSERT(l->open == o && o->flushing);
    o->flushing = o->syncing_dir = false;
    journal_end_bypass(l);
    if (err) {
        o->unflushed_since = unflushed;
        o->rolled |= rolled;
        o->dir_unsynced |= w.dir;
    } else {
        if (w.target > l->end) w.target = l->end; /* truncated meanwhile */
        if (w.target > l->recovery_point) l->recovery_point = w.target;
        l->checksums_synced = w.checksums;
        if (l->end > w.target && o->unflushed_since == INT64_MAX) o->unflushed_since = now_ms;
        ASSERT(l->recovery_point >= w.target && l->recovery_point <= l->end);
    }
    file_unref(w.active);
    vec_free(&w.parts);
    cond_broadcast(&o->flushed);
    return err ? log_failed(l, err, "flushing") : 0;
}

int log_flush(struct log *l, int64_t now_ms) {
    log_lock(l);
    int err = l->deleted ? OE_OFFLINE : log_open(l, now_ms);
    int64_t target = l->end;
    while (!err && (l->recovery_point < target || l->open->dir_unsynced)) {
        if (!l->open->flushing) {
            err = run_flush(l, now_ms);
            break;
        }
        log_wait_for_flush_signal(l);
        if (logdir_is_offline(l->dir)) err = OE_OFFLINE;
        if (target > l->end) target = l->end;
    }
    log_unlock(l);
    return err;
}

struct log_extent log_extent(const struct log *l) {
    const struct log_open *o = l->open;
    bool only_bytes = o && !o->dir_unsynced && !o->flushing && !o->epochs.dirty && !o->epochs.unsynced;
    return (struct log_extent){only_bytes ? l->end : -1, l->edits};
}

void log_note_synced(struct log *l, const struct log_extent *then, int64_t now_ms) {
    log_lock(l);
    struct log_open *o = l->open;
    bool holds = then->end >= 0 && l->edits == then->edits;
    if (holds && then->end > l->recovery_point) {
        ASSERT(then->end <= l->end);
        l->recovery_point = then->end;
        if (o && l->end == then->end) o->unflushed_since = INT64_MAX;
    }

    /* Nobody waits for these flushes, so they are spread out. */
    if (!holds && o && o->sync_at == INT64_MAX && !l->deleted) {
        o->sync_at = now_ms + (int64_t)(logdir_random(l->dir) % SPREAD_MS);
        logdir_flush_at(l, log_flush_due(l));
    }
    log_unlock(l);
}

int64_t log_flushed_offset(const struct log *l) {
    int64_t journaled = l->journal ? journal_durable_end(l) : 0;
    return journaled > l->recovery_point ? journaled : l->recovery_point;
}

bool log_flush_needed(const struct log *l) {
    return l->open && l->end - log_flushed_offset(l) >= l->config->flush_messages;
}

int64_t log_durable_due(const struct log *l) {
    const struct log_open *o = l->open;
    if (!o || l->end == l->recovery_point) return INT64_MAX;
    if (o->rolled) return 0;
    if (l->config->flush_ms == INT64_MAX || o->unflushed_since == INT64_MAX) return o->sync_at;

    int64_t due;
    bool never = __builtin_add_overflow(o->unflushed_since, l->config->flush_ms, &due);
    return never || o->sync_at < due ? o->sync_at : due;
}

int64_t log_flush_due(const struct log *l) {
    if (l->flush_asked == FLUSH_TAKEN) return INT64_MAX; /* its job asks again when it has finished */

    int64_t due = log_durable_due(l);
    return l->open && l->open->writeback_at < due ? l->open->writeback_at : due;
}
