/* New offsets for the partitions of a group: first a plan, which can be shown, then the change. */
#ifndef OTTLA_CLIENT_ADMIN_GROUPS_RESET_H
#define OTTLA_CLIENT_ADMIN_GROUPS_RESET_H

#include "client/admin/groups/groups.h"

enum reset_target { RESET_TO_EARLIEST, RESET_TO_LATEST, RESET_TO_OFFSET, RESET_TO_TIME, RESET_TO_SHIFT };

struct group_reset {
    enum reset_target target;
    int64_t value; /* for RESET_TO_OFFSET, _TIME (ms since 1970), _SHIFT */
    int64_t *to;   /* new offsets, in the order of the view's partitions; within what the partition has */
};

/* Fills in p->to for a view that group_ask_ends has completed. 0 or ADMIN_FAILED. */
int reset_plan(struct admin *a, const struct group_view *g, struct group_reset *p);
/* Commits them; the group must have no members. 0 or ADMIN_FAILED. */
int reset_execute(struct admin *a, const struct group_view *g, const struct group_reset *p);
/* Commits to[i] for each partition i of the view. *code: Kafka's error for the first one that was refused. 0
 * or ADMIN_FAILED. */
int group_commit(struct admin *a, const struct group_view *g, const int64_t *to, int16_t *code);

#endif
