/* Finds out whether an unclean election has lost records. None were lost if every other replica returns with
 * a prefix of the log that the winner had. The leader then notes an "unclean-harmless" event. In any doubt it
 * notes nothing, and the election keeps counting as a possible loss. */
#ifndef OTTLA_NODE_REPLICA_UNCLEAN_H
#define OTTLA_NODE_REPLICA_UNCLEAN_H

#include "node/replica/serve.h"

/* Judges a follower's fetch by its answer, while p->unclean_epoch is set. With the log's lock held. */
void unclean_judge_fetch(struct replica *p, const struct serve_request *q, const struct serve_answer *a);

#endif
