/* See shared_ids.h. Records are compared, not bytes: the stored batch may have been compressed again or
 * compacted, or may lack dead letters. Timestamps do not count, because the log may have set them, and some
 * clients take new ones for each attempt. They decide only if the records are no longer on the disk.
 *
 * In doubt a batch is refused. Its producer then sends it again in a new epoch, so it may be in the log
 * twice. The other mistake would lose it. */
#include "node/storage/producers/shared_ids.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/log.h"
#include "kafka/record/compress.h"
#include "kafka/record/record.h"
#include "node/storage/log_internal.h"
#include "node/storage/directory/logdir_internal.h"

enum {
    SEARCHED_BATCHES = 4096,
    PLAIN_LIMIT = 128 << 20, /* bytes of a decompressed batch */
};

enum likeness { LIKENESS_UNKNOWN, LIKENESS_SAME, LIKENESS_OTHER };

void logdir_expect_shared_ids(struct logdir *d) { atomic_store(&d->ids_may_be_shared, true); }

static bool ids_may_be_shared(const struct log *l) { return atomic_load(&l->dir->ids_may_be_shared); }

/* ---- finding the stored batch ---- */

static bool has_same_numbers(const uint8_t *a, const uint8_t *b) {
    return batch_magic(a) == 2 && batch_producer_id(a) == batch_producer_id(b) &&
           batch_producer_epoch(a) == batch_producer_epoch(b) &&
           batch_base_sequence(a) == batch_base_sequence(b) &&
           batch_last_offset_delta(a) == batch_last_offset_delta(b);
}

/* Its offset is not remembered, but it was in flight when its leader was replaced. So the search goes
 * back from there. Returns its base offset, OE_NOTFOUND, or an error of the log. */
static int64_t find_forgotten(struct log *l, const uint8_t *batch, const struct producer_change *change) {
    int32_t epoch;
    int64_t offset = change->seen.last_offset, replaced_at;
    log_epoch_end(l, change->entry->leader_epoch - 1, &epoch, &replaced_at);
    if (replaced_at >= 0 && replaced_at <= offset) offset = replaced_at - 1;

    for (int i = 0; i < SEARCHED_BATCHES && offset >= l->start; i++) {
        uint8_t header[BATCH_HEADER];
        struct log_slice slice;
        int err = log_read(l, offset, 1, l->end, true, NULL, &slice);
        if (err || !slice.file) return err ? err : OE_NOTFOUND;

        int64_t got = file_pread(slice.file, header, BATCH_HEADER, slice.position);
        file_unref(slice.file);
        if (got < 0) return got;
        if (got == BATCH_HEADER && has_same_numbers(header, batch)) return slice.offset;
        offset = (slice.offset < offset ? slice.offset : offset) - 1;
    }
    return OE_NOTFOUND;
}

/* As log_read_batch. */
static int read_stored(struct log *l, const uint8_t *batch, const struct producer_change *change,
                       uint8_t **stored, size_t *len) {
    int64_t offset = change->forgotten ? find_forgotten(l, batch, change) : change->seen.last_offset;
    return offset < 0 ? (int)offset : log_read_batch(l, offset, stored, len);
}

/* ---- comparing ---- */

static bool is_same_field(const uint8_t *a, int64_t a_len, const uint8_t *b, int64_t b_len) {
    return a_len == b_len && (a_len <= 0 || !memcmp(a, b, (size_t)a_len));
}

static bool is_same_record(const struct record *a, const struct record *b) {
    return is_same_field(a->key, a->key_len, b->key, b->key_len) &&
           is_same_field(a->value, a->value_len, b->value, b->value_len) &&
           is_same_field(a->headers, (int64_t)a->headers_len, b->headers, (int64_t)b->headers_len);
}

/* Compares the records that both have, by their places in the batch. */
static enum likeness compare_records(struct record_iter *a, struct record_iter *b) {
    enum likeness likeness = LIKENESS_UNKNOWN;
    struct record x, y;
    int more_a = record_iter_next(a, &x), more_b = record_iter_next(b, &y);

    while (more_a > 0 && more_b > 0) {
        int64_t place_a = x.offset - a->base, place_b = y.offset - b->base;
        if (place_a == place_b && !is_same_record(&x, &y)) return LIKENESS_OTHER;
        if (place_a == place_b) likeness = LIKENESS_SAME;

        if (place_a <= place_b) more_a = record_iter_next(a, &x);
        if (place_b <= place_a) more_b = record_iter_next(b, &y);
    }
    return more_a < 0 || more_b < 0 ? LIKENESS_OTHER : likeness;
}

