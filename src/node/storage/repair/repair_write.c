/* See repair.h: writes what repair.c has gathered.
 *
 * How the batches get into the segment:
 *
 *   they are as large as the damage, or a part of it | overwritten in place
 *   the damage ends the segment                      | the same, and the file grows or shrinks; a segment
 *                                                    | that is full is followed by a new one
 *   otherwise (a hole, or another replica has        | the segment is copied around the damage, and renamed
 *   compacted it differently)                        |
 *
 * No whole batch is ever overwritten. So a crash at any point leaves the damage, less of it, or none. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/keys/key_internal.h"
#include "node/storage/repair/repair_internal.h"

enum { COPY_CHUNK = 1 << 20 };

/* ---- writing; with the lock, unless said otherwise ---- */

/* The range in the log's list, if it is as it was; otherwise -1. */
static int find_range(const struct repair *r) {
    struct log *l = r->log;
    if (!l->open || !l->damage || !segment_view_holds(l, &r->view)) return -1;
    for (int i = 0; i < l->damage->count; i++)
        if (!memcmp(&l->damage->ranges[i], &r->range, sizeof r->range)) return i;
    return -1;
}

static bool is_last_piece(const struct repair *r) { return r->next >= r->range.to; }

/* Bytes of the damage that stay after the piece. As long as offsets are missing, one byte at least stays as a
 * sign of that. */
static uint32_t bytes_left(const struct repair *r) {
    if (is_last_piece(r) || !r->range.size) return 0;
    return r->batches.len < r->range.size ? r->range.size - (uint32_t)r->batches.len : 1;
}

/* The piece is in segment s now, at `position`; what came after the range has moved by `shift` bytes. */
static void note_repaired(struct repair *r, int index, struct segment *s, uint32_t position, uint32_t left,
                          int64_t shift) {
    struct log *l = r->log;
    struct log_damage *d = l->damage;
    for (int i = index + 1; i < d->count && d->ranges[i].segment == r->range.segment; i++)
        d->ranges[i].position = (uint32_t)(d->ranges[i].position + shift);
    d->ranges[index] =
        (struct damaged_range){r->next, r->range.to, s->base, position + (uint32_t)r->batches.len, left};
    if (r->has_records && log_is_incomplete(l)) {
        if (!d->unseen_to || r->first < d->unseen_from) d->unseen_from = r->first;
        if (r->next > d->unseen_to) d->unseen_to = r->next;
    }
    if (is_last_piece(r)) damage_remove(l, index);

    s->size = (uint32_t)(s->size + shift);
    l->size += shift;
    l->edits++;
    l->cuts++; /* a cleaning that has read the damage ends, and the next one may succeed */
    l->uncleanable = false;
    l->open->bound_offset = -1;
    if (shift) segment_distrust(l, s);
    if (l->keys) key_index_drop(l, s->base);
    if (l->keys) key_index_revisit(l->keys, s->base);
    write_marks_note(l);
    if (r->has_records) atomic_fetch_add(&l->dir->bytes_repaired, (int64_t)r->batches.len);
}

/* A time index that was built without the batch may send a look-up past it. */
static bool is_in_time_index(struct log *l, struct segment *s, const uint8_t *batch) {
    int64_t time = batch_max_timestamp(batch), last = batch_last_offset(batch);
    struct index_entry entry;
    int found = index_floor(&s->files->times, BY_TIMESTAMP, time, &entry, NULL);
    if (found < 0 || (found && s->base + entry.offset > last)) return false;

    int err;
    int64_t largest = segment_max_timestamp(l, s, &err);
    if (err || largest < time) return false;
    return largest > time || s->base + s->max_timestamp_offset <= last;
}

/* An index that cannot be read does not fit. Only a batch that is younger than those before it matters. */
static bool fits_time_index(const struct repair *r, struct segment *s) {
    if (segment_load_index(r->log, s) || segment_times(r->log, s)) return false;

    const uint8_t *bytes = (const uint8_t *)r->batches.s;
    int64_t largest = NO_TIMESTAMP;
    for (size_t at = 0; at < r->batches.len; at += (size_t)batch_peek(bytes + at, r->batches.len - at)) {
        if (batch_max_timestamp(bytes + at) <= largest) continue;
        if (!is_in_time_index(r->log, s, bytes + at)) return false;
        largest = batch_max_timestamp(bytes + at);
    }
    return true;
}

