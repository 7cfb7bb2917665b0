/* See remote_part.h. To all other files of storage/, `start` is the local start: they verify, repair and
 * index only what is here. `remote_start` is the log start below it.
 *
 * 1. The epochs and the producers' snapshot at the local start are on the disk before older segments go.
 *    Nothing local could rebuild them.
 * 2. A crash may leave the log start too low, never too high. A start that is too high would delete remote
 *    records; the leader corrects one that is too low (node/server/tiering/gaps.c).
 * 3. Before the local start moves, .ottla-remote says which records are left to the store. So they are missed
 *    even if all else that records them is lost. A log without records has it too, with an empty range.
 * 4. .ottla-unchecked has the offsets that a leader may have used a second time.
 * 5. .ottla-use-store is the operator's decision about this log, so it goes when the log starts over. */
#include "node/storage/remote_part.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "base/search.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/directory/logdir.h"

enum { DROP_SLICE = 16 }; /* segments that go while the log's lock is held */

void log_lineage(const struct log *l, struct lineage *lineage) {
    ASSERT(l->open && log_is_locked(l));
    *lineage = (struct lineage){.topic_id = l->topic_id,
                                .partition = l->partition,
                                .start = log_start_offset(l),
                                .local_start = l->start,
                                .end = l->end,
                                .first_tag = l->open->epochs.first_tag,
                                .untiered = l->untiered};
    vec_each (e, &l->open->epochs) vec_push(lineage, (struct remote_epoch){e->offset, e->epoch, e->tag});
}

static void move_local_start(struct log *l, int64_t log_start, int64_t local_start) {
    l->remote_start = log_start < local_start ? log_start : -1;
    l->start = local_start;

    /* In this order, because log_set_config may run without the lock. */
    l->all_local = false;
    if (!l->config->remote_storage) l->all_local = true;
}

void log_set_copied_to(struct log *l, int64_t offset) { l->copied_to = offset; }

/* An incomplete log drops nothing, so it must not wait for that. */
bool log_may_be_copied(const struct log *l, int64_t offset) {
    return l->config->remote_storage && !log_is_incomplete(l) && (l->copied_to < 0 || offset < l->copied_to);
}

/* ---- what is left to the store ---- */

void log_left_to_store(struct log *l, int64_t *from, int64_t *to) {
    struct marker_value range;
    log_lock(l);
    marker_read(l, MARKER_REMOTE, &range);
    log_unlock(l);

    *from = range.first;
    *to = range.second;
}

/* One that stays only keeps the log start from moving by itself. */
void log_forget_left_to_store(const struct log *l) { marker_remove(l, MARKER_REMOTE); }

int log_lower_start(struct log *l, int64_t start, int64_t now_ms) {
    ASSERT(log_is_locked(l));
    struct logdir *dir = l->dir;
    int err = l->deleted ? OE_OFFLINE : log_open(l, now_ms);
    bool moves = !err && l->config->remote_storage && start < log_start_offset(l);

    if (moves) {
        log_exclude_readers(l);
        err = log_prepare(l, now_ms);
        if (!err) err = marker_write(l, MARKER_REMOTE, start, l->start);
        if (!err) move_local_start(l, start, l->start);
        l->start_moved = true;
        if (!err) err = checksums_save_durably(l);
        if (err) err = log_failed(l, err, "moving the log start back");
    }
    if (!moves || err) return err;

    /* A recovery believes the highest start that any file has. */
    log_unlock(l);
    err = logdir_checkpoint(dir);
    log_lock(l);
    return err;
}

/* ---- a log that may lack what the store has ---- */

bool log_lost_local_part(const struct log *l) {
    return log_has_remote(l) && !l->size && log_latest_epoch(l) < 0;
}

bool log_is_blank(const struct log *l) {
    if (l->end > 0) return false;

    /* A range is what remains if the log was about to start over after it. */
    struct marker_value left;
    return !l->on_disk || marker_read(l, MARKER_REMOTE, &left) || left.second > 0;
}

int log_note_no_records(struct log *l, int64_t now_ms) {
    ASSERT(!l->end);

    log_exclude_readers(l);
    int err = log_prepare(l, now_ms);
    if (!err) err = marker_write(l, MARKER_REMOTE, 0, 0);
    if (!err) err = fs_sync_dir(log_fs(l), logdir_path(l->dir));
    if (err == OE_NOSPC) return err; /* the log can do without */
    return err ? log_failed(l, err, "writing .ottla-remote") : 0;
}

