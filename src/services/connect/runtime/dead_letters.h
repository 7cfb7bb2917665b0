/* The records that a sink's task leaves out, in errors.deadletterqueue.topic.name: key, value, headers and
 * timestamp as they were. Each is stored before the offset passes it, so after a crash it may be there twice.
 * Errors are those of data/error.h. One owner, the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_DEAD_LETTERS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_DEAD_LETTERS_H

#include "services/connect/runtime/run.h"

struct connect_dead_letters {
    struct connect_run *run;
    const char *topic; /* NULL: the connector has none, and the functions do nothing */
    bool has_context;  /* in headers */
    bool exists;
    VEC(struct producer_record) pending;
    struct arena memory; /* of their headers */
};

void connect_dead_letters_init(struct connect_dead_letters *letters, struct connect_run *run);
void connect_dead_letters_free(struct connect_dead_letters *letters);

/* Creates the topic if it is missing. */
int connect_dead_letters_prepare(struct connect_dead_letters *letters, struct connect_error *error);
/* Borrows the input until the next flush. */
int connect_dead_letters_add(struct connect_dead_letters *letters, const struct connect_input *input,
                             const struct connect_fault *fault, struct connect_error *error);
/* Stores those that have been added, and waits while the cluster is away. One that the topic rejects fails
 * the task, since the record would be lost. After an error the others are forgotten. */
int connect_dead_letters_flush(struct connect_dead_letters *letters, struct connect_error *error);

#endif
