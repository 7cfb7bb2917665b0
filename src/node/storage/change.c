/* Removes parts of a log: its start moves, old segments are deleted, its end is truncated.
 *
 * The order when segments go: first the log start moves and the checksums forget them, then each file is
 * renamed to .deleted, then the segment leaves the list. The files are deleted after
 * file.delete.delay.ms. A crash in between leaves .deleted files, which the next start removes, and perhaps
 * segments below the log start, which retention finds again. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/keys/key_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/retention.h"
#include "node/storage/directory/logdir.h"

static int rename_deleted(struct log *l, int64_t base, const char *suffix) {
    char from[LOG_PATH], to[LOG_PATH + 16];
    log_file_path(l, base, suffix, from);
    snprintf(to, sizeof to, "%s.deleted", from);
    int err = fs_rename(log_fs(l), from, to);
    return err == OE_NOTFOUND ? 0 : err;
}

int log_set_aside(struct log *l, struct segment *s, int64_t now_ms, bool is_replaced) {
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex"};
    char stem[LOG_PATH];
    int err = 0;
    ASSERT(l->on_disk && log_is_locked(l));
    write_marks_expect_less(l);
    if (l->keys) key_index_drop(l, s->base);
    bool has_snapshot = !is_replaced && producers_has_snapshot(&l->open->producers, s->base);

    /* No reader asks for a segment below the log start. */
    bool released = s != log_active(l) && s[1].base <= l->start && log_release_state(l);
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes && !err; i++)
        err = rename_deleted(l, s->base, suffixes[i]);
    if (!err && has_snapshot) err = rename_deleted(l, s->base, ".snapshot");
    log_retake_state(l, released);
    if (err) return err;

    if (has_snapshot) producers_forget_snapshot(&l->open->producers, s->base);
    damage_remove_segment(l, s->base);
    if (is_replaced) return 0;

    log_file_path(l, s->base, "", stem);
    int64_t due;
    if (__builtin_add_overflow(now_ms, l->config->file_delete_delay_ms, &due)) due = INT64_MAX;
    logdir_delete_later(l->dir, stem, due);
    return 0;
}

int log_remove_segments(struct log *l, int from, int count, int64_t now_ms) {
    struct log_open *o = l->open;
    ASSERT(from >= 0 && count >= 0 && from + count <= o->count);
    ASSERT(!from || from + count == o->count); /* from one end: a hole looks like lost records */
    ASSERT(!o->queued);
    int done = 0;
    int64_t to = from + count < o->count ? o->segments[from + count].base : INT64_MAX;
    int err = count ? checksums_forget(l, from ? o->segments[from].base : 0, to) : 0;

    /* Outermost first, so that a crash leaves no gap. In a compacted log, nobody would notice one. */
    while (!err && done < count) {
        err = log_set_aside(l, &o->segments[from ? o->count - 1 - done : done], now_ms, false);
        done += !err;
    }

    /* The state may have been released until here, so the list changes only now. */
    memset(o->recent, 0, sizeof o->recent);
    o->bound_offset = -1;
    for (int i = 0; i < done; i++) {
        struct segment *s = &o->segments[from ? o->count - 1 - i : i];
        l->size -= s->size;
        segment_forget_verified(l, s, 0);
        segment_free(s);
    }
    if (!from) {
        o->segments += done;
        o->gone += done;
        o->cap -= done;
    }
    o->count -= done;
    l->cuts++;
    if (done) o->dir_unsynced = true;
    return err;
}

static void move_start(struct log *l, int64_t start) {
    struct log_open *o = l->open;
    ASSERT(start <= l->end);
    ASSERT(start <= l->high_watermark); /* what is not committed may have to be cut */
    if (start <= log_start_offset(l)) return;
    l->remote_start = start < l->start ? start : -1;
    if (start > l->start) l->start = start;
    l->start_moved = true;
    epochs_truncate_start(&o->epochs, start);
    producers_high_watermark(&o->producers, l->high_watermark);
}

