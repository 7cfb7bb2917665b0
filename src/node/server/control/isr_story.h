/* Tells the event log why replicas leave their ISRs, as far as the metadata shows it, and which brokers stop
 * and return. Of a partition only its leader tells; that a follower has lagged, it tells from
 * node/replica/leader.c. */
#ifndef OTTLA_NODE_SERVER_CONTROL_ISR_STORY_H
#define OTTLA_NODE_SERVER_CONTROL_ISR_STORY_H

struct image_delta;
struct node;
struct replicas;

/* Control thread. A node that is catching up tells nothing: what it replays is old.
 * Call it before the replicas get the change. `replicas` may be NULL. */
void isr_story_apply(struct node *n, struct replicas *replicas, const struct image_delta *delta);

#endif
