/* How tiered storage is doing, as the brokers report it in DescribeTiers. All memory is from the admin's
 * arena. Texts hold what a node has sent. */
#ifndef OTTLA_CLIENT_ADMIN_TIERS_H
#define OTTLA_CLIENT_ADMIN_TIERS_H

#include "api/describe_tiers.h"
#include "client/admin/admin.h"

/* One replica of a tiered topic. A figure that is not known is -1. */
struct tier_replica {
    int32_t node;
    struct describe_tiers_response_partition reported;
};

struct cluster_tiers {
    struct tier_replica *replicas; /* by topic and partition; the leader first */
    int32_t count;
    int32_t unanswered; /* brokers that are down, are Apache Kafka, or deny the right */
};

/* Asks all brokers about the topics; n -1: about all. Reports no failure. 0, or an error of client_do if the
 * brokers are not known. */
int tiers_ask(struct admin *a, struct kstr *topics, int32_t n, struct cluster_tiers *tiers);

/* The replicas of a partition; *count is 0 if it is not tiered, or if none has answered. */
const struct tier_replica *tiers_of(const struct cluster_tiers *tiers, struct kstr topic, int32_t partition,
                                    int32_t *count);

#endif
