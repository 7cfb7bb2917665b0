/* A page: up to PAGE_PARTITIONS consecutive partitions of a topic. The versions of a topic share the pages in
 * which nothing has changed. Private to cluster/image/. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_PAGE_H
#define OTTLA_NODE_CLUSTER_IMAGE_PAGE_H

#include "node/cluster/image/image.h"

enum { PAGE_PARTITIONS = 256, PAGE_WORDS = PAGE_PARTITIONS / 64 };

struct slot_set {
    uint64_t words[PAGE_WORDS];
};

struct partition_page {
    atomic_uint refs;
    int32_t capacity;
    struct partition_pool *pool;          /* its topics keep it alive */
    uint64_t edit;                        /* the generation of the image that may still change it */
    struct partition_page *older, *newer; /* page.c has the rules for these and `own` */
    struct slot_set own;
    struct slot_set local; /* local.h */
    struct partition_page *next_released;
    struct partition *slots[]; /* NULL: there is no such partition */
};

/* In all functions, a page that is NULL is an empty one. */

static inline struct partition *page_get(const struct partition_page *page, int32_t slot) {
    return page && slot < page->capacity ? page->slots[slot] : NULL;
}

/* Takes over the reference to p. If *page belongs to an earlier edit, a copy takes its place. */
void page_set(struct partition_pool *pool, struct partition_page **page, int32_t slot, struct partition *p,
              uint64_t edit);
/* Any thread; all other functions are for the pool's owner. The page stays until page_free_released. */
void page_unref(struct partition_page *page);
void page_free_released(struct partition_pool *pool);
/* When the pool ends. */
void page_free_spares(struct partition_pool *pool);

/* The first slot at or after `from` that has a local partition, or -1. */
int32_t page_next_local(const struct partition_page *page, int32_t from);

/* Lists the slots in which the two differ, in order. Returns how many there are. */
int32_t page_diff(const struct partition_page *before, const struct partition_page *after, bool only_local,
                  int32_t slots[PAGE_PARTITIONS]);

#endif
