/* For each broker, the partitions in which it is in sync or eligible to lead, so that a change of one broker
 * touches only those; and the partitions without a leader, or led by another than their first replica
 * (BrokersToIsrs, BrokersToElrs, imbalancedPartitions). It is updated with the images and matches the newest
 * one. Private to controller/. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_ISR_INDEX_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_ISR_INDEX_H

#include "base/vec.h"
#include "node/cluster/image/image.h"

/* A pseudo broker for partitions that are not led by their preferred replica, including those without a
 * leader. NO_LEADER asks only for those without a leader. */
enum { OTHER_LEADS = -2 };

/* A pseudo broker for the partitions without a leader of which this broker has a replica. */
static inline int64_t leaderless_on(int32_t broker) { return (INT64_C(1) << 33) + broker; }

struct partition_ref {
    struct uuid topic;
    int32_t index;
};
/* For qsort. */
int partition_ref_order(const void *a, const void *b);

struct isr_list {
    int64_t broker;
    int32_t members, leads;         /* how many partitions it belongs to, and leads */
    VEC(struct partition_ref) refs; /* all of those, besides some that it has left, and some twice */
};

struct isr_index {
    struct image *image;        /* the image that it matches; a reference. NULL: it is empty */
    VEC(struct isr_list) lists; /* in order of brokers */
};

/* Updates it to another image, of which it takes a reference. The cost depends on the difference, which is
 * everything the first time and after a snapshot was installed. */
void isr_index_follow(struct isr_index *x, struct image *image);
/* Empty again. */
void isr_index_free(struct isr_index *x);
/* How many partitions a broker leads; and belongs to (also NO_LEADER, OTHER_LEADS). */
int32_t isr_index_leads(const struct isr_index *x, int32_t broker);
int32_t isr_index_members(const struct isr_index *x, int32_t broker);
/* Its partitions, each once, *n of them; valid until the next update. */
const struct partition_ref *isr_index_get(struct isr_index *x, int64_t broker, int32_t *n);

#endif
