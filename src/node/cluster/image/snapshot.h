/* The image as records, in the order that the reference's snapshots have
 * (org.apache.kafka.image.MetadataImage.write): features first, then the cluster, topics, configurations,
 * client quotas, producer ids, ACLs, SCRAM, tokens. Replaying them on an empty image gives the image again.
 */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_SNAPSHOT_H
#define OTTLA_NODE_CLUSTER_IMAGE_SNAPSHOT_H

#include "node/cluster/image/image.h"
#include "node/cluster/image/record.h"

/* Not in a transaction. Check record_list_ok. */
void image_write(const struct image *i, struct record_list *to);
/* The record that gives an existing partition another leader epoch, and leaves the rest as it is. A
 * PartitionChangeRecord could only add one. */
void image_write_leader_epoch(const struct image *i, const struct topic *t, int32_t index, int32_t epoch,
                              struct record_list *to);

#endif
