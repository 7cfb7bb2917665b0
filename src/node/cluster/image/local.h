/* The *local* partitions of an image: those with a replica on this node. In a large cluster they are a few in
 * a hundred, and it takes a cache miss to look at any other. So each page marks its local partitions when
 * they are replayed, and a broker finds them without reading the rest. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_LOCAL_H
#define OTTLA_NODE_CLUSTER_IMAGE_LOCAL_H

#include "node/cluster/image/image.h"

/* Names this node, for an empty image and all that descend from it. Without it, every partition is local. */
void image_set_local_node(struct image *empty, int32_t node_id);

/* The index of the first local partition at or after `from`, or -1. Any thread. */
int32_t topic_next_local(const struct topic *t, int32_t from);
#define topic_each_local(index, t)                                                                           \
    for (int32_t index = topic_next_local(t, 0); index >= 0; index = topic_next_local(t, index + 1))

/* As topic_diff, for the partitions that are local in either version. */
void topic_diff_local(const struct topic *before, const struct topic *after,
                      void (*changed)(void *ctx, const struct changed_partition *change), void *ctx);

#endif
