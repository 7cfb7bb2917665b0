/* What the balancer knows of a cluster at one moment: the planner's layout, and beside each of its arrays one
 * with names and states. It uses only Kafka's requests. All memory is from the admin's arena; blocks. */
#ifndef OTTLA_CLIENT_BALANCE_SNAPSHOT_H
#define OTTLA_CLIENT_BALANCE_SNAPSHOT_H

#include "client/admin/moves/moves.h"
#include "client/balance/lock.h"
#include "client/balance/planner.h"

struct snapshot_broker {
    int32_t id;
    struct kstr rack;
    bool is_cordoned; /* all its directories are */
};

struct snapshot_log {
    int64_t bytes, future_bytes;
    int32_t future_disk; /* where the broker is copying it; -1: nowhere */
};

struct snapshot_partition {
    struct move_to at; /* with the ids of its replicas */
    int32_t leader;
    struct snapshot_log *logs; /* one for each replica */
    const move_going *going;   /* its reassignment, or NULL */
};

struct snapshot {
    struct layout layout;                  /* with an obstacle, a replica's broker or disk may be -1 */
    struct snapshot_broker *brokers;       /* the active ones and the dead one, by id */
    struct kstr *paths, *topics;           /* the names of the disks and the topics */
    struct snapshot_partition *partitions; /* in move_order */
    const char *obstacle;                  /* why nothing should begin to move now; NULL: all is well */
    int32_t down_id;                       /* a broker with replicas that is down; -1: there is none */
    bool are_several_down;
    uint64_t preferences; /* a hash of the topics' preferred racks */
};

struct snapshot_scope {
    const int32_t *excluded; /* these brokers are not open */
    int32_t excluded_n;
    int32_t dead_id; /* if this broker is still down, it is dead, and no obstacle; -1: none */
};

/* Renews the lock as it goes. 0 or ADMIN_FAILED. */
int snapshot_take(struct admin *a, struct balance_lock *lock, struct snapshot_scope scope,
                  struct snapshot *s);
/* Sets each partition's traffic: the average over the last window_ms, by the timestamps of its records. 0 or
 * ADMIN_FAILED. */
int snapshot_measure_traffic(struct admin *a, struct balance_lock *lock, int64_t window_ms,
                             struct snapshot *s);

/* These return an index, or -1 if there is no such thing. */
int32_t snapshot_find_broker(const struct snapshot *s, int32_t id);
int32_t snapshot_find_disk(const struct snapshot *s, int32_t broker_id, struct kstr path);
int32_t snapshot_find_partition(const struct snapshot *s, struct kstr topic, int32_t partition);

#endif