/* The checksum file may be new, and so may the log's folder. */
static int save_start_durably(struct log *l) {
    char dir[LOG_PATH];
    log_exclude_readers(l);
    int err = checksums_save_durably(l);
    if (err || !l->on_disk || (!l->open->dir_unsynced && !l->open->syncing_dir)) return err;

    log_path(l, dir);
    err = fs_sync_dir(log_fs(l), dir);
    return err ? err : fs_sync_dir(log_fs(l), logdir_path(l->dir));
}

int log_delete_records(struct log *l, int64_t new_start) {
    int err = log_open(l, l->last_used);
    if (err) return err;
    ASSERT(!l->open->queued);
    if (new_start > l->high_watermark) return OE_RANGE;
    if (new_start <= log_start_offset(l)) return 0;
    if ((err = log_begin_changes(l))) return log_failed(l, err, "deleting records");
    move_start(l, new_start);
    logdir_update_manifest_soon(l->dir);
    log_check(l);

    err = l->config->flush_messages == 1 ? save_start_durably(l) : checksums_save(l);
    return err ? log_failed(l, err, "deleting records") : 0;
}

/* ---- retention ---- */

enum { RETENTION_SLICE = 16 /* segments that go while the log's lock is held */ };

enum reason { BELOW_START, TOO_MUCH, TOO_OLD };

struct retention {
    struct log *l;
    enum reason reason;
    int64_t now_ms, excess;
    int err;
};

static bool is_too_old(struct retention *r, struct segment *s) {
    return r->now_ms - segment_largest_timestamp(r->l, s, &r->err) > r->l->config->retention_ms && !r->err;
}

static bool expendable(struct retention *r, struct segment *s, bool last) {
    struct log *l = r->l;
    switch (r->reason) {
    case BELOW_START: return !last && s[1].base <= l->start;
    case TOO_MUCH:
        if (r->excess < (int64_t)s->size) return false;
        r->excess -= s->size;
        return true;
    case TOO_OLD:
        return is_too_old(r, s) && !(r->err = segment_confirm_max_timestamp(l, s)) && is_too_old(r, s);
    }
    return false;
}

/* How many of the first segments go. */
static int count_expendable(struct retention *r) {
    struct log *l = r->l;
    struct log_open *o = l->open;
    int n = 0;
    for (struct segment *s = o->segments; n < o->count && n < RETENTION_SLICE; s++, n++) {
        bool last = n == o->count - 1;
        if (l->high_watermark < log_segment_end(l, s)) break;
        if (last && !s->size) break;
        if (!expendable(r, s, last) || r->err) break;
    }
    return n;
}

/* The segment s is about to be the first. If the checksums on the disk did not know it, its loss would look
 * like retention (checksums.h). Mostly a flush has told them, and nobody waits here. */
static int announce_first_segment(struct log *l, const struct segment *s) {
    return l->replicated && s->base >= l->recovery_point ? checksums_save_durably(l) : 0;
}

static int retain(struct log *l, enum reason reason, int64_t now_ms) {
    struct retention r = {l, reason, now_ms, l->size - l->config->retention_bytes, 0};
    int n = count_expendable(&r), err = r.err;
    if (err || !n) return err;
    ASSERT(log_segment_end(l, &l->open->segments[n - 1]) <=
           l->high_watermark); /* nothing that is not committed */
    if ((err = log_begin_changes(l))) return err;
    if (n == l->open->count && (err = log_roll_at(l, l->open->next_offset, now_ms))) return err;
    ASSERT(n < l->open->count && l->open->segments[n].base <= l->high_watermark);
    if ((err = announce_first_segment(l, &l->open->segments[n]))) return err;
    if (reason != BELOW_START) move_start(l, l->open->segments[n].base);
    err = log_remove_segments(l, 0, n, now_ms);
    if (err) return err;
    write_marks_note(l);
    l->open->retained += n;
    l->open->retained_for = (uint8_t)reason;
    return n;
}

/* One line for a round, however many slices it takes. */
static void say_retained(struct log *l) {
    static const char *const why[] = {"the log start offset", "retention.bytes", "retention.ms"};
    struct log_open *o = l->open;
    if (!o->retained) return;
    LOG_INFO("storage", "%s: deleted %d segments below offset %lld for %s", l->name, o->retained,
             (long long)o->segments[0].base, why[o->retained_for]);
    o->retained = 0;
}

