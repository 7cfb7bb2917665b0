#include "node/coordinator/txn/partitions.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/search.h"

static int32_t index_of(const struct txn_topic *t, int32_t partition, bool *found) {
    int32_t at = lower_bound(i, t->partitions.n, t->partitions.at[i] < partition);
    *found = at < t->partitions.n && t->partitions.at[at] == partition;
    return at;
}

void txn_partitions_free(struct txn_partitions *s) {
    vec_each (t, s) {
        free((char *)(uintptr_t)t->name.s);
        vec_free(&t->partitions);
    }
    vec_free(s);
}

static struct kstr own(struct kstr a) {
    ASSERT(a.len >= 0);
    return (struct kstr){xstrndup(a.s ? a.s : "", (size_t)a.len), a.len};
}

struct txn_partitions txn_partitions_copy(const struct txn_partitions *s) {
    struct txn_partitions to = {0};
    vec_reserve(&to, s->n);
    for (int32_t i = 0; i < s->n; i++) {
        const struct txn_topic *from = &s->at[i];
        struct txn_topic t = {.name = own(from->name)};
        vec_reserve(&t.partitions, from->partitions.n);
        for (int32_t k = 0; k < from->partitions.n; k++) vec_push(&t.partitions, from->partitions.at[k]);
        vec_push(&to, t);
    }
    return to;
}

void txn_partitions_add(struct txn_partitions *s, struct kstr topic, int32_t partition) {
    int32_t place = lower_bound(i, s->n, kstr_compare(s->at[i].name, topic) < 0);
    bool found = place < s->n && kstr_equal(s->at[place].name, topic);
    if (!found) vec_insert(s, place, (struct txn_topic){.name = own(topic)});

    struct txn_topic *t = &s->at[place];
    int32_t at = index_of(t, partition, &found);
    if (!found) vec_insert(&t->partitions, at, partition);
}

bool txn_partitions_has(const struct txn_partitions *s, struct kstr topic, int32_t partition) {
    int32_t at = binary_search(i, s->n, kstr_compare(s->at[i].name, topic));
    bool found = false;
    if (at >= 0) index_of(&s->at[at], partition, &found);
    return found;
}

bool txn_partitions_include(const struct txn_partitions *a, const struct txn_partitions *b) {
    for (int32_t i = 0; i < b->n; i++)
        for (int32_t k = 0; k < b->at[i].partitions.n; k++)
            if (!txn_partitions_has(a, b->at[i].name, b->at[i].partitions.at[k])) return false;
    return true;
}

int32_t txn_partitions_count(const struct txn_partitions *s) {
    int32_t n = 0;
    for (int32_t i = 0; i < s->n; i++) n += s->at[i].partitions.n;
    return n;
}
