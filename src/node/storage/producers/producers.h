/* Private to storage/: what the log remembers of its producers (ProducerStateManager, ProducerStateEntry,
 * ProducerAppendInfo).
 *
 * For each producer id the epoch, the last five batches (for duplicates; of those before them, which
 * sequence numbers an earlier leader has written), the open transaction. From the transactions follows the
 * first unstable offset: transactions are `ongoing` until their marker, then `done` until the high watermark
 * passes it.
 *
 * Snapshots: <end offset>.snapshot holds the state at that offset; `snapshots` lists those on disk,
 * ascending. */
#ifndef OTTLA_NODE_STORAGE_PRODUCERS_H
#define OTTLA_NODE_STORAGE_PRODUCERS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/hashmap.h"
#include "base/io/fs/file.h"
#include "base/vec.h"
#include "kafka/record/validate.h"

enum { PRODUCER_BATCHES = 5 };

struct producer_batch {
    int64_t last_offset, timestamp;
    int32_t last_sequence, offset_delta;
    /* If `timestamp` is the log's (LogAppendTime): the time that the producer gave the first record.
     * Otherwise, or if it is not known, NO_TIMESTAMP. R-409 */
    int64_t first_create_time;
};
struct producer {
    struct producer *next, *before; /* in the list of struct producers */
    uint32_t saving;                /* the newest snapshot that need not copy it any more */
    uint32_t txn_owner;             /* a hash of its transactional id; 0: not known (shared_ids.h) */
    int64_t id, last_timestamp, txn_first_offset; /* −1: no transaction */
    int32_t coordinator_epoch;
    int16_t epoch;
    uint8_t count, first; /* how many batches the ring holds, and the index of the first */
    /* All sequence numbers from `since` to the last one are in the log, and in the open transaction; the last
     * one's leader has written those from `led_since` on. */
    int32_t since, led_since, leader_epoch;
    bool contested; /* two producers use this epoch (shared_ids.h); in memory only */
    struct producer_batch ring[PRODUCER_BATCHES];
};
struct txn {
    int64_t first_offset, last_offset, producer_id; /* last_offset: of the marker; −1 while it is open */
};
struct txns {
    VEC_OF(struct txn);
};
/* A transaction's first batch is being verified with its coordinator (VerificationStateEntry). In memory
 * only. */
struct verification {
    int64_t id, timestamp;
    uint64_t guard;
    int32_t lowest_sequence; /* the lowest sequence number that waits: nothing higher may come before it */
    int16_t epoch;
    bool bumps;
};
struct epochs;
struct snapshot_writer;
struct producers {
    struct hashmap map, verifications;
    /* A list of all producers, the newest first. Expiry and snapshots walk through it in slices, and continue
     * at to_expire and to_save. */
    struct producer *first, *to_expire, *to_save;
    struct snapshot_writer *writer; /* NULL: no snapshot is being written */
    uint32_t savings;               /* number of the newest snapshot */
    uint64_t guards;                /* the last one given */
    struct txns ongoing, done;      /* ascending by first_offset */
    int64_t *snapshots;
    int snapshot_count, snapshot_cap, snapshots_gone; /* the last: places before the first, as of segments */
    int64_t end_offset;                               /* the state holds everything below */
    int64_t snapshot_at;                              /* the newest snapshot or where loading began */
    int64_t extra;                                    /* a snapshot of ours between segments; −1: none */
    /* eras.h. The era of the state, or -1 if it has come from a snapshot, which does not say. Transactions
     * that began below era_start are of an earlier era. */
    int32_t era;
    int64_t era_start;
    int64_t largest_id; /* log_largest_producer_id */
};

/* What a batch would do; from producers_check to producers_apply. */
struct producer_change {
    struct producer *entry;     /* NULL: a new one */
    struct producer_batch seen; /* for a duplicate: the original batch */
    bool duplicate, marker, commit;
    bool forgotten; /* a duplicate that lies somewhere up to seen.last_offset */
    bool bumped;    /* a marker of transaction version 2, whose epoch is that of the next transaction */
    int32_t coordinator_epoch;
    int64_t timestamp; /* set for a marker */
};
/* A transaction that a marker has completed. */
struct txn_end {
    int64_t producer_id, first_offset, last_offset, last_stable;
    bool happened, aborted;
};

/* The first sequence of a batch, from its last. */
int32_t producer_batch_sequence(const struct producer_batch *b);

void producers_init(struct producers *p, int64_t end_offset);
void producers_free(struct producers *p);
/* Forgets the state, not the list of snapshots. */
void producers_clear(struct producers *p, int64_t end_offset);

/* The origin of an append, and what to check. */
struct producer_check {
    enum append_origin origin;
    int16_t transaction_version; /* set for a marker */
    bool verify;                 /* the first batch of a transaction needs a guard */
    uint64_t guard;
};
/* Checks a batch of magic 2 that has a producer id. FAULT_NONE, or why not (only for origins that are
 * checked). */
