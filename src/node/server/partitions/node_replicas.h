/* The replicas of a node: opens them, and implements what they need from the node (node/replica/replicas.h).
 * Control thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_NODE_REPLICAS_H
#define OTTLA_NODE_SERVER_PARTITIONS_NODE_REPLICAS_H

struct config;
struct node;
struct remote_reader;

/* Creates the replicas that the image places on this node, in memory only. Logs that the image does not know
 * are put aside. The node takes over `remote`, which is NULL if tiered storage is off. */
void node_replicas_open(struct node *n, struct remote_reader *remote);
/* The settings of throttles and fetchers have changed. */
void node_replicas_reconfigure(struct node *n, const struct config *now);

#endif
