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
 * the end that the process noted. Bad or missing bytes below it are damage, and so are bad bytes beyond it
 * that no power cut can have made (verify.c). Damage is not cut: the log keeps its end, and is incomplete
 * (damage.h). Other bad bytes are a torn tail, which is cut and put aside (aside.h).
 *
 * Each step reads what the one before has left, so each table of decisions.c gets freshly gathered facts:
 *
 *   step                                             | table             | applied in
 *   -------------------------------------------------+-------------------+--------------------
 *   1. list the segments, finish what was half done  |                   | recover_files.c
 *   2. load the leader epochs                        |                   | recover_epochs.c
 *   3. choose how much to read                       | reading_rows      | this file
 *   4. stand in for segments that are all missing    | no_segment_rows   | this file
 *   5. read the batches, note damage, cut torn tails | next_segment_rows | recover_segments.c
 *   6. fit the log's end to its start                | log_end_rows      | this file
 *   7. fit its start to its first segment            | log_start_rows    | this file
 *   8. replay the producers, unless step 5 has       |                   | recover_producers.c
 *   9. judge a log that has lost its checksums       | proof_rows        | this file
 *
 * An index, a list of epochs or a snapshot that turns out to be unusable needs no decision: the step that
 * reads it rebuilds it from the batches. After recovery the recovery point is where it was: what was read
 * from the page cache is not on disk yet; log_flush moves it. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/recovery/recovery.h"

/* ---- deciding ---- */

/* The base of the last segment that the checksums have; that of the first one if they have none. */
static int64_t last_recorded_base(const struct recovery *c) {
    const struct log *l = c->log;
    const struct segment *s = log_active(l);
    while (s > l->open->segments && !checksums_find_record(&c->found.checksums, s->base)) s--;
    return s->base;
}

static uint32_t gather_facts(const struct recovery *c) {
    const struct log *l = c->log;
    const struct log_open *o = l->open;
    bool is_new = !l->start && !c->found.checksums.lineage;
    uint32_t facts = 0;

    if (l->trust != TRUST_ALL) facts |= CRASHED;
    if (l->trust == TRUST_FLUSHED) facts |= POWER_CUT;
    if (l->writes_were_kept) facts |= WRITES_KEPT;
    if (c->in_order) facts |= IN_ORDER;
    if (l->replicated) facts |= REPLICATED;
    if (l->config->remote_storage) facts |= TIERED;
    if (l->config->cleanup_compact) facts |= COMPACTED;

    if (l->has_gaps) facts |= KEEPS_GAPS;
    if (log_must_rebuild(l)) facts |= LACKS_FILES;
    if (c->found.incomplete) facts |= WAS_INCOMPLETE;
    if (log_is_incomplete(l)) facts |= IS_INCOMPLETE;
    if (o->checksums_loss != CHECKSUMS_NOT_LOST) facts |= SUMS_LOST;
    if (o->checksums_loss == CHECKSUMS_DAMAGED) facts |= SUMS_DAMAGED | EPOCHS_UNPROVEN;
    if (l->epochs_unproven) facts |= EPOCHS_UNPROVEN;
    if (c->rebuild_epochs || c->epochs_disagree) facts |= EPOCHS_WRONG;

    if (o->count) facts |= HAS_SEGMENTS;
    if (o->count > 1 && c->found.checksums.lineage &&
        !checksums_find_record(&c->found.checksums, log_active(l)->base))
        facts |= ROLL_UNFINISHED;
    if (l->size && strcmp(l->name, METADATA_LOG) != 0) facts |= HAS_TOPIC_DATA;
    if (c->found.deleted.n) facts |= HAS_DELETIONS;
    if (c->written > l->start) facts |= HAD_RECORDS;
    if (is_new && l->written_source == WRITTEN_BY_JOURNAL) facts |= NEW_IN_JOURNAL;
    if (l->end < l->start) facts |= ENDS_BELOW_START;
    if (o->count && o->segments[0].base > l->start) facts |= BEGINS_ABOVE_START;
    return facts;
}

const struct recovery_row *recovery_decide(const struct recovery *c, const struct recovery_row *rows,
                                           uint32_t segment_facts) {
    const struct recovery_row *row = recovery_find_row(rows, gather_facts(c) | segment_facts);
    if (row->loss) loss_note(c->log, row->loss);
    return row;
}

static enum recovery_action decide(const struct recovery *c, const struct recovery_row *rows) {
    return recovery_decide(c, rows, 0)->action;
}

/* ---- applying ---- */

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

static void reset_log_start(struct log *l) {
    LOG_ERROR("storage", "%s: log-start-offset-checkpoint is damaged: it names offset %lld, beyond the end",
              l->name, (long long)l->start);

    /* Remote segments below the log start are deleted, so a tiered log is left to log_start_rows. */
    l->start = l->config->remote_storage ? 0 : l->open->segments[0].base;
    l->start_inside = false;
    l->dir->stale = true;
}

