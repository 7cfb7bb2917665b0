/* Has the damaged replicas of this broker repaired (replica_repair.h), and makes those hand over their
 * leadership that cannot be repaired at once. It does nothing until a log reports damage. */
#ifndef OTTLA_NODE_SERVER_REPAIR_REPAIRER_H
#define OTTLA_NODE_SERVER_REPAIR_REPAIRER_H

#include <stdint.h>

struct node;
struct repairer;

/* Before any log is opened. */
struct repairer *repairer_create(struct node *n);
/* Any thread: a log needs a repair, or the replicas have just been loaded. Only posts a message. */
void repairer_wake(struct repairer *r);
/* Any thread: for how long damage has waited while none was repaired; 0: there is none. A log that lacks
 * files does not count, because it catches up as a follower (node/replica/catch_up.h). */
int64_t repairer_stalled_ms(const struct repairer *r);
/* After the control thread has ended; the second after the workers have, too. */
void repairer_stop(struct repairer *r);
void repairer_destroy(struct repairer *r);

#endif
