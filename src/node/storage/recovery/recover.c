/* From files to a log: what is believed, what is read, what is repaired (LogLoader, LogSegment.recover).
 *
 * Trust: how the directory was left (logdir_load.c, write_marks.h).
 *   TRUST_ALL      a clean stop, or we closed the log ourselves in this run
 *   TRUST_WRITES   a crash, but there is a sign that every completed write is there
 *   TRUST_FLUSHED  the machine may have lost power, or the disk had failed: only what lies below the recovery
 *                  point is there
 *
 * The log's checksums (checksums.h) say which segments it has, and prove its epochs and indexes up to where
 * they were saved. Without them the files are believed.
 *
 * Whatever the trust, recovery knows an offset that the log had reached: the recovery point, and after a kill
 * the end that the process noted. Bad or missing bytes below it are damage (row 16), and nothing is cut. So
 * are bad bytes beyond it that no power cut can have made (verify.c). Others are a torn tail, which is cut
 * and put aside (aside.h).
 *
 *  row | found                               | done
 *  ----+-------------------------------------+---------------------------------------------------------
 *   1  | TRUST_ALL, indexes good             | batches from the last index entry on are checked, for the
 *      |                                     | end offset; nothing is written
 *   2  | TRUST_WRITES, indexes good          | the same, from the last entry that the checksums know, and
 *      |                                     | a torn tail is cut
 *   3  | TRUST_FLUSHED                       | from the segment with the record before the recovery point
 *      |                                     | on: a torn tail is cut, with all later segments;
 *      |                                     | indexes, aborts, epochs, producers are rebuilt
 *   4  | 1 or 2, index missing, wrong, zeros | as row 3 for the active segment; others when first used
 *   5  | 1, and the tail is a torn batch     | as row 2
 *   6  | 3, beyond the recovery point a      | it and all later ones are cut off, because something is
 *      | segment begins after a gap          | missing; not where gaps are usual (compacted, now or below
 *      |                                     | the clean point), unless the checksums rule that gap out.
 *      |                                     | If nothing tells, the log lacks files (loss.h)
 *   7  | no segment                          | an empty log at the log start, unless row 16 holds
 *   8  | end below the log start             | 3: all segments are deleted, an empty log at the log
 *      |                                     | start. Otherwise the log starts with its first segment
 *   9  | epochs unreadable or contradicted   | taken from the checksums, or rebuilt from all headers
 *  10  | producer snapshot not usable        | the one before it, and the headers from there on
 *  11  | .deleted, .cleaned                  | deleted; so is a .swap at or above a .cleaned
 *  12  | .swap                               | what it replaces is deleted, then it gets its name
 *  13  | an index without its .log           | deleted
 *  14  | .ottla-cut: a truncation may be     | as row 3, from the offset that it names on, however the
 *      | half done                           | stop was
 *      | an empty one, or no file at all     | what the checkpoints say of its name is of another log
 *      | after a crash: the log was made     |
 *      | since the checkpoints were written  |
 *  15  | the checksums are lost              | 2: as row 3, because they alone had the newest epochs.
 *      |                                     | Unless a full disk has cost them, the log is incomplete
 *      |                                     | until a worker has read all of it; a compacted one is
 *      |                                     | then compared with another replica (damage.h)
 *  16  | damage in what is read, or the log  | the range is noted, and reading goes on after it. The log
 *      | ends too early                      | keeps its end, and is incomplete (damage.h)
 *  17  | .ottla-incomplete                   | as row 3, from the offset that it names on. If that finds
 *      |                                     | no damage, the log is complete again
 *  18  | the first segment begins above the  | the log starts with that segment. A tiered one keeps its
 *      | log start, which is 0 if no         | start, and its leader corrects one that is too low.
 *      | checkpoint names it                 | A new one lacks files if the journal has had its first
 *      |                                     | records, and no .deleted explains that
 *  19  | 10, there is none, and the earlier  | the log is incomplete until the snapshot has come from the
 *      | records are only in remote storage  | store (tiered.h)
 *  20  | 1 or 2, the active segment's        | as row 3 for that segment
 *      | .txnindex differs from its sum      |
 *  21  | a segment is shorter than recorded  | the missing range is noted as damage
 *  22  | 3, and the last batch alone has an  | in a log with replicas, it counts as torn
 *      | epoch that the checksums lack       |
 *
 * Rows 2 and 4 rely on append.c's order of writes. After recovery the recovery point is where it was: what
 * was read from the page cache is not on disk yet; log_flush moves it. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/record/batch.h"
#include "kafka/record/hole.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/directory/logdir_internal.h"

struct recovery {
    struct log *log;
    int64_t now_ms;
    int64_t written;    /* the log had reached this offset */
    bool in_order;      /* of struct verify_limits */
    int64_t epochs_end; /* the epochs that were read are right below this offset */
    bool rebuild_epochs;
    bool epochs_disagree; /* several batches in a row contradict them */
    struct found_files found;
    struct saved_damage saved; /* row 17: the damage that was known then */
    bool sums_were_cut;        /* the checksums describe bytes that are gone */
};

/* The log is about to be deleted, so that its content is not needed; or the node stops, and its next start
 * goes on. */