int log_note_unchecked(struct log *l, int64_t now_ms) {
    if (log_unchecked_from(l) <= l->end) return 0;

    log_exclude_readers(l);
    int err = log_prepare(l, now_ms);
    if (!err) err = marker_write(l, MARKER_UNCHECKED, l->end, INT64_MAX);
    if (err == OE_NOSPC) return err;
    return err ? log_failed(l, err, "writing .ottla-unchecked") : 0;
}

int64_t log_unchecked_from(const struct log *l) {
    struct marker_value range;
    marker_read(l, MARKER_UNCHECKED, &range);
    return range.first < range.second ? range.first : INT64_MAX;
}

void log_forget_unchecked(struct log *l) {
    log_exclude_readers(l);
    marker_remove(l, MARKER_UNCHECKED);
}

bool log_yields_to_store(const struct log *l, struct strbuf *path) {
    char name[LOG_PATH];
    strbuf_adds(path, log_entry_path(l, marker_name(MARKER_USE_STORE), name));
    return !marker_stat(l, MARKER_USE_STORE);
}

/* ---- snapshots of the producers ---- */

/* An offset, its epoch and that epoch's tag identify a record, and all records before it. */
static bool still_has(const struct log *l, const struct lineage *lineage, int64_t offset) {
    int begun = lower_bound(i, lineage->n, lineage->at[i].offset <= offset);
    int32_t epoch = epochs_for_offset(&l->open->epochs, offset);
    if (!begun) return epoch < 0;

    const struct remote_epoch *seen = &lineage->at[begun - 1];
    return epoch == seen->epoch && !tags_contradict(log_find_epoch(l, epoch).tag, seen->tag);
}

int log_put_snapshot(struct log *l, int64_t base, const void *bytes, size_t len) {
    struct producers *producers = &l->open->producers;
    char dir[LOG_PATH], path[LOG_PATH];
    log_path(l, dir);
    log_file_path(l, base, ".snapshot", path);
    log_exclude_readers(l);

    /* One that is being written may be this very one, and only appends would finish it. */
    int err = logdir_begin_changes(l->dir);
    while (!err && producers->writer) err = producers_snapshot_some(producers, log_fs(l), dir);
    if (!err) err = fs_replace(log_fs(l), path, bytes, len);
    if (err) return log_failed(l, err, "writing a snapshot");

    producers_found_snapshot(producers, base);
    if (producers->extra == base) producers->extra = -1;
    l->open->dir_unsynced = true;
    return 0;
}

bool log_lacks_first_snapshot(const struct log *l) {
    return log_has_remote(l) && !producers_has_snapshot(&l->open->producers, l->start);
}

/* The note distinguishes a remote part from a log start that a crash has set back. */
bool log_misses_remote_producers(const struct log *l) {
    const struct log_open *o = l->open;
    if (!l->config->remote_storage || !o->count) return false;

    int64_t base = o->segments[0].base;
    if (log_start_offset(l) >= base || producers_has_snapshot(&o->producers, base)) return false;

    struct marker_value range;
    marker_read(l, MARKER_REMOTE, &range);
    return range.first < base && range.first < range.second;
}

bool log_awaits_snapshot(const struct log *l) {
    return l->open && log_is_incomplete(l) && log_misses_remote_producers(l) &&
           l->damage->incomplete <= l->open->segments[0].base;
}

int log_restore_snapshot(struct log *l, const struct lineage *lineage, int64_t offset,
                         const uint8_t *snapshot, size_t len) {
    const struct segment *s = log_floor(l, offset);
    if (!s || s->base != offset || !still_has(l, lineage, offset - 1)) return 0;
    if (!producers_snapshot_is_intact(snapshot, len)) return OE_CORRUPT;

    char path[LOG_PATH];
    log_file_path(l, offset, ".snapshot", path);
    int err = log_put_snapshot(l, offset, snapshot, len);
    if (!err && (err = fs_sync_file(log_fs(l), path))) err = log_failed(l, err, "writing a snapshot");
    return err;
}

/* Invariant 1, for the base of the segment after the one with *offset, which moves there. A roll leaves a
 * snapshot out while another is being written, and a flush leaves out one at the recovery point. */
static int secure_next_snapshot(struct log *l, int64_t *offset, const _Atomic bool *cancelled,
                                int64_t now_ms) {
    struct local_segment before;
    char dir[LOG_PATH], path[LOG_PATH];

    log_lock(l);
    bool is_closed =
        !l->deleted && !log_open(l, now_ms) && log_local_segment(l, *offset, &before) && !before.active;
    struct fs *fs = log_fs(l);
    log_path(l, dir);
    if (is_closed) log_file_path(l, before.end, ".snapshot", path);
    log_unlock(l);
    if (!is_closed) return OE_NOTFOUND;

    int err = fs_sync_file(fs, path);
    if (!err) err = producers_check_snapshot(fs, dir, before.end);
    if (err == OE_NOTFOUND || err == OE_CORRUPT) {
        struct segment_export x;
        err = log_export_segment(l, before.base, cancelled, &x);
        segment_export_free(&x);
        if (!err) err = fs_sync_file(fs, path);
    }
    if (!err) *offset = before.end;
    return err;
}

