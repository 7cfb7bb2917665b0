/* The memory for the partitions of all images that descend from one empty image. A large cluster has a
 * million partitions and replaces them in no order, which makes malloc slow: it visits the neighbours of
 * every block.
 *
 * A pool has no lock. Only its *owner* uses it: the thread that makes deltas of its images. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_POOL_H
#define OTTLA_NODE_CLUSTER_IMAGE_POOL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { POOL_SIZES = 16, SLAB_BYTES = 2 << 20 };

struct slab_source {
    void *(*alloc)(size_t size); /* zeroed, at a multiple of its size; or NULL */
    void (*free)(void *slab, size_t size);
};

struct partition_pool {
    atomic_uint refs;                        /* held by images and topics */
    struct partition_page *_Atomic released; /* by any thread, for the owner to free (page.h) */
    const struct slab_source *source;        /* NULL: everything comes from malloc */
    int32_t local_node;                      /* local.h; -1: every partition is local */
    struct partition_page *spares;           /* the memory of freed pages (page.c) */
    size_t objects, slabs, spares_n;
    struct size_class {
        struct slab *with_room;
        size_t objects;      /* including those from malloc */
    } sizes[POOL_SIZES + 1]; /* the last one counts objects that are too large for slabs */
};

struct partition_pool *partition_pool_new(void);
void partition_pool_unref(struct partition_pool *pool); /* any thread */

/* Aligned for pointers, and not zeroed. Aborts without memory. */
void *partition_pool_alloc(struct partition_pool *pool, size_t size, bool *in_slab);
/* size and in_slab are those of the allocation. */
void partition_pool_free(struct partition_pool *pool, void *object, size_t size, bool in_slab);

#endif
