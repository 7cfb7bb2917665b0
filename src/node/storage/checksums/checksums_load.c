/* See checksums.h: what a recovery learns from the file. For each segment that the file describes:
 *
 *   found                                   | done
 *   ----------------------------------------+-----------------------------------------------------------
 *   a file of the recorded size             | the segment gets its sums
 *   a shorter one                           | the same; verification then finds what is missing
 *   none, and the log may have deleted it   | the record is dropped
 *   none                                    | an empty segment stands in, and counts as a shorter one
 *   files that no mere loss explains, or a  | the log lacks files (loss.h), and no byte of it is touched:
 *   loss in a compacted log of unknown size | it may be the record that is wrong
 *
 * If a cleaned segment was being swapped in, the file at its base shows which records apply. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/search.h"
#include "node/storage/checksums/checksums.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/damage_internal.h"

enum { FILE_LIMIT = 1 << 30, READ_BYTES = 256 << 10 };

/* Durably, or the next power cut could mix the old entries with new ones. */
static int cut_file(struct log *l, const char *path, int64_t size) {
    struct file *file = NULL;
    int err = fs_open(log_fs(l), path, FS_WRITE, &file);
    if (!err) err = file_truncate(file, size);
    if (!err) err = file_datasync(file);
    file_unref(file);
    return err;
}

/* After a failed sync the page cache may hold entries that the disk does not. New ones would be appended
 * behind that hole, and a power cut would take them all, although they were synced. */
static int read_bytes(const struct log *l, const char *path, uint8_t **bytes, size_t *n) {
    if (l->trust == TRUST_FLUSHED) return fs_forget_and_read_all(log_fs(l), path, FILE_LIMIT, bytes, n);
    return fs_read_all(log_fs(l), path, FILE_LIMIT, bytes, n);
}

int checksums_read(struct log *l, struct checksum_file *file) {
    char path[LOG_PATH];
    uint8_t *bytes = NULL;
    size_t n = 0;
    *file = (struct checksum_file){.lineage = 0};
    identity_checksums_path(l, path);
    int err = read_bytes(l, path, &bytes, &n);
    if (err && err != OE_NOTFOUND && err != OE_LIMIT) return err;
    if (!err) checksum_file_parse(file, bytes, n);
    free(bytes);

    uint32_t expected = l->writes_were_kept ? l->checksums_written : l->checksums_synced;
    bool counts = file->lineage == l->dir->lineage && !file->damaged && file->sequence >= expected;
    if (!counts && expected) {
        l->open->checksums_loss = n == GIVEN_UP_BYTES ? CHECKSUMS_GIVEN_UP : CHECKSUMS_DAMAGED;
        LOG_WARN("storage", "%s: its checksum file is missing, damaged or out of date, and is rebuilt",
                 l->name);
    }
    if (!counts) {
        /* The log is going to change without it, so no later recovery may believe its first entries. */
        bool is_ours = file->lineage == l->dir->lineage;
        checksum_file_free(file);
        *file = (struct checksum_file){.is_given_up = n == GIVEN_UP_BYTES};
        return is_ours ? cut_file(l, path, 0) : 0;
    }

    struct checksums *checksums = &l->open->checksums;
    checksums->size = (int64_t)file->size;
    checksums->unsaved_from = INT64_MAX;
    checksums->saved = file->offsets;
    checksums->gaps_ahead = file->offsets.gaps_ahead;
    l->checksums_written = file->sequence;
    checksums_note_tags(l, &file->epochs);
    return file->size < n ? cut_file(l, path, checksums->size) : 0;
}

void checksums_take_offsets(struct log *l, const struct checksum_file *file) {
    if (!file->lineage) return;

    const struct offsets_record *offsets = &file->offsets;
    if (offsets->start > l->start) {
        l->start = offsets->start;
        l->start_inside = true;
    }
    if (offsets->recovery_point > l->recovery_point) l->recovery_point = offsets->recovery_point;

    /* A repair lowers the clean point, and saves it only here. Without compaction the higher one stays,
     * because it is then all that explains the gaps below it. */
    bool may_fall = l->config->cleanup_compact && offsets->clean_point >= 0;
    if (offsets->clean_point > l->clean_point || may_fall) logdir_set_clean_point(l, offsets->clean_point);

    l->unchecked_end = offsets->unchecked_end;
    l->may_lack_markers = offsets->may_lack_markers;
    if (log_needs_check(l)) logdir_tell_damage(l->dir);
}

const struct segment_record *checksums_active_record(const struct checksum_file *file) {
    const struct segment_record *last = file->segments.n ? &file->segments.at[file->segments.n - 1] : NULL;
    return last && last->state == SEGMENT_ACTIVE ? last : NULL;
}

