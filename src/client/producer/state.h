/* What a producer remembers between writes. producer.c keeps it up to date, and write.c uses it. */
#ifndef OTTLA_CLIENT_PRODUCER_STATE_H
#define OTTLA_CLIENT_PRODUCER_STATE_H

#include "base/uuid.h"
#include "base/vec.h"
#include "client/producer/producer.h"

struct producer_partition {
    int32_t leader; /* -1: none */
    /* Outside of transactions, a producer may raise its epoch by itself to begin again at sequence 0
     * (KIP-360). Leaders check that by partition, so each has its own. */
    int16_t epoch;
    int32_t sequence; /* the first sequence number of the next batch */
    bool has_gap;     /* a batch has failed, so the leader may expect an earlier sequence */
    bool is_in_transaction;
    /* The sequence number and offset of the open transaction's first record here. The offset is -1 until it
     * is acknowledged, and 0 if the leader has not reported it. */
    int32_t first_sequence;
    int64_t first_offset;
    int64_t needless_until_ms; /* monotonic; until then it counts as needing no flush */
};

struct producer_topic {
    char *name;
    struct uuid id; /* zero: not known yet, or the brokers are too old to say */
    /* By index. It never shrinks, since a broker that lags may report fewer than have been written to. */
    VEC(struct producer_partition) partitions;
    int32_t partitions_n; /* as last reported */
    int64_t expires_ms;   /* monotonic; then the leaders are looked up again */
};

struct producer {
    struct client *client;
    struct producer_options options; /* owns its transactional id */
    VEC(struct producer_topic) topics;
    int topics_kept;  /* by the last search for unused ones */
    uint32_t cluster; /* a hash of its id */

    int64_t id; /* NO_PRODUCER_ID: batches have no sequence */
    int16_t epoch;
    bool needs_id;     /* a new one, or a new epoch from the coordinator, before the next batch */
    int64_t ask_id_ms; /* monotonic; until then it writes without one */

    enum { TRANSACTION_NONE, TRANSACTION_OPEN, TRANSACTION_ENDING } transaction;
    bool may_have_begun;       /* at the coordinator, which must then be notified of its end */
    int16_t transaction_error; /* the error of its first record or offset that has failed */
    char *group;               /* whose offsets it has; NULL: none */
    int64_t needless_until_ms; /* as of a partition, for the logs of its coordinators */
    bool is_flushing;          /* by the brokers' last answer */
};

/* These return 0 or Kafka's error code. */

/* Returns the code of the response, or one for having none. */
int16_t producer_call(struct producer *p, const struct client_call *call);
/* The coordinator is still writing the markers of the last transaction. client_do must wait for that. */
int16_t producer_as_retriable(int16_t code);
/* Finds the topic's state or creates it. The pointer is valid until the next call. */
struct producer_topic *producer_find_topic(struct producer *p, struct kstr name);
/* Takes over the leaders. A topic without a leader is no error. */
int16_t producer_update_topic(struct producer *p, struct producer_topic *topic,
                              const struct metadata_response *response);
/* The same after asking any broker. */
int16_t producer_refresh_topic(struct producer *p, struct producer_topic *topic, int timeout_ms);
/* Gets a producer id if one is needed. If duplicates are allowed, it is no error to get none. */
int16_t producer_ensure_id(struct producer *p);
/* Continues without a producer id for a while. */
void producer_drop_id(struct producer *p);
/* Tells the coordinator that the open transaction writes to these partitions. */
int16_t producer_add_to_transaction(struct producer *p, struct producer_topic *topic, int32_t *partitions,
                                    int32_t n);

/* ---- flush.c ---- */

/* After a new epoch: waits until that is on the disk, and has forgotten transactions aborted. */
int16_t producer_flush_epoch(struct producer *p);
/* Before a commit: waits until the transaction's records, offsets and state are on the disk.
 * KERR_INVALID_TXN_STATE: some of them are gone. */
int16_t producer_flush_transaction(struct producer *p);

#endif
