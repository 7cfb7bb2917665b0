/* A topic: its name, its id and its partitions, which are in pages (page.h). A topic that an image of an
 * older generation may hold is copied before it is changed; `edit` is the generation that may change it. The
 * copy shares all pages at first. */
#include "base/assert.h"
#include "base/mem.h"
#include "node/cluster/image/local.h"
#include "node/cluster/image/objects.h"
#include "node/cluster/image/page.h"
#include "node/cluster/image/pool.h"

#include <stdlib.h>
#include <string.h>

const struct uuid directory_migrating = {{0}};
const struct uuid directory_unassigned = {{[15] = 1}};
const struct uuid directory_lost = {{[15] = 2}};

bool directory_is_reserved(const struct uuid *id) {
    static const uint8_t zeros[15];
    if (memcmp(id->b, zeros, 8) != 0) return false;
    /* The first hundred; the reference compares the second half as a number that may be negative. */
    return id->b[8] >= 0x80 || (!memcmp(id->b + 8, zeros, 7) && id->b[15] < 100);
}

struct topic *topic_new(struct partition_pool *pool, const char *name, size_t len, const struct uuid *id,
                        uint64_t edit) {
    bool clashes = memchr(name, '.', len) || memchr(name, '_', len);
    struct topic *t = xcalloc(1, sizeof *t + (len + 1) * (clashes ? 2 : 1));
    atomic_init(&t->refs, 1);
    t->id = *id;
    t->name_len = (int32_t)len;
    t->edit = edit;
    t->pool = pool;
    object_ref(pool);
    memcpy(t->name, name, len);
    if (clashes) {
        char *clash = t->name + len + 1;
        for (size_t i = 0; i < len; i++) clash[i] = name[i] == '.' ? '_' : name[i];
        t->clash = clash;
    }
    return t;
}

/* t may be NULL. */
static int32_t count_pages(const struct topic *t) {
    return t ? (t->partitions_n + PAGE_PARTITIONS - 1) / PAGE_PARTITIONS : 0;
}

struct topic *topic_copy(const struct topic *t, uint64_t edit) {
    ASSERT(t->edit < edit);
    struct topic *copy = topic_new(t->pool, t->name, (size_t)t->name_len, &t->id, edit);
    int32_t pages = count_pages(t);
    copy->partitions_n = t->partitions_n;
    copy->pages = xmalloc((size_t)(pages + 1) * sizeof(void *));

    for (int32_t i = 0; i < pages; i++) {
        copy->pages[i] = t->pages[i];
        if (t->pages[i]) object_ref(t->pages[i]);
    }
    return copy;
}

void topic_set_partition(struct topic *t, int32_t index, struct partition *p) {
    ASSERT(index >= 0);
    int32_t page = index / PAGE_PARTITIONS, pages = count_pages(t);
    if (page >= pages) t->pages = xrealloc(t->pages, (size_t)(page + 1) * sizeof(void *));
    while (pages <= page) t->pages[pages++] = NULL;

    if (index >= t->partitions_n) t->partitions_n = index + 1;
    page_set(t->pool, &t->pages[page], index % PAGE_PARTITIONS, p, t->edit);
}

struct topic *topic_ref(const struct topic *t) {
    object_ref((void *)t);
    return (struct topic *)t;
}

void topic_unref(struct topic *t) {
    if (!t || !object_last(t)) return;

    for (int32_t i = 0; i < count_pages(t); i++) page_unref(t->pages[i]);
    partition_pool_unref(t->pool);
    free(t->pages);
    free(t);
}

const struct partition *topic_partition(const struct topic *t, int32_t index) {
    if (index < 0 || index >= t->partitions_n) return NULL;
    return page_get(t->pages[index / PAGE_PARTITIONS], index % PAGE_PARTITIONS);
}

int32_t topic_next_local(const struct topic *t, int32_t from) {
    ASSERT(from >= 0);
    int32_t slot = from % PAGE_PARTITIONS;
    for (int32_t page = from / PAGE_PARTITIONS; page < count_pages(t); page++, slot = 0) {
        int32_t found = page_next_local(t->pages[page], slot);
        if (found >= 0) return page * PAGE_PARTITIONS + found;
    }
    return -1;
}

/* On the thread that makes the deltas. */
static void diff_pages(const struct topic *before, const struct topic *after, bool only_local,
                       void (*changed)(void *ctx, const struct changed_partition *change), void *ctx) {
    int32_t pages_before = count_pages(before), pages_after = count_pages(after);
    for (int32_t page = 0; page < pages_before || page < pages_after; page++) {
        const struct partition_page *was = page < pages_before ? before->pages[page] : NULL;
        const struct partition_page *is = page < pages_after ? after->pages[page] : NULL;

        int32_t slots[PAGE_PARTITIONS], n = page_diff(was, is, only_local, slots);
        for (int32_t i = 0; i < n; i++)
            changed(ctx, &(struct changed_partition){.index = page * PAGE_PARTITIONS + slots[i],
                                                     .before = page_get(was, slots[i]),
                                                     .after = page_get(is, slots[i])});
    }
}

void topic_diff(const struct topic *before, const struct topic *after,
                void (*changed)(void *ctx, const struct changed_partition *change), void *ctx) {
    diff_pages(before, after, false, changed, ctx);
}

void topic_diff_local(const struct topic *before, const struct topic *after,
                      void (*changed)(void *ctx, const struct changed_partition *change), void *ctx) {
    diff_pages(before, after, true, changed, ctx);
}

static const void *name_key(const void *v, size_t *len) {
    const struct topic *t = v;
    *len = (size_t)t->name_len;
    return t->name;
}
static const void *id_key(const void *v, size_t *len) {
    *len = sizeof(struct uuid);
    return ((const struct topic *)v)->id.b;
}
static const void *clash_key(const void *v, size_t *len) {
    const struct topic *t = v;
    ASSERT(t->clash);
    *len = (size_t)t->name_len;
    return t->clash;
}
static void unref(void *v) { topic_unref(v); }

const struct pmap_kind topic_by_name_kind = {name_key, object_ref, unref};
const struct pmap_kind topic_by_id_kind = {id_key, object_ref, unref};
const struct pmap_kind topic_by_clash_kind = {clash_key, object_ref, unref};
