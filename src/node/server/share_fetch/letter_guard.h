/* Keeps a share group's offsets from being reset or deleted while its dead letters wait: only the stored
 * state says which records still need one.
 *
 * The share coordinator refuses that too, but one partition at a time, and after the group coordinator has
 * recorded the change. So handlers ask here first, and a request that is refused here has changed nothing. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_LETTER_GUARD_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_LETTER_GUARD_H

#include "node/coordinator/group/share/share_answer.h"
#include "node/server/network/request.h"

/* The question about one group, and its answer. */
struct letter_guard {
    /* The partitions that would lose their states; with `topics` NULL, all of the group's. NULL: no
     * question. */
    const struct group_share_states *states;
    int16_t error;   /* KERR_POLICY_VIOLATION: letters wait. Any other: that is not known */
    const char *why; /* with an error; static */
};

/* On the request's loop; the guards live in its arena. Calls `finish` unless the request has ended meanwhile,
 * and does so at once if no group names a topic for letters. */
void letter_guard_ask(struct request *r, struct letter_guard *guards, int32_t n,
                      void (*finish)(struct request *r, void *context), void *context);

#endif
