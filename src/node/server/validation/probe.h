/* One question at a time to the leader of `_schemas`, which may be this node or another. On the validation
 * thread. */
#ifndef OTTLA_NODE_SERVER_VALIDATION_PROBE_H
#define OTTLA_NODE_SERVER_VALIDATION_PROBE_H

#include "api/fetch.h"
#include "api/list_offsets.h"
#include "base/io/worker.h"
#include "node/replica/replica.h"
#include "node/server/network/peers.h"

struct topic;
struct validator;

enum probe_kind {
    PROBE_START, /* the first offset */
    PROBE_END,   /* the high watermark, once it is not behind that of an earlier leader */
    PROBE_READ,  /* batches from an offset on; another node waits a while for some */
    PROBE_LEAVE, /* only ends the listening */
};

struct probe_answer {
    int16_t error;  /* Kafka's */
    int64_t offset; /* PROBE_READ: the high watermark */
    const uint8_t *bytes;
    size_t len;
};

struct probe {
    struct validator *validator;
    /* Once for each probe_send, never from within it. The answer lives until it returns. */
    void (*answered)(struct probe *p, const struct probe_answer *a);
    /* After a PROBE_READ of this node's own log it listens: this is called when there may be more. */
    void (*woken)(struct probe *p);
    bool busy;
    struct uuid topic_id; /* that was asked about */
    enum probe_kind kind;
    struct replica *listens_to; /* a worker changes it while the probe is busy */
    struct peers *peers;
    /* private */
    int64_t from;
    struct peer_call call;
    union {
        struct {
            struct fetch_request request;
            struct fetch_request_fetch_topic topic;
            struct fetch_request_fetch_partition partition;
        } fetch;
        struct {
            struct list_offsets_request request;
            struct list_offsets_request_list_offsets_topic topic;
            struct list_offsets_request_list_offsets_partition partition;
        } list;
    };
    struct job job;
    struct replica *replica;
    struct probe_answer answer;
    struct waiter waiter;
    struct mail wake;
    atomic_bool waking;
};

/* Call with `validator`, `answered` and `woken` set, and the rest zeroed. */
void probe_init(struct probe *p);
/* topic: `_schemas`, whose partition has a leader; NULL for PROBE_LEAVE. */
void probe_send(struct probe *p, enum probe_kind kind, const struct topic *topic, int64_t from);
/* When no worker runs any more. */
void probe_free(struct probe *p);

#endif
