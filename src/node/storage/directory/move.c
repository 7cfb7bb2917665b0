/* See move.h. When the logs change places, under both locks (the first log's is taken first), these must
 * hold:
 *   1. Both end at the same offset, and nothing is queued, flushed or cleaned.
 *   2. What is durable in the first is durable in the second, names included.
 *   3. The first was not truncated since the copy began; otherwise the copy starts again. For what an earlier
 *      run has copied, the leader epochs decide: an offset and its epoch identify one record (KIP-101).
 *   4. The first was not cleaned since then. Otherwise a copied record could miss the tombstone, or the end
 *      of its transaction, that follows it (LogManager.abortAndPauseCleaning). An earlier run may have
 *      cleaned the log while the copy's disk was down, or rebuilt it from a leader that has. Nothing
 *      shows that, so the copy of a compacted log starts again in each run.
 *
 * Then the directories are renamed, the new one first: at every moment one of the two is complete on the disk
 * under the log's name. A side log needs the old one's name, so that goes first. After a crash in between,
 * the complete side log is promoted like the copy of a log that is gone. That needs the log's whole name in
 * the side log's, so a log whose name has more than 246 bytes is missing then, and must be copied again. */
#include "node/storage/directory/move.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/loss.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/log_internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/rewinds.h"
#include "node/storage/remote_part.h"

enum { FUTURE_SUFFIX = 1 + 32 + 7, NAME_MAX_BYTES = 255, ARENA_MAX = 256 << 20 };

bool log_move_name_fits(size_t topic_len, int32_t partition) {
    int digits = 1;
    for (int32_t p = partition; p >= 10; p /= 10) digits++;
    return topic_len + 1 + (size_t)digits + FUTURE_SUFFIX <= NAME_MAX_BYTES;
}

static void hold(struct log *l, struct log *f, struct log_config *own) {
    ASSERT(l != f && f->future && !l->future);
    logdir_hold(f);
    log_lock(l);
    *own = *l->config;
    l->copied++;
    f->followed = l->truncations;
    log_unlock(l);
    log_set_config(f, own);
}

int log_move_begin(struct log *l, struct logdir *to, struct log_config *own, struct log **future) {
    if (logdir_find(to, l->name)) return OE_EXISTS;
    if (!log_move_name_fits(l->topic_len, l->partition)) return OE_INVALID;
    int err = logdir_create_future(to, l, future);
    if (!err) hold(l, *future, own);
    return err;
}

int log_side_begin(struct log *l, struct log_config *own, struct log **side) {
    log_lock(l);
    struct logdir *dir = l->dir;
    bool is_moving = l->copied;
    log_unlock(l);
    if (is_moving) return OE_AGAIN;

    int err = logdir_create_future(dir, l, side);
    if (err) return err;
    (*side)->is_side = true;
    hold(l, *side, own);
    return 0;
}

void log_move_resume(struct log *l, struct log *f, struct log_config *own) {
    f->resumed = true;
    hold(l, f, own);
}

/* The bytes of a slice, in memory of the caller's. */
static int read_slice(struct log_slice *s, uint8_t **bytes) {
    *bytes = NULL;
    if (!s->file) return 0;
    *bytes = malloc(s->len);
    int64_t n = *bytes ? file_pread(s->file, *bytes, s->len, s->position) : OE_NOMEM;
    file_unref(s->file);
    s->file = NULL;
    if (n == s->len) return 0;
    free(*bytes);
    *bytes = NULL;
    return n < 0 ? (int)n : OE_CORRUPT;
}

/* What was copied before `end`, the last of it in `epoch`, is the first log's, and nothing after it was
 * cleaned away that deletes some of it. [its lock; it is open] */
static bool agrees(const struct log *l, int64_t end, int32_t epoch) {
    ASSERT(l->open && log_is_locked(l));
    if (l->config->cleanup_compact || l->clean_point > end) return false;
    return epoch >= 0 && end <= l->end && log_epoch_for_offset(l, end - 1) == epoch;
}

