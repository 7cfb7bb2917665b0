/* What a partition's leader knows of a group's position in it: how many records wait there, and for how long
 * by its own clock. kafka/diagnosis/progress.h makes the questions and reads the answers;
 * spec/api/describe_causes explains the fields. Any thread that may block. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_PROGRESS_POSITIONS_H
#define OTTLA_NODE_SERVER_OBSERVE_PROGRESS_POSITIONS_H

#include "api/describe_causes.h"

struct node;
struct replica;

struct position_reader {
    struct node *node;
    struct arena *arena; /* for the answers' lists */
    bool keeps_logs_closed;
    int lock_timeout_ms; /* for a log's lock. It is lowered once it has run out: that disk may hang */
};

/* Fills in `out`, which the caller has initialized. Returns 0 or Kafka's error code. Checks no rights. */
int16_t position_describe(struct position_reader *reader, struct replica *p,
                          const struct describe_causes_request_position *at,
                          struct describe_causes_response_record *out);

#endif
