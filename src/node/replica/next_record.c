#include "node/replica/next_record.h"

#include "base/io/file.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/storage/log.h"

enum { BATCHES_READ = 64, MARKER_MAX = 256, EMPTY_READS = 256 };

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
    next->position = slice.position;
    next->end = end;
    next->stable_records = stable < end ? stable - offset : INT64_MAX;
}

/* Only if no transaction is open. Also false if the rest is long, or goes on in another segment. */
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

/* Dead letters leave batches that are only a header. Also false if the rest is very long, or goes on in
 * another segment. */
static bool is_rest_empty(const struct next_record *next) {
    uint8_t batches[BATCHES_READ * BATCH_HEADER];

    for (int64_t i = 0; i < EMPTY_READS; i++) {
        int64_t got =
            file_pread(next->file, batches, sizeof batches, next->position + i * (int64_t)sizeof batches);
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
        next->is_rest_aborted |= batch_size(head) == BATCH_HEADER && is_rest_empty(next);
    }
    file_unref(next->file);
    next->file = NULL;
}
