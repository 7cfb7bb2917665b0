/* See repair.h.
 *
 * Whose batch is a copy? Two batches with the same offset and leader epoch are the same, and the log
 * still has the epochs of its damaged records. But that list can be wrong there: a crash may have taken an
 * entry, and recovery could not read the batches to restore it. So a batch of another epoch is a copy, too,
 * if its epoch fits between those around it, and:
 *
 *   the list has no epoch there          | both replicas know the batch to be committed
 *   the other replica is in sync         | the same
 *   it is the epoch that follows the     | the other replica knows the batch to be committed: one leader has
 *   range                                | then written both
 *   the log's own bytes are that batch,  | always. A leader may have to repair it before anybody can follow,
 *   except for the epoch                 | and so before anything is committed
 *
 * The list is then corrected. A mirror's epochs do not say that much, so there the caller must know whom it
 * may ask.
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
#include "node/storage/repair/repair.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/record/control.h"
#include "kafka/record/hole.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/keys/key_internal.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/repair/lost_markers.h"

enum {
    PIECE_BYTES = 16 << 20,  /* that are gathered, and written with the lock held */
    PIECE_OFFSETS = 1 << 30, /* so that a piece fits into a segment of its own */
    COPY_CHUNK = 1 << 20,
    MARKER_ROOM = 128
};

struct lost_range {
    int64_t from, to;
};

/* The offsets [from, to) have this leader epoch. */
struct epoch_span {
    int64_t from, to;
    int32_t epoch;
};

struct repair {
    struct log *log;
    struct damaged_range range;
    int64_t segment; /* the base of the one that gets the piece */
    struct segment_view view;
    int64_t start, high_watermark; /* the log's offsets */
    bool compacted;
    int32_t epoch_before, epoch_after;  /* the epochs on either side of the range; -1: the list has none */
    VEC(struct epoch_span) corrections; /* changes to the log's list of epochs; the view's has them already */
    uint8_t *own; /* the range's bytes as they are read now; NULL: there are none, or too many */

    struct strbuf batches;
    int64_t first, next;   /* offsets: of the first of them; after what is dealt with */
    int64_t max_timestamp; /* the largest timestamp in `batches` */
    bool has_records;      /* not only empty batches */
    bool has_copy;         /* something is from another replica, if only a gap */
    VEC(struct lost_range) lost;
    bool restores_offset; /* the piece is the range's own batch, with the base offset that the sums know */
    bool is_in_repair;    /* the segment that got the piece waits for segment_end_repair */
    bool lacks_markers;   /* those of a hole could not be found out: nothing may be written */
};

int64_t repair_from(const struct repair *r) { return r->range.from; }
int64_t repair_next(const struct repair *r) { return r->next; }
int64_t repair_to(const struct repair *r) { return r->range.to; }

bool repair_is_full(const struct repair *r) {
    bool far = r->batches.len && r->next - r->first >= PIECE_OFFSETS;
    return r->next >= r->range.to || r->batches.len >= PIECE_BYTES || far;
}

/* ---- the list of epochs ---- */

/* Later offsets keep their epochs, unless those are lower. */
static void set_epoch(struct epochs *epochs, const struct epoch_span *span) {
    ASSERT(span->from < span->to && epochs_for_offset(epochs, span->from - 1) <= span->epoch);
    struct epochs later, all;
    epochs_copy(&later, epochs, span->to, INT64_MAX);
    epochs_copy(&all, epochs, 0, INT64_MAX);

    epochs_truncate_end(epochs, span->from);
    epochs_assign(epochs, span->epoch, span->from);
    vec_each (e, &later)
        if (e->epoch > span->epoch)
            epochs_assign(epochs, e->epoch, e->offset > span->to ? e->offset : span->to);
    epochs_restore_tags(epochs, &all);
    epochs_free(&all);
    epochs_free(&later);
}

/* Could the next batch have this epoch, given those before it and after the range? */
static bool epoch_fits(const struct repair *r, int32_t epoch) {
    bool too_low = epoch < r->epoch_before || epoch < epochs_for_offset(&r->view.epochs, r->next - 1);
    return epoch >= 0 && !too_low && (r->epoch_after < 0 || epoch <= r->epoch_after);
}

/* The next batch ends before `to`, and has this epoch. A gap before it belongs to that epoch, too. */
static void adopt_epoch(struct repair *r, int32_t epoch, int64_t to) {
    /* A list that begins after the range would seem to cover the batches in between. */
    if (r->epoch_after < 0) return;

    struct epoch_span span = {r->next, to, epoch};
    set_epoch(&r->view.epochs, &span);
    vec_push(&r->corrections, span);
}

