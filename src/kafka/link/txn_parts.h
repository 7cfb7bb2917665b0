/* Finds the transactions in a stretch of a log. A *part* is what one transaction has written to one log: its
 * batches, and then its marker. txn_cut.h puts the parts of several logs together. Pure; one owner. */
#ifndef OTTLA_KAFKA_LINK_TXN_PARTS_H
#define OTTLA_KAFKA_LINK_TXN_PARTS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/hashmap.h"
#include "base/vec.h"

#define TXN_NO_OFFSET INT64_MAX
#define TXN_TIME_MAX (INT64_MAX / 16) /* so that times can be subtracted and scaled */

/* Enough of a marker to write it again. */
struct txn_marker {
    int64_t producer_id;
    int64_t time_ms; /* by the clock of the log's leader */
    int32_t coordinator_epoch;
    int16_t epoch;
};

enum { TXN_MARKER_BYTES = 128 };
/* Writes it as a commit marker, and returns its size. */
size_t txn_marker_write(uint8_t to[TXN_MARKER_BYTES], const struct txn_marker *marker, int64_t offset,
                        int32_t leader_epoch);

enum txn_outcome { TXN_PART_OPEN, TXN_PART_ABORTED, TXN_PART_COMMITTED };

struct txn_part {
    int32_t log; /* the caller's number for it, from 0 */
    enum txn_outcome outcome;
    struct txn_marker marker; /* in an open part, only the producer is set */
    int64_t marker_offset;    /* TXN_NO_OFFSET: the marker lies beyond what was read */

    /* Its records. All are -1 if they lie before what was read. */
    int64_t first, end;        /* offsets; `end` is the one after the last record */
    int64_t first_ms, last_ms; /* timestamps, which a producer may choose freely */
    int16_t epoch;

    /* If the caller knows that the markers of one transaction are at most one round apart; otherwise 0. */
    int32_t round;

    /* Results of txn_cut.h. */
    int32_t txn;       /* the same for all parts of a transaction, and higher for a producer's later ones */
    bool is_kept;      /* its transaction is committed in the copy. A caller may demand that */
    bool may_continue; /* the producer's next transaction may be the same one, with markers that were late */
};

struct txn_parts {
    VEC_OF(struct txn_part);
};

/* The limits keep its memory independent of the length of the log. */
struct txn_scan {
    int32_t log;
    int64_t since_ms; /* parts with an earlier marker are left out */
    int64_t focus;    /* an offset */
    /* for each producer, this many parts are kept before the focus, and this many after it */
    int nearest;
    /* Unless 0: the range of a committed part with a marker from this time on is not forgotten with the part,
     * but added to that of the producer's next one. */
    int64_t covered_from_ms;

    struct hashmap producers; /* private */
};

/* Set the limits first. `seed` is for a hash table. */
void txn_scan_begin(struct txn_scan *scan, uint64_t seed);
/* The log's next batch, which is complete and has magic 2. */
void txn_scan_batch(struct txn_scan *scan, const uint8_t *batch);
/* Appends the parts, in no order, and frees the scan. */
void txn_scan_end(struct txn_scan *scan, struct txn_parts *parts);

/* An open part of this producer, with records that were not read. */
struct txn_part txn_part_unread(int32_t log, int64_t producer_id);
/* The producer's part that is open at this offset is known to end with this commit marker. Returns the part,
 * which is added if it was not read, and is valid until `parts` changes. NULL: it has ended long since. */
struct txn_part *txn_parts_commit(struct txn_parts *parts, int32_t log, int64_t offset,
                                  const struct txn_marker *marker);

#endif
