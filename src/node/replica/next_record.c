#include "node/replica/next_record.h"

#include "base/io/file.h"
#include "kafka/record/batch.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/storage/log.h"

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
    next->stable_records = stable < end ? stable - offset : INT64_MAX;
}

void next_record_read(struct next_record *next) {
    uint8_t head[BATCH_HEADER];
    if (!next->file) return;
    if (file_pread(next->file, head, sizeof head, next->position) == (int64_t)sizeof head) {
        next->timestamp = batch_first_time(head);
        next->is_marker = batch_magic(head) == 2 && batch_is_control(head);
        next->in_transaction = next->stable_records <= next->is_marker;
    }
    file_unref(next->file);
    next->file = NULL;
}