/* A log that has started over since the last checkpoint has its start only in its checksums and in
 * .ottla-remote. A start that is too high would delete remote records, so that note must fit the segments. */
static int64_t find_remote_start(const struct log *l) {
    if (l->open->checksums_loss == CHECKSUMS_NOT_LOST) return l->start;

    struct marker_value left;
    marker_read(l, MARKER_REMOTE, &left);
    return left.second == l->open->segments[0].base && left.first > l->start ? left.first : l->start;
}

static int add_stand_in(struct log *l) {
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
    int64_t incomplete = c->found.incomplete ? l->damage->incomplete : INT64_MAX;
    switch (decide(c, reading_rows)) {
    case READ_UNFLUSHED: return incomplete < l->recovery_point ? incomplete : l->recovery_point - 1;
    case READ_ROLLED: return incomplete < last_recorded_base(c) ? incomplete : last_recorded_base(c);
    case READ_INCOMPLETE: return incomplete;
    default: return INT64_MAX;
    }
}

/* If the active segment's transaction index differs from its sum, all of that segment must be read. */
static int check_active_aborts(struct log *l, int64_t *from) {
    struct abort_entry *entries;
    int count, result = segment_read_any_aborts(l, log_active(l), &entries, &count);
    free(entries);
    if (result > 0) *from = log_active(l)->base;
    return result < 0 ? result : 0;
}

/* Finds the log's end, and everything else that its segments say. */
static int recover_segments(struct recovery *c) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    int64_t from = unreliable_from(c);
    int err = from == INT64_MAX && o->count ? check_active_aborts(l, &from) : 0;
    bool only_tail = from == INT64_MAX;
    if (!err && decide(c, no_segment_rows) == ADD_STAND_IN) err = add_stand_in(l);
    if (!err && o->count) err = only_tail ? recovery_read_active(c) : recovery_read_from(c, from);
    if (err) return err;

    enum recovery_action at_end = decide(c, log_end_rows);
    if (at_end == RESET_START) reset_log_start(l);
    if (at_end == RESET_TO_EMPTY) err = reset_to_empty(l, c->now_ms);
    if (!err && c->rebuild_epochs) err = recovery_rebuild_epochs(l);
    if (err) return err;

    /* Fit what the checkpoints said to what was found. */
    if (l->trust == TRUST_ALL && !log_knows_offsets(l)) l->recovery_point = l->end;
    if (l->recovery_point > l->end) l->recovery_point = l->end;
    ASSERT(!o->count || l->end >= log_active(l)->base);
    epochs_truncate_end(&o->epochs, l->end);

    enum recovery_action at_start = decide(c, log_start_rows);
    if (at_start == RAISE_LOCAL_START && l->remote_start < 0) l->remote_start = find_remote_start(l);
    if (at_start != KEEP_AS_FOUND) l->start = o->segments[0].base;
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

/* Nothing proves the indexes, and rebuilding them all takes too long for a loop. And only another replica can
 * tell the gaps of a compacted log from a loss. */
static int distrust_files(const struct recovery *c) {
    struct log *l = c->log;
    if (l->lacks_files) {
        loss_note(l, "its checksums are lost"); /* a rebuild that has begun starts over */
        return 0;
    }

    l->epochs_unproven = true;
    bool has_gaps = l->config->cleanup_compact || l->has_gaps || l->clean_point > l->start;
    if (has_gaps && log_active(l)->base > l->unchecked_end) l->unchecked_end = log_active(l)->base;
    if (log_needs_check(l)) logdir_tell_damage(l->dir);
    return c->found.incomplete ? 0 : damage_make_incomplete(l, l->open->segments[0].base);
}

/* A log that was left incomplete is complete again if this recovery has found no damage. */
static int conclude_damage(const struct recovery *c) {
    struct log *l = c->log;
    if (!l->damage) return 0;
    if (c->found.incomplete && !damage_blocks_recovery(l)) return damage_make_complete(l);

    int err = damage_save(l);
    return err ? err : log_seal_damaged_tail(l, c->now_ms);
}

/* Settles what the log lacks, when everything has been read. */
static int conclude(const struct recovery *c) {
    enum recovery_action action = decide(c, proof_rows);
    if (c->found.incomplete && !damage_blocks_recovery(c->log)) c->log->epochs_unproven = false;

    int err = conclude_damage(c);
    return !err && action == DISTRUST_FILES ? distrust_files(c) : err;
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
    if (!err) err = conclude(&c);
    if (!err) err = save_findings(&c);
    conclude_missing(&c, err);
    if (!err && c.found.expected_end) err = loss_judge_end(l, c.found.expected_end);
    vec_free(&c.saved);
    vec_free(&c.found.deleted);
    checksum_file_free(&c.found.checksums);
    if (err) return err;

    log_set_high_watermark(l, l->high_watermark);
    producers_high_watermark(&l->open->producers, l->high_watermark);
    return 0;
}
