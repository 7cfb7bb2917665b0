/* The effects of one member's request on a consumer group, in parts from which the requests of both protocols
 * are built. Each part reads the group and the member, changes st->now and writes records. Private to group/.
 * Source: the consumer group parts of GroupMetadataManager. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_CONSUMER_CONSUMER_STEP_H
#define OTTLA_NODE_COORDINATOR_GROUP_CONSUMER_CONSUMER_STEP_H

#include "node/coordinator/group/consumer/consumer.h"

struct consumer_step {
    struct group_shard *s;
    const struct group_event *e;
    struct consumer *c;              /* the group */
    bool outside;                    /* c is not in the shard (yet): consumer_step_end frees it */
    struct consumer_member old, now; /* before and after; what they hold is borrowed */
    int32_t epoch;                   /* the group's, after this step */
    /* The partitions that the member reports as its own; owned_known false: it does not report any. */
    struct assigned *owned;
    bool owned_known;
    bool pending;  /* a new target is being computed: the member is to ask again soon */
    int16_t error; /* the step failed: its records are dropped */
    const char *message;
};

/* Each of the functions below may leave an error in st; then the others must not be called. */
void consumer_fail(struct consumer_step *st, int16_t error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void consumer_step_end(struct consumer_step *st);

/* The group with this id; created, or converted from a classic one, if the request may do that. */
void consumer_step_open(struct consumer_step *st, struct kstr id, bool create);
/* Loads the member of the request into st->old and st->now. joins: it may be new, or a static member that
 * returns. epoch: the epoch that a member of the consumer protocol has sent. */
void consumer_step_dynamic(struct consumer_step *st, struct kstr id, int32_t epoch, bool joins, bool classic);
void consumer_step_static(struct consumer_step *st, struct kstr id, struct kstr instance_id, int32_t epoch,
                          bool joins, bool classic);

/* Writes the member's description of itself if it has changed. true: it has subscribed to other topics. */
bool consumer_step_member(struct consumer_step *st);

enum regex_change { REGEX_SAME, REGEX_CHANGED, REGEX_CHANGED_RESOLVED };
/* The member's regular expression: forgets one that no member uses any more, and asks to resolve a new one.
 */
enum regex_change consumer_step_regex(struct consumer_step *st);
/* Begins a new group epoch if `bump`, or if the metadata of the topics has changed. */
void consumer_step_metadata(struct consumer_step *st, bool bump, const char *why);
/* Computes a new target assignment if the group epoch is ahead of it and the interval is over. *target: the
 * member's, in scratch or owned by the group. Returns the epoch of the target. */
int32_t consumer_step_target(struct consumer_step *st, const struct assigned **target);
/* Brings the member as close to the target as is possible now. */
void consumer_step_reconcile(struct consumer_step *st, int32_t target_epoch, const struct assigned *target,
                             bool subscription_changed);

/* Whether all members have the same subscription after this step. */
bool consumer_step_homogeneous(const struct consumer_step *st);
/* ---- migration (consumer_convert.c) ---- */

/* Makes st->c, a consumer group with the content of the classic group, and writes its records. */
void consumer_from_classic(struct consumer_step *st, struct classic *c);
/* Must the group become a classic one, without these members, or with a member of the classic protocol
 * instead of that one? */
bool consumer_downgrades_without(const struct group_shard *s, const struct consumer *c,
                                 struct consumer_member *const *gone, int32_t n);
bool consumer_downgrades_by(const struct group_shard *s, const struct consumer *c,
                            const struct consumer_member *replaced);
/* leaving: members to leave out. joining: a static member that replaces the one with its instance id, or
 * NULL. rebalance: the reason why it must rebalance at once, or NULL. */
void consumer_to_classic(struct group_shard *s, struct consumer *c, struct consumer_member *const *leaving,
                         int32_t n, const struct consumer_member *joining, const char *rebalance);

/* Members leave or are fenced: deletes their records and begins a new epoch of the group. If only members of
 * the classic protocol are left, it becomes a classic group. */
void consumer_fence(struct group_shard *s, struct consumer *c, struct consumer_member *const *members,
                    int32_t n);

#endif
