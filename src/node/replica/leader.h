/* What the leader of a partition knows of its followers: how far each has fetched, which are in sync, and the
 * resulting high watermark (rules ). Reference: Partition, Replica.
 *
 * Call everything here with the log's lock held, and with the log open where an offset is needed. Times are
 * monotonic milliseconds.
 *
 * The ISR belongs to the controller. The leader asks for one change at a time (isr.h sends it), and waits for
 * the answer or for newer metadata. Invariants, which leading_check asserts:
 *   1. A member that is to join counts for the high watermark at once; one that is to leave counts until its
 *      leaving is confirmed. So the set that the high watermark waits for contains the controller's ISR
 *      (R-203, R-231).
 *   2. There is a joining or leaving follower only while a change is requested. */
#ifndef OTTLA_NODE_REPLICA_LEADER_H
#define OTTLA_NODE_REPLICA_LEADER_H

#include <stdbool.h>
#include <stdint.h>

#include "node/replica/replica.h"

struct known_broker;
struct partition;

enum { EPOCH_NOT_HEARD = -2 }; /* -1: the follower did not say */

struct follower {
    struct known_broker *broker;
    int64_t end, log_start; /* its log end; -1: it has not fetched in this epoch */
    int64_t leader_end;     /* our log end at its last fetch */
    int64_t fetched_ms;     /* the time of that fetch */
    int64_t caught_up_ms;   /* when it last had everything that we had at that time */
    int64_t began_ms;       /* its first fetch since its broker has restarted, or its log got shorter */
    int64_t passed_ms;      /* when an append last left it behind */
    int64_t delay_ms;       /* how long it took to confirm its newest records */
    int64_t broker_epoch;   /* the broker epoch that its last fetch named */
    int64_t lost_epoch;     /* the broker epoch in which it lost the log's directory; or -1 */
    /* the broker epoch in which it was found to be in sync; after a later registration it may have fewer
     * records */
    int64_t joining_epoch;
    int64_t cut_to;        /* it has yet to follow a cut of the mirror to this offset; or -1 */
    bool heard;            /* it has fetched in this epoch */
    bool start_is_current; /* it has also named its log_start since ours last moved back */
    bool lags;             /* it was found to lag, and has not fetched since */
    bool is_left_out;      /* it last left the ISR because it is avoided, not because it lagged */
    bool missing, awaited, out_of_sync; /* it is included in these counters of its known_broker */
    bool in_isr, joining, leaving;      /* in the committed ISR; in the requested one */
    bool in_elr;
    bool had_no_more; /* it has returned without records that the leader lacks (unclean.h) */
};

struct leading {
    int64_t epoch_start;         /* log end when this epoch began here; -1: the log was not opened since */
    int64_t end;                 /* log end after the last append */
    uint32_t pending_isr_change; /* number of the requested ISR change; 0: none */
    uint32_t last_isr_change;
    int64_t not_before_ms;   /* no new request before that time, because the last one was refused */
    struct commit_waits low; /* for the low watermark (DeleteRecords) */
    int32_t n;
    struct follower followers[];
};

/* The metadata makes this node the leader, or changes the partition that it leads. again: in the same epoch
 * as before. */
void leading_update(struct replica *p, const struct partition *now, bool again);
/* This node no longer leads: waiters for the low watermark end with err. */
void leading_end(struct replica *p, int err);
/* Call this once the log end at which the epoch began is known. */
void leading_begin(struct replica *p);

/* The log end has moved. Followers that were at the old log end count as caught up until the time when their
 * broker was last heard from: a follower that has everything says so once, and later says only that it is
 * alive. */
void leading_appended(struct replica *p);
/* The mirror's log has been cut back to its present end. Nothing that the followers have said counts any
 * more, and each has to cut its log before its fetches count again. Does nothing without any. */
void leading_cut(struct replica *p);
/* The offset to which that follower must first cut its log if it fetches at `offset`; -1: no cut is
 * needed. */
