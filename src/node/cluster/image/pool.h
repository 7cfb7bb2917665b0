/* The memory for the partitions of all images that descend from one empty image. A large cluster has a
 * million partitions and replaces them in no order, which makes malloc slow: it visits the neighbours of
 * every block. Any thread. Private to cluster/image/. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_POOL_H
#define OTTLA_NODE_CLUSTER_IMAGE_POOL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/io/leaf_lock.h"

enum { POOL_SIZES = 32 };

struct partition_pool {
    atomic_uint refs;      /* held by images and topics */
    struct leaf_lock lock; /* protects the rest, and the versions of pages (page.c) */
    size_t objects, slabs;
    struct size_class {
        struct slab *with_room;
        size_t objects;      /* including those from malloc */
    } sizes[POOL_SIZES + 1]; /* the last one counts objects that are too large for slabs */
};

struct partition_pool *partition_pool_new(void);
void partition_pool_unref(struct partition_pool *pool);

/* Aligned for pointers, and not zeroed. Aborts without memory. */
void *partition_pool_alloc(struct partition_pool *pool, size_t size, bool *in_slab);
/* size and in_slab are those of the allocation. */
void partition_pool_free(struct partition_pool *pool, void *object, size_t size, bool in_slab);

#endif