static int append(struct log *f, uint8_t *bytes, const struct log_slice *s, struct log_history history,
                  struct codec *codec, int64_t now_ms) {
    struct arena a;
    struct log_append_result r;
    arena_init(&a, ARENA_MAX);
    struct log_append_args args = {.bytes = bytes,
                                   .len = s->len,
                                   .leader_epoch = INT32_MAX,
                                   .origin = APPEND_REPLICATION,
                                   .now_ms = now_ms,
                                   .ignore_size = true,
                                   .arena = &a,
                                   .codec = codec,
                                   .history = history};
    log_admit_readers(f);
    int err = log_append_follower(f, &args, &r);
    if (!err) err = log_write_queue(f, now_ms);
    if (err == OE_INVALID) {
        LOG_WARN("storage", "%s: the copy being moved cannot be written at offset %lld: %s", f->name,
                 (long long)s->offset, r.message ? r.message : "");
        err = OE_CORRUPT;
    }
    arena_free(&a);
    return err;
}

int log_side_append(struct log *f, const uint8_t *batches, size_t len, struct log_history history,
                    int64_t *next, int64_t now_ms) {
    ASSERT(f->is_side);
    if (len < BATCH_HEADER || batch_base_offset(batches) < 0) return OE_CORRUPT;

    /* It begins at the log start, or with the batch that holds it. */
    struct log_slice s = {.offset = batch_base_offset(batches), .len = (uint32_t)len};
    int64_t start = s.offset < *next ? s.offset : *next;
    log_lock(f);
    int err = f->deleted ? OE_OFFLINE : log_open(f, now_ms);
    if (!err && !f->open->count && f->end != start) err = log_truncate_fully(f, start, now_ms);
    if (!err) err = append(f, (uint8_t *)(uintptr_t)batches, &s, history, NULL, now_ms);
    if (!err && f->end <= *next) err = OE_CORRUPT;
    if (!err) *next = f->end;
    log_unlock(f);
    return err;
}

/* The copy of a tiered log also needs what is known of the records before its first one. */
struct prologue {
    struct lineage lineage;
    uint8_t *snapshot;
    size_t len;
};

/* [its lock; it is open] */
static int read_prologue(const struct log *l, struct prologue *p) {
    char path[LOG_PATH];
    log_lineage(l, &p->lineage);
    log_file_path(l, l->start, ".snapshot", path);
    int err = fs_read_all(log_fs(l), path, ARENA_MAX, &p->snapshot, &p->len);
    if (err || !producers_snapshot_is_intact(p->snapshot, p->len)) p->len = 0;
    return err == OE_NOTFOUND ? 0 : err;
}

static int restart_copy(struct log *f, int64_t at, struct prologue *p, int64_t now_ms) {
    if (p->lineage.start == p->lineage.local_start || at < p->lineage.local_start)
        return log_truncate_fully(f, at, now_ms);
    p->lineage.local_start = at;
    return log_start_over(f, &p->lineage, p->snapshot, p->len, now_ms);
}

