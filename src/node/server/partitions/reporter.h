/* Tells the controller what this broker's logs hold, for each partition that has several replicas and no
 * leader. The broker reports unasked, over the connection that it has to the controller anyway, so a
 * controller needs neither a route to brokers nor a login there. It does nothing while all partitions have
 * leaders. Control thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_REPORTER_H
#define OTTLA_NODE_SERVER_PARTITIONS_REPORTER_H

struct image_delta;
struct node;
struct reporter;

/* After the replicas were loaded, and before the broker is unfenced. */
struct reporter *reporter_create(struct node *n);
/* After the replicas have seen the change. */
void reporter_apply(struct reporter *r, const struct image_delta *delta);
/* After the control thread and the workers have ended, and their letters were read. NULL is allowed. */
void reporter_destroy(struct reporter *r);

#endif
