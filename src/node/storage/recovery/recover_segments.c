/* Reads a log's segments for a recovery: finds their ends, cuts torn tails, notes damage, and rebuilds what
 * is derived from the batches. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/vec.h"
#include "kafka/record/batch.h"
#include "kafka/record/hole.h"
#include "node/storage/recovery/recovery.h"

bool recovery_is_cancelled(const struct log *l) { return l->given_up || !logdir_verifies(l->dir); }

int recovery_next_stretch(const struct log *l, struct verifier *v, struct stretch *found) {
    return recovery_is_cancelled(l) ? OE_OFFLINE : verifier_next(v, found);
}

/* What is derived from the batches after the damage cannot be relied on, unless no record is missing. */
int recovery_note_damage(struct log *l, const struct segment *s, const struct stretch *found) {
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
    int64_t indexed_end;        /* the offset after that of the index's last entry; 0: none */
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
    if (!l->writes_were_kept && limits.reach > c->written) limits.reach = c->written;
    limits.written_in_gap = !l->written && l->trust != TRUST_ALL && log_may_have_gap(l, c->written);
    limits.written_is_end = (l->written && l->written_source == WRITTEN_BY_MARKS) || l->trust == TRUST_ALL;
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

    /* A follower of Kafka 3 makes one entry for several batches. Another among them would be out of order. */
    if (batch->to <= r->indexed_end) s->files->since_entry = 0;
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

/* Reads from a batch's position, where the offset `next` begins, to the segment's end. The indexes hold what
 * lies before it. */
static int read_batches(struct recovery *c, struct segment *s, uint32_t position, int64_t next,
                        struct reading *r) {
    struct log *l = c->log;
    struct verify_limits limits = verify_limits_of(c, s);
    recovery_find_next_epoch(l, s, &limits);
    int err = segment_open(l, s, false), step;
    if (err) return err;

    struct verifier v;
    struct stretch found;
    r->size = s->size;
    r->torn = false;
    int64_t end = next;
    verifier_start(&v, s->files->data, &limits, position, next);
    while (!err && (step = recovery_next_stretch(l, &v, &found)) != VERIFY_END) {
        c->epochs_disagree |= !v.epoch_agreed;
        if (step == VERIFY_BATCH && recovery_doubts_epoch(c, s, &found)) step = VERIFY_TORN;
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
            err = recovery_note_damage(l, s, &found);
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

/* ---- the active segment's tail ---- */

/* Its index is missing or wrong. Those of other segments are rebuilt when they are first used. */
static int rebuild_active(struct recovery *c, struct segment *s, struct reading *r) {
    struct log *l = c->log;
    int err = logdir_begin_changes(l->dir);
    if (!err) err = segment_reset_index(l, s);
    r->behind = s->base;
    r->indexed_end = 0;
    if (!err) err = read_batches(c, s, 0, s->base, r);
    if (!err && r->torn) err = cut_tail(c, s, r);
    return err ? err : log_flush_index(l, s);
}

/* Reads from the last index entry on; after a kill, from the last one that the checksums know. This relies on
 * the order of writes in append.c. OE_CORRUPT: the index is of no use. */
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
    r->indexed_end = position ? s->base + last.offset + 1 : 0;
    err = read_batches(c, s, position, next, r);
    if (err || !r->torn) return err;

    /* Entries are written after their batches, so the one that an entry names cannot be torn. */
    if (r->size == position && position > 0) return OE_CORRUPT;
    return cut_tail(c, s, r);
}

int recovery_read_active(struct recovery *c) {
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

/* ---- whole segments ---- */

static bool lacks_records(const struct log *l, const struct segment *s) {
    int count;
    const struct damaged_range *ranges = log_damaged_ranges(l, &count);
    for (const struct damaged_range *r = ranges; r < ranges + count; r++)
        if (r->segment == s->base && r->from < r->to && r->to > l->start) return true;
    return false;
}

/* Reads a whole segment, and rebuilds its indexes. The caller cuts a torn tail. */
static int recover_whole_segment(struct recovery *c, struct segment *s, struct reading *r) {
    struct log *l = c->log;
    damage_remove_segment(l, s->base); /* what is still there is found again */
    int err = segment_open(l, s, false);
    /* After a failed sync the page cache may hold bytes that the disk does not. */
    if (!err && l->trust == TRUST_FLUSHED) file_forget(s->files->data);
    if (!err) err = segment_reset_index(l, s);

    /* The old transaction index stays until the end: it may be all that knows of a damaged marker. */
    if (!err) err = segment_read_any_aborts(l, s, &r->aborts, &r->abort_count);
    if (err > 0) err = segment_has_lost_aborts(l, s);
    bool has_lost_aborts = err > 0;
    if (has_lost_aborts) err = 0;
    r->reach = s->sums.reach;
    if (!err) err = read_batches(c, s, 0, s->base, r);

    /* A new index would hide from the repair that nobody knows whether a damaged marker was an abort. */
    bool stays_wrong = has_lost_aborts && log_is_incomplete(l) && lacks_records(l, s);
    if (!err && !stays_wrong) err = segment_replace_aborts(l, s, r->rebuilt.at, r->rebuilt.n);
    vec_free(&r->rebuilt);
    free(r->aborts);
    r->aborts = NULL;
    r->abort_count = 0;

    if (!err) err = log_flush_index(l, s);
    return err ? err : segment_finish(l, s);
}

static int cut_segments(struct recovery *c, int first, const char *why) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    ASSERT(first > 0 && first < o->count && why);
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

/* The facts about the segment s, and about the one before it, which r has read. */
static uint32_t gather_segment_facts(const struct recovery *c, const struct reading *r,
                                     const struct segment *s) {
    const struct segment_record *previous = checksums_find_record(&c->found.checksums, s[-1].base);
    uint32_t facts = 0;

    if (s->base < r->end) facts |= NEXT_OVERLAPS;
    if (s->base > r->end) facts |= NEXT_AFTER_GAP;
    if (s->base <= c->written) facts |= NEXT_WAS_REACHED;
    if (s->base <= c->log->clean_point) facts |= NEXT_WAS_CLEANED;
    if (verify_limits_of(c, s).has_plain_tail) facts |= NEXT_IS_PLAIN;

    if (r->torn) facts |= PREVIOUS_TORN;
    if (r->end < r->reach) facts |= PREVIOUS_SHORT;
    if (previous && previous->state == SEGMENT_CLOSED && previous->sums.offsets.size == previous->size)
        facts |= PREVIOUS_SUMMED;
    return facts;
}

/* Files may have been removed below the recovery point. An earlier run may have noticed that, and lost the
 * knowledge in a power cut. */
static int find_missing_segments(struct log *l, int segments) {
    int err = 0;
    for (struct segment *s = l->open->segments; s < l->open->segments + segments && !err; s++) {
        if (recovery_is_cancelled(l)) return OE_OFFLINE;
        if (!log_may_have_gap(l, s[1].base)) err = segment_verify_up_to(l, s, s[1].base - 1);
        segment_rest_index(s);
    }
    return err;
}

/* Other code may take a short segment for a whole one, or pass it by its times. */
int recovery_find_short_segments(const struct recovery *c) {
    struct log *l = c->log;
    for (int i = 0; i < c->found.checksums.segments.n; i++) {
        const struct segment_record *record = &c->found.checksums.segments.at[i];
        struct segment *s = log_find_segment(l, record->base);
        bool is_closed = s && s != log_active(l);
        if (!is_closed || s[1].base <= l->start || s->sums.reach <= s->base) continue;

        /* An earlier recovery may have recorded the short size, but the sums still show what is due. */
        bool is_covered = s->size >= s->sums.offsets.size && s->base + s->sums.offsets.end >= s->sums.reach;
        if (s->size >= record->size && is_covered && record->state != SEGMENT_REPAIRED) continue;

        int err = segment_verify_up_to(l, s, s->sums.reach - 1);
        segment_rest_index(s);
        s->in_repair = damage_from(l, s, 0) != NULL; /* so the next recovery looks again */
        if (err) return err;
    }
    return 0;
}

int recovery_read_from(struct recovery *c, int64_t offset) {
    struct log *l = c->log;
    struct log_open *o = l->open;
    struct segment *first = log_floor(l, offset);
    int i = first ? (int)(first - o->segments) : 0;
    char dir[LOG_PATH];
    log_path(l, dir);

    int64_t first_base = l->end = o->segments[i].base;
    epochs_truncate_end(&o->epochs, c->epochs_end > l->end ? c->epochs_end : l->end);
    if (!o->epochs.n) c->epochs_end = 0; /* the list may begin at a log start that the crash has undone */

    /* The segments' records stay as they are until all have been read, or cut. Otherwise a recovery after
     * another crash would take what is missing at the end of one for a usual gap, or a roll for finished. */
    for (int later = i; later < o->count; later++) o->segments[later].is_changing = true;

    int err = logdir_begin_changes(l->dir);
    if (!err && l->trust == TRUST_FLUSHED) err = find_missing_segments(l, i);
    if (!err) err = recover_producers(l, l->end, c->now_ms, false);

    for (struct reading r = {.producers = true, .behind = l->end}; !err; i++) {
        err = recover_whole_segment(c, &o->segments[i], &r);
        if (err) break;
        l->end = o->producers.end_offset = r.end;

        /* Later segments go before a torn batch does, which may be all that shows why they must. */
        if (i + 1 < o->count) {
            uint32_t facts = gather_segment_facts(c, &r, &o->segments[i + 1]);
            const struct recovery_row *row = recovery_decide(c, next_segment_rows, facts);
            if (row->action == CUT_SEGMENTS && (err = cut_segments(c, i + 1, row->cut))) break;
        }
        if (r.torn) err = cut_tail(c, &o->segments[i], &r);
        if (!err) err = fit_sums(c, &o->segments[i], &r);
        o->segments[i].in_repair &= damage_from(l, &o->segments[i], 0) != NULL;
        if (err || i + 1 == o->count) break;

        l->end = o->producers.end_offset = o->segments[i + 1].base;
        err = producers_snapshot(&o->producers, log_fs(l), dir, false);
    }
    if (!err) checksums_end_change(l, first_base, INT64_MAX);
    return err;
}