static bool is_cancelled(const struct log *l) { return l->given_up || !logdir_verifies(l->dir); }

static int next_stretch(const struct log *l, struct verifier *v, struct stretch *found) {
    return is_cancelled(l) ? OE_OFFLINE : verifier_next(v, found);
}

/* Row 16. What is derived from the batches after it cannot be relied on, unless no record is missing. */
static int note_damage(struct log *l, const struct segment *s, const struct stretch *found) {
    damage_add(l, s, found);
    bool harmless = found->from == found->to || found->to <= l->start;
    bool known = log_is_incomplete(l) && l->damage->incomplete <= s->base;
    if (harmless || known) return 0;
    return damage_make_incomplete(l, s->base);
}

/* ---- reading batches of one segment ---- */

struct reading {
    bool producers;             /* update them, and the aborted transactions */
    int64_t behind;             /* the end of what lies before the next batch; -1: not known */
    int64_t end;                /* out: after the last batch or damaged range */
    uint32_t size;              /* out: bytes before the torn tail */
    bool torn;                  /* out */
    int64_t reach;              /* out: what the segment had, by its sums */
    bool past_hole;             /* it has passed damage, or records that were given up */
    struct abort_entry *aborts; /* what the segment's transaction index has */
    int abort_count;
    VEC(struct txn_end) rebuilt; /* out: what it is to have */
};

static bool was_saved_as_damaged(const struct recovery *c, int64_t offset) {
    for (int i = 0; i < c->saved.n; i++)
        if (c->saved.at[i].from <= offset && offset < c->saved.at[i].to) return true;
    return false;
}

/* What the verifier may assume of a segment, to tell a torn tail from damage. */
static struct verify_limits verify_limits_of(const struct recovery *c, const struct segment *s) {
    const struct log *l = c->log;
    struct verify_limits limits = {.base = s->base,
                                   .size = s->size,
                                   .end = INT64_MAX,
                                   .written = c->written,
                                   .in_order = c->in_order,
                                   .after_power_cut = l->trust == TRUST_FLUSHED,
                                   .gaps = c->written <= l->start,
                                   .contiguous = segment_is_contiguous(l, s),
                                   .reach = s->sums.reach,
                                   .sums = &s->sums.offsets,
                                   .epochs = &l->open->epochs,
                                   .epochs_end = c->epochs_end};
    const struct segment_record *active = checksums_active_record(&c->found.checksums);
    limits.has_plain_tail = active && active->base <= s->base && !l->open->checksums.gaps_ahead;
    limits.plain_tail = active && active->base == s->base ? active->size : 0;
    if (!l->writes_are_whole && limits.reach > c->written) limits.reach = c->written;
    limits.written_in_gap = !l->written && l->trust != TRUST_ALL && log_may_have_gap(l, c->written);
    limits.written_is_end = (l->written && !l->written_is_least) || l->trust == TRUST_ALL;
    if (s == log_active(l)) return limits;

    /* An empty segment may be what a failed roll has left, in the middle of this one's offsets. */
    int64_t next_base = s[1].base;
    if (s[1].size) limits.end = next_base;
    if (c->in_order || next_base < c->written) limits.written = next_base;
    limits.written_is_end &= limits.written == c->written;
    limits.in_order |= next_base <= c->written;
    limits.gaps |= log_may_have_gap(l, next_base) && !was_saved_as_damaged(c, limits.written - 1);
    return limits;
}

/* Only the next segment can contradict the epoch of a segment's last batch. If it cannot be read, that shows
 * when its turn comes. */
static void find_next_epoch(struct log *l, struct segment *s, struct verify_limits *limits) {
    if (s == log_active(l)) return;

    /* segment_open could make room by closing the files of s, whose indexes are being built. */
    char path[LOG_PATH];
    struct file *next;
    log_file_path(l, s[1].base, ".log", path);
    if (fs_open(log_fs(l), path, FS_READ, &next)) return;

    uint8_t b[BATCH_HEADER];
    int64_t got = file_pread(next, b, sizeof b, 0);
    file_unref(next);
    if (got != sizeof b || batch_magic(b) != 2) return;

    limits->next_epoch = batch_leader_epoch(b);
    limits->has_next_epoch = limits->next_epoch >= 0 && batch_base_offset(b) >= s[1].base;
}

/* The old index knows of markers that are damaged or lost. Without them, a producer's transactions would be
 * taken for one, and end as the last of them did. */
static void add_rebuilt_abort(struct reading *r, struct txn_end *end) {
    for (int i = 0; r->past_hole && i < r->abort_count; i++) {
        const struct abort_entry *e = &r->aborts[i];
        bool same = e->last_offset == end->last_offset && e->producer_id == end->producer_id;
        if (same && e->first_offset > end->first_offset && e->first_offset < e->last_offset)
            end->first_offset = e->first_offset;
    }
    vec_push(&r->rebuilt, *end);
}

/* Aborts whose markers lie in the damage are copied from the old index. */
static void keep_damaged_aborts(struct reading *r, const struct stretch *damage) {
    for (int i = 0; i < r->abort_count; i++) {
        const struct abort_entry *e = &r->aborts[i];
        struct txn_end end = {e->producer_id, e->first_offset, e->last_offset, e->last_stable, true, true};
        if (damage->from <= e->last_offset && e->last_offset < damage->to) vec_push(&r->rebuilt, end);
    }
}

