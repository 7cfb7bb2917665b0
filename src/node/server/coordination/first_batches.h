/* The first batch of a transaction in a partition waits until the transaction coordinator knows of it: its
 * bytes are copied, and it is appended later with a guard, which proves that nothing of the producer was
 * written meanwhile (log_verification_begin). Source: ReplicaManager.handleProduceAppend.
 *
 * Used on the request's loop; lives in the request's memory. */
#ifndef OTTLA_NODE_SERVER_COORDINATION_FIRST_BATCHES_H
#define OTTLA_NODE_SERVER_COORDINATION_FIRST_BATCHES_H

#include <stddef.h>
#include <stdint.h>

#include "node/server/coordination/verification.h"
#include "node/server/network/appender.h"

struct replica;

struct first_batch {
    struct append_task task; /* first; it gets the guard */
    struct first_batch *next;
    struct first_batches *all;
    struct replica *replica; /* a reference */
    void *owner;
    uint64_t guard;
    int err;           /* OE_INVALID: the producer's epoch is too old; or one of the log's */
    bool needs_answer; /* the coordinator is asked about it */
    size_t n;
    uint8_t bytes[];
};

struct first_batches {
    struct verification_call call;
    void (*verified)(struct first_batches *f);
    struct first_batch *first, **last; /* that wait */
    struct append_task barrier;        /* before the coordinator is asked again */
    bool verify;                       /* transaction.partition.verification.enable */
};

/* All batches of a request are of one producer; `batch` is any of them. */
void first_batches_init(struct first_batches *f, struct request *r, enum verification_kind kind,
                        struct kstr transactional_id, const uint8_t *batch);
/* A transactional batch. 0: it need not wait; OE_AGAIN: it does, and `tasks` has got one that looks at its
 * log; or OE_NOMEM. */
int first_batches_hold(struct first_batches *f, struct replica *p, const uint8_t *batch, size_t n,
                       void *owner, struct appender *tasks);
/* Verifies all waiting batches, when their tasks are done and call.add.id no longer points into the
 * connection's buffer. `verified` runs on the request's loop, perhaps
 * from within: it takes each batch's `err` or first_batches_error, and finally calls first_batches_free. */
void first_batches_ask(struct first_batches *f, void (*verified)(struct first_batches *f));
/* 0, or the coordinator's error. */
int16_t first_batches_error(const struct first_batches *f, const struct first_batch *b);
void first_batches_free(struct first_batches *f);

#endif
