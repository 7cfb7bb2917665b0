/* Transaction markers: written to the partitions of a transaction that has ended. For WriteTxnMarkers they
 * are written once, to the partitions on this node. For our own transaction coordinator they are written to
 * the leaders, wherever these are, and repeated until all are written. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_MARKERS_H
#define OTTLA_NODE_SERVER_COORDINATION_MARKERS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/coordinator/runtime/coord.h"
#include "node/server/coordination/gather.h"

struct markers;
struct node;
struct peers;
struct replica;
struct txn_markers;

/* One marker and its partition. The owner keeps it until `done`, which may be called at once, and on any
 * thread. */
struct marker_slot {
    struct kstr topic;
    int32_t partition;
    _Atomic int16_t error; /* a Kafka error code, once done */
    /* private */
    struct marker_write *write;
    struct replica *replica;  /* a reference, while the slot waits for its job */
    struct marker_slot *next; /* in that job */
    struct gathered link;
    struct coord_op op;
    struct coord_marker marker;
};

struct marker_write {
    struct node *node;
    int64_t producer_id, now_ms;
    int32_t coordinator_epoch;
    int16_t epoch, transaction_version;
    bool commit;
    bool is_durable; /* a marker counts only when it is on the disk */
    int32_t n;
    struct marker_slot *slots;
    void (*done)(struct marker_write *w);
    void *owner;
    _Atomic int32_t left; /* private */
};

/* Begins n writes to this node's partitions. The markers of one partition keep their order. The group
 * coordinator writes those of __consumer_offsets, because it acts on them. Call it on `loop`, or on a worker;
 * the loop gets the ends of the jobs. */
void marker_writes_begin(struct marker_write *writes, int32_t n, struct loop *loop);

/* For the transaction coordinator of one thread, with that thread's connections. Everything runs on that
 * thread, except for create and destroy. */
struct markers *markers_create(struct node *n, struct coord *txn, struct peers *peers);
/* The coordinator learns through TXN_API_MARKED which markers are written. Copies its arguments. */
void markers_send(struct markers *m, const struct txn_markers *what);
/* Nothing new begins. true: nothing is under way, so markers_destroy may follow. */
bool markers_stop(struct markers *m);
void markers_destroy(struct markers *m);

#endif
