/* Has the damaged replicas of this broker repaired (replica_repair.h), and makes those hand over their
 * leadership that cannot be repaired at once. It does nothing until a log reports damage. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_REPAIRER_H
#define OTTLA_NODE_SERVER_PARTITIONS_REPAIRER_H

struct node;
struct repairer;

/* Before any log is opened. */
struct repairer *repairer_create(struct node *n);
/* Any thread: a log needs a repair, or the replicas have just been loaded. Only posts a message. */
void repairer_wake(struct repairer *r);
/* After the control thread has ended; the second after the workers have, too. */
void repairer_stop(struct repairer *r);
void repairer_destroy(struct repairer *r);

#endif
