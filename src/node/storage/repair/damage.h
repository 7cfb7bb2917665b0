/* Damage to a log: records that it had, and whose bytes are wrong or gone.
 *
 * A log never concludes from its own files that it had fewer records. It keeps its offsets and its end, notes
 * the damaged ranges, and sends no byte of them. Each is then replaced by another replica's copy, or given up
 * (repair.h).
 *
 *   found by                              | the log is  | meanwhile
 *   --------------------------------------+-------------+-------------------------------------------------
 *   a read, the scrubber (scrub.h)        | damaged     | everything works but reading that range
 *   recovery, or a truncation             | incomplete  | it may follow, and give its whole batches to other
 *                                         |             | replicas. It must not lead or serve consumers
 *
 * The difference: recovery derives producers, transactions and indexes from the batches, and has had to do
 * without some. So an incomplete log is recovered again after the repair. A file in its directory says so
 * until then.
 *
 * [locked] and [free] mean what they do in log.h. The directory's owner is notified of damage through
 * logdir_options.on_damage. */
#ifndef OTTLA_NODE_STORAGE_DAMAGE_H
#define OTTLA_NODE_STORAGE_DAMAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/storage/log.h"

struct damaged_range {
    int64_t from, to;        /* offsets; `to` is the first one after it. Equal: junk bytes, no records */
    int64_t segment;         /* its base offset */
    uint32_t position, size; /* bytes in that segment; size 0: they are missing */
};

/* Is it damaged, incomplete or suspected of damage, or does it lack files (loss.h)? Any thread, without the
 * lock. */
bool log_needs_repair(const struct log *l);
/* Must it be compared with another replica? It is compacted, and has lost its checksums or was repaired from
 * a copy that was compacted differently. That survives restarts. Any thread, without the lock. */
bool log_needs_check(const struct log *l);
/* The comparison must cover the offsets below this one. [locked] */
int64_t log_check_end(const struct log *l);
/* Has such a repair touched a log with transactions? Then equal keys do not prove it: an aborted record that
 * a later one supersedes may have lost its marker. [locked], and it is open. */
bool log_may_lack_markers(const struct log *l);
/* Records that the comparison is done. [locked] */
void log_end_check(struct log *l);
/* [locked] */
bool log_is_incomplete(const struct log *l);
/* The ranges in ascending order; valid while the lock is held. [locked] */
const struct damaged_range *log_damaged_ranges(const struct log *l, int *count);
/* Reports that a reader could not use the records from this offset on. They are verified soon, whoever wrote
 * them. [locked] */
void log_suspect(struct log *l, int64_t offset);

/* As log_read, for records that leave the node. Two more errors:
 *   OE_UNVERIFIED  this process has not just written or verified them: call log_verify_slice with
 *                  s->offset, and read again
 *   OE_CORRUPT     they are damaged, or seem to be: read again after the repair
 * [locked] */
int log_read_verified(struct log *l, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                      struct arena *aborted_to, struct log_slice *s);
/* The same for a reader whose next attempt may come so late that a verification would have expired. It
 * verifies them itself, so OE_UNVERIFIED means that they are not in the page cache, or seem damaged.
 * [locked] */
int log_verify_and_read(struct log *l, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                        struct arena *aborted_to, struct log_slice *s);
/* Verifies what such a read would return, and notes any damage. Blocks, but does not hold the lock while it
 * reads. 0 or an error of the log. [free] */
int log_verify_slice(struct log *l, int64_t offset, uint32_t max_bytes);
/* The same as far as the bytes are in the page cache and intact. The next read shows whether that was enough.
 * A thread that has left its loop gives the loop away if there are many of them. [free] */
void log_verify_if_cached(struct log *l, int64_t offset, uint32_t max_bytes);
/* As log_verify_slice, for everything from this offset on. [free] */
int log_verify_from(struct log *l, int64_t offset);
/* The same for the offsets that were passed to log_suspect. [free] */
int log_verify_suspect(struct log *l);

#endif
