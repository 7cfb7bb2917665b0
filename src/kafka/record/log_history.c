#include "kafka/record/log_history.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/search.h"

enum { HEAD_BYTES = 24, EPOCH_BYTES = 20 };

size_t log_history_size(int32_t epochs_n) { return HEAD_BYTES + (size_t)epochs_n * EPOCH_BYTES; }

struct log_history log_history_write(uint8_t *out, uint64_t first_tag, int64_t start, int64_t end,
                                     const struct epoch_start *epochs, int32_t epochs_n) {
    put_u64(out, first_tag);
    put_i64(out + 8, start);
    put_i64(out + 16, end);

    for (int32_t i = 0; i < epochs_n; i++) {
        uint8_t *entry = out + log_history_size(i);
        put_i32(entry, epochs[i].epoch);
        put_i64(entry + 4, epochs[i].offset);
        put_u64(entry + 12, epochs[i].tag);
    }
    return (struct log_history){first_tag, start, end, epochs_n, {out, (int32_t)log_history_size(epochs_n)}};
}

bool log_history_parse(struct log_history *history, struct kbytes bytes) {
    *history = (struct log_history){.first_tag = NO_TAG};
    if (bytes.len < HEAD_BYTES || (bytes.len - HEAD_BYTES) % EPOCH_BYTES) return false;

    struct log_history parsed = {get_u64(bytes.p), get_i64(bytes.p + 8), get_i64(bytes.p + 16),
                                 (bytes.len - HEAD_BYTES) / EPOCH_BYTES, bytes};
    struct epoch_start before = {.offset = -1, .epoch = -1};
    for (int32_t i = 0; i < parsed.epochs_n; i++) {
        struct epoch_start entry = log_history_at(&parsed, i);
        if (entry.epoch <= before.epoch || entry.offset <= before.offset) return false;
        before = entry;
    }
    if (parsed.start < 0 || parsed.end < parsed.start || parsed.end < before.offset) return false;

    *history = parsed;
    return true;
}

struct epoch_start log_history_at(const struct log_history *history, int32_t index) {
    ASSERT(index >= 0 && index < history->epochs_n);
    const uint8_t *entry = history->bytes.p + log_history_size(index);
    return (struct epoch_start){get_i64(entry + 4), get_i32(entry), get_u64(entry + 12)};
}

int64_t log_history_end_at(const struct log_history *history, int32_t index) {
    return index + 1 < history->epochs_n ? log_history_at(history, index + 1).offset : history->end;
}

int32_t log_history_floor(const struct log_history *history, int32_t epoch) {
    return lower_bound(i, history->epochs_n, log_history_at(history, i).epoch <= epoch) - 1;
}

uint64_t log_history_tag_of(const struct log_history *history, int32_t epoch) {
    int32_t index = log_history_floor(history, epoch);
    if (index < 0) return NO_TAG;

    struct epoch_start entry = log_history_at(history, index);
    return entry.epoch == epoch ? entry.tag : NO_TAG;
}
