/* Reads a state topic into its owner's memory, up to the end of what is committed, and keeps its place
 * between two calls. It follows the leaders, and notices one that is cut off (client/fetch/leaders.h).
 *
 * Much may happen between two calls. The reader starts over if
 *
 *   - the topic has been deleted, or has another id;
 *   - the log no longer has what it has read (client/fetch/divergence.h): a leader has lost records;
 *   - offsets are missing among the new records: compaction has passed, and may have dropped tombstones.
 *
 * Blocks; one thread at a time. Each call may use another client of the same cluster. */
#ifndef OTTLA_CLIENT_STATE_READER_H
#define OTTLA_CLIENT_STATE_READER_H

#include "base/vec.h"
#include "client/fetch/fetch.h"
#include "client/state/append.h"
#include "client/state/message.h"
#include "kafka/wire/kerr.h"

/* The error of a read whose leader no follower confirms. It is retriable. */
#define STATE_UNCONFIRMED KERR_REPLICA_NOT_AVAILABLE

/* How far one partition has been read. */
struct state_progress {
    int64_t next;                    /* the offset to read */
    struct reader_position position; /* it moves there when a fetch has been read */
    bool has_read;                   /* any batch */
    int32_t checked_epoch;           /* the epoch of the leader that is known to have all that was read */
    int32_t era;                     /* the era of the last batch (kafka/link/state.h) */
    int64_t era_start;               /* the offset of the first batch of that era */
    bool has_reached_end;            /* since the reader started over */
};

struct state_reader {
    /* Set by the owner, who zeroes the rest. */
    const struct state_topic *topic;
    /* Gets each committed record. false: it has no room for it. */
    bool (*each)(void *ctx, const struct record *record);
    /* All that has been read is void. It is also called before the first record. */
    void (*start_over)(void *ctx);
    /* May be NULL. Gets each batch before its records. With it, lost records (kafka/record/hole.h) are the
     * owner's concern, and do not count as damage. */
    void (*each_batch)(void *ctx, const uint8_t *batch);
    /* May be NULL. Is the broker known not to answer? Asking it would only use up the timeout. */
    bool (*is_silent)(void *ctx, int32_t broker);
    void *ctx;
    bool trusts_leader; /* an unconfirmed leader is no error */
    bool logs_denial;   /* the login is meant to read the topic, so the brokers are to log if it may not */
    int transaction_wait_ms; /* above 0: it reads to the high watermark, and waits so long for transactions */

    /* The results of a call that has succeeded. */
    bool exists;
    const struct leader *unconfirmed; /* not NULL: it may have been replaced, so records may be missing */
    bool is_mirror;                   /* or otherwise read-only; see state_as_mirror */
    bool has_open_transaction;        /* transaction_wait_ms was not enough */
    bool is_damaged;                  /* a batch has been left out since the reader started over */
    int64_t damaged_offset;           /* where the first such batch is */
    int64_t deleted_below;            /* retention or a client has deleted records below this offset; or 0 */
    struct state_chain chain;   /* for partition 0 only; during a callback it is that of the current batch */
    VEC(struct leader) leaders; /* by partition */

    /* private */
    VEC(struct state_progress) partitions;
    bool is_valid;   /* otherwise it must start over */
    bool is_located; /* the last call has found the topic, and has succeeded */
};

/* One attempt to read everything that is committed. It leaves the admin's arena to the callbacks, and does
 * not call its `fail`. Returns 0, also if the topic does not exist, or Kafka's error code with a message; the
 * next call then continues from there. KERR_RECORD_LIST_TOO_LARGE: `each` has had no room. */
int16_t state_reader_catch_up(struct state_reader *reader, struct admin *admin,
                              struct state_message *message);
/* Where partition 0 of a topic that exists has ended. */
struct state_place state_reader_place(const struct state_reader *reader);
/* For the same partition: a link or a restore has brought the records below this offset. */
int64_t state_reader_copied_end(const struct state_reader *reader);
/* For the same partition: its era, which grows whenever a mirror or a restore of it ends. 0: none has. */
int32_t state_reader_era(const struct state_reader *reader);
/* Has it read a batch, in any partition, that was written in this cluster, in this era or a later one? */
bool state_reader_has_own_batch(const struct state_reader *reader, int32_t era);
/* The next call starts over. */
void state_reader_rewind(struct state_reader *reader);
void state_reader_free(struct state_reader *reader);

/* Like client_retriable, but not for a damaged batch, which a reader would get again. */
bool state_is_retriable(int16_t code);

#endif
