/* Reports to the event log why replicas leave their ISRs, as far as the metadata shows it, and which brokers
 * stop and return. Only a partition's leader reports on it. A follower that lags is reported from
 * node/replica/leader.c. */
#ifndef OTTLA_NODE_SERVER_CONTROL_ISR_STORY_H
#define OTTLA_NODE_SERVER_CONTROL_ISR_STORY_H

struct image_delta;
struct node;
struct replicas;

/* Control thread. A node that is catching up reports nothing: what it replays is old.
 * Call it before the replicas get the change. `replicas` may be NULL. */
void isr_story_apply(struct node *n, struct replicas *replicas, const struct image_delta *delta);

#endif
