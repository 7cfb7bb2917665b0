/* The committed records of a partition, one at a time, as of a given offset.
 *
 * Below the last stable offset, the broker says which transactions are aborted. From there on it sends
 * nothing to a consumer with read_committed. So the view reads that tail twice: first to see how its
 * transactions end, then for its records. A transaction that has no marker before `as_of` counts as aborted,
 * which is what a restore or a failover at that offset would make of it.
 *
 * Blocks; the thread that owns the admin. */
#ifndef OTTLA_CLIENT_FETCH_LOG_VIEW_H
#define OTTLA_CLIENT_FETCH_LOG_VIEW_H

#include "base/vec.h"
#include "client/fetch/batches.h"
#include "kafka/record/record.h"

struct log_view {
    /* ---- set by the owner, who zeroes the rest ---- */
    struct batch_reader reader; /* its admin, leader and is_compacted; afterwards it has the results */
    int64_t from, to;           /* the offsets of the records that are wanted */
    int64_t stable;             /* all transactions with a record below it end before `as_of` */
    int64_t as_of;              /* at least `to`, and at most the high watermark */
    /* May be NULL. Gets each batch before its records, also markers and aborted ones. */
    void (*each_batch)(void *ctx, const uint8_t *batch);
    void *ctx;

    /* ---- private ---- */
    bool has_begun, is_in_tail;
    const uint8_t *batch; /* the current one; NULL: the next one has to be read */
    bool is_open;         /* `records` iterates over it, and `record` is the current one */
    struct record_iter records;
    struct record record;
    struct codec *codec;
    VEC(struct fetch_response_aborted_transaction) tail_aborted; /* by first offset */
    int64_t fetches;       /* the reader's count of fetches when `passed_aborted` was last reset */
    int passed_aborted;    /* so many of the aborted transactions have begun */
    VEC(int64_t) aborting; /* the producers of those that have not ended yet */
};

/* The current record, which lives until log_view_advance. NULL: the view has ended, or `reader.error` is
 * set. */
const struct record *log_view_record(struct log_view *view);
void log_view_advance(struct log_view *view); /* after log_view_record has returned one */

/* The next committed batch, if none of its records has been looked at yet, and all of them are wanted.
 * Otherwise NULL. It saves decompressing batches that are the same in two logs. */
const uint8_t *log_view_whole_batch(struct log_view *view);
void log_view_skip_batch(struct log_view *view); /* after log_view_whole_batch has returned one */

void log_view_free(struct log_view *view);

/* Is this batch, which has been checked, an abort marker? */
bool batch_is_abort_marker(const uint8_t *batch);

#endif