/* Derives index entries, epochs and producers from a good batch, as its append did. */
static int replay_batch(struct log *l, struct segment *s, const struct stretch *batch, struct reading *r) {
    struct log_open *o = l->open;
    const uint8_t *b = batch->head;
    int err = index_tail_full(&s->files->offsets) ? log_flush_index(l, s) : 0;
    if (err) return err;
    segment_note((uint32_t)l->config->index_interval_bytes, s, b, batch->position, batch->size);
    if (batch_magic(b) < 2) return 0;

    /* The list begins with the log start, so nothing has checked the epoch of a batch below that. */
    if (batch->to > l->start && batch_leader_epoch(b) > epochs_latest(&o->epochs))
        epochs_assign(&o->epochs, batch_leader_epoch(b), r->behind < 0 ? batch->from : r->behind);
    if (!r->producers) return 0;

    struct txn_end end;
    producers_replay(&o->producers, b, batch->head_size, &end);
    o->producers.end_offset = batch->to;
    if (end.happened && end.aborted) add_rebuilt_abort(r, &end);
    return 0;
}

/* Row 22. Elections go by the last batch's epoch, and no successor vouches for it. A new epoch is not
 * durable without the checksums. So this batch was never durable, or its epoch is damaged. */
static bool is_in_unproven_epoch(const struct recovery *c, const struct segment *s,
                                 const struct stretch *batch) {
    const struct log *l = c->log;
    bool is_last = batch->position + batch->size == s->size && (s == log_active(l) || !s[1].size);
    if (!is_last || !l->replicated || l->trust != TRUST_FLUSHED || l->writes_are_whole) return false;
    if (!l->recovery_point) return false; /* the journal may have been all that made it durable */
    if (!c->found.checksums.lineage || batch->from < c->written || batch_magic(batch->head) < 2) return false;

    int32_t epoch = batch_leader_epoch(batch->head);
    return epoch > epochs_latest(&c->found.checksums.epochs) && epoch > epochs_latest(&l->open->epochs);
}

/* Reads from a batch's position, where the offset `next` begins, to the segment's end. The indexes hold what
 * lies before it. */
static int read_batches(struct recovery *c, struct segment *s, uint32_t position, int64_t next,
                        struct reading *r) {
    struct log *l = c->log;
    struct verify_limits limits = verify_limits_of(c, s);
    find_next_epoch(l, s, &limits);
    int err = segment_open(l, s, false), step;
    if (err) return err;

    struct verifier v;
    struct stretch found;
    r->size = s->size;
    r->torn = false;
    int64_t end = next;
    verifier_start(&v, s->files->data, &limits, position, next);
    while (!err && (step = next_stretch(l, &v, &found)) != VERIFY_END) {
        c->epochs_disagree |= !v.epoch_agreed;
        if (step == VERIFY_BATCH && is_in_unproven_epoch(c, s, &found)) step = VERIFY_TORN;
        if (step != VERIFY_TORN) end = v.next;

        if (step < 0) {
            err = step;
        } else if (step == VERIFY_TORN) {
            r->torn = true;
            r->size = found.position;
        } else if (step == VERIFY_BATCH) {
            err = replay_batch(l, s, &found, r);
            r->past_hole |= batch_is_hole(found.head);
            r->behind = found.to;
        } else {
            err = note_damage(l, s, &found);
            keep_damaged_aborts(r, &found);
            r->past_hole = true;
            r->behind = found.to;
        }
    }

    r->end = r->torn ? end : v.next;
    c->rebuild_epochs |= s == log_active(l) && !v.epoch_agreed; /* the last batches contradict the list */
    if (v.contradicted) segment_note_contradiction(l, s);
    verifier_end(&v);
    ASSERT(r->size >= position && r->size <= s->size && r->end >= s->base);
    return err;
}

static int cut_tail(const struct recovery *c, struct segment *s, const struct reading *r) {
    struct log *l = c->log;
    ASSERT(r->size <= s->size);
    int err = logdir_begin_changes(l->dir);
    if (err) return err;

    struct aside_cut cut = {s, s, r->size, r->end, r->end + 1};
    aside_keep_cut(l, &cut, c->now_ms, "they are not a whole batch");
    err = segment_open(l, s, true);
    if (!err) err = file_truncate(s->files->data, r->size);
    /* Or the next power cut could mix the old bytes with new ones, which would look like damage. */
    if (!err) err = file_datasync(s->files->data);
    s->size = r->size;
    return err;
}

/* After a power cut, the sums may cover more than is left. Missing records that are damage stay due. */
static int fit_sums(struct recovery *c, struct segment *s, const struct reading *r) {
    struct log *l = c->log;
    bool is_damaged = damage_from(l, s, 0) != NULL;
    if (s->sums.offsets.size <= s->size && s->sums.reach <= r->end) return 0;

    c->sums_were_cut = true;
    int err = segment_cut_sums(l, s, is_damaged ? -1 : r->end);
    if (is_damaged) s->sums.reach = r->end;
    return err;
}

