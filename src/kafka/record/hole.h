/* Records that were damaged in every replica are given up (node/storage/repair/repair.h). An empty batch
 * keeps their offsets, so that consumers and followers pass them. Compaction leaves empty batches, too, but
 * those keep the producer and the largest timestamp of their records. */
#ifndef OTTLA_KAFKA_RECORD_HOLE_H
#define OTTLA_KAFKA_RECORD_HOLE_H

#include "kafka/record/batch.h"

/* Does this whole batch stand for lost records? */
static inline bool batch_is_hole(const uint8_t *b) {
    return batch_magic(b) == 2 && !batch_count(b) && batch_producer_id(b) == NO_PRODUCER_ID &&
           batch_max_timestamp(b) == NO_TIMESTAMP;
}

#endif