static int64_t too_old_at(const struct log *l) {
    int64_t due;
    return __builtin_add_overflow(l->oldest, l->config->retention_ms, &due) ? INT64_MAX : due;
}

/* When the first segment will be too old; 0: it is, and has to wait for something else. */
static int64_t next_retention(struct log *l, int64_t now_ms) {
    const struct log_config *c = l->config;
    struct segment *s = l->open->segments;
    int err;
    if (!c->cleanup_delete || c->retention_ms < 0 || !l->size) return INT64_MAX;
    l->oldest = segment_largest_timestamp(l, s, &err);
    int64_t due = too_old_at(l);
    return err || due < now_ms ? 0 : due;
}

/* May there be something to do in a closed log? After a start, what the run before has noted answers that for
 * most of them, so that not all must be opened. */
static bool is_due(struct log *l, int64_t now_ms) {
    const struct log_config *c = l->config;
    bool can_predict = !l->retain_at && l->oldest >= 0 && c->retention_bytes < 0 && !l->start_inside;
    if (can_predict) l->retain_at = c->retention_ms < 0 ? INT64_MAX : too_old_at(l);
    return c->cleanup_delete && now_ms >= l->retain_at;
}

static int retain_slice(struct log *l, int64_t now_ms, int64_t *last_expired) {
    int64_t used = l->last_used;
    int err = log_open(l, now_ms), total = 0;
    l->last_used = used; /* nobody does, for that */
    if (err) return err;
    ASSERT(!l->open->queued);
    if (l->cleaning) return 0; /* the next round */
    const struct log_config *c = l->config;
    err = retain(l, BELOW_START, now_ms);
    if (err > 0) total += err;
    bool expires = c->cleanup_delete && !c->remote_storage; /* remote_part.h */
    if (err >= 0 && expires && c->retention_bytes >= 0) {
        err = retain(l, TOO_MUCH, now_ms);
        if (err > 0) total += err;
    }
    /* The batches that an incomplete log lacks may be younger than those that it has. */
    if (err >= 0 && expires && c->retention_ms >= 0 && !log_is_incomplete(l)) {
        int64_t old_start = l->start;
        err = retain(l, TOO_OLD, now_ms);
        if (err > 0) total += err;
        if (l->start > old_start) *last_expired = l->start - 1;
    }
    if (err < 0) return log_failed(l, err, "retention");
    if (total < RETENTION_SLICE) say_retained(l);
    if (!total) l->retain_at = next_retention(l, now_ms);
    log_check(l);
    return total;
}

int log_retention(struct log *l, int64_t now_ms) { return retain_slice(l, now_ms, &(int64_t){0}); }

int log_retain(struct log *l, int64_t now_ms) { return log_retain_and_report(l, now_ms, &(int64_t){0}); }

int log_retain_and_report(struct log *l, int64_t now_ms, int64_t *last_expired) {
    int total = 0, n = 0;
    *last_expired = -1;

    log_lock(l);
    int64_t used = l->last_used;
    bool was_open = l->open != NULL;
    bool due = was_open || is_due(l, now_ms);
    while (due && !l->deleted && !logdir_is_offline(l->dir)) {
        log_admit_readers(l);
        n = retain_slice(l, now_ms, last_expired);
        if (n <= 0) break;

        total += n;
        log_let_others(l);
    }
    if (!was_open && l->last_used == used) log_close_if_harmless(l, now_ms);
    log_unlock(l);
    return n < 0 ? n : total;
}

/* ---- truncation ---- */

/* A cut changes many files and may leave any mixture of them behind. .ottla-cut, written before it, says from
 * where on nothing is to be believed; it goes when a recovery point that is low enough has been checkpointed.
 */