/* ---- rows 1, 2, 4, 5: the active segment ---- */

/* Row 4. */
static int rebuild_active(struct recovery *c, struct segment *s, struct reading *r) {
    struct log *l = c->log;
    int err = logdir_begin_changes(l->dir);
    if (!err) err = segment_reset_index(l, s);
    r->behind = s->base;
    if (!err) err = read_batches(c, s, 0, s->base, r);
    if (!err && r->torn) err = cut_tail(c, s, r);
    return err ? err : log_flush_index(l, s);
}

/* Reads from the last index entry on. OE_CORRUPT: the index is of no use. */
static int read_tail(struct recovery *c, struct segment *s, struct reading *r) {
    struct log *l = c->log;
    struct index_entry last = {.position = 0};
    uint32_t position;
    int64_t next;
    const struct segment_record *record = checksums_find_record(&c->found.checksums, s->base);
    bool has_grown = record && s->size > record->size;
    int err = has_grown ? segment_rewind_index(l, s, record->size) : segment_load_index(l, s);
    if (!err) segment_max_timestamp(l, s, &err);
    if (!err) err = segment_anchor(l, s, INT64_MAX, &position, &next);
    struct index *x = &s->files->offsets;
    if (!err && x->count) err = index_get(x, x->count - 1, &last);
    if (err) return err;

    /* A good entry names a good batch. */
    if (position != last.position || (has_grown && position > record->size)) return OE_CORRUPT;
    r->behind = position ? -1 : s->base;
    err = read_batches(c, s, position, next, r);
    if (err || !r->torn) return err;

    /* Entries are written after their batches, so the one that an entry names cannot be torn. */
    if (r->size == position && position > 0) return OE_CORRUPT;
    return cut_tail(c, s, r);
}

static int recover_active(struct recovery *c) {
    struct log *l = c->log;
    struct segment *s = log_active(l);
    struct reading r = {.producers = false};
    int err = read_tail(c, s, &r);
    if (err == OE_CORRUPT) err = rebuild_active(c, s, &r);
    if (!err) err = fit_sums(c, s, &r);
    if (err) return err;

    l->end = r.end;
    return segment_truncate_aborts(l, s, l->end);
}

/* ---- rows 3 and 17: whole segments ---- */

/* Reads a whole segment, and rebuilds its indexes. */
static int recover_whole_segment(struct recovery *c, struct segment *s, struct reading *r) {
    struct log *l = c->log;
    damage_remove_segment(l, s->base); /* what is still there is found again */
    int err = segment_open(l, s, false);
    /* After a failed sync the page cache may hold bytes that the disk does not. */
    if (!err && l->trust == TRUST_FLUSHED) file_forget(s->files->data);
    if (!err) err = segment_reset_index(l, s);

    /* The old transaction index stays until the end: it may be all that knows of a damaged marker. */
    if (!err) err = segment_read_any_aborts(l, s, &r->aborts, &r->abort_count);
    if (err > 0) err = 0;
    r->reach = s->sums.reach;
    if (!err) err = read_batches(c, s, 0, s->base, r);
    if (!err) err = segment_replace_aborts(l, s, r->rebuilt.at, r->rebuilt.n);
    vec_free(&r->rebuilt);
    free(r->aborts);
    r->aborts = NULL;
    r->abort_count = 0;

    if (!err && r->torn) err = cut_tail(c, s, r);
    if (!err) err = fit_sums(c, s, r);
    if (!err) err = log_flush_index(l, s);
    return err ? err : segment_finish(l, s);
}

static int cut_segments(struct recovery *c, int first, const char *why) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    ASSERT(first > 0 && first < o->count);
    struct aside_cut cut = {&o->segments[first], log_active(l), 0, o->segments[first].base,
                            log_active(l)->base + 1};
    aside_keep_cut(l, &cut, c->now_ms, why);
    c->sums_were_cut = true;
    int err = log_remove_segments(l, first, o->count - first, c->now_ms);
    if (err) return err;

    /* Or the next power cut could bring them back, behind other records than those that they followed. */
    char dir[LOG_PATH];
    log_path(l, dir);
    return fs_sync_dir(log_fs(l), dir);
}

/* A cleaned part is durable on the disk and has gaps, even if the log is not compacted any more. And if a
 * segment was removed, the later ones may be the only copies. */
static bool gap_may_stay(const struct recovery *c, const struct reading *r, const struct segment *s) {
    struct log *l = c->log;
    if (s->base <= l->clean_point || l->lacks_files) return true;
    if (!l->config->cleanup_compact && !l->has_gaps) return false;

    const struct segment_record *before = checksums_find_record(&c->found.checksums, s[-1].base);
    if (before && before->state == SEGMENT_CLOSED && before->sums.offsets.size == before->size)
        return r->end >= r->reach;
    if (verify_limits_of(c, s).has_plain_tail) return false;

    /* This gap may be a usual one, or what the power cut has just taken: then the others have it. */
    if (l->replicated && l->trust == TRUST_FLUSHED && !l->writes_are_whole)
        loss_note(l, "a power cut may have left a gap");
    return true;
}

