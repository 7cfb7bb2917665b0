/* The last step of `ottla log scrub`: compares the replicas of each partition by their digests (DigestLogs).
 * It changes nothing. All memory of the result is from the admin's arena. */
#ifndef OTTLA_CLI_DISK_SCRUB_COMPARE_H
#define OTTLA_CLI_DISK_SCRUB_COMPARE_H

#include "base/json/json.h"
#include "client/admin/admin.h"

enum replica_verdict {
    REPLICA_AGREES,
    REPLICA_DIFFERS, /* from most others; without a majority, all replicas differ */
    REPLICA_NOT_COMPARED
};

struct compared_replica {
    int32_t broker;
    struct kstr topic;
    struct uuid topic_id;
    int32_t partition;
    enum replica_verdict verdict;
    int64_t from, to; /* REPLICA_DIFFERS: the first difference is within these offsets, `to` excluded */
    const char *why;  /* REPLICA_NOT_COMPARED */
};

struct compared_broker {
    int32_t id;
    const char *failure; /* why it has not listed its replicas; NULL: it has */
};

struct cluster_comparison {
    struct compared_broker *brokers;
    int32_t brokers_n;
    struct compared_replica *replicas; /* by topic, partition and broker */
    int32_t replicas_n;
};

/* Asks c->brokers, whose ids the caller has set, and sets the rest. 0, or an exit status after one line. */
int compare_replicas(struct admin *a, struct cluster_comparison *c);
/* Were all replicas compared, and found to agree? */
bool replicas_all_agree(const struct cluster_comparison *c);
/* Prints nothing if no partition has several replicas. */
void print_comparison(struct admin *a, const struct cluster_comparison *c);
/* Adds the member "comparison" to a broker's object, if it took part. */
void write_comparison(struct json *j, const struct cluster_comparison *c, int32_t broker);

#endif
