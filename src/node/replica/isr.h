/* Sends the leaders' ISR changes to the controller. One AlterPartition carries all changes that have
 * accumulated on the node, and one request is in flight at a time. leader.h interprets the answer.
 * Reference: AlterPartitionManager. */
#ifndef OTTLA_NODE_REPLICA_ISR_H
#define OTTLA_NODE_REPLICA_ISR_H

#include <stdint.h>

struct isr;
struct replica;
struct replicas;

struct isr *isr_create(struct replicas *all);
/* Control thread, or after it has ended: nothing is sent any more. */
void isr_stop(struct isr *s);
void isr_destroy(struct isr *s); /* only when nothing is in flight any more */
/* Any thread, with the log's lock held: the leader of p wants another ISR. The proposed members are read from
 * the leader only when the request is sent. */
void isr_request_change(struct isr *s, struct replica *p, uint32_t number);

#endif