/* Why the segment cannot follow what was read; NULL: it can. */
static const char *reason_to_cut(const struct recovery *c, const struct reading *r, const struct segment *s) {
    if (s->base < r->end) return "their offsets overlap with those before them";
    if (c->in_order || s->base <= c->written) return NULL;
    if (r->torn) return "they come after a torn batch";
    if (s->base == r->end || gap_may_stay(c, r, s)) return NULL;
    return "offsets are missing before them";
}

/* Files may have been removed below the recovery point. An earlier run may have noticed that, and lost the
 * knowledge in a power cut. */
static int find_missing_segments(struct log *l, int segments) {
    int err = 0;
    for (struct segment *s = l->open->segments; s < l->open->segments + segments && !err; s++) {
        if (is_cancelled(l)) return OE_OFFLINE;
        if (!log_may_have_gap(l, s[1].base)) err = segment_verify_up_to(l, s, s[1].base - 1);
        segment_rest_index(s);
    }
    return err;
}

/* Row 21. Other code may take a short segment for a whole one, or pass it by its times. */
static int find_short_segments(const struct recovery *c) {
    struct log *l = c->log;
    for (int i = 0; i < c->found.checksums.segments.n; i++) {
        const struct segment_record *record = &c->found.checksums.segments.at[i];
        struct segment *s = log_floor(l, record->base);
        bool is_closed = s && s->base == record->base && s != log_active(l);
        if (!is_closed || s[1].base <= l->start || s->sums.reach <= s->base) continue;

        /* An earlier recovery may have recorded the short size, but the sums still tell what is due. */
        bool is_covered = s->size >= s->sums.offsets.size && s->base + s->sums.offsets.end >= s->sums.reach;
        if (s->size >= record->size && is_covered && record->state != SEGMENT_REPAIRED) continue;

        int err = segment_verify_up_to(l, s, s->sums.reach - 1);
        segment_rest_index(s);
        s->in_repair = damage_from(l, s, 0) != NULL; /* so the next recovery looks again */
        if (err) return err;
    }
    return 0;
}

/* Reads all segments from the one with this offset on. */
static int recover_from(struct recovery *c, int64_t offset) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    struct segment *first = log_floor(l, offset);
    int i = first ? (int)(first - o->segments) : 0;
    char dir[LOG_PATH];
    log_path(l, dir);

    l->end = o->segments[i].base;
    epochs_truncate_end(&o->epochs, c->epochs_end > l->end ? c->epochs_end : l->end);
    if (!o->epochs.n) c->epochs_end = 0; /* the list may begin at a log start that the crash has undone */

    int err = logdir_begin_changes(l->dir);
    if (!err && l->trust == TRUST_FLUSHED) err = find_missing_segments(l, i);
    if (!err) err = recover_producers(l, l->end, c->now_ms, false);

    for (struct reading r = {.producers = true, .behind = l->end}; !err; i++) {
        /* Its record stays as it is until the later segments are cut. Otherwise a recovery after another
         * crash would take what is missing at its end for a usual gap. */
        int64_t base = o->segments[i].base;
        o->segments[i].is_changing = true;
        err = recover_whole_segment(c, &o->segments[i], &r);
        if (err) break;
        l->end = o->producers.end_offset = r.end;

        const char *why = i + 1 < o->count ? reason_to_cut(c, &r, &o->segments[i + 1]) : NULL;
        if (why && (err = cut_segments(c, i + 1, why))) break;
        checksums_end_change(l, base, base + 1);
        if (i + 1 == o->count) break;

        l->end = o->producers.end_offset = o->segments[i + 1].base;
        err = producers_snapshot(&o->producers, log_fs(l), dir, false);
    }
    return err;
}

/* ---- producers ---- */

struct known_aborts {
    const struct segment *segment;
    int64_t last;
};

/* Adds an abort to the transaction index unless it is there: a kill may have come between the two writes. */
static int add_missing_abort(struct log *l, struct segment *s, const struct txn_end *t,
                             struct known_aborts *k) {
    if (s != log_active(l) && index_sum_is_known(s->sums.aborts)) return 0; /* it was saved afterwards */
    if (k->segment != s) {
        struct abort_entry *e;
        int n, err = segment_read_aborts(l, s, &e, &n);
        if (err) return err;
        *k = (struct known_aborts){s, n ? e[n - 1].last_offset : -1};
        free(e);
    }
    if (t->last_offset <= k->last) return 0;
    k->last = t->last_offset;
    return segment_add_aborts(l, s, t, 1);
}

static int replay_segment(struct log *l, struct segment *s, int64_t to, bool add_aborts) {
    struct producers *producers = &l->open->producers;
    if (producers->end_offset >= log_segment_end(l, s)) return 0;

    uint32_t position;
    int64_t next;
    int err = segment_anchor(l, s, producers->end_offset, &position, &next), step;
    if (err) return err;

    struct verify_limits limits = segment_limits(l, s);
    struct known_aborts known = {0};
    struct verifier v;
    struct stretch found;
    struct txn_end end;
    verifier_start(&v, s->files->data, &limits, position, next);
    while (!err && v.next < to && (step = next_stretch(l, &v, &found)) != VERIFY_END) {
        if (step < 0) {
            err = step;
        } else if (found.to <= producers->end_offset || found.from >= to) {
            continue;
        } else if (step != VERIFY_BATCH) {
            err = note_damage(l, s, &found);
        } else {
            producers_replay(producers, found.head, found.head_size, &end);
            producers->end_offset = found.to;
            if (add_aborts && end.happened && end.aborted) err = add_missing_abort(l, s, &end, &known);
        }
    }
    verifier_end(&v);
    return err;
}