const struct segment_record *checksums_find_record(const struct checksum_file *file, int64_t base) {
    int place = lower_bound(i, file->segments.n, file->segments.at[i].base < base);
    return place < file->segments.n && file->segments.at[place].base == base ? &file->segments.at[place]
                                                                             : NULL;
}

/* ---- a swap that was interrupted ---- */

static int crc_of_segment(struct log *l, const struct segment *s, uint32_t *crc) {
    char path[LOG_PATH];
    struct file *file = NULL;
    log_file_path(l, s->base, ".log", path);
    int err = fs_open(log_fs(l), path, FS_READ, &file);
    if (err) return err;

    uint8_t *buffer = xmalloc(READ_BYTES);
    int64_t got;
    *crc = 0;
    for (int64_t at = 0; (got = file_pread(file, buffer, READ_BYTES, at)) > 0; at += got)
        *crc = crc32c(*crc, buffer, (size_t)got);
    free(buffer);
    file_unref(file);
    return (int)got;
}

/* Old segments may have outlived the swap, if the cleaned one has none of their records. */
static void take_successor(struct log *l, struct checksum_file *file) {
    int64_t from = file->successor.segment.base, to = file->successor.to;
    checksum_file_promote_successor(file);

    for (int i = file->segments.n - 1; i >= 0; i--) {
        int64_t base = file->segments.at[i].base;
        if (base <= from || base >= to || log_find_segment(l, base)) continue;
        vec_push(&l->open->checksums.dropped, base);
        checksum_file_forget(file, base, base + 1);
    }
}

static int settle_swap(struct log *l, struct checksum_file *file) {
    const struct successor_record *successor = &file->successor;
    int64_t base = successor->segment.base, to = successor->to;
    const struct segment *s = log_find_segment(l, base);
    const struct segment_record *old = checksums_find_record(file, base);
    vec_push(&l->open->checksums.dropped, base); /* that ends the successor's entry */

    bool is_old = s && (!old || old->size == s->size);
    bool is_new = s && successor->segment.size == s->size;
    if (is_old && is_new) {
        uint32_t crc;
        int err = crc_of_segment(l, s, &crc);
        if (err) return err;
        is_new = crc == successor->crc;
    }
    if (is_new) take_successor(l, file);
    if (is_new || is_old) return 0;

    LOG_ERROR("storage", "%s/%s/%020lld.log is %s", l->dir->path, l->name, (long long)base,
              s ? "neither the segment that was being compacted nor the result" : "missing");
    loss_note(l, "a segment was lost while it was compacted");
    vec_each (record, &file->segments)
        if (base < record->base && record->base < to) vec_push(&l->open->checksums.dropped, record->base);
    checksum_file_forget(file, base, to);
    return 0;
}

/* ---- segments that are not there ---- */

/* Retention deletes only the first segments. A .log.deleted after one that is still there explains nothing: a
 * truncation or a cleaning has left it, and the log may have had another segment of that name since. */
static bool has_expired(const struct log *l, const struct segment_bases *deleted, int64_t base) {
    if (base > l->open->segments[0].base) return false;

    int place = lower_bound(i, deleted->n, deleted->at[i] < base);
    return place < deleted->n && deleted->at[place] == base;
}

/* Segments after the last one that was found are not asked for: the log's known end reveals those. */
static bool is_missed(const struct log *l, const struct checksum_file *file,
                      const struct segment_record *record, const struct segment_bases *deleted) {
    if (!l->open->count || record->base > log_active(l)->base || !record->size) return false;

    bool is_last = record == &file->segments.at[file->segments.n - 1];
    if (!is_last && record[1].base <= l->start) return false;
    bool was_durable = record->base < l->recovery_point || record->base < l->written;
    return l->writes_were_kept || (was_durable && !has_expired(l, deleted, record->base));
}

/* A power cut may take a segment that was not flushed, and leave a later one. That is no damage, but the log
 * must end there. Without a stand-in, a compacted log would take the missing offsets for a usual gap. */
static bool is_unflushed_gap(const struct log *l, int64_t base) {
    if (l->trust != TRUST_FLUSHED || l->writes_were_kept || !l->open->count) return false;
    if (base < l->recovery_point || base < l->written || base < l->start) return false;

    bool is_between = l->open->segments[0].base < base && base < log_active(l)->base;
    return is_between && log_may_have_gap(l, base);
}

/* A stand-in would hide records if the segment before it had taken them over. */
static bool can_stand_in(const struct log *l, const struct checksum_file *file, int64_t base) {
    const struct segment *before = log_floor(l, base);
    if (!before || !before->size || !log_may_have_gap(l, base)) return true;

    const struct segment_record *record = checksums_find_record(file, before->base);
    return record && record->size == before->size;
}

