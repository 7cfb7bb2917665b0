/* A receipt says where one round's records went in one partition of the target or of the letters' topic. It
 * is written into the state topic, in the same transaction, for recovery.c.
 *
 * Its key is sent:target:PARTITION or sent:letters:0, so compaction keeps the last of each partition. Its
 * value is null, so it means nothing to the state, and expires as any tombstone does. It has two headers,
 * whose numbers are big-endian:
 *
 *   place     state topic's id, topic's id, topic (int8), partition (int32), offset (int64), time (int64)
 *   sources   the records' offsets in the state topic (int64 each)
 *
 * A tombstone with the key sent:target or sent:letters settles that topic's receipts before it. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_SCHEDULER_RECEIPT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_SCHEDULER_RECEIPT_H

#include "services/connect/connectors/scheduler/round.h"

struct scheduler_receipt {
    struct uuid state_id, topic_id;
    enum scheduler_topic topic;
    int32_t partition;
    int64_t offset;  /* offset of the round's first record in the partition */
    int64_t time_ms; /* the round's */
    struct kbytes sources;
};

/* Adds them to the changes of a round whose deliveries or waiting letters have been written. Returns
 * whether there are any. */
bool scheduler_receipts_add(struct scheduler_round *round, struct uuid state_id, struct uuid topic_id);
/* Borrows from the record. false: it is no receipt. */
bool scheduler_receipt_read(const struct record *record, struct scheduler_receipt *out);

void scheduler_receipts_settle(struct scheduler_round *round, enum scheduler_topic topic);
/* If so, *topic says whose receipts. */
bool scheduler_receipts_are_settled_by(const struct record *record, enum scheduler_topic *topic);

#endif