int log_move_some(struct log *l, struct log *f, uint32_t max_bytes, struct codec *codec, int64_t now_ms,
                  int64_t *moved) {
    struct log_slice s = {0};
    uint8_t *bytes = NULL;
    ASSERT(f->future && l != f); /* it may be emptied */
    *moved = 0;
    log_lock(f);
    int err = f->deleted ? OE_OFFLINE : log_open(f, now_ms);
    int64_t from = f->end, copy_start = f->start;
    uint32_t followed = f->followed;
    bool empty = !err && !f->open->count, resumed = f->resumed;
    int32_t epoch = !err && resumed ? log_epoch_for_offset(f, from - 1) : -1;
    log_unlock(f);
    if (err) return err;
    log_lock(l);
    err = l->deleted ? OE_OFFLINE : log_open(l, now_ms);
    uint32_t truncations = l->truncations;
    /* A follower has cut it: what was copied may be of another history. */
    bool restarts = truncations != followed || (!err && resumed && !agrees(l, from, epoch));
    if (!err && copy_start > l->start) restarts = true; /* an earlier version began it after a gap */
    if (restarts) from = l->start;
    if (!err)
        err = log_read_verified(l, from < l->start ? l->start : from, max_bytes, l->end, true, NULL, &s);
    int64_t start = l->start, high = l->high_watermark;
    struct prologue prologue = {.snapshot = NULL};
    if (!err && log_has_remote(l) && from <= start) err = read_prologue(l, &prologue);
    struct arena arena;
    struct log_history history;
    arena_init(&arena, ARENA_MAX);
    if (!err) err = log_get_history(l, log_epoch_for_offset(l, from), &arena, &history);
    if (err) file_unref(s.file);
    log_unlock(l);
    if (err == OE_UNVERIFIED && !(err = log_verify_slice(l, s.offset, max_bytes)))
        return log_move_some(l, f, max_bytes, codec, now_ms, moved);
    if (!err) err = read_slice(&s, &bytes);
    log_lock(f);
    if (!err && f->deleted) err = OE_OFFLINE;
    /* The copy begins at the log start, even if compaction has left a gap there, or with the batch that holds
     * the start. It begins again if retention has passed its end. */
    int64_t at = from < start ? start : from;
    if (s.len && s.offset < at) at = s.offset;
    if (!err && (restarts || (empty ? at != f->end : at < f->end || from < start)))
        err = f->is_side ? OE_RANGE : restart_copy(f, at, &prologue, now_ms);
    if (!err) f->followed = truncations;
    if (!err) f->resumed = false;
    if (!err && s.len) err = append(f, bytes, &s, history, codec, now_ms);
    if (!err) log_set_high_watermark(f, high);
    if (!err) *moved = s.len;
    log_unlock(f);
    free(bytes);
    arena_free(&arena);
    free(prologue.snapshot);
    vec_free(&prologue.lineage);
    return err;
}

static bool is_busy(const struct log *l) {
    const struct log_open *o = l->open;
    return l->cleaning || (o && (o->queued || o->flushing || o->flush_waiters));
}

/* May they change places now? Where the first log's directory has failed, what is known of its end counts.
 * [both locks] */
static int ready(struct log *l, struct log *f, int64_t now_ms) {
    if (l->deleted || f->deleted) return OE_OFFLINE;
    if (f->is_side && (l->dir != f->dir || logdir_is_offline(l->dir))) return OE_RANGE;
    if (!f->is_side && l->dir == f->dir) return OE_EXISTS; /* another move was faster */
    int err = !logdir_is_offline(l->dir) ? log_open(l, now_ms) : log_knows_offsets(l) ? 0 : OE_OFFLINE;
    if (!err) err = log_open(f, now_ms);
    if (err) return err;
    if (log_may_lack_records(l)) return OE_CORRUPT; /* the copy would not say so */
    if (is_busy(l) || l->end != f->end || f->recovery_point < log_flushed_offset(l)) return OE_AGAIN;
    if (f->is_side && l->copied > 1) return OE_RANGE; /* after a crash, the other copy might be promoted */
    if (l->truncations != f->followed || f->resumed) return OE_AGAIN;
    if (logdir_has_taken(f->dir, l->name)) return OE_AGAIN;
    if (journal_creates(l) && !logdir_is_offline(l->dir)) return OE_AGAIN;
    if (f->start >= l->start) return 0;
    log_set_high_watermark(f, f->end);
    if (!log_has_remote(l)) return log_delete_records(f, l->start);

    f->remote_start = l->remote_start; /* it keeps its epochs */
    f->start = l->start;
    return 0;
}

