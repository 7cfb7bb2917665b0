/* Reports to the controller whom this broker has waited for unusually long, which may be itself. It
 * also tells the replicas which brokers the controller has marked as slow. Control thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_DELAY_REPORTER_H
#define OTTLA_NODE_SERVER_PARTITIONS_DELAY_REPORTER_H

struct delay_reporter;
struct image_delta;
struct node;

struct delay_reporter *delay_reporter_create(struct node *n);
/* After all loops have ended. NULL is allowed. */
void delay_reporter_destroy(struct delay_reporter *r);
/* Call before the replicas get the change, so that they take their new roles with its marks. */
void delay_reporter_apply(struct delay_reporter *r, const struct image_delta *delta);

#endif