/* Row 19. The empty state must not be written in the place of the lost one. */
static int await_snapshot(struct log *l) {
    struct log_open *o = l->open;
    o->producers.end_offset = o->producers.snapshot_at = o->segments[0].base;
    if (!log_is_incomplete(l))
        LOG_ERROR("storage", "%s: the producer snapshot at %lld is lost: the log waits for remote storage",
                  l->name, (long long)o->segments[0].base);
    return damage_make_incomplete(l, o->segments[0].base);
}

/* The state of producers at offset `to`: a snapshot and the batches since. */
int recover_producers(struct log *l, int64_t to, int64_t now_ms, bool add_aborts) {
    struct log_open *o = l->open;
    char dir[LOG_PATH];
    log_path(l, dir);
    int err = producers_load(&o->producers, log_fs(l), dir, log_start_offset(l), to, now_ms,
                             l->config->producer_id_expiration_ms);
    if (!err && !o->producers.snapshot_count && log_misses_remote_producers(l)) err = await_snapshot(l);
    if (err) return err;
    producers_resume_era(&o->producers, &o->epochs);

    struct segment *s = o->count ? log_floor(l, o->producers.end_offset) : NULL;
    if (!s) s = o->segments;
    for (; o->count && s < o->segments + o->count && s->base < to && !err; s++) {
        if (o->producers.end_offset < s->base) o->producers.end_offset = s->base;
        err = replay_segment(l, s, to, add_aborts);
    }
    o->producers.end_offset = to;
    return err;
}

/* ---- epochs ---- */

/* Row 9. */
static int epochs_from_batches(struct log *l) {
    struct log_open *o = l->open;
    int64_t behind = o->count ? o->segments[0].base : 0;
    int step = VERIFY_END;
    epochs_clear(&o->epochs);

    for (struct segment *s = o->segments; s < o->segments + o->count && !step; s++) {
        struct verify_limits limits = segment_limits(l, s);
        find_next_epoch(l, s, &limits);
        step = segment_open(l, s, false);
        if (step) break;

        struct verifier v;
        struct stretch found;
        limits.epochs_end = 0;
        verifier_start(&v, s->files->data, &limits, 0, s->base);
        while ((step = next_stretch(l, &v, &found)) > VERIFY_END) {
            const uint8_t *b = found.head;
            if (step == VERIFY_BATCH && found.to > l->start && batch_magic(b) >= 2 &&
                batch_leader_epoch(b) > epochs_latest(&o->epochs))
                epochs_assign(&o->epochs, batch_leader_epoch(b), behind);
            behind = found.to;
        }
        verifier_end(&v);
    }

    o->epochs.dirty = true;
    o->epochs.same = 0;
    return step;
}

/* err: of reading Kafka's file. */
static int take_proven_epochs(struct recovery *c, int err) {
    struct log *l = c->log;
    struct epochs *epochs = &l->open->epochs;
    bool contradicted = epochs_correct(epochs, &c->found.checksums.epochs, log_start_offset(l), c->written);
    c->epochs_end = l->writes_are_whole ? c->written : l->recovery_point;
    if (!epochs->n) c->epochs_end = 0;

    /* A crash may come between the writes of the two files. */
    if (err || (contradicted && l->trust == TRUST_ALL))
        LOG_WARN("storage", "%s: leader-epoch-checkpoint is damaged and is rebuilt", l->name);
    return 0;
}

/* A flush writes the list, so an empty one has been lost. */
static bool has_lost_epochs(const struct recovery *c) {
    const struct log *l = c->log;
    const struct epochs *epochs = &l->open->epochs;
    bool has_flushed_records =
        l->open->count && l->recovery_point > l->start && l->recovery_point > l->open->segments[0].base;
    return has_flushed_records && !epochs->n;
}

static int read_epochs(struct recovery *c) {
    struct log *l = c->log;
    char dir[LOG_PATH];
    log_path(l, dir);

    bool noted = l->noted || l->trust == TRUST_WRITES || (l->written && l->epochs_noted && !l->known);
    int err = epochs_read(&l->open->epochs, log_fs(l), dir, noted);
    if (c->found.checksums.lineage && (!err || err == OE_CORRUPT)) return take_proven_epochs(c, err);

    c->epochs_end = l->written && l->epochs_noted ? c->written : l->recovery_point;
    if (!l->open->epochs.n) c->epochs_end = 0; /* the files are gone, or there are no records */
    c->rebuild_epochs = !err && has_lost_epochs(c);
    if (err != OE_CORRUPT) return err;

    LOG_WARN("storage", "%s: leader-epoch-checkpoint is unreadable and is rebuilt", l->name);
    epochs_clear(&l->open->epochs);
    c->rebuild_epochs = true;
    c->epochs_end = 0;
    return 0;
}

