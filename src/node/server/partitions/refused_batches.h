/* Keeps a new producer's batches in order when the first of them is refused.
 *
 * A log accepts any sequence number from a producer that it does not know, because it may have forgotten it.
 * But a producer sends up to five batches at once. If the first were refused and the second written, the
 * first could never follow, and a client may even take the second's success for that of both.
 *
 * So the node notes where a refused batch ends, and the batch that begins there is refused once, too. The
 * notes belong to the node, since a partition that it has not heard of yet is a common cause. Any thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_REFUSED_BATCHES_H
#define OTTLA_NODE_SERVER_PARTITIONS_REFUSED_BATCHES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

struct refused_batches;

/* A batch of an idempotent producer, as a request has it. */
struct sent_batch {
    struct kstr topic; /* its name, or the bytes of its id */
    int32_t partition;
    const uint8_t *header; /* BATCH_HEADER bytes */
};

struct refused_batches *refused_batches_create(uint64_t seed);
void refused_batches_free(struct refused_batches *refused); /* NULL: nothing */

/* Notes the batch if its producer will send it again after this error. At least the latest 65,536 notes are
 * kept, which is far more than arrive between two requests of a connection. */
void refused_batches_note(struct refused_batches *refused, struct sent_batch batch, int16_t error);

/* Does the batch begin where a refused one ends? That note is used up, so an outdated one costs one retry. */
bool refused_batches_precede(struct refused_batches *refused, struct sent_batch batch);

#endif
