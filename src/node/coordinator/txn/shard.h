/* The transaction coordinator's state for one partition of __transaction_state. Pure: no I/O, no clock.
 * Source of behaviour: TransactionCoordinator, TransactionStateManager, TransactionMarkerChannelManager of
 * the reference; KIP-98, 360, 890, 939.
 *
 * The runtime (coordinator/runtime/) drives it as described in kafka/record/shard.h. Apart from records, two
 * things leave the shard:
 *   - Requests for a producer id, when one is needed (txn_env.producer_id).
 *   - Markers: when PrepareCommit or PrepareAbort is committed, txn_env.send_markers() is told which markers
 *     to write. TXN_API_MARKED reports that this is done, and the shard writes CompleteCommit or
 *     CompleteAbort. After a load the shard sends the markers of the transactions that it found prepared, as
 *     soon as that is committed. So a marker may be written twice, which does no harm.
 *
 * The answer to EndTxn leaves when Prepare… is committed: from then on the outcome is fixed. */
#ifndef OTTLA_NODE_COORDINATOR_TXN_SHARD_H
#define OTTLA_NODE_COORDINATOR_TXN_SHARD_H

#include "config_structs.h"
#include "kafka/record/shard.h"
#include "node/coordinator/txn/partitions.h"

struct arena;
struct txn_shard;

/* A transaction whose outcome is fixed and must be written to its partitions. Borrowed, valid during the
 * call. */
struct txn_markers {
    struct kstr id;
    int64_t producer_id;
    int16_t epoch, version; /* version: the transaction version of the client */
    int32_t coordinator_epoch;
    bool commit;
    const struct txn_partitions *partitions; /* not empty */
    bool is_durable;                         /* */
};

struct txn_env {
    void *arg;
    /* -1: none is available at the moment */
    int64_t (*producer_id)(void *arg);
    int16_t (*version)(void *arg);                                      /* the feature transaction.version */
    void (*send_markers)(void *arg, const struct txn_markers *markers); /* must not enter the shard */
    /* A transaction is aborted, because it has been open for too long. May be NULL. */
    void (*timed_out)(void *arg, struct kstr id, const struct txn_partitions *partitions, int32_t timeout_ms);
};

enum txn_api {
    TXN_API_INIT,     /* struct init_producer_id_request → …_response */
    TXN_API_ADD,      /* struct txn_add → struct txn_added */
    TXN_API_END,      /* struct txn_end → struct txn_ended */
    TXN_API_DESCRIBE, /* struct kstr → struct describe_transactions_response_transaction_state */
    TXN_API_LIST,     /* struct txn_list → struct list_transactions_response */
    TXN_API_MARKED,   /* struct txn_marked → no response */
};

/* Adds partitions to a transaction, or asks whether they are in it. */
struct txn_add {
    struct kstr id;
    int64_t producer_id;
    int16_t epoch, client_version;
    bool verify_only;
    const struct txn_partitions *partitions;
    bool makes_durable; /* with verify_only: the open transaction ends as R-309 says */
};

/* error: for all. missing: partitions that verify_only did not find (TRANSACTION_ABORTABLE). */
struct txn_added {
    int16_t error;
    struct txn_partitions missing; /* in the arena: not to be freed */
};

struct txn_end {
    struct kstr id;
    int64_t producer_id;
    int16_t epoch, client_version;
    bool commit;
};

struct txn_ended {
    int16_t error, epoch;
    int64_t producer_id; /* −1 and −1: not given */
    bool is_durable;     /* the answer must wait until the outcome is on the disk */
};

struct txn_list {
    const struct list_transactions_request *request;
    /* Tests an id against the request's pattern; NULL: no pattern was given. */
    bool (*matches)(void *arg, struct kstr id);
    void *arg;
};

/* Markers are written. fenced: a newer coordinator has taken over the transaction. */
struct txn_marked {
    struct kstr id;
    int64_t producer_id;
    int16_t epoch;
    int32_t coordinator_epoch;
    bool fenced;
    /* The markers of a durable transaction are reported twice: when they are on their disks, and again when
     * the completion is. After an error, the completion may not be in the log: repeat the first report. */
    enum txn_stage { TXN_MARKED, TXN_MARKED_DURABLY, TXN_COMPLETED_DURABLY } stage;
};

/* A request. All of it is borrowed until the answer. */
struct txn_event {
    enum txn_api api;
    const void *request;
    struct arena *arena; /* memory for the response */
};

/* config and env are borrowed; config may change between steps. */
struct txn_shard *txn_shard_create(const struct txn_config *config, const struct txn_env *env,
                                   int32_t coordinator_epoch, uint64_t seed);
void txn_shard_free(struct txn_shard *s);
/* This node keeps the partition, in a newer leader epoch: markers that are on their way are sent again. */
void txn_shard_set_epoch(struct txn_shard *s, int32_t coordinator_epoch);

int txn_shard_replay(struct txn_shard *s, struct kbytes key, struct kbytes value); /* 0 or OE_CORRUPT */
void txn_shard_loaded(struct txn_shard *s, struct shard_now now);
/* Afterwards: everything that was replayed until then is committed, so the outcomes in it are decided
 * (R-304). */
void txn_shard_settled(struct txn_shard *s, struct shard_now now);

void txn_shard_step(struct txn_shard *s, const struct txn_event *event, struct shard_now now,
                    struct shard_result *result);
int64_t txn_shard_deadline(const struct txn_shard *s);
bool txn_shard_tick(struct txn_shard *s, struct shard_now now, struct shard_result *result);
/* error: nothing was appended, or the shard is being removed. A step whose records were appended gets 0,
 * however late. */
void txn_shard_written(struct txn_shard *s, void *after, int16_t error, struct shard_now now);

/* The answer if no shard has anything: the unknown state names of the request. NULL: no memory. */
struct list_transactions_response *txn_list_none(const struct txn_list *list, struct arena *a);
/* The answer to a request that failed as a whole (NULL: no memory, or there is none), and the error that a
 * client gets when the write failed (TransactionStateManager.appendTransactionToLog). */
void *txn_error_response(enum txn_api api, const void *request, int16_t error, struct arena *a);
int16_t txn_error_for_client(int16_t error);
int64_t txn_shard_count(const struct txn_shard *s);

#endif
