/* Reads the records that a share group has given up, and builds a batch of dead letters from them. The
 * headers are those of KIP-1191. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_LETTER_BATCH_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_LETTER_BATCH_H

#include "data/contracts/split.h"
#include "node/coordinator/share/queue.h"

struct replica;

struct letter_batch {
    struct replica *source;
    struct kstr group;
    const struct share_failure *failures; /* in the order of offsets; at least one */
    int failures_n;
    bool copies;           /* letters have the records' keys, values and headers */
    bool is_late;          /* the log may have been compacted since the records were delivered */
    bool waits_for_repair; /* false: a damaged record leaves a letter without its content */
    size_t max_bytes, max_decompressed_bytes; /* the topic's limits */
    int32_t max_count;
    int64_t oversized_offset; /* a record whose content is known not to fit; or -1 */

    /* The outcome; zero before. */
    int64_t offsets;     /* how many of the failures' first offsets it covers, including gaps and markers */
    int32_t count;       /* the number of letters */
    int64_t last_offset; /* in the source, of the last letter */
    struct letters *letters; /* the caller frees it; NULL: those offsets need none */
};

/* Blocks; takes the source log's lock. now_ms: the letters' timestamp. 0: at least one offset is covered.
 * Otherwise an oerr: the first record cannot be read now. OE_CORRUPT: it waits for a repair. */
int letter_batch_build(struct letter_batch *batch, int64_t now_ms);

#endif
