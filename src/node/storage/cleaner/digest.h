/* Digests of a log's committed records, which are equal on replicas that would serve the same.
 *
 * The offsets are divided into parts (kafka/wire/digest_parts.h). The digest of a part does not depend on
 * anything before it, so replicas that start at different offsets can compare the parts that both have. Only
 * batches that end below `to` count. A digest covers either
 *
 *   every batch   with its offset, epoch and bytes; for logs that were never compacted
 *   by key        what a read_committed consumer ends up with: the newest record of each key, unless that is
 *                 a tombstone; and the batches of open transactions. A cleaning below `to` changes none of it
 *
 * The work is done in steps, by one worker at a time, without holding the log's lock. */
#ifndef OTTLA_NODE_STORAGE_DIGEST_H
#define OTTLA_NODE_STORAGE_DIGEST_H

#include <stdbool.h>
#include <stdint.h>

#include "kafka/wire/digest_parts.h"

struct digesting;
struct log;

enum { DIGEST_MAP_BYTES = 128 << 20 }; /* what a node allows itself for one digest */

struct digest_request {
    int64_t from, to; /* 0 ≤ from < to */
    bool by_key;
    int64_t map_bytes; /* by key: memory for keys. A log with more of them is read several times */
};

struct log_digest {
    uint64_t parts[DIGEST_PARTS];
    int64_t start;  /* the log's records below this offset were gone before they could be read */
    bool has_gaps;  /* every batch: the log has been compacted, so only a digest by key can be compared */
    bool overtaken; /* by key: the cleaner may have removed records because of records from `to` on */
};

/* The log must be held until digest_end. */
struct digesting *digest_begin(struct log *l, const struct digest_request *request);
/* Reads about a mebibyte, and adds what it has read to *bytes. Blocks. 1: call it again. 0: *digest is set.
 * OE_RANGE: the high watermark is below `to`. OE_CORRUPT: the log is damaged. OE_AGAIN: it has been
 * truncated meanwhile. Or another error of the log. */
int digest_step(struct digesting *d, int64_t *bytes, struct log_digest *digest);
void digest_end(struct digesting *d);

#endif
