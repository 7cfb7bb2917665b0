/* A partition's history: which leader epoch began at which offset, and the tag of each.
 *
 * A log can be cut and filled again, by an unclean election, a power cut, a failover or a restored disk. Its
 * offsets then name other records. Leader epochs reveal most of these cuts, but they are counters, which a
 * restored controller hands out again. So a leader draws a random *tag* with an epoch's first batch, and
 * whoever copies the batches copies the tag. Two logs that have the same tag have the same records, as far as
 * both have that epoch. reader_position.h compares what a reader has read with a history.
 *
 * A tag may be missing: Apache Kafka and earlier versions draw none, and a damaged disk may lose one. A
 * missing tag contradicts nothing.
 *
 * These bytes are sent in Fetch and FeedMirror, and stored with copies. Numbers are big-endian:
 *
 *   first tag 8 | start 8 | end 8 | for each epoch, ascending: epoch 4 | offset 8 | tag 8
 *
 * Pure. */
#ifndef OTTLA_KAFKA_RECORD_LOG_HISTORY_H
#define OTTLA_KAFKA_RECORD_LOG_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/kstr.h"

#define NO_TAG UINT64_C(0)

/* The field wantsHistory of a Fetch. */
enum history_request {
    HISTORY_NOT_WANTED,
    HISTORY_IF_NEW, /* with records, if the log has epochs above lastFetchedEpoch: those from that one on */
    HISTORY_ALWAYS  /* all of it, at once, and also with a diverging epoch or an offset out of range */
};

struct epoch_start {
    int64_t offset; /* after compaction, it may lie in the gap before the epoch's first record */
    int32_t epoch;
    uint64_t tag;
};

/* A view of the bytes. All zeros is a history of which nothing is known. */
struct log_history {
    uint64_t first_tag; /* the tag of the epoch at offset 0, even when its records are gone */
    int64_t start, end; /* the offsets that it covers; the last epoch reaches to `end` */
    int32_t epochs_n;
    struct kbytes bytes; /* borrowed */
};

/* The bytes of a history with so many epochs. */
size_t log_history_size(int32_t epochs_n);
/* `out` has log_history_size(epochs_n) bytes, and the result borrows them. The epochs ascend in both their
 * numbers and their offsets. */
struct log_history log_history_write(uint8_t *out, uint64_t first_tag, int64_t start, int64_t end,
                                     const struct epoch_start *epochs, int32_t epochs_n);
/* Takes any bytes, and borrows them. false: they are empty or malformed, and *history is all zeros. */
bool log_history_parse(struct log_history *history, struct kbytes bytes);

struct epoch_start log_history_at(const struct log_history *history, int32_t index);
/* Where the epoch with this index ends. */
int64_t log_history_end_at(const struct log_history *history, int32_t index);
/* The index of this epoch, or else of the next lower one; -1: there is neither. */
int32_t log_history_floor(const struct log_history *history, int32_t epoch);
/* NO_TAG also if the history lacks that epoch. */
uint64_t log_history_tag_of(const struct log_history *history, int32_t epoch);

static inline bool tags_contradict(uint64_t a, uint64_t b) { return a != b && a != NO_TAG && b != NO_TAG; }

#endif