static int create_stand_in(struct log *l, int64_t base) {
    char path[LOG_PATH];
    struct file *file = NULL;
    log_file_path(l, base, ".log", path);
    int err = logdir_begin_changes(l->dir);
    if (!err) err = fs_open(log_fs(l), path, FS_WRITE | FS_CREATE, &file);
    file_unref(file);
    if (!err) log_insert_segment(l, base);
    return err;
}

static int replace_missing(struct log *l, const struct checksum_file *file,
                           const struct segment_bases *deleted) {
    for (int i = 0; i < file->segments.n; i++) {
        const struct segment_record *record = &file->segments.at[i];
        if (log_find_segment(l, record->base)) continue;

        bool missed = is_missed(l, file, record, deleted);
        if (missed)
            LOG_ERROR("storage", "%s/%s/%020lld.log is missing, and this node has not deleted it",
                      l->dir->path, l->name, (long long)record->base);
        bool needs_stand_in =
            missed ? can_stand_in(l, file, record->base) : is_unflushed_gap(l, record->base);
        if (needs_stand_in) {
            int err = create_stand_in(l, record->base);
            if (err) return err;
            continue;
        }

        if (missed) loss_note(l, "a segment is missing, and the one before it has changed");
        vec_push(&l->open->checksums.dropped, record->base);
    }
    return 0;
}

/* ---- segments that are there ---- */

/* In a compacted log, a file that is larger than recorded may be one from before a cleaning. And where the
 * sums do not cover a shorter one, nothing distinguishes the loss from a gap. */
static bool is_unexplained(const struct log *l, const struct segment *s,
                           const struct segment_record *record) {
    if (record->state != SEGMENT_CLOSED || s == log_active(l) || s[1].base <= l->start) return false;
    if (!log_may_have_gap(l, s[1].base) || (!l->writes_were_kept && s[1].base > l->recovery_point))
        return false;

    /* A flush may have covered all its batches, but not the roll that gave back what was preallocated. */
    if (s->size > record->size) return l->writes_were_kept || s[1].base < l->recovery_point;
    return s->size < record->size && record->sums.offsets.size < record->size;
}

static void take_record(struct log *l, struct segment *s, const struct segment_record *record) {
    s->sums = record->sums;
    offset_sums_copy(&s->sums.offsets, &record->sums.offsets);
    s->max_timestamp = record->max_timestamp;
    s->max_timestamp_offset = record->max_timestamp_offset;
    if (s->sums.aborts.size) segment_note_aborts(l, s);
    s->unsaved = false;

    /* Recovery reads the rest of the active segment. The time index of another one is adopted. */
    bool is_active = s == log_active(l);
    if ((s->size > record->size && !is_active) || record->state == SEGMENT_REPAIRED) {
        s->sums.times = SUM_NOT_KNOWN;
        s->max_timestamp = NOT_KNOWN;
    }
    if (s->size > record->size || record->state != (is_active ? SEGMENT_ACTIVE : SEGMENT_CLOSED))
        checksums_touch(l, s);
}

/* A repair has added the segment s for records that were missing at the end of the one before. It was
 * interrupted before it could record that the rest of them is now missing here. */
static void inherit_reach(const struct log *l, const struct checksum_file *file, struct segment *s) {
    if (s == l->open->segments || s == log_active(l)) return;

    const struct segment_record *before = checksums_find_record(file, s[-1].base);
    if (!before || before->state != SEGMENT_REPAIRED || before->sums.reach <= s->base) return;
    s->sums.reach = before->sums.reach;
    s->in_repair = true;
}

int checksums_match_segments(struct log *l, struct checksum_file *file, const struct segment_bases *deleted) {
    struct log_open *o = l->open;
    int64_t swapped = file->successor.to ? file->successor.segment.base : -1;
    int err = swapped >= 0 ? settle_swap(l, file) : 0;
    if (!err) err = replace_missing(l, file, deleted);
    if (err) return err;

    for (struct segment *s = o->segments; o->count && s <= log_active(l); s++) {
        const struct segment_record *record = checksums_find_record(file, s->base);
        if (record && is_unexplained(l, s, record)) {
            LOG_ERROR("storage", "%s/%s/%020lld.log has %u bytes, but this node wrote %u", l->dir->path,
                      l->name, (long long)s->base, s->size, record->size);
            loss_note(l, "a segment was shortened or replaced");
            record = NULL;
        }

        if (record)
            take_record(l, s, record);
        else
            inherit_reach(l, file, s);
        if (!record || s->base == swapped) checksums_touch(l, s);
    }
    return 0;
}
