/* The interface between a coordinator's pure shard (group/, share/, txn/) and the runtime that drives it
 * (coordinator/runtime/): the time, and the outcome of a step. */
#ifndef OTTLA_KAFKA_RECORD_SHARD_H
#define OTTLA_KAFKA_RECORD_SHARD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

/* Timers run on the monotonic clock, records carry the wall clock. Both in ms. */
struct shard_now {
    int64_t mono, wall;
};

/* A record for the shard's topic; a null value makes a tombstone. Valid until the shard's next step. */
struct shard_record {
    struct kbytes key, value;
};

/* Work for another thread that a step asks for. The runtime calls `run` there, then gives the job back to the
 * shard, which owns it; if the shard is gone, the job is dropped. */
struct shard_job {
    void (*run)(struct shard_job *j);
    void (*drop)(struct shard_job *j);
};

/* The outcome of a step. The runtime appends the records as the leader, replays them if that succeeded, waits
 * until they are committed, notifies the shard (`after`), and answers. If the append fails, nothing is
 * replayed.
 */
struct shard_result {
    struct shard_record *records;
    int32_t records_n;
    bool replay; /* replay the records after they are appended */
    bool atomic; /* the records must be in one batch; otherwise they may be split */
    /* answer the request with response or error; otherwise the shard answers it itself, now or later */
    bool answer;
    bool read; /* the response contains only committed state, so it does not wait for earlier writes */
    bool firm; /* nor does this one, but if what was loaded is not committed yet, it does wait for that */
    bool transactional; /* the batch belongs to the transaction of this producer */
    int16_t producer_epoch;
    int64_t producer_id;
    int16_t error; /* a Kafka error code, from which the runtime makes the response */
    void *response;
    struct shard_job *job; /* NULL: none */
    /* belongs to the shard, which gets it back when the records are committed or lost; NULL: nothing to tell
     */
    void *after;
};

#endif