/* ---- the whole log ---- */

/* Rows 7 and 8. */
static int reset_to_empty(struct log *l, int64_t now_ms) {
    struct log_open *o = l->open;
    char dir[LOG_PATH];
    log_path(l, dir);
    if (o->count) {
        ASSERT(l->end < l->start);
        LOG_WARN("storage", "%s: all %d segments are deleted: they lie below the log start", l->name,
                 o->count);
        int err = logdir_begin_changes(l->dir);
        if (!err) err = log_remove_segments(l, 0, o->count, now_ms);
        if (err) return err;
    }

    l->end = l->recovery_point = l->start;
    epochs_clear(&o->epochs);
    return producers_load(&o->producers, log_fs(l), dir, l->start, l->start, now_ms, 0);
}

/* Row 8. Every write is there, so the checkpoint is wrong. Followers would delete their records, too. */
static void reset_log_start(struct log *l) {
    LOG_ERROR("storage", "%s: log-start-offset-checkpoint is damaged: it names offset %lld, beyond the end",
              l->name, (long long)l->start);
    l->start = l->open->segments[0].base;
    l->start_inside = false;
    l->dir->stale = true;
}

/* All segments are gone, but there were records: an empty segment holds the place of the missing ones. */
static int stand_in_for_segments(struct log *l) {
    /* The log start may lie within a batch, or in remote storage. Only a follower's fetch copes with both. */
    if (l->replicated) loss_note(l, "all its segments are gone");

    l->end = l->start;
    int err = logdir_begin_changes(l->dir);
    if (err) return err;

    err = segment_create(l, log_add_segment(l, l->start));
    if (err) l->open->count = 0;
    return err;
}

static void drop_stray_snapshots(struct log *l) {
    struct log_open *o = l->open;
    char dir[LOG_PATH];
    log_path(l, dir);
    if (!o->producers.snapshot_count) return;

    int64_t *bases = xmalloc(((size_t)o->count + 1) * sizeof *bases);
    for (int i = 0; i < o->count; i++) bases[i] = o->segments[i].base;
    producers_drop_strays(&o->producers, log_fs(l), dir, bases, o->count);
    free(bases);
}

/* The offset from which whole segments must be read; INT64_MAX: only the tail. */
static int64_t unreliable_from(const struct recovery *c) {
    const struct log *l = c->log;
    int64_t from = l->trust == TRUST_FLUSHED ? l->recovery_point - 1 : INT64_MAX;
    bool lacks_epochs = l->open->lost_checksums && l->trust == TRUST_WRITES; /* the newest were only there */
    if (lacks_epochs) from = l->recovery_point - 1;
    if (c->found.incomplete && l->damage->incomplete < from) from = l->damage->incomplete;
    return from;
}

/* Row 20: 1 if so, 0 if not, or an error. */
static int has_wrong_aborts(struct log *l) {
    struct abort_entry *entries;
    int count, wrong = segment_read_any_aborts(l, log_active(l), &entries, &count);
    free(entries);
    return wrong;
}

/* Row 18. Before a log's first flush, only the journal knows where it began. */
static bool lacks_first_segment(const struct recovery *c) {
    const struct log *l = c->log;
    bool is_new = !c->found.checksums.lineage && !l->open->lost_checksums && !l->start;
    return is_new && l->journal_is_current && !l->config->remote_storage && !c->found.deleted.n;
}

/* Finds the log's end, and everything else that its segments say. */
static int recover_segments(struct recovery *c) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    int64_t from = unreliable_from(c);
    int err = from == INT64_MAX && o->count ? has_wrong_aborts(l) : 0;
    if (err < 0) return err;
    if (err) from = log_active(l)->base;
    bool only_tail = from == INT64_MAX;

    err = 0;
    if (!o->count && c->written > l->start) err = stand_in_for_segments(l);
    if (!err && o->count) err = only_tail ? recover_active(c) : recover_from(c, from);
    if (err) return err;

    /* Rows 7 to 9. */
    if (o->count && l->end < l->start && l->trust != TRUST_FLUSHED) reset_log_start(l);
    if (!o->count || l->end < l->start) err = reset_to_empty(l, c->now_ms);
    if (!err && c->rebuild_epochs) err = epochs_from_batches(l);
    if (err) return err;

    /* Fit what the checkpoints said to what was found. */
    if (l->trust == TRUST_ALL && !l->known) l->recovery_point = l->end;
    if (l->recovery_point > l->end) l->recovery_point = l->end;
    ASSERT(!o->count || l->end >= log_active(l)->base);
    epochs_truncate_end(&o->epochs, l->end);
    if (o->count && l->start < o->segments[0].base) {
        /* Row 18. */
        if (l->config->remote_storage && l->remote_start < 0) l->remote_start = l->start;
        if (!l->config->remote_storage && o->lost_checksums && l->replicated)
            loss_note(l, "its checksums and its first segments are gone");
        if (lacks_first_segment(c)) loss_note(l, "its first segment is gone");
        l->start = o->segments[0].base;
    }
    if (l->remote_start >= l->start) l->remote_start = -1;
    epochs_truncate_start(&o->epochs, log_start_offset(l));

    l->size = 0;
    for (int i = 0; i < o->count; i++) l->size += o->segments[i].size;
    drop_stray_snapshots(l);
    if (!o->count) return 0;

    err = find_short_segments(c);
    if (err) return err;
    if (only_tail) return recover_producers(l, l->end, c->now_ms, l->trust == TRUST_WRITES);
    /* recover_from has rebuilt the producers. A crash must not cost the same work again. */
    return log_persist(l, true);
}

