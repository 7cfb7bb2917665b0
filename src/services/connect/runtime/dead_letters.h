/* The records that a sink's task leaves out, in errors.deadletterqueue.topic.name: key, value, headers and
 * timestamp as they were. Each is stored before the offset passes it, so after a crash it may be there twice.
 * Errors are those of data/error.h. One owner, the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_DEAD_LETTERS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_DEAD_LETTERS_H

#include "services/connect/runtime/side_topic.h"

struct connect_dead_letters {
    struct connect_side_topic topic; /* the owner prepares, flushes and frees it */
    bool has_context;                /* in headers */
};

void connect_dead_letters_init(struct connect_dead_letters *letters, struct connect_run *run);
/* Borrows the input until the next flush. */
int connect_dead_letters_add(struct connect_dead_letters *letters, const struct connect_input *input,
                             const struct connect_fault *fault, struct connect_error *error);

#endif