/* Before the piece is written, and for good: no power cut may keep both. */
static int drop_outdated_index(const struct repair *r, struct segment *s) {
    if (r->max_timestamp < 0 || fits_time_index(r, s)) return 0;

    char dir[LOG_PATH];
    log_path(r->log, dir);
    int err = segment_drop_index(r->log, s);
    return err ? err : fs_sync_dir(log_fs(r->log), dir);
}

static int overwrite(struct repair *r, int index, struct segment *s) {
    struct log *l = r->log;
    int err = segment_open(l, s, true);
    if (!err) err = file_pwrite(s->files->data, r->batches.s, r->batches.len, r->range.position);
    if (!err) note_repaired(r, index, s, r->range.position, bytes_left(r), 0);
    return err;
}

/* An empty segment after s, which begins with the piece. */
static int insert_segment(struct repair *r, struct segment **s) {
    struct log *l = r->log;
    char path[LOG_PATH];
    struct file *f = NULL;
    log_file_path(l, r->first, ".log", path);
    int err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE | FS_EXCL, &f);
    file_unref(f);
    if (err) return err;

    /* The rest of the damage is the new segment's now. */
    int64_t reach = (*s)->sums.reach;
    (*s)->sums.reach = 0;
    (*s)->in_repair = damage_from(l, *s, 0)->position != r->range.position;
    checksums_touch(l, *s);

    *s = log_insert_segment(l, r->first);
    (*s)->sums.reach = reach;
    (*s)->in_repair = true;
    r->segment = r->first;
    return 0;
}

/* The damage ends a segment that is not the active one. */
static int replace_tail(struct repair *r, int index, struct segment *s) {
    struct log *l = r->log;
    uint32_t position = r->range.position;
    int64_t size = position + (int64_t)r->batches.len;
    ASSERT(position + r->range.size == s->size); /* no intact batch follows the range */

    bool full = (position && size > l->config->segment_bytes) || r->next - 1 - s->base > INT32_MAX;
    bool needs_segment = full && !r->range.size && r->batches.len && r->first > s->base;

    /* Whole files may be missing, and their transaction indexes with them. After a crash, recovery must read
     * a new segment to see what it still lacks. */
    bool must_be_read = needs_segment || (r->has_records && size > s->size);
    int err = must_be_read ? damage_make_incomplete(l, s->base) : 0;
    if (!err && needs_segment) {
        err = insert_segment(r, &s);
        size -= position;
        position = 0;
    }
    if (!err && size > INT32_MAX) err = OE_LIMIT;
    if (err) return err;

    write_marks_expect_less(l);
    err = segment_drop_index(l, s);
    if (!err) err = segment_open(l, s, true);
    if (!err) err = file_pwrite(s->files->data, r->batches.s, r->batches.len, position);
    if (!err) err = file_truncate(s->files->data, size);
    if (!err) note_repaired(r, index, s, position, 0, size - s->size);
    return err;
}

/* Without the lock. */
static int copy_part(struct file *from, int64_t at, int64_t end, struct file *to, int64_t *size) {
    uint8_t *chunk = xmalloc(COPY_CHUNK);
    int err = 0;
    for (int64_t n; !err && at < end; at += n, *size += n) {
        n = end - at < COPY_CHUNK ? end - at : COPY_CHUNK;
        int64_t got = file_pread(from, chunk, (size_t)n, at);
        if (got >= 0) memset(chunk + got, 0, (size_t)(n - got));
        err = got < 0 ? (int)got : file_pwrite(to, chunk, (size_t)n, *size);
    }
    free(chunk);
    return err;
}

/* Without the lock: the segment of `size` bytes, with the piece in the place of the damage. */
static int write_copy(const struct repair *r, uint32_t size, struct file *to, int64_t *written) {
    uint32_t position = r->range.position, after = position + r->range.size - bytes_left(r);
    int err = copy_part(r->view.file, 0, position, to, written);
    if (!err) err = file_pwrite(to, r->batches.s, r->batches.len, position);
    *written += (int64_t)r->batches.len;
    if (!err) err = copy_part(r->view.file, after, size, to, written);
    if (!err && *written > INT32_MAX) err = OE_LIMIT;
    return err ? err : file_datasync(to);
}

/* The indexes go first, for good: they would not fit the new file. */
static int swap_in_copy(struct repair *r, struct segment *s, const char *copy) {
    struct log *l = r->log;
    char path[LOG_PATH], dir[LOG_PATH];
    struct fs_stat st;
    log_path(l, dir);
    log_file_path(l, s->base, ".log", path);
    int err = fs_stat(log_fs(l), path, &st);
    if (!err) err = fs_set_mtime(log_fs(l), copy, st.mtime_ms);
    if (!err) err = segment_drop_index(l, s);
    if (!err) err = fs_sync_dir(log_fs(l), dir);
    if (err) return err;

    write_marks_expect_less(l);
    segment_close(s);
    return fs_rename(log_fs(l), copy, path);
}

