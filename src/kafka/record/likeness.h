/* Are two batches at one offset the same batch? Logs are compared by their histories first
 * (reader_position.h). This decides where tags are missing, as with Apache Kafka, and shows what no history
 * does, such as a file that was replaced. Pure. */
#ifndef OTTLA_KAFKA_RECORD_LIKENESS_H
#define OTTLA_KAFKA_RECORD_LIKENESS_H

#include "kafka/record/batch.h"

/* What is compared of a batch. A restore point stores the first five fields. */
struct batch_print {
    int64_t base, last; /* offsets */
    int32_t leader_epoch, count;
    uint32_t crc;

    bool has_horizon;
    bool knows_producer; /* the following are set */
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t base_sequence;
};

enum batch_likeness {
    BATCH_IS_SAME,
    BATCH_MAY_BE_CLEANED, /* they differ, but compaction may have made both of one batch */
    BATCH_IS_OTHER,
};

/* Reads only the BATCH_HEADER bytes. A batch of an older format has its CRC in the place of the leader
 * epoch, so its print still tells whether it is the same. */
static inline struct batch_print batch_print_of(const uint8_t *header) {
    return (struct batch_print){.base = batch_base_offset(header),
                                .last = batch_base_offset(header) + batch_last_offset_delta(header),
                                .leader_epoch = batch_leader_epoch(header),
                                .count = batch_count(header),
                                .crc = batch_crc(header),
                                .has_horizon = batch_has_horizon(header),
                                .knows_producer = true,
                                .producer_id = batch_producer_id(header),
                                .producer_epoch = batch_producer_epoch(header),
                                .base_sequence = batch_base_sequence(header)};
}

/* Compaction keeps a batch's offsets, epoch and producer. It changes the CRC only if it removes records or
 * sets the delete horizon, which each copy of a log does at its own time. */
static inline enum batch_likeness batch_compare(struct batch_print a, struct batch_print b) {
    bool has_same_place = a.base == b.base && a.last == b.last && a.leader_epoch == b.leader_epoch;
    bool has_same_producer = a.producer_id == b.producer_id && a.producer_epoch == b.producer_epoch &&
                             a.base_sequence == b.base_sequence;
    if (!has_same_place || (a.knows_producer && b.knows_producer && !has_same_producer))
        return BATCH_IS_OTHER;
    if (a.crc == b.crc) return BATCH_IS_SAME;

    int64_t offsets = a.last - a.base + 1;
    bool is_cleaned = a.count < offsets || b.count < offsets || a.has_horizon || b.has_horizon;
    return is_cleaned ? BATCH_MAY_BE_CLEANED : BATCH_IS_OTHER;
}

#endif
