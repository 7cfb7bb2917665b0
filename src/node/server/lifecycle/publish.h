/* Hands a change of the metadata or of the configuration to the node's parts. Control thread. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_PUBLISH_H
#define OTTLA_NODE_SERVER_LIFECYCLE_PUBLISH_H

struct image_delta;
struct node;

/* Makes the new metadata visible to every thread before it returns. */
void node_publish(struct node *n, const struct image_delta *delta);
/* The running parts apply the configuration that is in force (node_config). */
void node_reconfigure(struct node *n);

#endif
