/* A request that ends when all its parts are settled. Some parts wait until a replica has committed an
 * offset: until its followers have the records, or its disk. The time for that is limited.
 *
 * Parts settle on any thread, and the time may end while the last of them does: `finish` is called once.
 *
 *     commit_wait_init(w, r, WAIT_PRODUCE, finish);       one part, the caller's own, is not settled
 *     commit_wait_add(w);                                 another one
 *     commit_wait_begin(w, a, replica, replica_await);    another one, which waits
 *     commit_wait_limit(w, timeout_ms);
 *     commit_wait_settle(w);                              the caller's own: finishes if nothing waits */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_COMMIT_WAIT_H
#define OTTLA_NODE_SERVER_PARTITIONS_COMMIT_WAIT_H

#include <stdint.h>

#include "base/io/loop.h"
#include "node/replica/replica.h"
#include "node/server/network/measure.h"

struct request;

/* A part that waits; its owner's, as long as the request. */
struct awaited {
    struct commit_waiter in_replica; /* the owner sets its offset */
    struct commit_wait *all;
    struct awaited *next;
    struct replica *replica; /* a reference */
    /* Any thread, once, set by the owner: err is 0, that of a commit_waiter, or OE_TIMEOUT. */
    void (*settled)(struct awaited *a, int err);
};

struct commit_wait {
    struct request *request;
    void (*finish)(struct request *r); /* on the request's loop; calls commit_wait_end */
    struct awaited *awaited;           /* those that wait, or have */
    struct timer timer;
    int64_t limited_ms; /* when the time limit was set */
    int32_t timeout_ms;
    enum measured_wait kind;
    int32_t watched;     /* how many of them are counted in the metrics */
    _Atomic int pending; /* parts that are not settled */
};

void commit_wait_init(struct commit_wait *w, struct request *r, enum measured_wait kind,
                      void (*finish)(struct request *r));
/* Any thread that settles one of the parts itself later. */
void commit_wait_add(struct commit_wait *w);
/* The same, with the replica's log locked: `await` notifies the replica. */
void commit_wait_begin(struct commit_wait *w, struct awaited *a, struct replica *p,
                       void (*await)(struct replica *p, struct commit_waiter *in_replica));
/* Loop thread: limits the time, from now on, if something waits. Does nothing when it is limited already. */
void commit_wait_limit(struct commit_wait *w, int32_t timeout_ms);
/* Loop thread. The request may have ended when this returns. */
void commit_wait_settle(struct commit_wait *w);
/* Loop thread, in `finish`, before the request is answered: gives back the replicas. */
void commit_wait_end(struct commit_wait *w);

/* Loop thread: the follower that this part waits for, or the leader if all are slow alike; -1: not known. */
int32_t commit_wait_whom(const struct awaited *a);

#endif
