/* Prepares a change of one partition. The caller sets the new in-sync set, replicas, and replicas that are
 * added and removed. From these follow the leader (elections) and the end of a reassignment that has reached
 * its goal; then a PartitionChangeRecord with the differences is left. Private to controller/. Reference:
 * PartitionChangeBuilder, PartitionReassignmentReplicas. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_PARTITION_CHANGE_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_PARTITION_CHANGE_H

#include "node/cluster/controller/state.h"
#include "records/metadata.h"

enum { RECOVERED = 0, RECOVERING = 1 }; /* LeaderRecoveryState */
enum { LEADER_STAYS = -2 };             /* NO_LEADER_CHANGE in the record */

/* The kind of election: any eligible replica if the present leader cannot lead; the same with any acceptable
 * replica as a last resort; the preferred replica, or one that outranks the leader, even if that can lead. */
enum election { ELECTION_ONLINE, ELECTION_UNCLEAN, ELECTION_PREFERRED };

/* What the replicas' reports say of the leader that they have led to (recovery.h). */
enum recovery_outcome {
    RECOVERY_NONE,   /* there is no such leader */
    RECOVERY_PROVEN, /* it has every acknowledged record */
    RECOVERY_BEST,   /* no replica has more of them */
    RECOVERY_FORCED  /* it is the best one at hand, and the topic or an operator wants no waiting */
};

struct broker_ids { /* points into the image, or into an arena of the change; read only */
    int32_t *v;
    int32_t n;
};

struct partition_change {
    const struct controller *controller;
    const struct image *image;
    const struct topic *topic;
    const struct partition *p;
    int32_t index;
    int32_t remove, add, unclean; /* brokers that leave, join, or have returned after a crash; or NO_LEADER */
    struct broker_ids lost;       /* brokers that leave together, in order of ids */
    int32_t min_isr;
    bool elr_on;
    enum election election;
    struct ranking ranking;
    int32_t recovered; /* the leader that the replicas' reports have led to, or NO_LEADER */
    enum recovery_outcome outcome;
    int8_t recovery;                                        /* as the leader reports */
    struct broker_ids isr, elr, replicas, adding, removing; /* the new values; elr follows from them */
    int32_t moved; /* a replica that is in another directory, or NO_LEADER */
    struct uuid moved_to;
    struct arena *arena;
    struct partition_change_record record; /* what partition_change_add has left */
};

static inline struct broker_ids broker_ids_of(const int32_t *v, int32_t n) {
    return (struct broker_ids){(int32_t *)(uintptr_t)v, n};
}
bool broker_ids_have(struct broker_ids l, int32_t id);
/* The members of l that are not in `gone`; and those that are in `kept`. New memory. */
struct broker_ids broker_ids_without(struct arena *a, struct broker_ids l, struct broker_ids gone);
struct broker_ids broker_ids_within(struct arena *a, struct broker_ids l, struct broker_ids kept);
struct broker_ids broker_ids_one(struct arena *a, int32_t id);

/* Starts with the partition as it is; the election is ELECTION_ONLINE. Memory comes from the records' arena.
 */
void partition_change_init(struct partition_change *x, struct controller *c, const struct topic *t,
                           int32_t index, struct record_list *records);
bool partition_change_loses(const struct partition_change *x, int32_t id); /* is it in x->lost? */
/* Adds the record; false: there is no difference. */
bool partition_change_add(struct partition_change *x, struct record_list *records);
/* The effective min.insync.replicas of a topic. */
int32_t topic_min_isr(struct controller *c, const struct topic *t);
/* The effective unclean.leader.election.enable of a topic. */
bool unclean_election_allowed(struct controller *c, const struct topic *t);

#endif