/* ---- gathering ---- */

static void add_batch(struct repair *r, const uint8_t *b, size_t size) {
    if (!r->batches.len) r->first = batch_base_offset(b);
    strbuf_add(&r->batches, b, size);
    r->next = batch_last_offset(b) + 1;
    if (batch_max_timestamp(b) > r->max_timestamp) r->max_timestamp = batch_max_timestamp(b);
}

/* The size of the whole batch that the bytes begin with; 0: there is none. */
static size_t whole_batch(const uint8_t *b, size_t n) {
    int64_t size = batch_peek(b, n);
    bool whole = size > 0 && (uint64_t)size <= n && !batch_check(b, (size_t)size);
    return whole && batch_base_offset(b) >= 0 && batch_base_offset(b) < INT64_MAX / 2 ? (size_t)size : 0;
}

/* Are the range's next bytes this whole batch of another replica, except for their leader epoch? */
static bool differs_only_in_epoch(const struct repair *r, const uint8_t *b, const struct repair_copy *copy) {
    size_t size = (size_t)batch_peek(b, BATCH_HEADER), magic_at = BATCH_PREFIX - 1;
    if (!r->own || copy->bytes == r->own || r->batches.len + size > r->range.size) return false;

    const uint8_t *own = r->own + r->batches.len;
    return !memcmp(own, b, BATCH_OVERHEAD) && !memcmp(own + magic_at, b + magic_at, size - magic_at);
}

/* The batch's epoch is not the one that the log has for it. Is it the list that is wrong? */
static bool overrules_list(const struct repair *r, const uint8_t *b, const struct repair_copy *copy) {
    int64_t last = batch_last_offset(b);
    int32_t its = batch_leader_epoch(b), own = epochs_for_offset(&r->view.epochs, batch_base_offset(b));
    if (!epoch_fits(r, its)) return false;

    /* No checksum covers an epoch, so the batch's successor must not contradict it. */
    const uint8_t *successor = b + batch_peek(b, BATCH_HEADER);
    size_t left = copy->len - (size_t)(successor - copy->bytes);
    if (whole_batch(successor, left) && batch_leader_epoch(successor) < its) return false;

    if (differs_only_in_epoch(r, b, copy)) return true;
    if (last >= copy->high_watermark) return false;
    if (last < r->high_watermark && (own < 0 || copy->in_sync)) return true;
    return its == r->epoch_after && own == epochs_for_offset(&r->view.epochs, r->range.to - 1);
}

/* The batch of an old format, or of a producer that wrote no epoch, has the one that the log has for it. */
static bool has_listed_epoch(const struct repair *r, const uint8_t *b) {
    return batch_magic(b) < 2 ||
           batch_leader_epoch(b) == epochs_for_offset(&r->view.epochs, batch_base_offset(b));
}

/* Is this whole batch of the copy the same as the log's own, somewhere in the range? */
static enum repair_verdict judge_batch(const struct repair *r, const uint8_t *b,
                                       const struct repair_copy *copy) {
    int64_t first = batch_base_offset(b), last = batch_last_offset(b);
    int32_t own = epochs_for_offset(&r->view.epochs, first);
    bool committed = last < copy->high_watermark;

    if (has_listed_epoch(r, b)) {
        if (own < 0 && (!committed || last >= r->high_watermark)) return REPAIR_OTHER_HISTORY;
    } else if (!overrules_list(r, b, copy)) {
        /* What the other has committed is never given up: the list may still be what is wrong. */
        return batch_leader_epoch(b) > own || committed ? REPAIR_OTHER_HISTORY : REPAIR_USELESS;
    }
    bool inside = first >= r->range.from && last >= first && last < r->range.to;
    return inside && !batch_is_hole(b) ? REPAIR_USEFUL : REPAIR_USELESS;
}

