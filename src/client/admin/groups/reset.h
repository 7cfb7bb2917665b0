/* New offsets for the partitions of a group: first a plan, which can be shown, then the change. The commands,
 * Kafka's tools and the console all plan here. Memory is from the admin's arena. Blocks. */
#ifndef OTTLA_CLIENT_ADMIN_GROUPS_RESET_H
#define OTTLA_CLIENT_ADMIN_GROUPS_RESET_H

#include "client/admin/groups/groups.h"

enum reset_target {
    RESET_TO_EARLIEST,
    RESET_TO_LATEST,
    RESET_TO_OFFSET,
    RESET_TO_TIME,   /* the first record since then; the end if there is none */
    RESET_TO_SHIFT,  /* from the committed offset, which each partition must have */
    RESET_TO_CURRENT /* the committed offset, even if it lies outside the log; the end if there is none */
};

struct group_reset {
    enum reset_target target;
    int64_t value; /* for RESET_TO_OFFSET, _TIME (ms since 1970), _SHIFT */

    /* The plan, in the order of the view's partitions. */
    int64_t *wanted; /* what the target gives, perhaps outside the log. By time: -1 if no record is so late */
    int64_t *to;     /* the new offsets: the nearest ones inside the log */
};

/* Makes the plan for a view that group_ask_ends has completed. It fails if the offsets of any partition are
 * not known. 0 or ADMIN_FAILED. */
int reset_plan(struct admin *a, const struct group_view *g, struct group_reset *p);
/* Changes the plan for partition i of the view, for callers that have an offset for each partition. */
void reset_place(const struct group_view *g, struct group_reset *p, int32_t i, int64_t wanted);
/* Commits the planned offsets; the group must have no members. 0 or ADMIN_FAILED. */
int reset_execute(struct admin *a, const struct group_view *g, const struct group_reset *p);
/* Commits to[i] for each partition i of the view. *code: Kafka's error for the first one that was refused. 0
 * or ADMIN_FAILED. */
int group_commit(struct admin *a, const struct group_view *g, const int64_t *to, int16_t *code);

/* The first error of a partition in an OffsetCommit response, or 0. */
int16_t group_commit_error(const void *response);

#endif