enum append_fault producers_check(struct producers *p, const uint8_t *batch, size_t n,
                                  const struct producer_check *how, struct producer_change *c);
/* See log_verification_begin. false: the epoch is too old. */
bool producers_verify(struct producers *p, int64_t id, int16_t epoch, int32_t sequence, bool bumps,
                      int64_t now_ms, uint64_t *guard);
/* Applies what was checked (not a duplicate); the batch has its final offsets now. */
void producers_apply(struct producers *p, const uint8_t *batch, const struct producer_change *c,
                     struct txn_end *end);
/* Both for a batch that is in the log already. A fault is ignored as the reference does for replication. */
void producers_replay(struct producers *p, const uint8_t *batch, size_t n, struct txn_end *end);

/* NULL: it is not known. */
struct producer *producers_find(const struct producers *p, int64_t id);
/* −1: no unstable offset. */
int64_t producers_first_unstable(const struct producers *p);
void producers_high_watermark(struct producers *p, int64_t offset);
/* Looks at the next few producers and drops those that have expired. true: call it again for the others; the
 * log may be unlocked in between. */
bool producers_expire(struct producers *p, int64_t now_ms, int64_t expiration_ms);
bool producers_in_txn(const struct producers *p, int64_t id, int16_t epoch);

/* Forgets the producers that have no open transaction. The others go with their markers. True if any went. */
bool producers_begin_era(struct producers *p, int32_t era, int64_t offset);
/* After a snapshot was read: looks up the era at end_offset. Without this, the next batch begins no era. */
void producers_resume_era(struct producers *p, const struct epochs *epochs);
static inline bool producers_have_former_txn(const struct producers *p) {
    return p->ongoing.n && p->ongoing.at[0].first_offset < p->era_start;
}

/* Snapshots. dir: of the log. */
void producers_found_snapshot(struct producers *p, int64_t offset); /* seen when listing the directory */
/* Keeps those at segment bases and the newest other one (removeStraySnapshots). */
void producers_drop_strays(struct producers *p, struct fs *fs, const char *dir, const int64_t *bases,
                           int count);
/* Drops snapshots > end or ≤ start, loads the newest good one. end_offset says from where to replay. */
int producers_load(struct producers *p, struct fs *fs, const char *dir, int64_t start, int64_t end,
                   int64_t now_ms, int64_t expiration_ms);
/* Reads one snapshot into an empty state, and changes no file. After an error, clear the state. */
int producers_read_snapshot(struct producers *p, struct fs *fs, const char *dir, int64_t offset);
/* The same for the bytes of one. */
int producers_parse_snapshot(struct producers *p, const uint8_t *bytes, size_t n);
/* Writes the state at end_offset unless that was done. extra: between segments, replaces the last extra one.
 */
int producers_snapshot(struct producers *p, struct fs *fs, const char *dir, bool extra);
/* The same in slices, so that appends need not wait for a snapshot of very many producers. begin writes
 * the first slice, or does nothing while another snapshot is being written; each call of some writes the
 * next one. */
int producers_snapshot_begin(struct producers *p, struct fs *fs, const char *dir, bool extra);
int producers_snapshot_some(struct producers *p, struct fs *fs, const char *dir);
/* 0, also if there is none; or the error. A file left beyond a truncation would later describe another
 * history, so the truncation must fail. Any other is found as a stray at the next start. */
int producers_delete_snapshot(struct producers *p, struct fs *fs, const char *dir, int64_t offset);
/* Reads it from the disk itself. 0, OE_CORRUPT, or another error that says nothing about the file. */
int producers_check_snapshot(struct fs *fs, const char *dir, int64_t offset);
/* The same for the bytes of one. */
bool producers_snapshot_is_intact(const uint8_t *bytes, size_t n);
/* The bytes of a snapshot of the state, in which none is being written. The caller frees them. */
uint8_t *producers_serialize(struct producers *p, size_t *n);
/* For a segment that begins at end_offset, if its snapshot is small and no other one is being written.
 * Returns the bytes, which the caller writes and frees; NULL: that snapshot exists. From now on it counts as
 * written. *replaced: the extra snapshot that the caller deletes afterwards, or -1. */
bool producers_can_take_snapshot(const struct producers *p);
uint8_t *producers_take_snapshot(struct producers *p, size_t *n, int64_t *replaced);
bool producers_has_snapshot(const struct producers *p, int64_t offset);
void producers_forget_snapshot(struct producers *p, int64_t offset);

/* A producer that is not known yet must begin with sequence 0. */
void producers_expect(struct producers *p, int64_t id, int16_t epoch, int64_t now_ms);

/* The rest is for producers.c and producer_snapshot.c. */
/* Takes e over, and drops a producer with the same id. */
void producers_put(struct producers *p, struct producer *e);
/* Call before e changes or is dropped: copies it for the snapshot that is being written. */
void producers_save_first(struct producers *p, struct producer *e);
void producers_drop_writer(struct producers *p);

#endif