/* Releases the lock while it copies. It counts as a cleaning, so no other one uses the same name. */
static int rewrite(struct repair *r, struct segment *s) {
    struct log *l = r->log;
    char path[LOG_PATH];
    struct file *copy = NULL;
    int64_t written = 0;
    uint32_t size = s->size;
    if (l->cleaning) return OE_AGAIN;
    log_file_path(l, s->base, ".log.cleaned", path);
    int err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE | FS_TRUNC, &copy);
    if (err) return err;

    l->cleaning = true;
    log_unlock(l);
    err = write_copy(r, size, copy, &written);
    file_unref(copy);
    log_lock(l);
    log_exclude_readers(l);
    l->cleaning = false;

    /* Only the copy has failed: a disk that is too full for it can still serve the log. */
    if (err) LOG_WARN("storage", "%s cannot be written: %s", path, oerr_text(err));
    int index = err ? -1 : find_range(r);
    if (index < 0) {
        if (!l->deleted) fs_unlink(log_fs(l), path);
        return OE_AGAIN;
    }

    s = log_floor(l, r->range.segment);
    err = swap_in_copy(r, s, path);
    if (!err) note_repaired(r, index, s, r->range.position, bytes_left(r), written - size);
    return err;
}

static bool fits_in_place(const struct repair *r) {
    return r->batches.len + bytes_left(r) == r->range.size && r->next - 1 - r->range.segment <= INT32_MAX;
}

/* Before the batches are written, which would contradict the old list. */
static int correct_epochs(struct repair *r) {
    struct log *l = r->log;
    struct epochs *epochs = &l->open->epochs;
    bool changed = epochs_for_offset(epochs, r->range.to) != r->epoch_after ||
                   epochs_for_offset(epochs, r->corrections.at->from - 1) > r->corrections.at->epoch;
    if (epochs->writing || changed) return OE_AGAIN;

    char dir[LOG_PATH];
    log_path(l, dir);
    vec_each (span, &r->corrections) repair_set_epoch(epochs, span);
    epochs_truncate_start(epochs, log_start_offset(l));
    int err = checksums_save_durably(l);
    return err ? err : epochs_write(epochs, log_fs(l), dir);
}

/* A replay of the journal would not fit the repaired segment, which must do without it from now on. */
static int leave_journal(struct log *l, struct segment *s) {
    if (!journal_holds(l)) return 0;

    int err = logdir_sync(l->dir, logdir_next_sync(l->dir));
    return err ? err : journal_forget(l, s->base, log_segment_end(l, s));
}

/* The repaired records may supersede ones that are still here, as in an older version of the file.
 * The cleaner must see their keys again, or it would drop a tombstone and keep the deleted value. */
static void mark_as_dirty(struct log *l, int64_t from) {
    if (!l->config->cleanup_compact || l->clean_point <= from) return;
    logdir_set_clean_point(l, from > l->start ? from : l->start);
    l->dir->stale = true;
}

static bool has_transactions(const struct repair *r) {
    const uint8_t *bytes = (const uint8_t *)r->batches.s;
    for (size_t at = 0; at < r->batches.len; at += (size_t)batch_peek(bytes + at, r->batches.len - at))
        if (batch_magic(bytes + at) == 2 && batch_is_transactional(bytes + at)) return true;

    for (const struct segment *s = r->log->open->segments; s <= log_active(r->log); s++)
        if (s->has_aborts) return true;
    return false;
}

/* The other replica has been cleaned differently, so the piece may lack a tombstone or a marker that was
 * here, or bring back records that were gone. */
static void note_foreign_cleaning(const struct repair *r) {
    struct log *l = r->log;
    if (r->next > l->unchecked_end) l->unchecked_end = r->next;
    l->may_lack_markers |= has_transactions(r);
}

/* The sums are the only evidence of a wrong offset within a gap, so they must outlive a crash before its
 * correction is on the disk. They describe the corrected bytes, and can stay. */
static bool keeps_sums(const struct repair *r) { return r->restores_offset && fits_in_place(r); }

