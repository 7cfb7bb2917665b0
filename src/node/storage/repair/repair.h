/* Replaces one damaged range of a log (damage.h). The caller gathers intact batches for its offsets, from the
 * first one on, and then has them written:
 *
 *     repair_begin → repair_offer, repair_give_up, … until repair_is_full, or nothing more is to be had
 *                  → repair_apply → repair_end
 *
 * A part of the range may be repaired, and the rest later. The log is used meanwhile: only repair_begin and
 * repair_apply take its lock. One repair of a log at a time; everything here may wait for the disk. */
#ifndef OTTLA_NODE_STORAGE_REPAIR_H
#define OTTLA_NODE_STORAGE_REPAIR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/storage/repair/damage.h"

struct repair;

/* Begins the repair of the log's n-th range. NULL: it has no more, or cannot be opened. The range's own bytes
 * are tried at once: the page cache may have them intact although the disk does not. */
struct repair *repair_begin(struct log *l, int n);
void repair_end(struct repair *r);

/* In this order: the range's first offset, the first one that is still needed, and the one after its last. */
int64_t repair_from(const struct repair *r);
int64_t repair_next(const struct repair *r);
int64_t repair_to(const struct repair *r);
/* Has it gathered everything, or as much as it writes at once? */
bool repair_is_full(const struct repair *r);

/* What another replica has answered to a fetch. */
struct repair_copy {
    const uint8_t *bytes;
    size_t len;
    int64_t high_watermark;
    /* It is in the ISR, and this log has been matched with the leader's: what both have committed is the
     * same, whatever this log's list of epochs says. */
    bool in_sync;
};
enum repair_verdict {
    REPAIR_USEFUL,
    REPAIR_USELESS,      /* it has no intact copy of these records */
    REPAIR_OTHER_HISTORY /* it has records of another leader there: this log's may not be committed */
};
/* Takes the batches that continue what the repair has. The copy was fetched from repair_next. */
enum repair_verdict repair_offer(struct repair *r, const struct repair_copy *copy);
/* How many bytes at the start of the copy are batches that match the damaged bytes, either in their checksum
 * or in everything that the checksum covers. Those are this log's own, whatever else the other replica has.
 * Takes nothing. */
size_t repair_recognize(const struct repair *r, const struct repair_copy *copy);
/* The first offset of the copy's first batch, if that is one of this range's; otherwise -1. Takes nothing. */
int64_t repair_first_offered(const struct repair *r, const struct repair_copy *copy);

/* What a coordinator says about the transaction that a producer had open in this partition. */
enum txn_report {
    TXN_IN_DOUBT, /* it may be open or aborted, or no coordinator knows the producer */
    TXN_ENDED,
    TXN_NO_ANSWER /* the repair waits: repair_apply returns OE_AGAIN */
};
struct txn_inquiry {
    enum txn_report (*ask)(void *ctx, int64_t producer_id, int16_t epoch); /* may block; no lock is held */
    void *ctx;
};
/* No replica has an intact copy of the records from repair_next to `to`. Empty batches take their place, as
 * after compaction. deleted: that is no loss, because retention has deleted them elsewhere. The coordinator
 * is asked only where the log cannot tell whether a marker was among them (lost_markers.h). */
void repair_give_up(struct repair *r, int64_t to, bool deleted, const struct txn_inquiry *coordinator);

/* Has it given up records above the high watermark? Then the log becomes incomplete, so that it forgets their
 * producers, and the caller must fail the requests that wait for them. */
bool repair_loses_uncommitted(const struct repair *r);

/* Writes what was gathered, durably. Bytes that were given up are put aside first (aside.h). `source` is for
 * the node's log. 0; OE_AGAIN: there is nothing, the log has changed or is busy; or an error of the disk. */
int repair_apply(struct repair *r, int64_t now_ms, const char *source);

/* Recovers an incomplete log again, if its ranges are repaired. Holds the lock for that long. 0, OE_AGAIN, or
 * an error of log_open. [free] */
int log_complete(struct log *l, int64_t now_ms);

#endif
