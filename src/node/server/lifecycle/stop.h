/* The end of a node whose start has failed. node_stop, in lifecycle.h, ends one that runs. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_STOP_H
#define OTTLA_NODE_SERVER_LIFECYCLE_STOP_H

struct node;

/* Frees the node, and leaves its directories as they were found. */
void node_abandon(struct node *n);

#endif
