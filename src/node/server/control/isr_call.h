/* Sends the ISR changes that leaders want to the active controller; implements replicas_ops.alter_partition
 * for a node. */
#ifndef OTTLA_NODE_SERVER_CONTROL_ISR_CALL_H
#define OTTLA_NODE_SERVER_CONTROL_ISR_CALL_H

struct alter_partition_request;
struct alter_partition_response;

/* Control thread; arg is the node. See replicas_ops. */
void isr_call(void *arg, const struct alter_partition_request *request,
              void (*done)(void *done_arg, int err, const struct alter_partition_response *r),
              void *done_arg);

#endif
