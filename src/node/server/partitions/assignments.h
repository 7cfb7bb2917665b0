/* Tells the controller which directory of this node holds the log of each partition (AssignmentsManager of
 * the reference, KIP-858). With one log directory the controller knows that. With several, it leaves the
 * choice to the node ("unassigned"), and a log may also be in another directory than the metadata says.
 * Control thread. */
#ifndef OTTLA_NODE_SERVER_PARTITIONS_ASSIGNMENTS_H
#define OTTLA_NODE_SERVER_PARTITIONS_ASSIGNMENTS_H

#include <stdint.h>

struct assignments;
struct image;
struct image_delta;
struct node;
struct topic;
struct uuid;

struct assignments *assignments_create(struct node *n);
void assignments_destroy(struct assignments *a);
/* After the replicas were loaded or have changed, or the state of their disks has (disk_failover.h): sends
 * the differences to the controller, from the control loop. */
void assignments_load(struct assignments *a, const struct image *image);
void assignments_apply(struct assignments *a, const struct image_delta *delta);
/* The same for one replica, whose steps_aside has changed. Such a replica is reported to be in a lost
 * directory: that is the one way to give up a single leadership that Apache Kafka's controller knows, too. */
void assignments_look(struct assignments *a, const struct topic *t, int32_t index);
/* Tells the controller the new directory of a replica that is being moved (replica.moving). */
void assignments_tell(struct assignments *a, const struct topic *t, int32_t index, const struct uuid *dir);

#endif
