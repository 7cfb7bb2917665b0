/* A partition as one piece of memory. Every node has all partitions of the cluster, so each byte counts:
 *
 *   struct partition | replicas | ISR | ELR | last known ELR | adding | removing | directories
 *
 * The five lists after the replicas get room for one more id than there are replicas, even if they need less.
 * A partition thus keeps its size when brokers fail and return, and its versions can reuse each other's
 * memory. */
#include <string.h>

#include "base/assert.h"
#include "node/cluster/image/objects.h"
#include "node/cluster/image/pool.h"

static size_t partition_size(const struct partition *p) {
    size_t replicas = p->replicas_n;
    size_t others = (size_t)p->isr_n + p->elr_n + p->last_known_elr_n + p->adding_n + p->removing_n;
    if (others <= replicas) others = replicas + 1;
    return sizeof *p + (replicas + others) * sizeof(int32_t) + replicas * sizeof(struct uuid);
}

/* Returns the end of the copy. */
static int32_t *copy_ids(int32_t *to, const int32_t *ids, int32_t n) {
    for (int32_t i = 0; i < n; i++) to[i] = ids[i];
    return to + n;
}

struct partition *partition_new(struct partition_pool *pool, const struct partition_spec *spec) {
    int32_t count_bits = spec->replicas_n | spec->isr_n | spec->elr_n | spec->last_known_elr_n |
                         spec->adding_n | spec->removing_n;
    if (count_bits & ~UINT16_MAX) return NULL;

    struct partition head = {.refs = 1,
                             .leader = spec->leader,
                             .leader_epoch = spec->leader_epoch,
                             .partition_epoch = spec->partition_epoch,
                             .leader_recovery_state = spec->leader_recovery_state,
                             .replicas_n = (uint16_t)spec->replicas_n,
                             .isr_n = (uint16_t)spec->isr_n,
                             .elr_n = (uint16_t)spec->elr_n,
                             .last_known_elr_n = (uint16_t)spec->last_known_elr_n,
                             .adding_n = (uint16_t)spec->adding_n,
                             .removing_n = (uint16_t)spec->removing_n};
    bool in_slab;
    struct partition *p = partition_pool_alloc(pool, partition_size(&head), &in_slab);
    *p = head;
    p->in_slab = in_slab;

    int32_t *at = copy_ids(p->replicas, spec->replicas, spec->replicas_n);
    p->isr = at;
    at = copy_ids(at, spec->isr, spec->isr_n);
    at = copy_ids(at, spec->elr, spec->elr_n);
    at = copy_ids(at, spec->last_known_elr, spec->last_known_elr_n);
    at = copy_ids(at, spec->adding, spec->adding_n);
    at = copy_ids(at, spec->removing, spec->removing_n);

    ASSERT((const void *)at == partition_directories(p));
    memcpy(at, spec->directories, p->replicas_n * sizeof *spec->directories);
    return p;
}

struct partition_spec partition_spec(const struct partition *p) {
    return (struct partition_spec){.leader = p->leader,
                                   .leader_epoch = p->leader_epoch,
                                   .partition_epoch = p->partition_epoch,
                                   .leader_recovery_state = p->leader_recovery_state,
                                   .replicas_n = p->replicas_n,
                                   .isr_n = p->isr_n,
                                   .elr_n = p->elr_n,
                                   .last_known_elr_n = p->last_known_elr_n,
                                   .adding_n = p->adding_n,
                                   .removing_n = p->removing_n,
                                   .replicas = p->replicas,
                                   .isr = p->isr,
                                   .elr = partition_elr(p),
                                   .last_known_elr = partition_last_known_elr(p),
                                   .adding = partition_adding(p),
                                   .removing = partition_removing(p),
                                   .directories = partition_directories(p)};
}

/* Returns the new count. No other thread uses it, and a locked instruction would wait for every cache miss
 * that is under way. */
static unsigned add_refs(struct partition *p, int change) {
    unsigned refs = atomic_load_explicit(&p->refs, memory_order_relaxed) + (unsigned)change;
    atomic_store_explicit(&p->refs, refs, memory_order_relaxed);
    return refs;
}

void partition_ref(struct partition *p) { add_refs(p, 1); }

void partition_unref(struct partition_pool *pool, struct partition *p) {
    if (add_refs(p, -1) == 0) partition_pool_free(pool, p, partition_size(p), p->in_slab);
}