/* ---- starting over ---- */

/* The log is empty, and ends at its start. Until its new segment is created, a crash leaves it so: recovery
 * drops epochs and snapshots that lie beyond the end. */
static int skip_to_local_start(struct log *l, const struct lineage *lineage, const uint8_t *snapshot,
                               size_t len, int64_t now_ms) {
    struct log_open *o = l->open;
    int64_t offset = lineage->local_start;
    char dir[LOG_PATH], path[LOG_PATH];
    log_path(l, dir);
    log_file_path(l, offset, ".snapshot", path);

    int err = marker_write(l, MARKER_REMOTE, lineage->start, offset);
    if (!err) err = fs_write_atomic(log_fs(l), path, snapshot, len);
    if (err) return err;
    producers_found_snapshot(&o->producers, offset);

    for (const struct remote_epoch *e = lineage->at; e && e < lineage->at + lineage->n; e++)
        if (e->epoch >= 0 && e->offset >= 0 && e->offset < offset &&
            epochs_assign(&o->epochs, e->epoch, e->offset))
            epochs_tag_latest(&o->epochs, e->tag);
    epochs_set_first_tag(&o->epochs, lineage->first_tag);
    epochs_truncate_start(&o->epochs, lineage->start);
    err = checksums_save_durably(l);
    if (!err) err = epochs_write(&o->epochs, log_fs(l), dir);
    if (!err && o->epochs.unsynced) {
        char *text = epochs_begin(&o->epochs);
        err = epochs_sync(log_fs(l), dir, text);
        epochs_end(&o->epochs, log_fs(l), dir, err);
    }
    if (!err) err = log_remove_segments(l, 0, o->count, now_ms);
    if (err) return err;

    move_local_start(l, lineage->start, offset);
    l->end = l->recovery_point = o->next_offset = offset;
    log_put_high_watermark(l, offset);
    err = producers_load(&o->producers, log_fs(l), dir, lineage->start, offset, now_ms,
                         l->config->producer_id_expiration_ms);
    o->producers.end_offset = offset;
    if (!err) err = log_prepare(l, now_ms);
    if (!err) err = log_persist(l, true);
    o->producers.extra = -1; /* the one that was just written stays */
    if (!err) err = checksums_save_durably(l);
    return err ? err : fs_sync_dir(log_fs(l), dir);
}

int log_start_over(struct log *l, const struct lineage *lineage, const uint8_t *snapshot, size_t len,
                   int64_t now_ms) {
    ASSERT(0 <= lineage->start && lineage->start <= lineage->local_start);
    if (len && !producers_snapshot_is_intact(snapshot, len)) return OE_CORRUPT;

    int err = log_truncate_fully(l, lineage->start, now_ms);
    if (!err && l->on_disk) marker_remove(l, MARKER_USE_STORE);
    if (err || lineage->start == lineage->local_start) return err;

    /* Without a file, a recovery would take the snapshot for lost. */
    uint8_t *empty = len ? NULL : producers_serialize(&l->open->producers, &len);
    err = skip_to_local_start(l, lineage, empty ? empty : snapshot, len, now_ms);
    free(empty);
    if (err) return log_failed(l, err, "starting over");
    write_marks_note(l);
    log_check(l);
    return 0;
}

/* ---- retention ---- */

bool log_local_segment(const struct log *l, int64_t offset, struct local_segment *segment) {
    ASSERT(l->open && log_is_locked(l));
    if (!l->open->count || offset >= l->end) return false;

    const struct segment *s = log_floor(l, offset);
    if (!s) s = l->open->segments;
    *segment = (struct local_segment){s->base, log_segment_end(l, s), s->size, s == log_active(l)};
    return s->size || !segment->active;
}

int64_t log_segment_written_ms(const struct log *l, int64_t base) {
    char path[LOG_PATH];
    struct fs_stat st;
    log_file_path(l, base, ".log", path);
    return fs_stat(log_fs(l), path, &st) ? -1 : st.mtime_ms;
}

int log_segment_is_older(struct log *l, int64_t base, int64_t before_ms, bool by_file, int64_t now_ms) {
    struct segment *s = log_find_segment(l, base);
    int err = 0;
    ASSERT(s);
    if (log_is_incomplete(l)) return 0; /* the batches that it lacks may be younger */

    int64_t newest = segment_largest_timestamp(l, s, &err);
    if (!err && newest < before_ms) err = segment_confirm_max_timestamp(l, s);
    if (!err) newest = segment_largest_timestamp(l, s, &err);
    if (err) return log_failed(l, err, "retention");

    int64_t written = by_file && newest > now_ms ? log_segment_written_ms(l, base) : -1;
    return (written >= 0 ? written : newest) < before_ms;
}

