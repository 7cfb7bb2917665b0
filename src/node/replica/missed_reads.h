/* The last fetches that asked a replica for records which it had already deleted. They prove that a consumer
 * has not read these records, also after it has reset its offset and committed past them
 * (kafka/wire/progress.c). They are only in memory. With the log's lock held. */
#ifndef OTTLA_NODE_REPLICA_MISSED_READS_H
#define OTTLA_NODE_REPLICA_MISSED_READS_H

#include <stdint.h>

struct replica;

enum { MISSED_READS_MAX = 16 };

struct missed_reads {
    int n;
    struct missed_read {
        int64_t offset, log_start;
        int64_t first_ms;   /* on the coordinators' clock (base/io/ahead.h) */
    } at[MISSED_READS_MAX]; /* the oldest first */
};

/* A consumer has fetched at `offset`, which is before `log_start`. The replica owns the memory. */
void missed_reads_note(struct replica *p, int64_t offset, int64_t log_start);

#endif
