/* Shared by the parts of a share partition. Private to share/. */
#ifndef OTTLA_NODE_COORDINATOR_SHARE_PARTITION_INTERNAL_H
#define OTTLA_NODE_COORDINATOR_SHARE_PARTITION_INTERNAL_H

#include "base/hashmap.h"
#include "node/coordinator/share/in_flight.h"
#include "node/coordinator/share/partition.h"

/* A member with locks. Lives while a delivery refers to it. */
struct share_member {
    struct kstr id; /* owned */
    struct delivery *first;
    int32_t refs; /* deliveries that refer to it, now or in case a write fails */
};

struct share_partition {
    struct in_flight batches;
    struct heap locks; /* deliveries by the ms at which their locks end */
    struct hashmap members;
    /* [start, end] is in flight while there are batches. Without batches both are the next offset to fetch.
     */
    int64_t start, end;
    /* While the end is still `gap_end`, that of the loaded state: offsets from gap_start on without a batch
     * were never delivered. */
    bool gap;
    int64_t gap_end, gap_start;
    int32_t complete; /* offsets in flight, from start on, that are final */
    int32_t state_epoch;
    uint32_t last_write;
    bool loaded;
};

/* ---- deliveries (delivery.c) ---- */

struct share_member *share_member_get(struct share_partition *p, struct kstr id);
/* Releases a reference that was taken by refs++. */
void share_member_put(struct share_partition *p, struct share_member *m);
struct share_member *share_member_find(const struct share_partition *p, struct kstr id);
/* Locks the delivery until `until`, in place of the lock that it may have. */
void delivery_lock(struct share_partition *p, struct delivery *d, int64_t until);
void delivery_unlock(struct share_partition *p, struct delivery *d);
/* Changes state and member (NULL: none); +1 in `more` counts a delivery. Instead of returning to AVAILABLE at
 * the limit it becomes ARCHIVED. false: the transition is not allowed, and nothing has changed. */
bool delivery_move(struct share_partition *p, struct delivery *d, enum record_state to, int more,
                   int32_t limit, struct share_member *member);
/* The same, to be undone if the write fails. */
bool delivery_begin(struct share_partition *p, struct delivery *d, enum record_state to, int32_t limit,
                    uint32_t write);
void delivery_end(struct share_partition *p, struct delivery *d, bool ok);
/* Archives it for good: its offset is no longer in the log, or belongs to an aborted transaction. */
void delivery_archive(struct share_partition *p, struct delivery *d);
/* Gives each offset of the batch a state of its own, with the same lock, or with locks only up to last_locked
 * (the others return to their state before they were acquired). */
void batch_split(struct share_partition *p, struct in_flight_batch *b);
void batch_split_locked(struct share_partition *p, struct in_flight_batch *b, int64_t last_locked,
                        int64_t until);
/* Frees it and releases what it holds. */
void batch_drop(struct share_partition *p, struct in_flight_batch *b);

/* ---- the window (partition.c) ---- */

bool share_gap_active(const struct share_partition *p);
/* How many offsets of [first, last] count as in flight. */
int32_t share_counted(const struct share_partition *p, int64_t first, int64_t last);
/* Drops final offsets at the start. true: the start has moved. */
bool share_advance(struct share_partition *p);
/* Archives the offsets of [first, last] in state `from`, in batches from the one that has `first` on. true:
 * there were any. */
bool share_archive(struct share_partition *p, int64_t first, int64_t last, enum record_state from,
                   bool count_complete);
static inline bool batch_within(const struct in_flight_batch *b, int64_t first, int64_t last) {
    return b->first >= first && b->last <= last;
}
/* The start lies inside the batch. */
static inline bool batch_over_start(const struct share_partition *p, const struct in_flight_batch *b) {
    return b->first < p->start && b->last >= p->start;
}

#endif
