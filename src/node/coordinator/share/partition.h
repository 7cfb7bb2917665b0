/* A share partition: the state of one share group in one topic partition that this node leads. It knows which
 * records were delivered to which member, for how long and how often, and which ones are done. Pure: no I/O,
 * no clock. Source of behaviour: SharePartition (KIP-932, KIP-1155, KIP-1206, KIP-1222) of the reference.
 *
 * The driver (server/shares) holds a lock while it uses it. It loads the state that __share_group_state has
 * (share_partition_load), and from then on calls
 *
 *     share_partition_acquire       records that were read go to a member
 *     share_partition_acknowledge   a member acknowledges records
 *     share_partition_release       a member has gone
 *     share_partition_expire        locks or back-offs have ended
 *     share_partition_log_start     the log's start has moved
 *
 * Acknowledge, release and expire leave a struct share_write: what must be written to __share_group_state. An
 * acknowledgement counts, and is answered, once that is done: share_partition_written(). Until then its
 * offsets can be neither acquired nor acknowledged again; if the write fails, they return to their former
 * state.
 *
 * queue.h adds back-off and dead letters. */
#ifndef OTTLA_NODE_COORDINATOR_SHARE_PARTITION_H
#define OTTLA_NODE_COORDINATOR_SHARE_PARTITION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/kstr.h"
#include "base/vec.h"
#include "node/coordinator/share/state_batch.h"

struct share_partition;

/* From the configuration of the group and the broker; may differ from call to call. */
struct share_limits {
    int32_t max_record_locks;     /* share.partition.max.record.locks */
    int32_t delivery_count_limit; /* share.delivery.count.limit */
    int32_t lock_duration_ms;     /* share.record.lock.duration.ms */
    bool renew;                   /* share.renew.acknowledge.enable */
};

enum share_acquire_mode { SHARE_BATCH_OPTIMIZED = 0, SHARE_RECORD_LIMIT = 1 };

/* A record batch that was read. */
struct share_source {
    int64_t base, last, producer_id; /* −1: no producer */
    bool transactional, abort_marker;
};

struct share_aborted {
    int64_t producer_id, first_offset;
};

struct share_fetch {
    struct kstr member;
    enum share_acquire_mode mode;
    int32_t batch_size, max_records;
    int64_t fetch_offset;               /* where the read began: share_partition_next_fetch() */
    const struct share_source *batches; /* in order */
    size_t batches_n;
    /* with read_committed: the aborted transactions that touch the batches */
    const struct share_aborted *aborted;
    size_t aborted_n;
};

/* Records that a member has acquired. */
struct share_acquired {
    int64_t first, last;
    int16_t delivery_count;
};

struct share_acquired_list {
    VEC_OF(struct share_acquired);
};

enum share_acknowledge_type { SHARE_GAP = 0, SHARE_ACCEPT, SHARE_RELEASE, SHARE_REJECT, SHARE_RENEW };
enum { SHARE_ACKNOWLEDGE_TYPES = SHARE_RENEW + 1 };

struct share_acknowledgement {
    int64_t first, last;
    /* one for all, or one for each offset; the caller has checked that they are known and that the number is
     * right */
    const int8_t *types;
    int32_t types_n;
};

/* What must be written, and the values that go with it. */
struct share_write {
    uint32_t id; /* for share_partition_written(); 0: nothing waits for it */
    int32_t state_epoch, delivery_complete;
    int64_t start_offset;
    struct state_batches batches; /* n 0: nothing to write. Belongs to the caller: share_write_free() */
    /* Records among them that are given up, and the offset of the last: */
    int64_t dropped, last_dropped;   /* at the delivery limit, or because their letter is no longer wanted */
    int64_t rejected, last_rejected; /* because a consumer has rejected them */
    int64_t expired;                 /* offsets whose locks have ended */
    int64_t timed_out, last_timed_out; /* those of them that become dead letters */
    bool has_letters; /* `rejected` also counts some that do, whatever their consumers said */
    int32_t merges;   /* counts the merges of finished ranges that this write repeats in the stored state */
    bool has_accepted;
};

struct share_partition *share_partition_create(void);
void share_partition_destroy(struct share_partition *p);

/* start: the known one, or, if it was never set, that of share.auto.offset.reset. 0, or OE_CORRUPT: such a
 * state cannot have been written; p is then not loaded. Call once. */
int share_partition_load(struct share_partition *p, int64_t start, int32_t state_epoch,
                         const struct state_batch *batches, size_t n);

/* Where the next read begins. */
int64_t share_partition_next_fetch(const struct share_partition *p);
/* Is there room for more locks, or an offset that can be acquired again? */
bool share_partition_can_acquire(const struct share_partition *p, const struct share_limits *l);
/* A fetch of this many records cannot acquire anything after the record batch that has this offset: later
 * batches need not be looked at. */
int64_t share_partition_reach(const struct share_partition *p, int64_t fetch_offset, int32_t max_records);
/* Appends the acquired records to out. Returns the number of offsets (including those of gaps and markers).
 */
int64_t share_partition_acquire(struct share_partition *p, const struct share_fetch *f,
                                const struct share_limits *l, int64_t now_ms,
                                struct share_acquired_list *out);

/* All or nothing. 0, or a Kafka error code with a sentence in *why; then there is nothing to write. */
int16_t share_partition_acknowledge(struct share_partition *p, struct kstr member,
                                    const struct share_acknowledgement *a, size_t n,
                                    const struct share_limits *l, int64_t now_ms, struct share_write *w,
                                    const char **why);
void share_partition_release(struct share_partition *p, struct kstr member, const struct share_limits *l,
                             struct share_write *w);
/* When the first lock or back-off ends (monotonic), or INT64_MAX. */
int64_t share_partition_deadline(const struct share_partition *p);
/* Ends the locks and back-offs that are due. This counts at once; w is written so that delivery counts are
 * remembered. */
void share_partition_expire(struct share_partition *p, const struct share_limits *l, int64_t now_ms,
                            struct share_write *w);
/* The write of w is in the log, or has failed. Back-offs may begin, and dead letters become due. true: more
 * can be fetched than before. */
bool share_partition_written(struct share_partition *p, const struct share_write *w, bool ok);
void share_write_free(struct share_write *w);

/* The log's start has passed the next offset to fetch. */
void share_partition_log_start(struct share_partition *p, int64_t offset);

int32_t share_partition_state_epoch(const struct share_partition *p);

/* For metrics and messages. */
int64_t share_partition_start(const struct share_partition *p);
int64_t share_partition_done(const struct share_partition *p);      /* the start, plus later final offsets */
int32_t share_partition_in_flight(const struct share_partition *p); /* offsets */
int64_t share_partition_batches(const struct share_partition *p);   /* in flight */

#endif
