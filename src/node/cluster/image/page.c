/* See page.h. A change of one partition must not cost a cache miss for each of the others. So a copy of a
 * page takes no references to its partitions. It joins a list of the page's live versions, which share them:
 *
 *   1. Neighbours in the list that have the same partition hold one reference to it together.
 *   2. A slot is in `own` exactly if it has a partition that `older` does not have.
 *
 * A version can leave the list at any place, and frees what neither neighbour has. So an old image that
 * somebody keeps holds only its own partitions, and none of those that came and went after it.
 *
 * A second copy of one version begins a new list, with references of its own.
 *
 * Only the pool's owner touches the lists. Readers of old images leave their pages to it, and so never spend
 * time on freeing partitions. */
#include "node/cluster/image/page.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/id_list.h"
#include "base/mem.h"
#include "node/cluster/image/objects.h"
#include "node/cluster/image/pool.h"

enum { SPARES_MAX = 512 }; /* a megabyte */

static bool has_slot(const struct slot_set *set, int32_t slot) {
    return set->words[slot / 64] >> slot % 64 & 1;
}

static void add_slot(struct slot_set *set, int32_t slot) {
    set->words[slot / 64] |= UINT64_C(1) << slot % 64;
}

static void remove_slot(struct slot_set *set, int32_t slot) {
    set->words[slot / 64] &= ~(UINT64_C(1) << slot % 64);
}

static int32_t list_slots(const struct slot_set *set, int32_t slots[PAGE_PARTITIONS]) {
    int32_t n = 0;
    for (int32_t i = 0; i < PAGE_WORDS; i++)
        for (uint64_t word = set->words[i]; word; word &= word - 1)
            slots[n++] = i * 64 + __builtin_ctzll(word);
    return n;
}

/* Returns the slots whose references no other version shares. */
static struct slot_set leave_versions(struct partition_page *page) {
    struct slot_set unshared = page->own;
    for (int i = 0; page->newer && i < PAGE_WORDS; i++) {
        unshared.words[i] &= page->newer->own.words[i];
        page->newer->own.words[i] |= page->own.words[i];
    }

    if (page->newer) page->newer->older = page->older;
    if (page->older) page->older->newer = page->newer;
    return unshared;
}

/* When many brokers fail, each delta replaces hundreds of full pages. Those are reused, because malloc would
 * merge and split their blocks, and give their memory to the kernel in between. */
static struct partition_page *alloc_page(struct partition_pool *pool, int32_t capacity) {
    struct partition_page *spare = capacity == PAGE_PARTITIONS ? pool->spares : NULL;
    if (!spare) return xmalloc(sizeof *spare + (size_t)capacity * sizeof(void *));

    pool->spares = spare->next_released;
    pool->spares_n--;
    return spare;
}

static void keep_or_free(struct partition_page *page) {
    struct partition_pool *pool = page->pool;
    if (page->capacity < PAGE_PARTITIONS || pool->slabs == 0 || pool->spares_n == SPARES_MAX) {
        free(page);
        return;
    }

    page->next_released = pool->spares;
    pool->spares = page;
    pool->spares_n++;
}

void page_free_spares(struct partition_pool *pool) {
    while (pool->spares) free(alloc_page(pool, PAGE_PARTITIONS));
}

/* The copy has room for `slot`. */
static struct partition_page *copy_page(struct partition_pool *pool, struct partition_page *from,
                                        int32_t slot, uint64_t edit) {
    int32_t copied = from ? from->capacity : 0, capacity = from ? copied : 1;
    while (capacity <= slot) capacity *= 2;

    struct partition_page *copy = alloc_page(pool, capacity);
    *copy = (struct partition_page){.refs = 1, .capacity = capacity, .pool = pool, .edit = edit};
    memset(copy->slots + copied, 0, (size_t)(capacity - copied) * sizeof(void *));
    if (!from) return copy;

    ASSERT(from->edit <= edit);
    copy->local = from->local;
    memcpy(copy->slots, from->slots, (size_t)copied * sizeof(void *));
    if (!from->newer) {
        from->newer = copy;
        copy->older = from;
        return copy;
    }

    for (int32_t i = 0; i < copied; i++) {
        if (!copy->slots[i]) continue;
        partition_ref(copy->slots[i]);
        add_slot(&copy->own, i);
    }
    return copy;
}

void page_set(struct partition_pool *pool, struct partition_page **page, int32_t slot, struct partition *p,
              uint64_t edit) {
    ASSERT(p && slot >= 0 && slot < PAGE_PARTITIONS);
    struct partition_page *to = *page;
    if (!to || to->edit != edit || slot >= to->capacity) {
        to = copy_page(pool, *page, slot, edit);
        page_unref(*page);
        *page = to;
        page_free_released(pool); /* the original, if it was only too small */
    }

    ASSERT(!to->newer);
    if (has_slot(&to->own, slot)) partition_unref(pool, to->slots[slot]);
    to->slots[slot] = p;
    add_slot(&to->own, slot);

    if (pool->local_node < 0 || id_list_has(p->replicas, p->replicas_n, pool->local_node))
        add_slot(&to->local, slot);
    else
        remove_slot(&to->local, slot);
}

void page_unref(struct partition_page *page) {
    if (!page || !object_last(page)) return;

    struct partition_pool *pool = page->pool;
    struct partition_page *first = atomic_load(&pool->released);
    do page->next_released = first;
    while (!atomic_compare_exchange_weak(&pool->released, &first, page));
}

static void free_page(struct partition_page *page) {
    int32_t slots[PAGE_PARTITIONS];
    struct slot_set unshared = leave_versions(page);
    int32_t n = list_slots(&unshared, slots);
    for (int32_t i = 0; i < n; i++) __builtin_prefetch(page->slots[slots[i]], 1);
    for (int32_t i = 0; i < n; i++) partition_unref(page->pool, page->slots[slots[i]]);
    keep_or_free(page);
}

void page_free_released(struct partition_pool *pool) {
    for (struct partition_page *page = atomic_exchange(&pool->released, NULL), *next; page; page = next) {
        next = page->next_released;
        free_page(page);
    }
}

int32_t page_next_local(const struct partition_page *page, int32_t from) {
    for (int32_t slot = from; page && slot < PAGE_PARTITIONS; slot = (slot / 64 + 1) * 64) {
        uint64_t rest = page->local.words[slot / 64] >> slot % 64;
        if (rest) return slot + __builtin_ctzll(rest);
    }
    return -1;
}

int32_t page_diff(const struct partition_page *before, const struct partition_page *after, bool only_local,
                  int32_t slots[PAGE_PARTITIONS]) {
    if (before == after) return 0;

    struct slot_set changed = {0};
    if (after && after->older == before) {
        changed = after->own;
    } else {
        for (int32_t i = 0; i < PAGE_PARTITIONS; i++)
            if (page_get(before, i) != page_get(after, i)) add_slot(&changed, i);
    }

    for (int i = 0; only_local && i < PAGE_WORDS; i++)
        changed.words[i] &= (before ? before->local.words[i] : 0) | (after ? after->local.words[i] : 0);
    return list_slots(&changed, slots);
}
