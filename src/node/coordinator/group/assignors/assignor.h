/* Assignors: pure functions that compute, from the members, their subscriptions and their former partitions,
 * which partitions each should get. Private to group/. Source: UniformAssignor, RangeAssignor (KIP-848).
 *
 * Each of them gives every partition of a topic with subscribers to exactly one of them. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_ASSIGNORS_ASSIGNOR_H
#define OTTLA_NODE_COORDINATOR_GROUP_ASSIGNORS_ASSIGNOR_H

#include "base/arena.h"
#include "base/kstr.h"
#include "node/coordinator/group/assigned.h"

struct assign_topic {
    struct uuid id;
    int32_t partitions_n;
    int32_t first; /* partition p of the topic is number first + p of all: set by assign_input_number */
};

struct assign_member {
    struct kstr id, instance_id; /* instance_id: null if dynamic */
    const int32_t *topics;       /* subscribed to: indices of input.topics, ascending */
    int32_t topics_n;
    const struct assigned *current; /* the partitions that it should have had until now */
    struct assigned *result;        /* out; in the arena; NULL: nothing */
};

struct assign_input {
    struct arena *arena;         /* for the result and all in between */
    struct assign_topic *topics; /* in order of ids as bytes */
    int32_t topics_n;
    struct assign_member *members; /* in order of ids */
    int32_t members_n;
    bool homogeneous;     /* all members are subscribed to the same topics */
    int32_t partitions_n; /* the total over all topics; set by assign_input_number */
};

/* All return false without memory. */
/* As evenly as possible, while as many partitions as possible stay with their member. */
bool assign_uniform(struct assign_input *in);
bool assign_uniform_uneven(struct assign_input *in); /* the case of members with different topics */
/* Gives each member a range of each topic's partitions, in order of instance and member ids. Topics with the
 * same number of partitions are split in the same way. */
bool assign_range(struct assign_input *in);

/* For share groups: a partition may go to several members; only partitions in `assignable` are given out. */
bool assign_simple(struct assign_input *in, const struct assigned *assignable);

/* Numbers the partitions of all topics. false: too many. */
bool assign_input_number(struct assign_input *in);
/* The index of a topic, or -1. */
int32_t assign_topic_index(const struct assign_input *in, const struct uuid *id);
bool assign_member_subscribed(const struct assign_member *m, int32_t topic);
/* Makes the results from the owner of each partition (index of a member, or -1), by partition number. */
bool assign_results(struct assign_input *in, const int32_t *owners);

#endif