/* How many of the first segments may go now. */
static int count_droppable(const struct log *l, const struct lineage *lineage, int64_t to) {
    const struct log_open *o = l->open;
    if (!l->config->remote_storage || l->cleaning || log_is_incomplete(l)) return 0;
    if (to > l->high_watermark || to > l->recovery_point || !still_has(l, lineage, to - 1)) return 0;
    if (l->start < lineage->local_start) return 0;  /* it has started over */
    if (l->untiered != lineage->untiered) return 0; /* the objects that were seen may be deleted by now */

    int count = 0;
    while (count + 1 < o->count && count < DROP_SLICE && o->segments[count + 1].base <= to &&
           producers_has_snapshot(&o->producers, o->segments[count + 1].base))
        count++;
    return count;
}

/* stored_to: the caller has seen the records below it in the store. */
static int drop_segments(struct log *l, int count, int64_t stored_to, int64_t now_ms) {
    int64_t base = l->open->segments[count].base;
    ASSERT(base <= stored_to && base <= l->high_watermark);
    ASSERT(producers_has_snapshot(&l->open->producers, base)); /* invariant 1 */

    log_admit_readers(l);
    int err = log_begin_changes(l);
    if (err) return err;

    if (l->open->producers.extra == base) l->open->producers.extra = -1; /* it must stay */
    if (base > l->start) move_local_start(l, log_start_offset(l), base);
    err = log_remove_segments(l, 0, count, now_ms);
    if (err) return err;

    l->oldest = -1;
    write_marks_note(l);
    log_check(l);
    return 0;
}

/* Appends must not wait for the disk, so the note is written without the lock. The log may start over
 * meanwhile, and write a note of its own. So this one has another name until the lock shows that it still
 * holds. OE_AGAIN: it does not. */
static int note_drop(struct log *l, const struct lineage *lineage, int64_t to) {
    char dir[LOG_PATH], note[LOG_PATH], next[LOG_PATH + sizeof ".next"];
    log_lock(l);
    struct fs *fs = log_fs(l);
    log_path(l, dir);
    log_entry_path(l, marker_name(MARKER_REMOTE), note);
    log_unlock(l);

    snprintf(next, sizeof next, "%s.next", note);
    int err = marker_write_as(fs, next, MARKER_REMOTE, lineage->start, to);
    if (err) return err;

    log_lock(l);
    bool holds = !l->deleted && l->open && count_droppable(l, lineage, to);
    log_admit_readers(l);
    bool released = log_release_state(l);
    err = holds ? fs_rename(fs, next, note) : fs_unlink(fs, next);
    log_retake_state(l, released);
    log_unlock(l);
    if (!err && !holds) err = OE_AGAIN;
    return err ? err : fs_sync_dir(fs, dir);
}

/* Invariants 1 and 3. A crash may end the deletion after any segment, so each needs its snapshot. */
static int prepare_drop(struct log *l, const struct lineage *lineage, int64_t to,
                        const _Atomic bool *cancelled, int64_t now_ms) {
    int err = 0;
    for (int64_t offset = lineage->local_start; !err && offset < to;)
        err = secure_next_snapshot(l, &offset, cancelled, now_ms);
    if (!err) err = log_flush(l, now_ms);
    if (err) return err;

    /* Only the deletion can help a full disk. */
    err = note_drop(l, lineage, to);
    return err == OE_NOSPC ? 0 : err;
}

int log_drop_local(struct log *l, const struct lineage *lineage, int64_t to, const _Atomic bool *cancelled,
                   int64_t now_ms) {
    int total = 0, count;
    int err = prepare_drop(l, lineage, to, cancelled, now_ms);
    if (err) return err == OE_NOTFOUND || err == OE_AGAIN ? 0 : err;

    log_lock(l);
    while (!(err = l->deleted ? OE_OFFLINE : log_open(l, now_ms)) &&
           (count = count_droppable(l, lineage, to))) {
        err = drop_segments(l, count, to, now_ms);
        if (err) break;
        total += count;
        if (count == DROP_SLICE) log_let_others(l);
    }

    if (err) err = log_failed(l, err, "local retention");
    if (total)
        LOG_INFO("storage", "%s: deleted %d segments below offset %lld, which remote storage has", l->name,
                 total, (long long)l->start);
    log_unlock(l);
    return err ? err : total;
}