/* gaps: offsets that the batches leave out have been compacted away. */
static enum repair_verdict take_batches(struct repair *r, const struct repair_copy *copy, bool gaps) {
    enum repair_verdict verdict = REPAIR_USELESS;
    int64_t before = r->next;
    for (size_t at = 0, size; !repair_is_full(r) && (size = whole_batch(copy->bytes + at, copy->len - at));
         at += size) {
        const uint8_t *b = copy->bytes + at;
        int64_t first = batch_base_offset(b);

        /* One of the range's own batches has a damaged offset. The next must not take its place. */
        if (copy->bytes == r->own && batch_last_offset(b) < r->range.from) break;
        if (batch_last_offset(b) < r->next) continue;

        /* A message of an old format names only its last offset. The log may start within a batch. */
        bool follows = first == r->next || batch_magic(b) < 2 || (first < r->next && !r->batches.len);
        if (!follows && (!gaps || first < r->next)) break;
        if (first >= r->range.to) {
            if (gaps) r->next = r->range.to;
            break;
        }
        verdict = judge_batch(r, b, copy);
        if (verdict != REPAIR_USEFUL) break;
        if (!has_listed_epoch(r, b)) adopt_epoch(r, batch_leader_epoch(b), batch_last_offset(b) + 1);
        add_batch(r, b, size);
        r->has_records = true;
    }
    return r->next > before ? REPAIR_USEFUL : verdict;
}

enum repair_verdict repair_offer(struct repair *r, const struct repair_copy *copy) {
    enum repair_verdict verdict = take_batches(r, copy, r->compacted);
    r->has_copy |= verdict == REPAIR_USEFUL;
    return verdict;
}

size_t repair_recognize(const struct repair *r, const struct repair_copy *copy) {
    size_t at = 0;
    for (size_t size; r->own && (size = whole_batch(copy->bytes + at, copy->len - at)); at += size) {
        if (size < BATCH_HEADER || r->batches.len + at + size > r->range.size) break;

        const uint8_t *own = r->own + r->batches.len + at, *b = copy->bytes + at;
        if (batch_crc(own) != batch_crc(b) &&
            memcmp(own + BATCH_AT_ATTRIBUTES, b + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES) != 0)
            break;
    }
    return at;
}

int64_t repair_first_offered(const struct repair *r, const struct repair_copy *copy) {
    if (!whole_batch(copy->bytes, copy->len)) return -1;
    return judge_batch(r, copy->bytes, copy) == REPAIR_USEFUL ? batch_base_offset(copy->bytes) : -1;
}

/* Takes what fits of bytes that are this log's own. */
static bool take_own(struct repair *r, const uint8_t *bytes, size_t len) {
    struct repair_copy own = {.bytes = bytes, .len = len, .high_watermark = INT64_MAX};
    return take_batches(r, &own, false) == REPAIR_USEFUL;
}

/* ---- giving up ---- */

/* If only a batch's leader epoch is wrong, its records are not: the checksum covers them. */
static bool salvage_epoch(struct repair *r) {
    size_t size = r->own && !r->batches.len ? whole_batch(r->own, r->range.size) : 0;
    if (!size || batch_magic(r->own) != 2) return false;

    /* Before the list's first entry the true epoch is lost. That of the next batch keeps them in order. */
    int32_t epoch = epochs_for_offset(&r->view.epochs, r->next);
    if (epoch < 0) epoch = r->epoch_after;
    if (epoch < 0) return false;

    batch_set_leader_epoch(r->own, epoch);
    return take_own(r, r->own, r->range.size);
}

/* Tries every value of every byte from the checksum on. For so few bytes, a match is no accident. */
static bool correct_one_byte(uint8_t *b, size_t size) {
    if (!batch_check(b, size)) return true;
    for (size_t at = BATCH_AT_CRC; at < size; at++)
        for (int change = 1; change < 256; change++) {
            b[at] ^= (uint8_t)change;
            if (!batch_check(b, size)) return true;
            b[at] ^= (uint8_t)change;
        }
    return false;
}

/* A transaction marker decides about records that are intact, so it is restored if its checksum allows
 * that. */
static bool salvage_marker(struct repair *r) {
    uint8_t b[MARKER_ROOM];
    struct batch_options options = BATCH_OPTIONS_NONE;
    options.base_offset = r->next;
    options.leader_epoch = epochs_for_offset(&r->view.epochs, r->next);
    options.producer_id = options.producer_epoch = 0;
    options.transactional = true;
    size_t size = marker_batch_write(b, &options, true, 0, 0);
    if (!r->own || r->range.size != size || r->range.to - r->range.from != 1) return false;

    memcpy(b + BATCH_AT_CRC, r->own + BATCH_AT_CRC, size - BATCH_AT_CRC);
    if (!correct_one_byte(b, size) || !batch_is_control(b)) return false;
    return take_own(r, b, size);
}

