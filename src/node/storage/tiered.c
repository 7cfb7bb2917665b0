/* See tiered.h. To all other files of storage/, `start` is the local start: they verify, repair and index
 * only what is here. `remote_start` is the log start below it.
 *
 * 1. The epochs and the producers' snapshot at the local start are on the disk before older segments go.
 *    Nothing local could rebuild them.
 * 2. A crash may leave the log start too low, never too high. A start that is too high would delete remote
 *    records; the leader corrects one that is too low (node/server/tiering/expire.c). */
#include "node/storage/tiered.h"

#include "base/err.h"
#include "base/log.h"
#include "base/search.h"
#include "node/storage/damage_internal.h"
#include "node/storage/logdir.h"

enum { DROP_SLICE = 16 }; /* segments that go while the log's lock is held */

void log_lineage(const struct log *l, struct lineage *lineage) {
    ASSERT(l->open && log_is_locked(l));
    *lineage = (struct lineage){.topic_id = l->topic_id,
                                .partition = l->partition,
                                .start = log_start_offset(l),
                                .local_start = l->start,
                                .end = l->end};
    vec_each (e, &l->open->epochs) vec_push(lineage, (struct remote_epoch){e->offset, e->epoch});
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

/* ---- starting over ---- */

/* The log is empty, and ends at its start. Until its new segment is made, a crash leaves it so: recovery
 * drops epochs and snapshots that lie beyond the end. */
static int skip_to_local_start(struct log *l, const struct lineage *lineage, const uint8_t *snapshot,
                               size_t len, int64_t now_ms) {
    struct log_open *o = l->open;
    int64_t offset = lineage->local_start;
    char dir[LOG_PATH], path[LOG_PATH];
    log_path(l, dir);
    log_file_path(l, offset, ".snapshot", path);

    int err = len ? fs_write_atomic(log_fs(l), path, snapshot, len) : 0;
    if (err) return err;
    if (len) producers_found_snapshot(&o->producers, offset);

    for (const struct remote_epoch *e = lineage->at; e && e < lineage->at + lineage->n; e++)
        if (e->epoch >= 0 && e->offset >= 0 && e->offset < offset)
            epochs_assign(&o->epochs, e->epoch, e->offset);
    epochs_truncate_start(&o->epochs, lineage->start);
    err = epochs_write(&o->epochs, log_fs(l), dir);
    if (!err && o->epochs.unsynced) {
        char *text = epochs_begin(&o->epochs);
        err = epochs_sync(log_fs(l), dir, text);
        epochs_end(&o->epochs, log_fs(l), dir, err);
    }
    if (!err) err = log_remove_segments(l, 0, o->count, now_ms);
    if (err) return err;

    move_local_start(l, lineage->start, offset);
    l->end = l->high_watermark = l->recovery_point = o->next_offset = offset;
    err = producers_load(&o->producers, log_fs(l), dir, lineage->start, offset, now_ms,
                         l->config->producer_id_expiration_ms);
    o->producers.end_offset = offset;
    if (!err) err = log_prepare(l, now_ms);
    if (!err) err = log_persist(l, true);
    return err ? err : fs_sync_dir(log_fs(l), dir);
}

int log_start_over(struct log *l, const struct lineage *lineage, const uint8_t *snapshot, size_t len,
                   int64_t now_ms) {
    ASSERT(0 <= lineage->start && lineage->start <= lineage->local_start);
    if (len && !producers_snapshot_is_whole(snapshot, len)) return OE_CORRUPT;

    int err = log_truncate_fully(l, lineage->start, now_ms);
    if (err || lineage->start == lineage->local_start) return err;

    err = skip_to_local_start(l, lineage, snapshot, len, now_ms);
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
    struct segment *s = log_floor(l, base);
    int err = 0;
    ASSERT(s && s->base == base);
    if (log_is_incomplete(l)) return 0; /* the batches that it lacks may be younger */

    int64_t newest = segment_largest_timestamp(l, s, &err);
    if (!err && newest < before_ms) err = segment_confirm_max_timestamp(l, s);
    if (!err) newest = segment_largest_timestamp(l, s, &err);
    if (err) return log_failed(l, err, "retention");

    int64_t written = by_file && newest > now_ms ? log_segment_written_ms(l, base) : -1;
    return (written >= 0 ? written : newest) < before_ms;
}

/* An offset and its epoch identify a record, and all records before it. */
static bool still_has(const struct log *l, const struct lineage *lineage, int64_t offset) {
    int begun = lower_bound(i, lineage->n, lineage->at[i].offset <= offset);
    return epochs_for_offset(&l->open->epochs, offset) == (begun ? lineage->at[begun - 1].epoch : -1);
}

/* How many of the first segments may go now. */
static int count_droppable(const struct log *l, const struct lineage *lineage, int64_t to) {
    const struct log_open *o = l->open;
    if (!l->config->remote_storage || l->cleaning || log_is_incomplete(l)) return 0;
    if (to > l->high_watermark || to > l->recovery_point || !still_has(l, lineage, to - 1)) return 0;
    if (l->start < lineage->local_start) return 0; /* it has started over */

    int count = 0;
    while (count + 1 < o->count && count < DROP_SLICE && o->segments[count + 1].base <= to) count++;
    return count;
}

static int drop_segments(struct log *l, int count, int64_t now_ms) {
    int64_t base = l->open->segments[count].base;
    int err = logdir_begin_changes(l->dir);
    if (err) return err;

    if (base > l->start) move_local_start(l, log_start_offset(l), base);
    err = log_remove_segments(l, 0, count, now_ms);
    if (err) return err;

    l->oldest = -1;
    write_marks_note(l);
    log_check(l);
    return 0;
}

int log_drop_local(struct log *l, const struct lineage *lineage, int64_t to, int64_t now_ms) {
    char snapshot[LOG_PATH];
    int total = 0, count;

    /* Invariant 1. A flush leaves out a snapshot at the recovery point. */
    int err = log_flush(l, now_ms);
    if (err) return err;
    log_lock(l);
    struct fs *fs = log_fs(l);
    log_file_path(l, to, ".snapshot", snapshot);
    log_unlock(l);
    err = fs_sync_file(fs, snapshot);
    if (err && err != OE_NOTFOUND) return err;

    log_lock(l);
    while (!(err = l->deleted ? OE_OFFLINE : log_open(l, now_ms)) &&
           (count = count_droppable(l, lineage, to))) {
        err = drop_segments(l, count, now_ms);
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
