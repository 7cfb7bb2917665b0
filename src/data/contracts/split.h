/* Splits a batch into its valid records and dead letters. Pure.
 *
 * The valid records keep their places: the batch keeps its producer, its sequence numbers and its span of
 * offsets, and has gaps as if it had been compacted. If no record is valid, only its header is left. */
#ifndef OTTLA_DATA_CONTRACTS_SPLIT_H
#define OTTLA_DATA_CONTRACTS_SPLIT_H

#include "data/contracts/judge.h"

/* A batch for the dead-letter topic, without a producer. */
struct letters {
    struct letters *next;
    size_t len;
    uint8_t bytes[];
};

struct split {
    const struct judge *judge; /* has judged the batch */
    int32_t partition;
    struct arena *arena;     /* holds everything that the split creates */
    struct letters *letters; /* the outcome */
};

/* v: as record_check has left it; it becomes that of the thinned batch. 0; OE_LIMIT: the batch would be too
 * large for its topic, or the arena is full; OE_NOMEM. */
int split_batch(struct split *s, struct validation *v);

#endif