/* Row 15. Nothing proves the indexes, so row 17 rebuilds them all; that takes too long for a loop. And only
 * another replica can tell the gaps of a compacted log from a loss. The metadata log needs neither. */
static int distrust_files(const struct recovery *c) {
    struct log *l = c->log;
    if (!l->open->damaged_checksums || !l->size || l->lacks_files || !strcmp(l->name, METADATA_LOG)) return 0;

    l->epochs_unproven = true;
    bool has_gaps = l->config->cleanup_compact || l->has_gaps || l->clean_point > l->start;
    if (has_gaps && log_active(l)->base > l->unchecked_end) l->unchecked_end = log_active(l)->base;
    if (log_needs_check(l)) logdir_tell_damage(l->dir);
    return c->found.incomplete ? 0 : damage_make_incomplete(l, l->open->segments[0].base);
}

/* Row 15. Without the checksums, only the agreement of Kafka's file with the batches proves the epochs. */
static void conclude_epochs(const struct recovery *c) {
    struct log *l = c->log;
    bool is_unproven = l->open->damaged_checksums || l->epochs_unproven;
    if (is_unproven && l->replicated && (c->rebuild_epochs || c->epochs_disagree))
        loss_note(l, "its checksums and its leader epochs are damaged");
    if (c->found.incomplete && !damage_blocks_recovery(l)) l->epochs_unproven = false;
}

/* Rows 16 and 17, when everything has been read. */
static int conclude_damage(const struct recovery *c) {
    struct log *l = c->log;
    if (!l->damage) return 0;

    /* It may be an older copy of the whole folder. The others may have dropped tombstones that it needs. */
    bool is_unproven = l->open->lost_checksums && log_is_incomplete(l) && !c->found.incomplete;
    if (is_unproven && l->config->cleanup_compact)
        loss_note(l, "its checksums and its last records are gone");
    if (c->found.incomplete && !damage_blocks_recovery(l)) return damage_make_complete(l);

    int err = damage_save(l);
    return err ? err : log_seal_damaged_tail(l, c->now_ms);
}

/* An operator may have put the folder back. It counts if it proves that it has all that the log had. */
static void conclude_missing(const struct recovery *c, int err) {
    struct log *l = c->log;
    if (!c->found.was_missing || l->lacks_files) return;

    l->lacks_files =
        err || !c->found.checksums.lineage || !l->reached || l->end < l->reached || log_is_incomplete(l);
    if (l->lacks_files) return;
    LOG_INFO("storage", "%s is complete again", l->name);
    l->reached = 0;
    write_marks_note_lack(l);
    l->dir->stale = true;
}

/* A log that has no checksums gets them when it is written to, or closed. */
static int save_findings(const struct recovery *c) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    char dir[LOG_PATH];
    log_path(l, dir);

    /* Apache Kafka may be the next to read these two. */
    bool lacks_metadata = !l->metadata && o->count && !uuid_is_zero(&l->topic_id);
    bool has_wrong_epochs = c->found.checksums.lineage && o->epochs.filed == INT32_MAX;
    int err = lacks_metadata || has_wrong_epochs ? logdir_begin_changes(l->dir) : 0;
    if (!err && lacks_metadata) err = identity_write(l);
    if (!err && has_wrong_epochs) err = epochs_write(&o->epochs, log_fs(l), dir);

    if (!err && c->sums_were_cut) err = checksums_save_durably(l);
    if (!err && o->checksums.size) err = checksums_save(l);
    return err ? err : recover_drop_deleted(l, &c->found.deleted);
}

int recover_log(struct log *l, int64_t now_ms) {
    struct recovery c = {.log = l, .now_ms = now_ms};
    if (log_is_former(l)) return logdir_shed_former(l);
    int err = recover_files(l, &c.found);

    c.written = l->written > l->recovery_point ? l->written : l->recovery_point;
    c.in_order = l->trust != TRUST_FLUSHED && !l->written;
    c.sums_were_cut = l->open->checksums.dropped.n > 0;
    if (!err) err = read_epochs(&c);
    if (!err && c.found.incomplete) err = damage_load(l, &c.saved);
    if (!err) err = recover_segments(&c);
    if (!err) conclude_epochs(&c);
    if (!err) err = conclude_damage(&c);
    if (!err) err = distrust_files(&c);
    if (!err) err = save_findings(&c);
    conclude_missing(&c, err);
    vec_free(&c.saved);
    vec_free(&c.found.deleted);
    checksum_file_free(&c.found.checksums);
    if (err) return err;

    log_set_high_watermark(l, l->high_watermark);
    producers_high_watermark(&l->open->producers, l->high_watermark);
    return 0;
}
