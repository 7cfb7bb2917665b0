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
 *      |                                     | Without evidence, the log lacks files (loss.h)
 *   7  | no segment                          | an empty log at the log start, unless row 16 holds
 *   8  | end below the log start             | 3: all segments are deleted, an empty log at the log
 *      |                                     | start. Otherwise the log starts with its first segment,
 *      |                                     | a tiered one at 0 (row 18)
 *   9  | epochs unreadable or contradicted   | taken from the checksums, or rebuilt from all headers
 *  10  | producer snapshot not usable        | the one before it, and the headers from there on
 *  11  | .deleted, .cleaned                  | deleted; so is a .swap at or above a .cleaned
 *  12  | .swap                               | what it replaces is deleted, then it gets its name
 *  13  | an index without its .log           | deleted
 *  14  | .ottla-cut: a truncation may be     | as row 3, from the offset that it names on, however the
 *      | half done                           | stop was
 *      | an empty one, or no file at all     | what the checkpoints say of its name is of another log
 *      | after a crash: the log was created  |
 *      | since the checkpoints were written  |
 *  15  | the checksums are lost              | 2: as row 3, because they alone had the newest epochs.
 *      |                                     | Unless a full disk has cost them, the log is incomplete
 *      |                                     | until a worker has read all of it; a compacted one is
 *      |                                     | then compared with another replica (damage.h)
 *  16  | damage in what is read, or the log  | the range is noted, and reading resumes after it. The log
 *      | ends too early                      | keeps its end, and is incomplete (damage.h)
 *  17  | .ottla-incomplete                   | as row 3, from the offset that it names on. If that finds
 *      |                                     | no damage, the log is complete again
 *  18  | the first segment begins above the  | the log starts with that segment. A tiered one keeps its
 *      | log start, which is 0 if no         | start, and its leader corrects one that is too low.
 *      | checkpoint names it                 | A new one lacks files if the journal has had its first
 *      |                                     | records, and no .deleted explains that
 *  19  | 10, there is none, and the earlier  | the log is incomplete until the snapshot has come from the
 *      | records are only in remote storage  | store (remote_part.h)
 *  20  | 1 or 2, the active segment's        | as row 3 for that segment
 *      | .txnindex differs from its sum      |
 *  21  | a segment is shorter than recorded  | the missing range is noted as damage
 *  22  | 3, and the last batch alone has an  | in a log with replicas, it counts as torn
 *      | epoch that the checksums lack       |
 *
 * Rows 2 and 4 rely on append.c's order of writes. After recovery the recovery point is where it was: what
 * was read from the page cache is not on disk yet; log_flush moves it.
 *
 * This file has the order of the steps. recover_files.c lists the segments, recover_epochs.c judges the
 * epochs, recover_segments.c reads and cuts the batches, and recover_producers.c replays the producers. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/recovery/recovery.h"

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

    /* Remote segments below the log start are deleted, so a tiered log is left to row 18. */
    l->start = l->config->remote_storage ? 0 : l->open->segments[0].base;
    l->start_inside = false;
    l->dir->stale = true;
}

/* All segments are gone, but there were records: an empty segment holds the place of the missing ones. */
static int stand_in_for_segments(struct log *l) {
    /* The log start may lie within a batch, or in remote storage. Only a follower's fetch copes with both. */
    if (l->replicated) loss_note(l, "all its segments are gone");

    l->end = l->start;
    int err = logdir_begin_changes(l->dir);
    return err ? err : segment_create(l, l->start);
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
    if (!err && o->count) err = only_tail ? recovery_read_active(c) : recovery_read_from(c, from);
    if (err) return err;

    /* Rows 7 to 9. */
    if (o->count && l->end < l->start && l->trust != TRUST_FLUSHED) reset_log_start(l);
    if (!o->count || l->end < l->start) err = reset_to_empty(l, c->now_ms);
    if (!err && c->rebuild_epochs) err = recovery_rebuild_epochs(l);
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
    epochs_restore_tags(&o->epochs, &c->found.checksums.epochs);
    if (!l->end) epochs_forget_tags(&o->epochs, 0);

    l->size = 0;
    for (int i = 0; i < o->count; i++) l->size += o->segments[i].size;
    drop_stray_snapshots(l);
    if (!o->count) return 0;

    err = recovery_find_short_segments(c);
    if (err) return err;
    if (only_tail) return recover_producers(l, l->end, c->now_ms, l->trust == TRUST_WRITES);
    /* recovery_read_from has rebuilt the producers. A crash must not cost the same work again. */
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
    if (!err) err = recovery_read_epochs(&c);
    if (!err && c.found.incomplete) err = damage_load(l, &c.saved);
    if (!err) err = recover_segments(&c);
    if (!err) recovery_conclude_epochs(&c);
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
