/* A topic to which a sink's task writes beside its target: that of dead letters, or one of reports. Errors
 * are those of data/error.h. One owner, the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SIDE_TOPIC_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SIDE_TOPIC_H

#include "services/connect/runtime/run.h"

struct connect_side_topic {
    struct connect_run *run;
    const char *name;        /* NULL: the connector has none, and the functions do nothing */
    const char *record_noun; /* for messages: "a dead letter" */
    struct connect_new_topic how;
    bool is_durable; /* its records are all that is left of their input, so they wait for the disk */
    bool exists;

    VEC(struct producer_record) pending; /* its owner adds them */
    struct arena memory;                 /* for their parts */
};

/* Borrows the texts. An empty name means none. */
void connect_side_topic_init(struct connect_side_topic *topic, struct connect_run *run, const char *name,
                             const char *record_noun, struct connect_new_topic how);
void connect_side_topic_free(struct connect_side_topic *topic);

/* Creates the topic if it is missing. */
int connect_side_topic_prepare(struct connect_side_topic *topic, struct connect_error *error);
/* Stores the pending records, and waits while the cluster is unreachable. One that the topic rejects fails
 * the task, since it would be lost. After an error the others are forgotten. */
int connect_side_topic_flush(struct connect_side_topic *topic, struct connect_error *error);

#endif
