/* From members' subscriptions by name to an assignor's input by number, and from its result to records.
 * Private to group/. Source: TargetAssignmentBuilder, TopicIds. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_ASSIGNORS_TARGET_H
#define OTTLA_NODE_COORDINATOR_GROUP_ASSIGNORS_TARGET_H

#include "node/coordinator/group/assignors/assignor.h"
#include "node/coordinator/group/names.h"

struct group_shard;
struct image;
struct modern;

struct target_member {
    struct kstr id, instance_id;
    struct names topics;            /* that it names */
    struct names matched;           /* by its regular expression; a topic may be in both lists */
    const struct assigned *current; /* its target until now */
};

void target_sort_members(struct target_member *members, int32_t n); /* by id */

/* Fills in the topics that exist and the members; members are in order of ids. in->arena is set. false: no
 * memory. Any thread. */
bool target_input(const struct image *image, struct assign_input *in, const struct target_member *members,
                  int32_t n);

/* What the assignor has given to the member; NULL: nothing. */
const struct assigned *target_result(const struct assign_input *in, struct kstr member);

/* Writes the record of each member whose target differs from the group's, and then that of the epoch. */
void target_write(struct group_shard *s, const struct modern *g, const struct assign_input *in,
                  int32_t epoch);

#endif