/* Keeps the offsets up to `to` in the log, so that readers and followers pass them. */
static void add_empty_batch(struct repair *r, int64_t to) {
    uint8_t empty[BATCH_HEADER];
    batch_write_hole(empty, r->next, to, epochs_for_offset(&r->view.epochs, r->next));
    add_batch(r, empty, sizeof empty);
}

/* Takes marker i from the list, and writes it at the next offset. */
static void add_marker(struct repair *r, struct lost_markers *markers, int i) {
    struct lost_marker lost = markers->at[i];
    vec_swap_remove(markers, i);

    uint8_t marker[MARKER_ROOM];
    struct batch_options options = BATCH_OPTIONS_NONE;
    options.base_offset = r->next;
    options.leader_epoch = epochs_for_offset(&r->view.epochs, r->next);
    options.producer_id = lost.producer_id;
    options.producer_epoch = lost.epoch;
    options.transactional = true;
    add_batch(r, marker, marker_batch_write(marker, &options, lost.offset < 0, 0, lost.timestamp));
}

/* Fills the next offsets with one batch, up to `to` at most. */
static void fill_hole(struct repair *r, int64_t to, struct lost_markers *markers) {
    const struct epochs *epochs = &r->view.epochs;
    if (to - r->next > PIECE_OFFSETS) to = r->next + PIECE_OFFSETS;
    for (int i = 0; i < epochs->n; i++)
        if (epochs->at[i].offset > r->next && epochs->at[i].offset < to) to = epochs->at[i].offset;

    int due = lost_markers_due(markers, r->next, &to);
    if (due >= 0)
        add_marker(r, markers, due);
    else
        add_empty_batch(r, to);
}

void repair_give_up(struct repair *r, int64_t to, bool deleted, const struct txn_inquiry *coordinator) {
    int64_t from = r->next;
    ASSERT(from < to && to <= r->range.to);
    if (salvage_epoch(r) || salvage_marker(r)) return;

    struct lost_markers markers = {0};
    struct lost_part part = {&r->view, &r->range, &r->batches, from, to, coordinator};
    int err = strbuf_ok(&r->batches) ? lost_markers_find(r->log, &part, &markers) : OE_NOMEM;
    r->lacks_markers |= err != 0;
    if (err && err != OE_AGAIN)
        LOG_LIMITED(LOG_ERROR, "storage",
                    "%s: offsets %lld to %lld cannot be given up: their transactions cannot be read: %s",
                    r->log->name, (long long)from, (long long)to - 1, oerr_text(err));
    while (r->next < to && !repair_is_full(r)) fill_hole(r, to, &markers);
    vec_free(&markers);

    if (deleted) return;
    vec_push(&r->lost, (struct lost_range){from, r->next});
}

bool repair_loses_uncommitted(const struct repair *r) {
    return r->lost.n && r->lost.at[r->lost.n - 1].to > r->high_watermark;
}

/* ---- beginning and end ---- */

/* With the lock. */
static int look_at_range(struct repair *r, int n) {
    struct log *l = r->log;
    int err = l->deleted ? OE_OFFLINE : log_open(l, l->last_used);
    if (err) return err;
    if (!l->damage || n >= l->damage->count) return OE_RANGE;

    r->range = l->damage->ranges[n];
    r->segment = r->range.segment;
    r->start = l->start;
    r->high_watermark = l->high_watermark;
    r->epoch_before = epochs_for_offset(&l->open->epochs, r->range.from - 1);
    r->epoch_after = epochs_for_offset(&l->open->epochs, r->range.to);
    r->compacted = l->config->cleanup_compact || l->has_gaps || r->range.from < l->clean_point;
    struct segment *s = log_floor(l, r->range.segment);
    err = segment_view_open(l, s, FS_READ, &r->view);
    return err ? log_failed(l, err, "repairing") : 0;
}

/* How many of the range's first bytes the verifier accepts now. Any others would be found damaged again as
 * soon as they were written, and the repair would never end. */
static uint32_t verify_again(const struct repair *r) {
    struct verifier v;
    struct stretch found;
    uint32_t whole = 0;
    verifier_start(&v, r->view.file, &r->view.limits, r->range.position, r->range.from);
    while (whole < r->range.size && verifier_next(&v, &found) == VERIFY_BATCH) whole += found.size;
    verifier_end(&v);
    return whole < r->range.size ? whole : r->range.size;
}

