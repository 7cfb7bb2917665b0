/* Foresees which of this broker's leaderships the controller is about to move for their ranks. Those
 * replicas then hold acks=1 until their followers have the records. Control thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_HANDOVER_NOTICE_H
#define OTTLA_NODE_SERVER_PARTITIONS_HANDOVER_NOTICE_H

struct image_delta;
struct node;

/* Call after the replicas have got the change. */
void handover_notice_apply(struct node *n, const struct image_delta *delta);

#endif