static int announce_cut(struct log *l, int64_t offset) {
    if (l->clean_point > offset) logdir_set_clean_point(l, offset);
    l->start_moved = true;
    l->cuts++;
    l->truncations++;
    l->decided = 0; /* a marker may be cut off */
    l->edits++;
    if (l->keys) key_index_revisit(l->keys, offset);
    l->oldest = -1;
    epochs_forget_tags(&l->open->epochs,
                       offset); /* after a power cut, they would vouch for the next records */
    if (!l->on_disk) return 0;
    ASSERT(offset >= 0 && !l->open->flushing && !l->open->queued);
    int64_t lowest = l->cut_offset >= 0 && l->cut_offset < offset ? l->cut_offset : offset;
    int err = marker_write(l, MARKER_CUT, lowest, 0);
    if (err) return err;
    l->cut_offset = lowest;
    l->cut_known = false;

    const struct segment *first = l->open->count ? log_floor(l, offset) : NULL;
    err = checksums_forget(l, first ? first->base : 0, INT64_MAX);
    if (!err) err = checksums_save_durably(l);
    return err ? err : journal_forget_tail(l, offset);
}

/* An empty .ottla-cut. It needs no sync: whatever of the log outlives a power cut comes after it. */
int log_begin_anew(struct log *l) {
    bool released = log_release_state(l);
    int err = marker_create(l, MARKER_CUT, FS_TRUNC);
    log_retake_state(l, released);
    if (err) return err;
    l->cut_offset = 0;
    l->cut_known = false;
    return 0;
}

void log_cut_done(struct log *l) {
    char path[LOG_PATH];
    ASSERT(log_is_locked(l));
    if (l->cut_offset < 0 || !l->cut_known || !l->on_disk) return;
    log_exclude_readers(l);
    log_path(l, path);
    /* Names that the cut took away must not come back without it: snapshots of another history. */
    int err = fs_sync_dir(log_fs(l), path);
    if (err == OE_NOTFOUND) return; /* the log's next use notices that */

    /* Nor may the offsets from before the cut. */
    identity_checksums_path(l, path);
    if (!err) err = fs_sync_file(log_fs(l), path);
    if (err && err != OE_NOTFOUND) {
        logdir_fail(l->dir, err); /* a second sync would not report it again */
        return;
    }

    marker_remove(l, MARKER_CUT); /* one that stays costs a slower recovery */
    l->cut_offset = -1;
}

/* A flush that runs would count what is appended after the cut as flushed. */
void log_await_flush(struct log *l) {
    ASSERT(log_is_locked(l));
    while (l->open && l->open->flushing) log_wait_for_flush_signal(l);
}

/* This must happen before the truncated part is overwritten. Otherwise a power cut could leave a mix of old
 * and new batches, each valid by itself, and comparing the ends of two logs would not reveal it. */
static int sync_cut(struct log *l) {
    char dir[LOG_PATH];
    if (!l->on_disk) return 0;
    log_path(l, dir);
    ASSERT(!l->open->count || log_active(l)->files->data);
    int err = l->open->count ? file_datasync(log_active(l)->files->data) : 0;
    return err ? err : fs_sync_dir(log_fs(l), dir);
}

/* The first segment goes last. If a crash left only later ones, the log would seem to start with them. */
static int remove_all_segments(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    if (o->count > 1) {
        char dir[LOG_PATH];
        log_path(l, dir);
        int err = log_remove_segments(l, 1, o->count - 1, now_ms);
        if (err || (err = fs_sync_dir(log_fs(l), dir))) return err;
    }
    return log_remove_segments(l, 0, o->count, now_ms);
}

