#include "node/replica/next_record.h"

#include <stdlib.h>

#include "base/io/fs/file.h"
#include "kafka/record/batch.h"
#include "kafka/record/compress.h"
#include "kafka/record/control.h"
#include "kafka/record/record.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/storage/log.h"

enum { BATCHES_READ = 64, MARKER_MAX = 256, EMPTY_READS = 256, SEARCHED_BYTES_MAX = 16 << 20 };

void next_record_find(struct replica *p, int64_t offset, struct next_record *next) {
    struct log_slice slice = {0};
    int64_t end = log_high_watermark(p->log), stable = log_last_stable_offset(p->log);
    *next = (struct next_record){.timestamp = -1};
    if (offset < 0 || offset >= end) return;

    if (remote_has(p->log, offset))
        remote_peek(p, offset, &slice, &next->timestamp);
    else if (log_read(p->log, offset, 1, end, true, NULL, &slice))
        return;
    next->file = slice.file;
    next->offset = offset;
    next->position = slice.position;
    next->end = end;
    next->stable_records = stable < end ? stable - offset : INT64_MAX;
}

/* Only if no transaction is open. Also false if the rest is long, or continues in another segment. */
static bool is_rest_aborted(const struct next_record *next) {
    int64_t position = next->position;
    bool has_records = false;

    for (int i = 0; i < BATCHES_READ; i++) {
        uint8_t batch[MARKER_MAX];
        int64_t got = file_pread(next->file, batch, sizeof batch, position);
        if (got < BATCH_HEADER || batch_magic(batch) != 2 || !batch_is_transactional(batch)) return false;

        int64_t size = batch_size(batch);
        if (size < BATCH_HEADER) return false;
        position += size;
        if (!batch_is_control(batch)) {
            has_records = true;
            continue;
        }

        struct control_record marker;
        if (size > got || control_read(batch, (size_t)size, &marker)) return false;
        if (has_records && marker.type != CONTROL_ABORT) return false;
        if (batch_last_offset(batch) >= next->end - 1) return true;
    }
    return false;
}

/* Also false if the batch cannot be read. */
static bool are_records_below(const uint8_t *batch, size_t size, int64_t offset) {
    struct codec *codec = codec_create();
    struct record_iter records;
    struct record record;
    if (!codec) return false;

    int got = record_iter_start(&records, codec, batch, size, SEARCHED_BYTES_MAX);
    if (!got)
        while ((got = record_iter_next(&records, &record)) > 0 && record.offset < offset) {}

    record_iter_end(&records);
    codec_destroy(codec);
    return got == 0;
}

/* Does the batch with this header have no record from the consumer's offset on? */
static bool is_batch_consumed(const struct next_record *next, const uint8_t *head) {
    int64_t size = batch_size(head);
    if (batch_magic(head) != 2 || size < BATCH_HEADER || size > SEARCHED_BYTES_MAX) return false;
    if (size == BATCH_HEADER) return true;

    /* This settles it for every batch without a gap, so those are never read. */
    if (batch_base_offset(head) > next->offset - batch_count(head)) return false;

    uint8_t *batch = malloc((size_t)size);
    bool is_consumed = batch && file_pread(next->file, batch, (size_t)size, next->position) == size &&
                       !batch_check(batch, (size_t)size) &&
                       are_records_below(batch, (size_t)size, next->offset);
    free(batch);
    return is_consumed;
}

/* Dead letters leave a gap at the end of a batch, or batches that are only a header. Also false if the rest
 * is very long, or continues in another segment. */
static bool is_rest_empty(const struct next_record *next, const uint8_t *head) {
    uint8_t batches[BATCHES_READ * BATCH_HEADER];
    int64_t position = next->position + batch_size(head);
    if (!is_batch_consumed(next, head)) return false;
    if (batch_last_offset(head) >= next->end - 1) return true;

    for (int64_t i = 0; i < EMPTY_READS; i++) {
        int64_t got = file_pread(next->file, batches, sizeof batches, position + i * (int64_t)sizeof batches);
        for (int at = 0; at < (int)sizeof batches; at += BATCH_HEADER) {
            const uint8_t *batch = batches + at;
            if (at + BATCH_HEADER > got || batch_magic(batch) != 2 || batch_size(batch) != BATCH_HEADER)
                return false;
            if (batch_last_offset(batch) >= next->end - 1) return true;
        }
    }
    return false;
}

void next_record_read(struct next_record *next) {
    uint8_t head[BATCH_HEADER];
    if (!next->file) return;
    if (file_pread(next->file, head, sizeof head, next->position) == (int64_t)sizeof head) {
        next->timestamp = batch_first_time(head);
        next->is_marker = batch_magic(head) == 2 && batch_is_control(head);
        next->in_transaction = next->stable_records <= next->is_marker;
        next->is_rest_aborted = next->is_marker && next->stable_records == INT64_MAX && is_rest_aborted(next);
        next->is_rest_aborted |= is_rest_empty(next, head);
    }
    file_unref(next->file);
    next->file = NULL;
}
