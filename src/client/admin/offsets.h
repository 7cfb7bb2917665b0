/* Gets offsets of many partitions, with one request to each leader. */
#ifndef OTTLA_CLIENT_ADMIN_OFFSETS_H
#define OTTLA_CLIENT_ADMIN_OFFSETS_H

#include "client/admin/admin.h"

enum { OFFSET_LATEST = -1, OFFSET_EARLIEST = -2, OFFSET_MAX_TIMESTAMP = -3, OFFSET_EARLIEST_LOCAL = -4 };

struct offset_at {
    struct kstr topic;
    int32_t partition, leader; /* leader -1: none; the result is LEADER_NOT_AVAILABLE */
    int64_t timestamp;         /* in ms since 1970, or OFFSET_LATEST or _EARLIEST */
    int64_t offset;            /* the result; -1: none */
    int16_t error;             /* Kafka's error code */
};

/* Each partition may occur only once. 0 or ADMIN_FAILED. Errors of single partitions are in
 * their `error`. */
int offsets_ask(struct admin *a, struct offset_at *q, int n, bool committed);
/* The same for callers that only display the offsets: if a leader does not answer, its partitions get
 * none. */
int offsets_try(struct admin *a, struct offset_at *q, int n);
/* The same, but "latest" is the last stable offset: where the first open transaction begins. */
int offsets_try_stable(struct admin *a, struct offset_at *q, int n);
/* The same, but "latest" is the end of the log, whether or not it is replicated. `leader` may be any broker
 * with a replica. */
int offsets_try_written(struct admin *a, struct offset_at *q, int n);

/* For a caller that retries: it waits timeout_ms for each leader, and reports nothing. The partitions of a
 * leader that does not answer get KERR_NETWORK_EXCEPTION. */
void offsets_try_within(struct admin *a, struct offset_at *q, int n, bool committed, int timeout_ms);

/* Lists the partitions of a Metadata response, without topics that have an error. From the arena. NULL: no
 * memory. */
struct offset_at *offsets_of_topics(struct admin *a, const struct metadata_response *r, int64_t timestamp,
                                    int *n);

#endif
