/* What the topic key `ottla.link` (kafka/link/state.h) makes of a replica, for those who serve its clients.
 * mirror.h is for those who feed a mirror. With the log's lock held, unless a function says otherwise. */
#ifndef OTTLA_NODE_REPLICA_ROLE_H
#define OTTLA_NODE_REPLICA_ROLE_H

#include "kafka/link/state.h"
#include "node/replica/replica.h"

static inline bool replica_is_mirror(const struct replica *p) {
    return mirror_state_is_mirror(atomic_load_explicit(&p->mirror, memory_order_relaxed));
}

/* Does it refuse records, and DeleteRecords? Then p->refusal says why. Without the lock it is only a hint. */
static inline bool replica_is_read_only(const struct replica *p) {
    return mirror_state_refuses_writes(atomic_load_explicit(&p->mirror, memory_order_relaxed));
}

/* While it is being restored, no consumer may read it, because a restore creates the ACLs that guard the
 * records only after them. */
static inline bool replica_is_being_restored(const struct replica *p) {
    return atomic_load_explicit(&p->mirror, memory_order_relaxed) == MIRROR_RESTORING;
}

/* log_epoch_end for a client or a follower. A mirror's log lacks the partition's own epoch, and may lack the
 * source's newest ones: for all of those, its last epoch ends at the log end. The log is open. */
void replica_epoch_end(const struct replica *p, int32_t epoch, int32_t *found_epoch, int64_t *end_offset);

/* Where a fetcher's records end, as its request says. */
struct fetched_end {
    int64_t offset;
    int32_t epoch; /* the epoch of its last record; -1: not given */
    uint64_t tag;  /* that epoch's tag */
};

/* Are the fetcher's records a prefix of the log (KIP-320, KIP-595)? If not, *epoch is the fetcher's epoch or
 * the next lower one, and *end is where that ends in this log. Otherwise they stay as they are. An epoch with
 * another tag counts as one that the log lacks. OE_RANGE: the log can say nothing about that end. The log is
 * open. */
int replica_find_divergence(const struct replica *p, const struct fetched_end *fetched, int32_t *epoch,
                            int64_t *end);

/* The epoch that ListOffsets gives with the latest offset: on a mirror one that its log has, or -1. */
int32_t replica_latest_epoch(const struct replica *p);

#endif