static int prepare_checksums(struct repair *r, struct segment *s) {
    struct log *l = r->log;
    r->is_in_repair = s->in_repair || !keeps_sums(r);
    if (!keeps_sums(r)) return segment_begin_repair(l, s, &r->range);

    int err = log_flush_index(l, s);
    return err ? err : checksums_save_durably(l);
}

static int write_piece(struct repair *r, int64_t now_ms) {
    struct log *l = r->log;
    if (find_range(r) < 0 || log_floor(l, r->range.segment)->is_changing) return OE_AGAIN;
    int err = logdir_begin_changes(l->dir);
    if (!err && r->corrections.n) err = correct_epochs(r);

    /* A producer may still wait for records that are given up, and must not be told that they are there. */
    if (!err && repair_loses_uncommitted(r)) err = damage_make_incomplete(l, r->range.segment);
    if (err) return err;

    /* prepare_checksums saves what these two change. Of bytes that are missing, nobody knows the size. */
    bool may_differ = r->batches.len + bytes_left(r) != r->range.size || !r->range.size;
    if (r->compacted && r->has_copy && may_differ) note_foreign_cleaning(r);
    if (r->has_records) mark_as_dirty(l, r->first);

    /* The transaction indexes must fit the new batches. Any earlier, the log would be incomplete for as long
     * as other damage waits for a copy. */
    bool ends_all_damage = is_last_piece(r) && l->damage->count == 1;
    if (l->may_lack_markers && ends_all_damage) err = damage_make_incomplete(l, l->open->segments[0].base);
    if (err) return err;

    struct segment *s = log_floor(l, r->range.segment);
    if (fits_in_place(r) && (err = drop_outdated_index(r, s))) return err;
    int index = find_range(r); /* rebuilding an index may have found more damage */
    if (index < 0) return OE_AGAIN;

    if ((err = leave_journal(l, s)) || (err = prepare_checksums(r, s))) return err;
    if (fits_in_place(r)) return overwrite(r, index, s);

    /* Appends must not go to a file whose size is about to change. Without a record it cannot be rolled. */
    if (s == log_active(l) && l->end == s->base) return OE_AGAIN;
    if (s == log_active(l) && ((err = log_prepare(l, now_ms)) || (err = log_roll_at(l, l->end, now_ms))))
        return err;
    s = log_floor(l, r->range.segment);
    index = find_range(r);
    if (index < 0) return OE_AGAIN;
    return r->range.position + r->range.size == s->size ? replace_tail(r, index, s) : rewrite(r, s);
}

/* ---- applying a piece; without the lock ---- */

/* Readers have the piece already; a crash before this only brings the damage back. */
static int sync_piece(const struct repair *r) {
    struct logdir *d = r->log->dir;
    return logdir_sync(d, logdir_next_sync(d));
}

/* With the lock. */
static int put_lost_aside(const struct repair *r, int64_t now_ms) {
    struct aside_bytes bytes = {r->view.file, r->range.position, r->range.size};
    int err = r->range.from == r->range.to ? aside_keep_stray(r->log, &bytes, r->range.from, now_ms) : 0;
    for (int i = 0; i < r->lost.n && !err; i++) {
        err = aside_keep_lost(r->log, &bytes, r->lost.at[i].from, r->lost.at[i].to, now_ms);
        bytes.size = 0; /* nobody can tell which of them belong to which loss: the first file has all */
    }
    if (err)
        LOG_WARN("storage", "%s: the damaged bytes cannot be put aside, and stay in the log: %s",
                 r->log->name, oerr_text(err));
    return err;
}

static int apply_piece(struct repair *r, int64_t now_ms, const char *source) {
    struct log *l = r->log;
    log_lock(l);
    log_exclude_readers(l);
    int err = find_range(r) < 0 || put_lost_aside(r, now_ms) ? OE_AGAIN : write_piece(r, now_ms);
    if (!err) log_check(l);
    log_unlock(l);
    if (!err) err = sync_piece(r);
    if (!err && r->is_in_repair) err = segment_end_repair(l, r->segment);

    log_lock(l);
    if (!err && !l->deleted) err = damage_save(l);
    if (err && err != OE_AGAIN && err != OE_LIMIT) log_failed(l, err, "repairing");
    log_unlock(l);
    if (!err && r->has_records)
        LOG_WARN("storage", "%s: offsets %lld to %lld are repaired from %s", l->name, (long long)r->first,
                 (long long)r->next - 1, source);
    return err;
}

struct stretches {
    VEC_OF(struct stretch);
};

