/* The steps of a start that only a broker takes. They run on the control thread, or within node_start if the
 * node is the only voter. */
#ifndef OTTLA_NODE_SERVER_LIFECYCLE_BROKER_H
#define OTTLA_NODE_SERVER_LIFECYCLE_BROKER_H

struct node;

/* Creates the replicas and, with tiered storage, the reader of their remote records. */
void node_open_replicas(struct node *n);
/* The replicas exist: starts the parts that work on them, and tells broker_life that the broker is ready. */
void node_start_broker_parts(struct node *n);
/* The metadata is there: opens the replicas, then starts those parts. */
void node_open_broker(struct node *n);
/* The broker is unfenced: lets clients in. */
void node_serve_broker(struct node *n);

#endif
