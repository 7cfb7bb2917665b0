/* The way of a record between a connector and a topic:
 *
 *   source -> transformations -> converters -> topic -> converters -> transformations -> sink
 *
 * Errors are those of data/error.h. One owner, the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_CHAIN_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_CHAIN_H

#include "client/producer/producer.h"
#include "kafka/record/record.h"
#include "services/connect/plugins/connector.h"

/* Where a record has failed, and why. */
struct connect_fault {
    const char *stage; /* Kafka Connect's name for it: "VALUE_CONVERTER" */
    const char *class_name;
    struct connect_error error;
};

struct connect_chain {
    const struct connect_connector *connector; /* NULL: it is stopped */
    struct connect_schemas *schemas;
    void *converters[CONNECT_CONVERTER_PARTS];
    void **transforms, **predicates;              /* by stage */
    int converters_n, transforms_n, predicates_n; /* that have started */
};

/* A record as a sink's task has read it. */
struct connect_input {
    const char *topic;
    int32_t partition;
    struct record record;
    int32_t leader_epoch; /* leader epoch of its batch; -1: not known */
    uint64_t tag;         /* tag of that epoch */
};

static inline struct connect_origin connect_input_origin(const struct connect_input *input) {
    return (struct connect_origin){input->topic, input->partition, input->record.offset, input->leader_epoch,
                                   input->tag};
}

/* Creates a pool of schemas, and sets task->schemas to it. After an error it is stopped. */
int connect_chain_start(struct connect_chain *chain, struct connect_task *task,
                        const struct connect_connector *connector, struct connect_error *error);
/* Allows one that is stopped. */
void connect_chain_stop(struct connect_chain *chain);
/* Should it be stopped and started before the next record? With a full pool, good records would fail. */
static inline bool connect_chain_needs_restart(const struct connect_chain *chain) {
    return !chain->connector || connect_schemas_is_crowded(chain->schemas);
}

/* For a source. *record is transformed in place. What is new is in the arena. *out is not set if the record
 * is dropped, and has the timestamp -1 if the record has none. */
int connect_chain_encode(const struct connect_chain *chain, struct connect_record *record,
                         struct arena *arena, struct producer_record *out, bool *is_dropped,
                         struct connect_fault *fault);
/* For a sink. *out borrows from the input and the arena. */
int connect_chain_decode(const struct connect_chain *chain, const struct connect_input *input,
                         struct arena *arena, struct connect_record *out, bool *is_dropped,
                         struct connect_fault *fault);

#endif
