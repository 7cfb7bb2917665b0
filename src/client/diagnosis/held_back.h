/* The records that open transactions hold back from readers with read_committed: all that a partition has
 * from the first record of its oldest open transaction on, also those of other producers. It uses only
 * Kafka's requests. All memory is from the admin's arena. */
#ifndef OTTLA_CLIENT_DIAGNOSIS_HELD_BACK_H
#define OTTLA_CLIENT_DIAGNOSIS_HELD_BACK_H

#include "client/admin/admin.h"

struct held_back {
    struct kstr topic;
    int64_t records; /* offsets, in all its partitions */
    int32_t partitions;

    /* The transaction in the partition that holds back the most. What the user may not see stays unknown: its
     * producer needs Read on the topic, and the rest Describe on its transactional id. */
    int32_t partition;
    int64_t offset;              /* where the transaction's first record is */
    int64_t producer_id;         /* -1: not known */
    struct kstr id;              /* null: not known, or no coordinator has it open */
    int64_t open_ms, timeout_ms; /* with `id` */
};

/* partition -1: all. NULL: nothing is held back, or the leaders do not say. No failure is reported. */
const struct held_back *held_back_ask(struct admin *a, const char *topic, int32_t partition);

/* "transaction 'w' (…) holds back 5 records of orders:0, from offset 7 on". It holds a name that a client
 * chose. */
const char *held_back_sentence(struct admin *a, const struct held_back *h);
/* What to do about it, with commands in backquotes. */
const char *held_back_fix(struct admin *a, const struct held_back *h);

#endif
