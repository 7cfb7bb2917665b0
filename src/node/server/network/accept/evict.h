/* Makes room when there are more connections than the node may have (connection_limits.h), or than it has
 * descriptors for: asks the network loops to close those that have been quiet for longest. */
#ifndef OTTLA_NODE_SERVER_NETWORK_ACCEPT_EVICT_H
#define OTTLA_NODE_SERVER_NETWORK_ACCEPT_EVICT_H

struct connection_limits;
struct evictor;
struct node;

/* limits: n of them, borrowed, the broker's first. Before the loops run, and after they have ended. */
struct evictor *evictor_create(struct node *node, struct connection_limits *limits, int n);
void evictor_free(struct evictor *e);
/* Any thread. Does nothing while no limit is exceeded. */
void evict_quiet(struct evictor *e);
/* Any thread. Each loop closes a few of its clients' idle connections. */
void evict_for_descriptors(struct evictor *e);

#endif
