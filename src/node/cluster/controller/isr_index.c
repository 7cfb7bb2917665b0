/* See isr_index.h. A list only grows while images are followed: when a broker leaves a partition, this is
 * counted, but the entry is not searched for. Outdated and repeated entries are removed when the list is
 * read, or when they are more than half of it.
 *
 * Invariants: (1) each partition of a broker is in its list; (2) `members` is their number, so a list with n
 * == members has no other entries. */
#include "node/cluster/controller/isr_index.h"

#include "base/assert.h"
#include "base/id_list.h"
#include "base/search.h"

#include <stdlib.h>
#include <string.h>

enum { SLACK = 64 }; /* entries that may be stale in any list */

static bool belongs(const struct partition *p, int64_t broker) {
    if (!p) return false;
    if (broker == NO_LEADER) return p->leader == NO_LEADER;
    if (broker == OTHER_LEADS) return p->replicas_n > 0 && p->leader != p->replicas[0];
    if (broker > INT32_MAX)
        return p->leader == NO_LEADER &&
               id_list_has(p->replicas, p->replicas_n, (int32_t)(broker - leaderless_on(0)));
    return id_list_has(p->isr, p->isr_n, (int32_t)broker) ||
           id_list_has(partition_elr(p), p->elr_n, (int32_t)broker);
}

/* Where the list of the broker is, or belongs. */
static int32_t place_of(const struct isr_index *x, int64_t broker) {
    return lower_bound(i, x->lists.n, x->lists.at[i].broker < broker);
}

static const struct isr_list *find_list(const struct isr_index *x, int64_t broker) {
    int32_t at = place_of(x, broker);
    return at < x->lists.n && x->lists.at[at].broker == broker ? &x->lists.at[at] : NULL;
}

static struct isr_list *list_of(struct isr_index *x, int64_t broker) {
    int32_t at = place_of(x, broker);
    if (at < x->lists.n && x->lists.at[at].broker == broker) return &x->lists.at[at];
    vec_insert(&x->lists, at, (struct isr_list){.broker = broker});
    return &x->lists.at[at];
}

/* ---- following ---- */

struct change {
    struct isr_index *index;
    const struct uuid *topic;
    int32_t partition;
    const struct partition *before, *after; /* or NULL */
};

static void add_member(const struct change *c, int64_t broker) {
    if (belongs(c->before, broker)) return;
    struct isr_list *l = list_of(c->index, broker);
    vec_push(&l->refs, (struct partition_ref){*c->topic, c->partition});
    l->members++;
}

static void remove_member(const struct change *c, int64_t broker) {
    if (!belongs(c->after, broker)) list_of(c->index, broker)->members--;
}

/* Every broker to which p belongs. */
static void each_member(const struct change *c, const struct partition *p,
                        void (*call)(const struct change *c, int64_t broker)) {
    if (!p) return;
    for (int32_t i = 0; i < p->isr_n; i++)
        if (!id_list_has(p->isr, i, p->isr[i])) call(c, p->isr[i]);
    for (int32_t i = 0; i < p->elr_n; i++)
        if (!id_list_has(partition_elr(p), i, partition_elr(p)[i]) &&
            !id_list_has(p->isr, p->isr_n, partition_elr(p)[i]))
            call(c, partition_elr(p)[i]);
    if (belongs(p, OTHER_LEADS)) call(c, OTHER_LEADS);
    if (!belongs(p, NO_LEADER)) return;

    call(c, NO_LEADER);
    for (int32_t i = 0; i < p->replicas_n; i++)
        if (!id_list_has(p->replicas, i, p->replicas[i])) call(c, leaderless_on(p->replicas[i]));
}

static void partition_changed(void *ctx, const struct changed_partition *changed) {
    struct change *c = ctx;
    c->partition = changed->index;
    c->before = changed->before;
    c->after = changed->after;

    each_member(c, c->before, remove_member);
    each_member(c, c->after, add_member);
    if (c->before) list_of(c->index, c->before->leader)->leads--;
    if (c->after) list_of(c->index, c->after->leader)->leads++;
}

static void topic_changed(void *ctx, void *before, void *after) {
    const struct topic *was = before, *is = after;
    topic_diff(was, is, partition_changed, &(struct change){.index = ctx, .topic = is ? &is->id : &was->id});
}

/* ---- reading ---- */

int partition_ref_order(const void *a, const void *b) {
    const struct partition_ref *x = a, *y = b;
    int order = memcmp(x->topic.b, y->topic.b, sizeof x->topic.b);
    return order ? order : (x->index > y->index) - (x->index < y->index);
}

/* Leaves what is true, once. */
static void drop_stale_entries(struct isr_list *l, const struct image *image) {
    const struct topic *t = NULL;
    int32_t n = 0;
    for (int32_t i = 0; i < l->refs.n && l->members > 0; i++) {
        const struct partition_ref *r = &l->refs.at[i];
        if (!t || !uuid_equal(&t->id, &r->topic)) t = image_topic_by_id(image, &r->topic);
        if (t && belongs(topic_partition(t, r->index), l->broker)) l->refs.at[n++] = *r;
    }
    l->refs.n = n;
    if (n > l->members) {
        qsort(l->refs.at, (size_t)n, sizeof *l->refs.at, partition_ref_order);
        l->refs.n = 0;
        for (int32_t i = 0; i < n; i++)
            if (i == 0 || partition_ref_order(&l->refs.at[i], &l->refs.at[l->refs.n - 1]) != 0)
                l->refs.at[l->refs.n++] = l->refs.at[i];
    }
    ASSERT(l->refs.n == l->members);
}

void isr_index_follow(struct isr_index *x, struct image *image) {
    const struct pmap none = {.kind = image->topics_by_id.kind};
    struct image *before = x->image;
    ASSERT(before || x->lists.n == 0);
    pmap_diff(before ? &before->topics_by_id : &none, &image->topics_by_id, topic_changed, x);
    x->image = image_ref(image);
    image_unref(before);

    vec_each (l, &x->lists) {
        ASSERT(l->leads >= 0 && l->members <= l->refs.n);
        if (l->refs.n / 2 > l->members + SLACK) drop_stale_entries(l, image);
    }
}

void isr_index_free(struct isr_index *x) {
    vec_each (l, &x->lists) vec_free(&l->refs);
    vec_free(&x->lists);
    image_unref(x->image);
    *x = (struct isr_index){0};
}

int32_t isr_index_leads(const struct isr_index *x, int32_t broker) {
    const struct isr_list *l = find_list(x, broker);
    return l ? l->leads : 0;
}

int32_t isr_index_members(const struct isr_index *x, int32_t broker) {
    const struct isr_list *l = find_list(x, broker);
    return l ? l->members : 0;
}

const struct partition_ref *isr_index_get(struct isr_index *x, int64_t broker, int32_t *n) {
    int32_t at = place_of(x, broker);
    *n = 0;
    if (at == x->lists.n || x->lists.at[at].broker != broker) return NULL;
    struct isr_list *l = &x->lists.at[at];
    if (l->refs.n != l->members) drop_stale_entries(l, x->image);
    *n = l->refs.n;
    return l->refs.at;
}
