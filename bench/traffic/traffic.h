/* Shared by the parts of `traffic` (main.c). One thread. Times are monotonic, in nanoseconds. */
#ifndef OTTLA_BENCH_TRAFFIC_TRAFFIC_H
#define OTTLA_BENCH_TRAFFIC_TRAFFIC_H

#include "base/uuid.h"
#include "bench/exchange.h"
#include "bench/figures.h"
#include "bench/target.h"

#define MILLISECOND INT64_C(1000000)

enum { BROKERS_MAX = 16, PRODUCERS_MAX = 256, NO_LEADER = -1 }; /* node ids are below BROKERS_MAX */

struct traffic_options {
    const char *topic;
    int port, partitions, producers, groups, members; /* members: in each group */
    int record_bytes, batch_bytes, linger_ms;
    bool has_keys; /* each record goes to a random partition; otherwise a batch's worth goes to one */
};

/* Where the partitions are. Producers and consumers share this. */
struct leaders {
    struct uuid topic_id;
    int ports[BROKERS_MAX];  /* by node id; 0: there is no such broker */
    int32_t *broker, *epoch; /* by partition */
    int64_t version;         /* rises with each change of `broker` */
    int64_t last_refresh;
    bool needs_refresh;
    int source; /* the broker that is asked */
    struct exchange_connection connection;
};

struct traffic {
    struct traffic_options options;
    struct target target;
    struct exchange exchange;
    struct leaders leaders;
    struct producer *producers;
    struct member *members;
    int64_t producer_ids[PRODUCERS_MAX];
    bool is_skewed; /* a partition gets records in proportion to its number */

    /* These count from the last command that began a load. `consumed` is the sum over the groups. */
    int64_t produced, acknowledged, consumed, retries, commits;
    struct histogram acknowledged_latency, consumed_latency;
};

/* ---- leaders.c ---- */

void leaders_start(struct traffic *t);
/* Sends a request for metadata if one is due. */
void leaders_work(struct traffic *t, int64_t now);
/* The broker has refused a request for the partition. It may have named the new leader (KIP-951); otherwise
 * `epoch` is negative. */
void leaders_note_error(struct traffic *t, int partition, int broker, int32_t leader, int32_t epoch);
void leaders_note_closed(struct traffic *t, int broker);

/* ---- producer.c ---- */

void producers_start(struct traffic *t);
/* Gives a record to the next producer. False: its buffer is full, so try again later. */
bool producers_add(struct traffic *t, int64_t due);
/* Sends the batches that are ready. Returns when the next one will be. */
int64_t producers_work(struct traffic *t, int64_t now);
/* Adds the latency of each record of a batch that these producers have made. */
void record_latencies(struct histogram *latency, const uint8_t *batch, int64_t now);

/* ---- consumer.c ---- */

void consumers_start(struct traffic *t);
/* Sends the fetches and commits that are due. */
void consumers_work(struct traffic *t, int64_t now);

#endif
