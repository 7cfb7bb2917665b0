/* One partition on disk (UnifiedLog, LocalLog of the reference).
 *
 * A log has its own lock. A function marked [locked] is called with it held (log_lock), one marked [free]
 * takes it itself; log_lock.h says how readers get in while a writer needs the disk. A log opens itself on
 * first use and may be closed again when it is idle (log_close_idle); a closed one is a few hundred bytes.
 *
 * Errors: OE_RANGE (offset outside), OE_OFFLINE (its directory has failed), OE_IO/OE_NOSPC (which take the
 * directory offline: everything after answers OE_OFFLINE), OE_CORRUPT, OE_INVALID (the append was refused,
 * see fault). But OE_NOSPC from an append or from log_write_queue only says that the disk is full: nothing
 * was written, and the directory stays online (directory/reserve.h).
 *
 * Offsets: log_start ≤ last stable ≤ high watermark ≤ log end. What lies below the high watermark may be
 * shown to consumers; the caller moves it (log_set_high_watermark); appends do not. */
#ifndef OTTLA_NODE_STORAGE_LOG_H
#define OTTLA_NODE_STORAGE_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/io/fs/file.h"
#include "base/io/thread.h"
#include "base/kstr.h"
#include "base/uuid.h"
#include "kafka/record/log_history.h"
#include "kafka/record/validate.h"
#include "node/storage/log_config.h"

struct log;
struct logdir;

void log_lock(struct log *l);
void log_unlock(struct log *l);
/* During a long operation: lets a thread that waits for the lock take it in between. [locked] */
void log_let_others(struct log *l);
/* For threads that must not wait for a disk. False: another thread keeps the lock for longer than that. */
bool log_lock_within(struct log *l, int ms);
bool log_is_locked(const struct log *l); /* for assertions, see mutex_is_held */

/* ---- identity and state; any thread ---- */
const char *log_name(const struct log *l);               /* "topic-7", lives as long as the log */
const char *log_topic(const struct log *l, size_t *len); /* "topic", not NUL-terminated */
int32_t log_partition(const struct log *l);
struct uuid log_topic_id(const struct log *l); /* zero when not known */
/* The same, read from partition.metadata where the log has not been opened yet. [free] */
struct uuid log_find_topic_id(struct log *l);
struct logdir *log_dir(const struct log *l);
bool log_is_offline(const struct log *l);
bool log_is_future(const struct log *l); /* being moved between directories */
/* True after a power cut: opening the log then reads everything after its recovery point, with its lock held.
 * Becomes false for good once the log has been opened. */
bool log_must_be_read(const struct log *l);
/* Its folder is gone, or its files differ from its checksums (repair/loss.h). A difference is found only when
 * the log is opened. */
bool log_lacks_files(const struct log *l);
/* The configuration is borrowed and must outlive the log or the next call. Returns false if a recovery still
 * has to read the log, or is reading it. That recovery uses the former configuration, which must stay valid
 * until it ends. This call does not wait for it. [free] */
bool log_set_config(struct log *l, const struct log_config *c);
/* May its files belong to this topic? False only if they have an intact id of another topic. [free] */
bool log_is_of_topic(struct log *l, const struct uuid *id);
/* Sets the topic id from the metadata, before the log is opened. If its files belong to another topic,
 * they are put aside, and the log starts over. */
void log_set_topic_id(struct log *l, const struct uuid *id);
/* Says whether other replicas exist, from which the log could be fetched again. [locked], once the log
 * is in use */
void log_set_replicated(struct log *l, bool replicated);
/* The log is about to be deleted: a recovery that reads it ends soon (OE_OFFLINE), and another log of its
 * name may be created at once. Waits neither for the lock nor for the disk. [free] */
void log_give_up(struct log *l);
const struct log_config *log_config(const struct log *l);

/* Opens the log if it is not open, and recovers it first if that is needed. [locked] Every function below
 * that is marked [locked] does this itself. */
int log_open(struct log *l, int64_t now_ms);
/* Closes files and drops memory if nothing is queued; snapshot and index are written. [locked] */
int log_close_idle(struct log *l, int64_t now_ms);
/* The same, only to save memory. It stays open if opening it again would cost a recovery, or change what
 * readers see. [locked] */
void log_close_if_harmless(struct log *l, int64_t now_ms);
bool log_is_open(const struct log *l);
/* Is its end offset known? That can be so although the log has never been opened. The first call reads its
 * topic id. [locked] */
bool log_knows_end(struct log *l);
/* The largest now_ms so far: all callers pass the same monotonic clock. [locked] */
int64_t log_last_used(const struct log *l);

/* ---- offsets; [locked], and the log is open ---- */
int64_t log_start_offset(const struct log *l);
/* The first offset on this disk. It is above the log start if the oldest records are only in remote storage
 * (remote_part.h). */
