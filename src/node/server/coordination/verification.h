/* Asks the transaction coordinator whether partitions are in a transaction, or adds them to it, before the
 * transaction's first records are written to them. Source: AddPartitionsToTxnManager,
 * ReplicaManager.handleProduceAppend. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_VERIFICATION_H
#define OTTLA_NODE_SERVER_COORDINATION_VERIFICATION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/io/loop.h"
#include "node/coordinator/runtime/coord.h"
#include "node/coordinator/txn/shard.h"

struct request;

/* Depends on the version of the request that has the records. */
enum verification_kind {
    VERIFY_OLD,  /* for clients that do not know TRANSACTION_ABORTABLE */
    VERIFY_ONLY, /* transaction version 1 */
    VERIFY_ADD,  /* transaction version 2: adds the partitions that are not in the transaction */
};

/* Used on the request's loop; lives in the request's memory. */
struct verification_call {
    struct request *request;
    enum verification_kind kind;
    struct txn_add add;
    struct txn_partitions partitions; /* owned */
    void (*done)(struct verification_call *c);
    /* Set by the owner: called before the coordinator is asked again. A marker of the last transaction may
     * have arrived in the meantime and ended what log_verification_begin began, so the owner begins that
     * again, and then calls verification_repeat. */
    void (*again)(struct verification_call *c);
    void *owner;
    /* private */
    struct coord_op op;
    struct mail mail;
    struct timer timer;
    void *state; /* the request's, while it waits for the timer */
    int64_t again_until;
};

void verification_init(struct verification_call *c, struct request *r, enum verification_kind kind,
                       struct kstr transactional_id, int64_t producer_id, int16_t epoch);
void verification_add(struct verification_call *c, struct kstr topic, int32_t partition);
/* `done` runs on the request's loop. There verification_error() returns the outcome for each partition; then
 * call verification_free(). */
void verification_send(struct verification_call *c, void (*done)(struct verification_call *c));
void verification_repeat(struct verification_call *c);
/* 0, or the coordinator's error in the form that the producer may get. */
int16_t verification_error(const struct verification_call *c, struct kstr topic, int32_t partition);
void verification_free(struct verification_call *c);

/* The current value of transaction.partition.verification.enable. Any thread. */
struct node;
bool verification_enabled(struct node *n);

#endif
