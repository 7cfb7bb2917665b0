/* Tests move a node's time forward (`ottla server --test`), so that they need not wait.
 *
 * The wall clock goes with it, and so do the time limits of what clients have: members of groups,
 * transactions, acquired records, offsets, producer ids, delegation tokens, records and their retention.
 * Everything that is over by the new time ends, in the order in which it would have.
 *
 * Time limits within the cluster and of connections do not follow: a node that has sent its heartbeat in time
 * is not late, a request is not timed out, an idle connection stays. Otherwise every move would be a failure
 * of the whole cluster. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_ADVANCE_H
#define OTTLA_NODE_SERVER_LIFECYCLE_ADVANCE_H

#include <stdint.h>

struct node;

/* On a thread that may block, while the node serves; one call at a time. What is over has ended when it
 * returns, apart from what other nodes do about it. */
void node_advance(struct node *n, int64_t ms);

#endif
