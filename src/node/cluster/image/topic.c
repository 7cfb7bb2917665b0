/* A topic: its name, its id and its partitions in one array. A topic that an image of an older generation may
 * hold is copied before it is changed (topic_copy: the array, not the partitions); `edit` is the generation
 * that may change it.
 *
 * A change of one partition must not cost a cache miss for each of the others. So the first copy of a topic,
 * its successor, takes over the references to the partitions instead of adding its own:
 *
 *   1. A topic holds a reference to its successor, so the versions of a chain are freed oldest first.
 *   2. It holds a reference to a partition unless its successor has the same one.
 *   3. `predecessor` is set while the predecessor is alive.
 *
 * An old image that somebody keeps also keeps the successors of its topics. So a chain has at most CHAIN_MAX
 * live versions; the next copy takes references of its own, as does a second copy of one topic. */
#include "base/assert.h"
#include "base/mem.h"
#include "node/cluster/image/objects.h"

#include <stdlib.h>
#include <string.h>

enum { CHAIN_MAX = 16 };

const struct uuid directory_migrating = {{0}};
const struct uuid directory_unassigned = {{[15] = 1}};
const struct uuid directory_lost = {{[15] = 2}};

bool directory_is_reserved(const struct uuid *id) {
    static const uint8_t zeros[15];
    if (memcmp(id->b, zeros, 8) != 0) return false;
    /* The first hundred; the reference compares the second half as a number that may be negative. */
    return id->b[8] >= 0x80 || (!memcmp(id->b + 8, zeros, 7) && id->b[15] < 100);
}

struct topic *topic_new(const char *name, size_t len, const struct uuid *id, uint64_t edit) {
    bool clashes = memchr(name, '.', len) || memchr(name, '_', len);
    struct topic *t = xcalloc(1, sizeof *t + (len + 1) * (clashes ? 2 : 1));
    atomic_init(&t->refs, 1);
    t->id = *id;
    t->name_len = (int32_t)len;
    t->edit = edit;
    t->chain_length = 1;
    memcpy(t->name, name, len);
    if (clashes) {
        char *clash = t->name + len + 1;
        for (size_t i = 0; i < len; i++) clash[i] = name[i] == '.' ? '_' : name[i];
        t->clash = clash;
    }
    return t;
}

/* False: the copy needs references of its own. */
static bool set_successor(struct topic *t, struct topic *copy) {
    int32_t length = atomic_load(&t->predecessor) ? t->chain_length : 1;
    struct topic *none = NULL;
    if (length == CHAIN_MAX || !atomic_compare_exchange_strong(&t->successor, &none, copy)) return false;

    object_ref(copy);
    copy->chain_length = length + 1;
    atomic_store(&copy->predecessor, t);
    return true;
}

/* t may be NULL. */
static bool has_partition(const struct topic *t, int32_t index, const struct partition *p) {
    return t && index < t->partitions_n && t->partitions[index] == p;
}

struct topic *topic_copy(const struct topic *t, uint64_t edit) {
    ASSERT(t->edit < edit);
    struct topic *c = topic_new(t->name, (size_t)t->name_len, &t->id, edit);
    c->partitions_n = c->partitions_cap = t->partitions_n;
    c->partitions = xmalloc((size_t)(t->partitions_n + 1) * sizeof(void *));
    if (t->partitions_n) memcpy(c->partitions, t->partitions, (size_t)t->partitions_n * sizeof(void *));
    if (set_successor((struct topic *)t, c)) return c;

    for (int32_t i = 0; i < c->partitions_n; i++)
        if (c->partitions[i]) object_ref((void *)c->partitions[i]);
    return c;
}

void topic_set_partition(struct topic *t, int32_t index, struct partition *p) {
    ASSERT(index >= 0 && p && !atomic_load(&t->successor));
    if (index >= t->partitions_cap) {
        t->partitions_cap = index < 4 ? index + 1 : index + index / 2;
        t->partitions = xrealloc(t->partitions, (size_t)t->partitions_cap * sizeof(void *));
    }
    while (t->partitions_n <= index) t->partitions[t->partitions_n++] = NULL;

    /* If the predecessor has the old one too, the reference is the predecessor's from now on. */
    const struct partition *old = t->partitions[index];
    if (old && !has_partition(atomic_load(&t->predecessor), index, old)) object_unref((void *)old);
    t->partitions[index] = p;
}

struct topic *topic_ref(const struct topic *t) {
    object_ref((void *)t);
    return (struct topic *)t;
}

void topic_unref(struct topic *t) {
    while (t && object_last(t)) {
        struct topic *successor = atomic_load(&t->successor);
        for (int32_t i = 0; i < t->partitions_n; i++) {
            const struct partition *p = t->partitions[i];
            if (p && !has_partition(successor, i, p)) object_unref((void *)p);
        }

        if (successor) atomic_store(&successor->predecessor, NULL);
        free(t->partitions);
        free(t);
        t = successor;
    }
}

const struct partition *topic_partition(const struct topic *t, int32_t index) {
    return index >= 0 && index < t->partitions_n ? t->partitions[index] : NULL;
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