/* If the range is one batch whose base offset alone is damaged, the sums know the right one. */
static void correct_own_offset(struct repair *r) {
    int64_t offset = verify_true_offset(r->view.file, &r->view.limits, r->range.position);
    if (offset < r->next || whole_batch(r->own, r->range.size) != r->range.size) return;

    batch_set_base_offset(r->own, offset);
    struct repair_copy own = {.bytes = r->own, .len = r->range.size, .high_watermark = INT64_MAX};
    r->restores_offset = take_batches(r, &own, true) == REPAIR_USEFUL;
    if (r->restores_offset) r->next = r->range.to; /* the rest is a gap */
}

static void try_own_bytes(struct repair *r) {
    uint32_t size = r->range.size;
    if (!size || size > PIECE_BYTES) return;

    r->own = xcalloc(1, size);
    if (file_pread(r->view.file, r->own, size, r->range.position) != size) return;
    if (!take_own(r, r->own, verify_again(r))) correct_own_offset(r);
}

struct repair *repair_begin(struct log *l, int n) {
    struct repair *r = xcalloc(1, sizeof *r);
    r->log = l;
    r->max_timestamp = NO_TIMESTAMP;
    strbuf_init(&r->batches, INT32_MAX);

    log_lock(l);
    int err = look_at_range(r, n);
    log_unlock(l);
    if (err) {
        repair_end(r);
        return NULL;
    }

    /* Nobody reads what lies below the log start. */
    r->next = r->range.from;
    if (r->next < r->start) r->next = r->start < r->range.to ? r->start : r->range.to;
    try_own_bytes(r);
    return r;
}

void repair_end(struct repair *r) {
    segment_view_close(&r->view);
    strbuf_free(&r->batches);
    free(r->own);
    vec_free(&r->lost);
    vec_free(&r->corrections);
    free(r);
}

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
    vec_each (span, &r->corrections) set_epoch(epochs, span);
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

/* Reads the whole segment, and adds the batches whose offsets its sums refute to the log's damage. Other
 * damage can still be found later. */
static int find_wrong_offsets(const struct repair *r, struct stretches *wrong) {
    const struct segment_view *view = &r->view;
    struct verifier v;
    struct stretch found;
    int step;
    verifier_start(&v, view->file, &view->limits, 0, view->limits.base);
    v.tolerant = true; /* the range may be a bad sector */
    while ((step = verifier_next(&v, &found)) > VERIFY_END)
        if (step == VERIFY_DAMAGE && verify_true_offset(view->file, &view->limits, found.position) >= 0)
            vec_push(wrong, found);
    bool is_contradicted = v.contradicted;
    verifier_end(&v);

    struct log *l = r->log;
    log_lock(l);
    int err = find_range(r) < 0 ? OE_AGAIN : step < 0 ? log_failed(l, step, "repairing") : 0;
    for (int i = 0; !err && i < wrong->n; i++) damage_add(l, log_floor(l, r->range.segment), &wrong->at[i]);
    if (!err && is_contradicted) segment_note_contradiction(l, log_floor(l, r->range.segment));
    log_unlock(l);
    return err;
}

/* The repair of the range that begins at this position of r's segment; NULL: there is none. */
static struct repair *begin_other_repair(const struct repair *r, uint32_t position) {
    struct log *l = r->log;
    log_lock(l);
    const struct damaged_range *range =
        find_range(r) < 0 ? NULL : damage_from(l, log_floor(l, r->range.segment), position);
    int n = range && range->position == position ? (int)(range - l->damage->ranges) : -1;
    log_unlock(l);
    return n < 0 ? NULL : repair_begin(l, n);
}

/* The piece is about to cost the segment its sums from there on (segment_begin_repair), and an offset that
 * has rotted unnoticed would then pass for a gap. So those that they prove are corrected now. */
static int correct_other_offsets(struct repair *r, int64_t now_ms) {
    const struct offset_sums *sums = &r->view.sums;
    if (keeps_sums(r) || !sums->ranges || r->range.position >= sums->size) return 0;

    struct stretches wrong = {0};
    int err = find_wrong_offsets(r, &wrong);
    for (int i = 0; !err && i < wrong.n; i++) {
        struct repair *other = begin_other_repair(r, wrong.at[i].position);
        if (!other) continue;

        bool is_correctable = keeps_sums(other);
        if (is_correctable) err = apply_piece(other, now_ms, "its own bytes, which were read again");
        if (is_correctable && !err) r->view.edits++; /* no batch has moved, so the view still holds */
        repair_end(other);
    }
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
