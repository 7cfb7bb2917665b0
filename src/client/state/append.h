/* Writes one batch to partition 0 of a state topic, whole or not at all, and waits for all replicas in sync.
 *
 * The functions that take an admin block, use its arena, and do not call its `fail`. They return 0 or Kafka's
 * error code. After a retriable one, the batch may be stored nevertheless. */
#ifndef OTTLA_CLIENT_STATE_APPEND_H
#define OTTLA_CLIENT_STATE_APPEND_H

#include "client/fetch/leaders.h"
#include "client/producer/append.h"
#include "client/state/topics.h"

/* The producer id for STATE_GUARD_ONE_PRODUCER, with "ottla" in its highest bytes. A controller counts its
 * ids from 0, and those of the other guards lie above this one. */
#define STATE_ONE_PRODUCER_ID INT64_C(0x6f74746c61000000)

/* One attempt, whatever others have written. */
int16_t state_append(struct admin *admin, const struct leader *leader,
                     const struct producer_records *records);

/* ---- writing only if nothing has changed ---- */

/* The producer of the last batch that was read, if that batch was guarded. Zeroed, there is none. */
struct state_chain {
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence; /* the next one */
};

/* Where a topic ended when it was read. */
struct state_place {
    struct leader leader;
    int64_t end; /* the offset of the next record */
    struct state_chain chain;
};

/* The chain after this batch. A reader calls it for each batch. Pure. */
struct state_chain state_chain_after(const struct state_topic *topic, const uint8_t *batch);
/* With STATE_GUARD_ONE_PRODUCER, a place without a chain needs this before a write. It takes the chain from
 * the leader, which may know of later writes than the reader. So write only a record that changes nothing,
 * and then read again. */
int16_t state_chain_ask(struct admin *admin, struct state_place *place);

/* Appends the records unless another guarded writer has appended since the place was read; then it returns
 * KERR_OUT_OF_ORDER_SEQUENCE_NUMBER. It follows the leader, and sends the same batch until its fate is known
 * or the monotonic deadline has passed. Equal records of another writer count as this one's.
 *
 * *offset is that of the first record. If it is above place->end, an unguarded writer has come in between. */
int16_t state_append_if_unchanged(const struct state_topic *topic, struct admin *admin,
                                  const struct state_place *place, const struct producer_records *records,
                                  int64_t deadline_ms, int64_t *offset);

#endif
