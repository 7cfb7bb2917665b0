/* A log whose oldest records are only in remote storage (KIP-405).
 *
 *     log start            local start                      log end
 *         |---- remote only ----|---- in the log's segments ----|
 *
 * Storage knows nothing of the store. It keeps the log start, and the leader epochs from there on; reading
 * below the local start is OE_RANGE. The topic's retention is not applied here: node/server/tiering does
 * that, because it knows what is copied. [locked] and [free] mean what they do in log.h. */
#ifndef OTTLA_NODE_STORAGE_REMOTE_PART_H
#define OTTLA_NODE_STORAGE_REMOTE_PART_H

#include "base/strbuf.h"
#include "base/vec.h"
#include "kafka/remote/manifest.h"
#include "node/storage/log.h"

/* Which records are the log's: its offsets, and the leader epochs that wrote them. */
struct lineage {
    VEC_OF(struct remote_epoch); /* ascending; vec_free */
    struct uuid topic_id;
    int32_t partition;
    int64_t start, local_start, end;
    uint64_t first_tag;
    uint32_t untiered; /* changes when tiering is turned off */
};
/* Overwrites *lineage with a copy. [locked], and the log is open. */
void log_lineage(const struct log *l, struct lineage *lineage);

/* Throws the log away, and begins an empty one at lineage->local_start, with its start, epochs and tags.
 * The snapshot has the producers at that offset; len 0: there are none. OE_CORRUPT: the snapshot is damaged,
 * and nothing was changed. It truncates: see log_await_flush. [locked] */
int log_start_over(struct log *l, const struct lineage *lineage, const uint8_t *snapshot, size_t len,
                   int64_t now_ms);

/* Moves the log start back, to records that remote storage still has. The change is durable. Blocks, and
 * releases the lock for a while after the start has moved. [locked] */
int log_lower_start(struct log *l, int64_t start, int64_t now_ms);

/* ---- a log that may lack what the store has; [locked], and the log is open ---- */

/* Has a loss left it nothing but its offsets (log_accept_loss)? */
bool log_lost_local_part(const struct log *l);
/* Is it empty at offset 0, with nothing to show that it always was? A log on a new disk is blank. */
bool log_is_blank(const struct log *l);
/* Records that the partition has never had a record, so the log is not blank from now on. Waits for the
 * disk. */
int log_note_no_records(struct log *l, int64_t now_ms);

/* Call it before the log takes writes without having been compared with the store. Notes the log end, unless
 * a lower one is noted. Waits for the disk. */
int log_note_unchecked(struct log *l, int64_t now_ms);
/* The end that log_note_unchecked has noted. INT64_MAX: none is noted; 0 also if the note is damaged. */
int64_t log_unchecked_from(const struct log *l);
/* Removes that note, once the store has turned out to agree with the log. */
void log_forget_unchecked(struct log *l);

/* Has the operator chosen the store's records over this log's, by creating a file? *path gets its name. */
bool log_yields_to_store(const struct log *l, struct strbuf *path);

/* ---- copying ---- */

/* A closed segment, with everything that goes into remote storage. */
struct segment_export {
    int64_t base, end; /* the end is the first offset after it */
    int64_t max_timestamp;
    struct file *file; /* gives the bytes that were verified, or OE_CORRUPT */
    struct strbuf indexes;
    struct remote_manifest manifest;
    VEC(struct remote_epoch) epochs; /* its own */
    struct kbytes history;           /* the log's, up to its end */
};
/* Reads the closed segment with this offset, verifies every batch, and builds its indexes from them. It gives
 * up soon after *cancelled is set. Call segment_export_free in any case. Blocks. [free]
 *   OE_NOTFOUND  the segment is active, or reaches above the last stable offset
 *   OE_CORRUPT   x->base is damaged, and the repairer has been notified. That may be an earlier segment, from
 *                which the producers have to be replayed
 *   OE_AGAIN     it has changed meanwhile, or the call was cancelled */
int log_export_segment(struct log *l, int64_t offset, const _Atomic bool *cancelled,
                       struct segment_export *x);
void segment_export_free(struct segment_export *x);

/* Records that remote storage has the local records below this offset. [locked] */
void log_set_copied_to(struct log *l, int64_t offset);
/* May remote storage have the damaged record at this offset? Then it must not be given up: its segment is
 * about to be dropped instead. [locked] */
bool log_may_be_copied(const struct log *l, int64_t offset);

/* ---- retention ---- */

struct local_segment {
    int64_t base, end; /* the end is the first offset after it */
    int64_t size;
    bool active;
};
/* The segment with this offset, or the first one. false: there is none, or it is empty and active. [locked],
 * and the log is open. */
bool log_local_segment(const struct log *l, int64_t offset, struct local_segment *segment);
/* Are all records of that segment older than that time? With `by_file`, a timestamp in the future counts as
 * the time of the segment's last write (KAFKA-20609). 1, 0 or an error. [locked] */
int log_segment_is_older(struct log *l, int64_t base, int64_t before_ms, bool by_file, int64_t now_ms);
/* When that segment was last written, by the wall clock; -1: not known. [locked] */
int64_t log_segment_written_ms(const struct log *l, int64_t base);

/* Deletes the segments that end at or below `to`, and leaves the log start where it is. The caller has seen
 * their records in remote storage, by this lineage. Returns how many; 0 also if the log has been truncated
 * since, or tiering was turned off. Blocks, and gives up soon after *cancelled is set. [free]
 *   OE_CORRUPT   a snapshot of the producers is lost, and cannot be rebuilt: see log_restore_snapshot */
int log_drop_local(struct log *l, const struct lineage *lineage, int64_t to, const _Atomic bool *cancelled,
                   int64_t now_ms);

/* Has the log lost the producers' snapshot at its local start? Then a recovery would not know which
 * transactions began in the remote part. [locked], and the log is open. */
bool log_lacks_first_snapshot(const struct log *l);
/* Has a recovery or a truncation needed that snapshot? Then the log is incomplete (damage.h) until it is
 * restored. [locked] */
bool log_awaits_snapshot(const struct log *l);
/* Takes the snapshot of the remote segment that ends before the offset, if a local segment begins there.
 * OE_CORRUPT: the snapshot is damaged. [locked], and the log is open. */
int log_restore_snapshot(struct log *l, const struct lineage *lineage, int64_t offset,
                         const uint8_t *snapshot, size_t len);

/* The offsets for which this replica has relied on remote storage, as of the last time that its local start
 * moved. It does not depend on the store or on its metadata. The range is empty if nothing is noted, and has
 * all offsets if the note cannot be read. Blocks. [free] */
void log_left_to_store(struct log *l, int64_t *from, int64_t *to);

#endif
