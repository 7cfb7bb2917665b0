/* From members' subscriptions by name to an assignor's input by number. Private to group/. Source:
 * TargetAssignmentBuilder, TopicIds. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_TARGET_H
#define OTTLA_NODE_COORDINATOR_GROUP_TARGET_H

#include "node/coordinator/group/assignor.h"
#include "node/coordinator/group/names.h"

struct image;

struct target_member {
    struct kstr id, instance_id;
    struct names topics;            /* that it names */
    struct names matched;           /* by its regular expression; a topic may be in both lists */
    const struct assigned *current; /* its target until now */
};

/* Fills in the topics that exist and the members; members are in order of ids. in->arena is set. false: no
 * memory. Any thread. */
bool target_input(const struct image *image, struct assign_input *in, const struct target_member *members,
                  int32_t n);

#endif