static enum likeness compare_batch(const uint8_t *stored, size_t stored_len, const uint8_t *batch,
                                   size_t len) {
    if (!has_same_numbers(stored, batch)) return LIKENESS_UNKNOWN; /* it is gone, and this is the next one */
    if (batch_is_transactional(stored) != batch_is_transactional(batch)) return LIKENESS_OTHER;
    if (is_same_field(stored + BATCH_HEADER, (int64_t)stored_len - BATCH_HEADER, batch + BATCH_HEADER,
                      (int64_t)len - BATCH_HEADER) &&
        batch_count(stored))
        return LIKENESS_SAME;

    struct codec *codec = codec_create();
    struct record_iter a, b;
    int err_a = record_iter_start(&a, codec, stored, stored_len, PLAIN_LIMIT);
    int err_b = record_iter_start(&b, codec, batch, len, PLAIN_LIMIT);
    enum likeness likeness = err_a || err_b ? LIKENESS_UNKNOWN : compare_records(&a, &b);

    record_iter_end(&a);
    record_iter_end(&b);
    codec_destroy(codec);
    return likeness;
}

/* The largest time that the producer has given the records; NO_TIMESTAMP if they cannot be read. The header
 * may have the log's time already, which hides theirs. */
static int64_t largest_create_time(const uint8_t *batch, size_t len) {
    if (!(batch_attrs(batch) & BATCH_LOG_APPEND_TIME)) return batch_max_timestamp_v2(batch);

    uint8_t *as_sent = malloc(len);
    if (!as_sent) return NO_TIMESTAMP;
    memcpy(as_sent, batch, len);
    batch_set_max_timestamp(as_sent, len, false, NO_TIMESTAMP);

    struct codec *codec = codec_create();
    struct record_iter it;
    struct record r;
    int64_t largest = NO_TIMESTAMP;
    int err = record_iter_start(&it, codec, as_sent, len, PLAIN_LIMIT);
    while (!err && record_iter_next(&it, &r) > 0)
        if (r.timestamp > largest) largest = r.timestamp;

    record_iter_end(&it);
    codec_destroy(codec);
    free(as_sent);
    return largest;
}

/* Only a time is remembered of records that were deleted, compacted away or left to the store. It must be
 * the producer's, because the log's differs for each attempt. message.timestamp.type may have changed between
 * the two. */
static bool has_same_create_time(const struct producer_batch *seen, const uint8_t *batch, size_t len) {
    if (seen->first_create_time >= 0) return seen->first_create_time == batch_base_timestamp(batch);
    return seen->timestamp >= 0 && seen->timestamp == largest_create_time(batch, len);
}

enum append_fault log_confirm_repeat(struct log *l, const uint8_t *batch, size_t len,
                                     const struct producer_change *change, int64_t now_ms) {
    ASSERT(change->duplicate);
    if (!ids_may_be_shared(l)) return FAULT_NONE;
    if (log_write_queue(l, now_ms)) return FAULT_IO;

    uint8_t *stored = NULL;
    size_t stored_len = 0;
    int err = read_stored(l, batch, change, &stored, &stored_len);
    if (err && err != OE_NOTFOUND) return FAULT_NOT_NOW;
    enum likeness likeness = err ? LIKENESS_UNKNOWN : compare_batch(stored, stored_len, batch, len);
    free(stored);

    if (likeness == LIKENESS_SAME) return FAULT_NONE;
    if (likeness == LIKENESS_UNKNOWN && has_same_create_time(&change->seen, batch, len)) return FAULT_NONE;

    LOG_LIMITED(LOG_WARN, "storage",
                "%s: two producers seem to have the id %lld: restart those that have moved here from "
                "another cluster",
                l->name, (long long)change->entry->id);
    change->entry->contested = true;
    return FAULT_SEQUENCE_USED;
}

/* ---- transactions ---- */

/* Never 0. */
static uint32_t owner_of(struct kstr transactional_id) {
    uint32_t crc = transactional_id.len > 0 ? crc32c(0, transactional_id.s, (size_t)transactional_id.len) : 0;
    return crc ? crc : 1;
}

void log_note_txn_owner(struct log *l, const uint8_t *batch, struct kstr transactional_id) {
    if (!ids_may_be_shared(l) || !batch_is_transactional(batch)) return;
    producers_find(&l->open->producers, batch_producer_id(batch))->txn_owner = owner_of(transactional_id);
}

bool log_doubts_txn_owner(const struct log *l, int64_t producer_id, struct kstr transactional_id) {
    if (!l->open || !ids_may_be_shared(l)) return false;

    const struct producer *e = producers_find(&l->open->producers, producer_id);
    return e && e->txn_owner != owner_of(transactional_id);
}