int64_t leading_pending_cut(struct replica *p, int32_t id, int64_t offset);
/* Has every follower in sync shown, since the last cut and in this epoch, that its log matches ours? */
bool leading_all_match(const struct replica *p);
/* A broker was unfenced, a directory assigned, or an ISR change decided: followers that are far enough may
 * join. */
void leading_look_for_joiners(struct replica *p);

/* The lowest log end that counts for the high watermark, at most `end`. -1: the high watermark does not move,
 * because fewer than min.insync.replicas are in sync. */
int64_t leading_least_end(const struct replica *p, int64_t end);
/* Has the high watermark passed the start of this leader's epoch? Also true if there are no
 * followers. */
bool leading_is_settled(const struct replica *p);
/* Are at least `least` replicas in sync, including those that are joining? */
bool leading_is_enough(const struct replica *p, int32_t least);
/* The lowest log start of this replica and the live followers. */
int64_t leading_low_watermark(const struct replica *p);
/* Notifies w when the low watermark passes w's offset. It must not have passed it yet. */
void leading_await_low(struct replica *p, struct commit_waiter *w);

/* A follower's fetch, once its offset was found to match the log. */
struct follower_fetch {
    int32_t id;
    int64_t broker_epoch; /* -1: the fetch does not name one */
    int64_t offset, log_start;
    int64_t now_ms;
};
/* Is the broker a follower of this partition, and is the fetch from its current process? 0; OE_NOTFOUND: it
 * is not in the assignment that we know; OE_NOT_LEADER: the broker epoch is stale. */
int leading_knows(const struct replica *p, const struct follower_fetch *f);
/* Records the fetch (after leading_knows): the high and low watermark may move, and the follower may join the
 * ISR. */
void leading_heard(struct replica *p, const struct follower_fetch *f);
/* Is the log end that we last heard of at least that of this fetch? */
bool leading_remembers(const struct replica *p, const struct follower_fetch *f);
/* The log start has moved back. An answer with the former, higher start may still be on its way to a
 * follower. */
void leading_start_moved_back(struct replica *p);
/* Is it known that every follower's log starts where ours does? Followers that are down count too. */
bool leading_start_is_replicated(const struct replica *p);
/* Is that broker's replica in the ISR? Throttles do not hold back replicas in sync. */
bool leading_has_in_sync(const struct replica *p, int32_t id);
/* May the high watermark wait for that broker's replica? Also false if this one does not lead. */
bool leading_waits_for(const struct replica *p, int32_t id, int64_t now_ms);
/* Is that broker's replica in the ISR or the ELR? Then the high watermark has never passed it. */
bool leading_counts_on(const struct replica *p, int32_t id);

/* The replica from which a consumer that fetches from this offset should read instead: among the followers in
 * sync that have the offset and are near, as the caller decides, the one with the highest log end. -1: there
 * is none, or this node is near itself (R-243, RackAwareReplicaSelector). */
int32_t leading_closest(const struct replica *p, int64_t offset, bool (*is_near)(void *arg, int32_t broker),
                        void *arg);

/* Requests an ISR change that removes followers that have lagged for too long or are avoided,
 * and adds those that may join. False: all are in sync and at the end, so the partition need not be checked
 * before the next append. */
bool leading_look_for_laggards(struct replica *p, int64_t now_ms);

/* The requested ISR: broker ids and the broker epochs that they fetched with (-1: not known), this node
 * included with `own_epoch`. Both arrays hold n + 1 entries. Returns their number. */
int32_t leading_proposed_isr(const struct replica *p, int64_t own_epoch, int32_t *ids, int64_t *epochs);
/* The controller's answer to a requested change: code 0 with the partition as it is now, or an
 * error. True: the request stands and must be sent again. An answer to any other request than the current one
 * is ignored. */
struct isr_answer {
    int16_t error;
    int32_t leader_epoch, partition_epoch;
    const int32_t *isr;
    int32_t isr_n;
};
bool leading_answered(struct replica *p, uint32_t number, const struct isr_answer *a);

#endif