int64_t log_local_start_offset(const struct log *l);
int64_t log_end_offset(const struct log *l);
int64_t log_high_watermark(const struct log *l);
int64_t log_last_stable_offset(const struct log *l);
int64_t log_size(const struct log *l); /* bytes of all segments */
int log_segment_count(const struct log *l);
/* Clamped to [start, end]; may go back only by truncation. Returns the value set. */
int64_t log_set_high_watermark(struct log *l, int64_t offset);
/* The latest leader epoch. */
int32_t log_latest_epoch(const struct log *l); /* -1: none */

/* ---- append ---- */
struct log_append_args {
    uint8_t *bytes; /* mutable, the caller's until log_write_queue returns */
    size_t len;
    int32_t leader_epoch;
    enum append_origin origin;
    int64_t now_ms;
    int16_t transaction_version; /* for a transaction marker: 0, 1 or 2 */
    bool ignore_size;            /* max.message.bytes does not apply */
    bool verify; /* the first batch of a transaction needs a guard (transaction.partition.verification.enable)
                  */
    uint64_t guard;               /* from log_verification_begin; 0: none */
    struct kstr transactional_id; /* from the client's request */
    struct arena *arena;          /* lives until log_write_queue returns */
    struct codec *codec;
    const struct validation *checked; /* by record_check, if the caller has taken that step; or NULL */
    struct log_history history;       /* for log_append_follower: the source log's history */
};

struct log_append_result {
    enum append_fault fault;
    const char *message; /* set with a fault; in the arena, or constant */
    const struct record_error *errors;
    int error_count;
    int64_t first_offset, last_offset;
    int64_t append_time; /* with message.timestamp.type=LogAppendTime, or for a duplicate; else -1 */
    int64_t max_timestamp;
    int64_t log_start;
    size_t bytes;     /* queued */
    int32_t count;    /* records */
    bool bad_offsets; /* with FAULT_INVALID_RECORD: see struct validation */
    int no_key;       /* likewise */
    /* Nothing was queued, because the batch was there already: the offsets are those that it got then.
     * first_offset −1: they are not known any more, and are at most last_offset. */
    bool duplicate;
};

/* Validates, assigns offsets and queues. 0; OE_INVALID with fault; OE_OFFLINE, OE_IO, OE_NOSPC with FAULT_IO.
 * [locked] The lock is kept from the first append to log_write_queue. When a roll is due or the queue is full
 * it writes what is queued. */
int log_append(struct log *l, const struct log_append_args *a, struct log_append_result *r);
/* Does the part of log_append that needs no lock: checks the records, and recompresses them. The batch is
 * v->bytes afterwards; pass v as `checked`, whatever it says. [free] */
void log_check_batch(struct log *l, const struct log_append_args *a, struct validation *v);
/* What log_append requires of a client's records, for record_check. Any thread. */
struct record_rules log_rules(const struct log_config *c);
/* For a client's batch that has a checked header and must wait before it is appended. Runs the producer
 * checks of log_append, except the verification of a transaction, and reports a fault or a duplicate. If this
 * is its producer's first batch, no later one can overtake it from now on. [locked], and the log is open. */
void log_foresee(struct log *l, const uint8_t *batch, size_t len, int64_t now_ms,
                 struct log_append_result *r);
/* For followers and Raft: offsets and epochs are in the batches already. Takes any number of whole batches,
 * and queues them like log_append. */
int log_append_follower(struct log *l, const struct log_append_args *a, struct log_append_result *r);
/* Writes what is queued, then moves the log end. 0 or an error, after which nothing queued counts. [locked]
 */
int log_write_queue(struct log *l, int64_t now_ms);
/* After log_write_queue: must acknowledgements wait for the disk (flush.messages)? If so, they wait for the
 * journal (journal.h) or for log_flush. [locked] */
bool log_flush_needed(const struct log *l);
/* When the log is to be flushed, or its bytes handed to the disk; INT64_MAX: nothing is due. [locked] */
int64_t log_flush_due(const struct log *l);
/* Makes everything durable that is below the log end when the call begins. Callers that come meanwhile share
 * the next flush. Blocks: call it on a worker. [free] 0 or an error. */
int log_flush(struct log *l, int64_t now_ms);
/* Everything below this offset is durable, in the segments or in the journal. [locked] */
int64_t log_flushed_offset(const struct log *l);

/* ---- read ---- */
struct aborted_txn {
    int64_t producer_id, first_offset;
};
struct log_slice {
    struct file *file; /* a reference that the caller gives up (file_unref); NULL when there is nothing */
    int64_t position;
    uint32_t len;
    uint32_t first_batch_len; /* 0 when nothing; without a file: it is larger than max_bytes */
    int64_t offset;           /* the offset of the first batch */
    bool old;                 /* the bytes may not be in the page cache */
    /* The bound lies in a later segment: a reader that asked for more bytes than this is answered all the
     * same, as the reference does (DelayedFetch, case H). */
    bool segment_ends;
    struct aborted_txn *aborted; /* allocated in `aborted_to`, if that is given */
    int aborted_count;
};
/* Reads from one segment: from the batch that holds `offset`, at most max_bytes (at least one batch when
 * min_one; else nothing when the first is larger), nothing at or above `bound` (high watermark, last stable
 * offset or log end). aborted_to: arena for the aborted transactions (read_committed) or NULL. 0, OE_RANGE,
 * OE_CORRUPT. The slice ends before known damage, but only log_read_verified looks for it (damage.h).
 * [locked] */
