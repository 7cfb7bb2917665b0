/* The producer's lowest layer: one batch, stored whole or not at all. It is for topics that are a log of
 * state, whose writer follows the leader itself and decides what to do after an error. Blocks; the client's
 * thread. */
#ifndef OTTLA_CLIENT_PRODUCER_APPEND_H
#define OTTLA_CLIENT_PRODUCER_APPEND_H

#include "base/vec.h"
#include "client/producer/producer.h"

/* The last version of Produce that names topics; later ones have only ids. */
enum { PRODUCE_BY_NAME = 12 };

struct producer_append {
    struct kstr topic;
    struct uuid topic_id; /* unless it is zero, a broker of Kafka 4.1 or later checks it */
    int32_t partition, leader;
    struct batch_options options; /* compression, and the producer id and sequence, if any */
    size_t max_bytes;             /* the size limit of the batch before compression */
    int timeout_ms;               /* the client's */
    /* the result, if there is a response */
    int16_t error;  /* Kafka's code */
    int64_t offset; /* the offset that the first record was given */
};

struct producer_records {
    VEC_OF(struct producer_record);
};

/* Adds a record of this moment, which borrows both strings. value NULL: a tombstone. */
void producer_records_add_text(struct producer_records *records, const char *key, const char *value);
/* Sends at least one record, and again if the connection breaks. 0: `error` is set, also if the batch is too
 * large to be sent. Otherwise an error of client_do, and the batch may be stored nevertheless. */
int producer_append(struct client *client, struct producer_append *append,
                    const struct producer_records *records, struct arena *arena);

/* Adds a record at the builder's next offset. 0, OE_LIMIT or OE_NOMEM. */
int producer_encode_record(struct batch_builder *builder, const struct producer_record *record);

#endif