/* Reads the whole segment. Other damage than a wrong offset can still be found without the sums. */
static int find_wrong_offsets(const struct segment_view *view, struct stretches *wrong,
                              bool *is_contradicted) {
    struct verifier v;
    struct stretch found;
    int step;
    verifier_start(&v, view->file, &view->limits, 0, view->limits.base);
    v.tolerant = true; /* the damage may be a bad sector */
    while ((step = verifier_next(&v, &found)) > VERIFY_END) {
        bool is_blamed =
            v.range.error && found.position <= v.range.misplaced && v.range.misplaced < v.position;
        if (step == VERIFY_DAMAGE && is_blamed) vec_push(wrong, found);
    }
    *is_contradicted = v.contradicted;
    verifier_end(&v);
    return step < 0 ? step : 0;
}

/* Adds the stretches of r's segment that have a wrong offset to the log's damage, and to *wrong. */
static int note_wrong_offsets(const struct repair *r, struct stretches *wrong) {
    struct log *l = r->log;
    bool is_contradicted;
    int read_err = find_wrong_offsets(&r->view, wrong, &is_contradicted);

    log_lock(l);
    int err = l->deleted ? OE_AGAIN : log_open(l, l->last_used); /* an idle log may have been closed */
    if (!err && find_range(r) < 0) err = OE_AGAIN;
    if (!err && read_err) err = log_failed(l, read_err, "repairing");
    for (int i = 0; !err && i < wrong->n; i++) damage_add(l, log_floor(l, r->range.segment), &wrong->at[i]);
    if (!err && is_contradicted) segment_note_contradiction(l, log_floor(l, r->range.segment));
    log_unlock(l);
    return err;
}

static bool range_has_byte(const struct damaged_range *range, int64_t segment, uint32_t position) {
    return range->segment == segment && range->position <= position &&
           position - range->position < range->size;
}

/* The repair of the range with this byte; NULL: the damage has changed. */
static struct repair *begin_repair_at(struct log *l, int64_t segment, uint32_t position) {
    int n = 0;
    log_lock(l);
    while (l->damage && n < l->damage->count && !range_has_byte(&l->damage->ranges[n], segment, position))
        n++;
    log_unlock(l);

    struct repair *r = repair_begin(l, n);
    if (!r || range_has_byte(&r->range, segment, position)) return r;
    repair_end(r);
    return NULL;
}

/* OE_AGAIN: the stretch has more damage than its offset, and must be repaired from a copy before r is. */
static int correct_other_offset(struct repair *r, const struct stretch *wrong, int64_t now_ms) {
    struct repair *other = begin_repair_at(r->log, r->range.segment, wrong->position);
    if (!other) return OE_AGAIN;

    int err = other->range.position > r->range.position ? OE_AGAIN : 0;
    if (keeps_sums(other)) {
        err = apply_piece(other, now_ms, "its own bytes, which were read again");
        if (!err) r->view.edits++; /* no batch has moved, so the view still holds */
    }
    repair_end(other);
    return err;
}

/* The piece is about to cost the segment its sums from there on (segment_begin_repair), and an offset that
 * has rotted unnoticed would then pass for a gap. So those that they prove are corrected now. */
static int correct_other_offsets(struct repair *r, int64_t now_ms) {
    const struct offset_sums *sums = &r->view.sums;
    if (keeps_sums(r) || !sums->ranges || r->range.position >= sums->size) return 0;

    struct stretches wrong = {0};
    int err = note_wrong_offsets(r, &wrong);
    for (int i = 0; !err && i < wrong.n; i++) err = correct_other_offset(r, &wrong.at[i], now_ms);
    vec_free(&wrong);
    return err;
}

int repair_apply(struct repair *r, int64_t now_ms, const char *source) {
    if ((!r->batches.len && !is_last_piece(r)) || !strbuf_ok(&r->batches)) return OE_AGAIN;
    if (r->lacks_markers) return OE_AGAIN;

    int err = correct_other_offsets(r, now_ms);
    return err ? err : apply_piece(r, now_ms, source);
}

int log_complete(struct log *l, int64_t now_ms) {
    log_lock(l);
    log_await_flush(l);
    int err = l->deleted ? OE_OFFLINE : 0;
    bool due = !err && log_is_incomplete(l) && !damage_blocks_recovery(l);
    if (due) err = log_close_idle(l, now_ms);
    if (due && !err) err = log_open(l, now_ms);
    if (due && !err && !log_is_incomplete(l)) LOG_INFO("storage", "%s is complete again", l->name);
    log_unlock(l);
    return err;
}