static int close_both(struct log *l, struct log *f, int64_t now_ms) {
    struct log *both[] = {l, f};
    for (int i = 0; i < 2; i++) {
        bool lost = logdir_is_offline(both[i]->dir);
        int err = !lost && both[i]->open->count ? log_close_idle(both[i], now_ms) : 0;
        if (err) return err;
        log_free_open(both[i]); /* one without segments: an epoch is all that it can have, see below */
    }
    return 0;
}

/* After a power cut in the last step, a replay would create a second log of the name where this one was. */
static void trim_creation(struct log *l, int64_t now_ms) {
    log_lock(l);
    struct logdir *d = journal_creates(l) ? l->dir : NULL;
    log_unlock(l);
    if (d) logdir_trim_journal(d, now_ms); /* `ready` sees whether that has worked */
}

/* Also removes one that an earlier attempt has passed on. */
static int copy_marker(const struct log *l, struct log *f, enum marker marker) {
    uint8_t *bytes;
    size_t size;
    int err = marker_read_bytes(l, marker, &bytes, &size);
    if (err == OE_NOTFOUND) {
        err = marker_remove(f, marker);
        return err == OE_NOTFOUND ? 0 : err;
    }
    if (err) return err;

    err = marker_write_bytes(f, marker, bytes, size);
    free(bytes);
    return err;
}

/* A copy is no better than its original. [both locks] */
static int pass_doubts_on(const struct log *l, struct log *f) {
    if (!f->on_disk) return 0;

    int err = copy_marker(l, f, MARKER_LACKS);
    if (!err) err = copy_marker(l, f, MARKER_UNCHECKED);
    if (err || (!log_needs_check(l) && !log_needs_check(f))) return err;

    f->unchecked_end = l->unchecked_end;
    f->may_lack_markers = l->may_lack_markers;
    return checksums_save_durably(f);
}

/* [both locks] */
static int pass_notes_on(const struct log *l, struct log *f) {
    if (logdir_is_offline(l->dir)) return 0;

    int64_t rewind = log_noted_rewind(l);
    if (rewind) log_note_rewind(f, rewind);
    if (f->is_side) return 0;

    int err = log_needs_refill(l) ? log_note_refill(f) : 0;
    return err ? err : pass_doubts_on(l, f);
}

int log_move_finish(struct log *l, struct log *f, bool eager, int64_t now_ms) {
    trim_creation(l, now_ms);
    int err = log_flush(f, now_ms);
    if (err) return err;
    log_lock(l);
    log_exclude_readers(l);
    if (eager) err = log_flush(f, now_ms);
    log_lock(f);
    log_exclude_readers(f);
    if (!err) err = ready(l, f, now_ms);
    if (!err) err = pass_notes_on(l, f);
    if (!err) {
        int32_t epoch = log_latest_epoch(l);
        int64_t high = l->high_watermark;
        ASSERT(l->end == f->end && f->recovery_point >= l->recovery_point && !l->cleaning);
        l->truncations += f->is_side; /* a move that copies it must start again */
        err = close_both(l, f, now_ms);
        if (!err) err = logdir_replace(l, f, now_ms);
        if (!err) f = NULL;
        ASSERT(l->copied > 0);
        l->copied -= !err;
        int reopened = log_open(l, now_ms);
        if (!reopened) log_set_high_watermark(l, high);
        if (!reopened && log_latest_epoch(l) < epoch) log_assign_epoch(l, epoch);
    }
    if (f) log_unlock(f);
    log_unlock(l);
    return err;
}

void log_move_leave(struct log *l, struct log *f) {
    log_lock(l);
    ASSERT(l->copied > 0);
    l->copied--;
    log_unlock(l);
    log_lock(f);
    f->config = logdir_config(f->dir);
    log_unlock(f);
    logdir_release(f);
}

void log_move_cancel(struct log *l, struct log *f, int64_t now_ms) {
    logdir_hold(f);
    log_move_leave(l, f);
    log_lock(f);
    bool gone = f->deleted;
    log_unlock(f);
    if (!gone) logdir_begin_delete(f, now_ms);
    logdir_release(f);
}