int log_read(struct log *l, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
             struct arena *aborted_to, struct log_slice *s);
/* Reads the whole batch that holds `offset`, or the next one, and checks its CRC. The caller frees *bytes.
 * OE_NOTFOUND: there is none on this disk. OE_CORRUPT: it is damaged, and will be repaired. [locked] */
int log_read_batch(struct log *l, int64_t offset, uint8_t **bytes, size_t *len);

/* ---- look up; [locked] ---- */
struct log_position {
    int64_t offset, timestamp; /* -1: none */
    int32_t leader_epoch;      /* -1: none */
};
/* The first record with timestamp ≥ ts and offset ≥ log start, in the first segment that has so late a
 * timestamp; offset −1 when there is none. If all such records of that segment are below the log start,
 * nothing is found until retention deletes the segment, as in the reference
 * (UnifiedLog.searchOffsetInLocalLog). codec may be NULL.
 * Returns 1 if it has read the files of some segments and is not done: call log_let_others, then call it
 * again. */
int log_offset_for_timestamp(struct log *l, int64_t ts, struct codec *codec, struct log_position *p);
int log_earliest(struct log *l, struct log_position *p);
/* The record with the largest timestamp. 1: as above. */
int log_max_timestamp(struct log *l, struct codec *codec, struct log_position *p);
/* Where the epoch ended (LeaderEpochFileCache.endOffsetFor): epoch −1 and offset −1 when unknown. */
void log_epoch_end(const struct log *l, int32_t epoch, int32_t *found_epoch, int64_t *end_offset);
int32_t log_epoch_for_offset(const struct log *l, int64_t offset);
/* The entry of this epoch. Its tag is NO_TAG, and its offset -1, if the log lacks the epoch. */
struct epoch_start log_find_epoch(const struct log *l, int32_t epoch);
/* The log's history from this epoch on; -1: all of it. The bytes are the arena's. 0 or OE_NOMEM. */
int log_get_history(const struct log *l, int32_t from_epoch, struct arena *arena,
                    struct log_history *history);

/* ---- change; [locked] ---- */
/* Truncations wait until no flush runs, and release the lock while they wait. In the meantime the log may
 * change, and so may the right to write to it. So a caller that truncates because of what it has read calls
 * this first, and then reads: no other flush begins before the lock is released. */
void log_await_flush(struct log *l);
/* DeleteRecords: moves the log start (≤ high watermark: OE_RANGE beyond). The new start survives a kill, and
 * with flush.messages=1 a power cut. log_retention deletes the segments later. */
int log_delete_records(struct log *l, int64_t new_start);
int log_truncate_to(struct log *l, int64_t offset, int64_t now_ms);
int log_truncate_fully(struct log *l, int64_t new_start, int64_t now_ms);
/* Deletes what retention allows, a few segments per call; files are renamed now and deleted after
 * file.delete.delay.ms. Returns how many, or an error; call it again, and let others have
 * the lock in between, until it returns 0. */
int log_retention(struct log *l, int64_t now_ms);
/* Calls log_retention until it is done. On a worker. A closed log is opened only when something may be due,
 * and closed again. [free] */
int log_retain(struct log *l, int64_t now_ms);
int log_roll(struct log *l, int64_t now_ms);
/* Assigns an epoch when a replica becomes leader: the epoch starts at the log end. */
int log_assign_epoch(struct log *l, int32_t epoch);
/* Forgets idle producers, a few at a time. true: call it again; the lock may be released in between. [locked]
 */
bool log_expire_producers(struct log *l, int64_t now_ms);

/* ---- producers; [locked] ---- */
struct log_producer {
    int64_t producer_id, last_timestamp, txn_first_offset; /* −1: no transaction */
    int32_t last_sequence, coordinator_epoch;
    int16_t epoch;
};
int log_producers(struct log *l, struct arena *a, struct log_producer **p, int *n);
/* The number of producers; 0 while the log is not open. */
int64_t log_producer_count(const struct log *l);
/* Does it remember this producer? False while the log is not open. */
bool log_knows_producer(const struct log *l, int64_t producer_id);
/* Before the first batch of a transaction is appended, the transaction coordinator is asked whether the
 * partition belongs to the transaction. Its answer counts only if nothing of the producer was written
 * meanwhile, so a late batch never begins a transaction that has ended (KIP-890). Source:
 * UnifiedLog.maybeStartTransactionVerification. *guard goes into that append; 0: the transaction is open, and
 * nothing need be asked. bumps: the producer has a new epoch in each transaction. Returns 0, OE_INVALID if
 * the epoch is older than the log's, or the error of opening the log. */
int log_verification_begin(struct log *l, int64_t producer_id, int16_t epoch, int32_t sequence, bool bumps,
                           int64_t now_ms, uint64_t *guard);
/* Has the producer a transaction open in this epoch? False if the log is closed. [locked] */
bool log_is_in_txn(const struct log *l, int64_t producer_id, int16_t epoch);

#endif
