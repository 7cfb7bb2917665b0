/* The sticky assignor of streams groups: distributes tasks over members. Pure. Private to group/. Source:
 * StickyTaskAssignor, ProcessState.
 *
 * A result guarantees:
 *  1. every task is active with exactly one member;
 *  2. the counts of active tasks differ by at most one between members of equal processes, as far as what
 *     they had allows;
 *  3. a stateful task has as many standbys as are asked for, if there are enough processes, and no two copies
 *     of a task are in one process;
 *  4. a member keeps what it had, as long as its share is not full; a member with a standby is preferred to
 *     one that only has the state on its disk, and that one to the rest.
 *
 * There are no warm-up tasks yet. */
#ifndef OTTLA_NODE_COORDINATOR_GROUP_STREAMS_TASK_ASSIGNOR_H
#define OTTLA_NODE_COORDINATOR_GROUP_STREAMS_TASK_ASSIGNOR_H

#include "node/coordinator/group/streams/tasks.h"
#include "node/coordinator/group/streams/topology.h"

struct task_member {
    struct kstr id, process;
    const struct tasks *before;  /* what it has, or NULL */
    struct tasks after;          /* the result */
    struct task_offsets offsets; /* the state on its disk */
};

struct task_assign {
    struct arena *arena;
    struct task_member *members; /* in order of ids */
    int32_t members_n;
    const struct configured_subtopology *subtopologies; /* in order of ids */
    int32_t subtopologies_n;
    int32_t standbys; /* replicas of each stateful task */
};

/* false: no memory. At least one member. */
bool task_assign_sticky(struct task_assign *a);

#endif
