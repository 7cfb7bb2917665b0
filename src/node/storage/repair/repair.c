/* See repair.h: gathers the batches, which repair_write.c writes.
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
 * may ask. */
#include "node/storage/repair/repair.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/control.h"
#include "kafka/record/hole.h"
#include "node/storage/repair/lost_markers.h"
#include "node/storage/repair/repair_internal.h"

enum {
    PIECE_BYTES = 16 << 20,  /* that are gathered, and written with the lock held */
    PIECE_OFFSETS = 1 << 30, /* so that a piece fits into a segment of its own */
    MARKER_ROOM = 128
};

int64_t repair_from(const struct repair *r) { return r->range.from; }
int64_t repair_next(const struct repair *r) { return r->next; }
int64_t repair_to(const struct repair *r) { return r->range.to; }

bool repair_is_full(const struct repair *r) {
    bool far = r->batches.len && r->next - r->first >= PIECE_OFFSETS;
    return r->next >= r->range.to || r->batches.len >= PIECE_BYTES || far;
}

/* ---- the list of epochs ---- */

void repair_set_epoch(struct epochs *epochs, const struct epoch_span *span) {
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
    repair_set_epoch(&r->view.epochs, &span);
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