static int truncate_fully(struct log *l, int64_t start, int64_t now_ms) {
    struct log_open *o = l->open;
    struct producers *p = &o->producers;
    char dir[LOG_PATH];
    ASSERT(start >= 0 && !o->queued && !o->flushing);
    log_path(l, dir);
    int err = remove_all_segments(l, now_ms);
    if (err || (err = sync_cut(l))) return err;
    ASSERT(!o->count && !l->size); /* all that was counted was of these segments */
    epochs_clear(&o->epochs);
    while (p->snapshot_count) {
        err = producers_delete_snapshot(p, log_fs(l), dir, p->snapshots[p->snapshot_count - 1]);
        if (err) return err;
    }
    producers_clear(p, start);
    p->snapshot_at = start;
    p->extra = -1;
    l->start = l->end = l->recovery_point = o->next_offset = start;
    log_put_high_watermark(l, start);
    l->remote_start = -1;
    if (l->config->remote_storage && l->on_disk) log_forget_left_to_store(l);
    o->unflushed_since = INT64_MAX;
    /* A segment's name says where the log begins, which nothing else does before the next checkpoint; and a
     * follower tells the leader at once that it has everything before that. */
    if ((err = log_prepare(l, now_ms)) || (err = log_persist(l, false))) return err;
    if ((err = checksums_save_durably(l)) || l->config->flush_messages != 1) return err;
    err = fs_sync_dir(log_fs(l), dir);
    return err ? err : fs_sync_dir(log_fs(l), logdir_path(l->dir));
}

int log_truncate_fully(struct log *l, int64_t new_start, int64_t now_ms) {
    int err = log_open(l, now_ms);
    if (err) return err;
    ASSERT(!l->open->queued);
    log_await_flush(l);
    log_exclude_readers(l);
    err = logdir_begin_changes(l->dir);
    if (!err) err = announce_cut(l, 0);
    if (!err) err = truncate_fully(l, new_start, now_ms);
    if (!err) log_forget_gaps(l);
    if (!err) log_end_check(l);
    if (!err) err = damage_make_complete(l);
    if (err) return log_failed(l, err, "truncating");
    write_marks_note(l);
    log_check(l);
    return 0;
}

static int truncate_to(struct log *l, int64_t offset, int64_t now_ms) {
    struct log_open *o = l->open;
    struct segment *s = log_floor(l, offset);
    ASSERT(s);
    int keep = (int)(s - o->segments) + 1;
    int err = log_remove_segments(l, keep, o->count - keep, now_ms);
    if (err) return err;
    s = log_active(l);
    if (l->keys) key_index_drop(l, s->base);
    uint32_t before = s->size;
    if ((err = segment_truncate(l, s, offset, now_ms)) || (err = sync_cut(l))) return err;
    ASSERT(s->size <= before && offset <= l->end);
    l->size -= before - s->size;
    l->end = o->next_offset = offset;
    o->dir_unsynced = true; /* the cut changes the directory too */
    o->bound_offset = -1;
    if (l->recovery_point > offset) l->recovery_point = offset;
    if (l->start > offset) l->start = offset;
    if (l->remote_start >= l->start) l->remote_start = -1;
    if (l->high_watermark > offset) log_put_high_watermark(l, offset);
    epochs_truncate_end(&o->epochs, offset);
    checksums_end_change(l, s->base, INT64_MAX);
    if ((err = log_persist(l, false))) return err;
    err = recover_producers(l, offset, now_ms, false);
    producers_high_watermark(&o->producers, l->high_watermark); /* which may stay where it is for long */
    if (!err) err = log_seal_damaged_tail(l, now_ms);
    return err ? err : damage_save(l);
}

int log_truncate_to(struct log *l, int64_t offset, int64_t now_ms) {
    int err = log_open(l, now_ms);
    if (err) return err;
    ASSERT(offset >= 0 && !l->open->queued);
    log_await_flush(l);
    log_exclude_readers(l);
    if (offset >= l->end) {
        epochs_truncate_end(&l->open->epochs, l->end);
        return 0;
    }
    /* The producers at an offset of the remote part are not known here, so the log is fetched again. A start
     * at that offset would give up the remote records before it. */
    if (log_has_remote(l) && l->remote_start < offset && offset < l->start) offset = l->remote_start;
    if (!l->open->count || l->open->segments[0].base > offset) return log_truncate_fully(l, offset, now_ms);
    err = logdir_begin_changes(l->dir);
    if (!err) err = segment_verify_up_to(l, log_floor(l, offset), offset); /* the cut is found by headers */
    if (!err) err = announce_cut(l, offset);
    if (!err) err = truncate_to(l, offset, now_ms);
    if (err) return log_failed(l, err, "truncating");
    write_marks_note(l);
    log_check(l);
    return 0;
}
