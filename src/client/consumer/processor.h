/* Processes each record of a topic exactly once, as a member of a group. The owner reads records and makes
 * results of them; the processor stores the results and the group's offsets in one transaction.
 *
 * Three things keep a processor that has been replaced from storing anything:
 *
 * 1. Its offsets name its generation, so the group refuses them after a rebalance, and with them its results.
 * 2. A new owner of a partition reads the offsets only when no transaction has any open (KIP-447).
 * 3. There is a transactional id for each partition, GROUP-PARTITION, and a processor writes with that of its
 *    first. A new owner claims those of all its partitions, which aborts at once what a dead one has left
 *    open.
 *
 * After any failure it claims its partitions again, and the owner goes back to the committed offsets. One
 * thread; blocks. Functions return 0 or Kafka's error code. */
#ifndef OTTLA_CLIENT_CONSUMER_PROCESSOR_H
#define OTTLA_CLIENT_CONSUMER_PROCESSOR_H

#include "client/consumer/consumer.h"
#include "client/producer/producer.h"

/* Each returns false if it has failed; the owner keeps the reason. */
struct processor_ops {
    /* Forgets how far it has read, and reports how many partitions the topic has now. */
    bool (*reset)(void *owner, int32_t *partitions_n);
    /* These partitions are the owner's from now on. Each has `committed`, which may be -1, and `metadata`. */
    bool (*restore)(void *owner, const struct position *partitions, int32_t n);
    /* Processes some records, and calls processor_commit unless there were none. */
    bool (*step)(void *owner);
};

struct processor {
    struct consumer consumer; /* for its group and its member */
    struct admin admin;       /* has a client of its own */

    /* For processor_run_step. The owner sets these, and consumer.member, after processor_init. */
    const struct processor_ops *ops;
    void *owner;
    struct kstr topic;
    bool is_indivisible; /* whoever is assigned partition 0 takes all partitions */
    int64_t join_ms;     /* it fails if it has had no valid assignment for so long */

    /* Results of processor_run_step. */
    bool has_partitions;
    bool is_healthy; /* it has taken a step, or has no partitions to take one for */
    /* After an error: what it could not do with the group, such as "join". NULL: one of `ops` has failed. */
    const char *failed_to;

    /* private */
    int transaction_timeout_ms;
    struct producer *producer; /* with the id that was claimed last; NULL: the claim is lost */
    int16_t commit_error;
    uint64_t taken_serial; /* identifies the assignment that the owner has; 0: none */
    int64_t stable_ms;     /* monotonic time when it last had a valid one */
};

/* Does not connect. It borrows the group's name, and what the options point to; their addresses are valid. */
void processor_init(struct processor *p, const struct client_options *options, const char *group,
                    int transaction_timeout_ms);
/* If it has had a member, call consumer_leave first. */
void processor_free(struct processor *p);

/* Follows the group, takes over new partitions, and lets the owner take one step. Call it again and again. It
 * is no error if the group rebalances, or if the processor has been replaced. */
int16_t processor_run_step(struct processor *p);

/* Fences whoever has written for this partition before, and aborts what they left open. Only a processor
 * without a member needs to call this itself. */
int16_t processor_claim(struct processor *p, int32_t partition);
/* Runs the transaction, with these n offsets of the group as a part of it. KERR_PRODUCER_FENCED also if it
 * has no claim. */
int16_t processor_commit(struct processor *p, struct producer_transaction *transaction,
                         const struct producer_offset *offsets, int n);

#endif
