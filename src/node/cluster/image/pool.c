/* See pool.h. A slab is one huge page with slots of one size, so an object's address leads to its slab. A
 * slab goes back to the kernel when it is empty.
 *
 * A size gets its first slab only when it has many objects. Small clusters thus pay for none, and sanitizers
 * see each of their objects.
 *
 * Invariant: a slab is in the list of its size exactly if it has both used and unused slots. */
#include "node/cluster/image/pool.h"

#include <stdint.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/cache_line.h"
#include "base/mem.h"
#include "node/cluster/image/objects.h"
#include "node/cluster/image/page.h"

enum { MANY_OBJECTS = 8192 };
enum { SIZE_STEP = 16 }; /* so a partition with three replicas has two cache lines to itself */

struct free_slot {
    struct free_slot *next;
};

struct slab {
    struct slab *next, **link; /* link: the pointer to this slab in its list */
    struct free_slot *freed;   /* if there is none, the first `used` slots are the used ones */
    size_t used, capacity;     /* slots */
    _Alignas(2 * CACHE_LINE) char slots[];
};

static size_t class_of(size_t size) {
    size_t steps = (size + SIZE_STEP - 1) / SIZE_STEP;
    return steps < POOL_SIZES ? steps : POOL_SIZES;
}

/* ---- slabs ---- */

static void link_slab(struct slab **list, struct slab *slab) {
    slab->next = *list;
    slab->link = list;
    if (slab->next) slab->next->link = &slab->next;
    *list = slab;
}

static void unlink_slab(struct slab *slab) {
    *slab->link = slab->next;
    if (slab->next) slab->next->link = slab->link;
}

static void add_slab(struct partition_pool *pool, struct slab **list, size_t slot_size) {
    struct slab *slab = pool->source->alloc(SLAB_BYTES);
    if (!slab) return; /* malloc gets its turn, and reports the failure */

    slab->capacity = (SLAB_BYTES - sizeof *slab) / slot_size;
    link_slab(list, slab);
    pool->slabs++;
}

static void *take_slot(struct slab *slab, size_t slot_size) {
    ASSERT(slab->used < slab->capacity);
    void *slot = slab->slots + slab->used * slot_size;
    if (slab->freed) {
        slot = slab->freed;
        slab->freed = slab->freed->next;
    }
    if (++slab->used == slab->capacity) unlink_slab(slab);

    for (size_t at = 0; slab->freed && at < slot_size; at += CACHE_LINE)
        __builtin_prefetch((char *)slab->freed + at, 1);
    return slot;
}

static void return_slot(struct partition_pool *pool, struct slab **list, struct free_slot *slot) {
    struct slab *slab = (void *)((char *)slot - (uintptr_t)slot % SLAB_BYTES);
    ASSERT(slab->used > 0);
    if (slab->used == slab->capacity) link_slab(list, slab);
    slot->next = slab->freed;
    slab->freed = slot;
    if (--slab->used > 0) return;

    unlink_slab(slab);
    pool->source->free(slab, SLAB_BYTES);
    pool->slabs--;
}

/* ---- the pool ---- */

struct partition_pool *partition_pool_new(void) {
    struct partition_pool *pool = xcalloc(1, sizeof *pool);
    atomic_init(&pool->refs, 1);
    pool->local_node = -1;
    return pool;
}

void partition_pool_unref(struct partition_pool *pool) {
    if (!object_last(pool)) return;

    page_free_released(pool);
    page_free_spares(pool);
    ASSERT(pool->objects == 0 && pool->slabs == 0);
    free(pool);
}

void *partition_pool_alloc(struct partition_pool *pool, size_t size, bool *in_slab) {
    ASSERT(size > 0);
    size_t number = class_of(size), slot_size = number * SIZE_STEP;
    struct size_class *class = &pool->sizes[number];

    pool->objects++;
    bool uses_slabs = ++class->objects > MANY_OBJECTS && number < POOL_SIZES && pool->source;
    if (uses_slabs && !class->with_room) add_slab(pool, &class->with_room, slot_size);
    void *slot = uses_slabs && class->with_room ? take_slot(class->with_room, slot_size) : NULL;

    *in_slab = slot != NULL;
    return slot ? slot : xmalloc(size);
}

void partition_pool_free(struct partition_pool *pool, void *object, size_t size, bool in_slab) {
    struct size_class *class = &pool->sizes[class_of(size)];

    ASSERT(class->objects > 0);
    class->objects--;
    pool->objects--;
    if (in_slab) return_slot(pool, &class->with_room, object);

    if (!in_slab) free(object);
}
