/* Prepares the input of an assignor, for consumer groups (consumer_target.c) and share groups
 * (share_target.c). Topics that are subscribed to and exist get numbers in order of their ids, so that
 * assignors work with arrays. A member whose subscription equals the one before shares its list. */
#include "node/coordinator/group/assignors/target.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/hashmap.h"
#include "base/log.h"
#include "base/sort.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/own.h"

enum { SEED = 0x746172 };

/* An existing topic with subscribers. */
struct wanted_topic {
    const struct topic *topic;
    int32_t index;
};

struct builder {
    const struct image *image;
    struct assign_input *in;
    const struct target_member *members;
    struct hashmap topics; /* name → struct wanted_topic */
};

void target_sort_members(struct target_member *members, int32_t n) { sort_by(members, n, id); }

static int by_topic_id(const void *a, const void *b) {
    return memcmp(((const struct assign_topic *)a)->id.b, ((const struct assign_topic *)b)->id.b, 16);
}

static bool add_topics(struct builder *b, const struct names *names) {
    for (int32_t i = 0; i < names->n; i++) {
        struct kstr name = names->list[i];
        const struct topic *t = b->image ? image_topic_by_name(b->image, name.s, (size_t)name.len) : NULL;
        if (!t || hashmap_get(&b->topics, name.s, (size_t)name.len)) continue;
        struct wanted_topic *w = arena_calloc(b->in->arena, 1, sizeof *w);
        if (!w) return false;
        w->topic = t;
        hashmap_put(&b->topics, t->name, (size_t)t->name_len, w);
    }
    return true;
}

/* Most groups want the same everywhere. */
static bool like_before(const struct builder *b, int32_t m) {
    const struct target_member *x = &b->members[m];
    return m && names_equal(&x->topics, &x[-1].topics) && names_equal(&x->matched, &x[-1].matched);
}

static bool collect_topics(struct builder *b, int32_t n) {
    for (int32_t m = 0; m < n; m++) {
        if (like_before(b, m)) continue;
        if (!add_topics(b, &b->members[m].topics) || !add_topics(b, &b->members[m].matched)) return false;
    }
    b->in->topics = arena_calloc(b->in->arena, b->topics.count + 1, sizeof *b->in->topics);
    if (!b->in->topics) return false;
    b->in->topics_n = 0;
    hashmap_each (struct wanted_topic, wanted, &b->topics) {
        const struct topic *t = wanted->topic;
        b->in->topics[b->in->topics_n++] =
            (struct assign_topic){.id = t->id, .partitions_n = t->partitions_n};
    }
    qsort(b->in->topics, (size_t)b->in->topics_n, sizeof *b->in->topics, by_topic_id);
    hashmap_each (struct wanted_topic, w, &b->topics) {
        w->index = assign_topic_index(b->in, &w->topic->id);
        ASSERT(w->index >= 0 && w->index < b->in->topics_n);
    }
    return true;
}

/* Appends the numbers of the topics that exist, except those in `but`. */
static void add_numbers(const struct builder *b, const struct names *names, const struct names *but,
                        int32_t *list, int32_t *n) {
    for (int32_t i = 0; i < names->n; i++) {
        struct wanted_topic *w = hashmap_get(&b->topics, names->list[i].s, (size_t)names->list[i].len);
        if (w && !(but && names_has(but, names->list[i]))) list[(*n)++] = w->index;
    }
}

static bool number_topics(struct builder *b, int32_t m) {
    struct assign_member *out = &b->in->members[m];
    if (like_before(b, m)) {
        out->topics = b->in->members[m - 1].topics;
        out->topics_n = b->in->members[m - 1].topics_n;
        return true;
    }
    const struct names *named = &b->members[m].topics, *matched = &b->members[m].matched;
    int32_t *list = arena_calloc(b->in->arena, (size_t)named->n + (size_t)matched->n + 1, sizeof *list),
            n = 0;
    if (!list) return false;
    add_numbers(b, matched, NULL, list, &n);
    add_numbers(b, named, matched, list, &n);
    sort_values(list, n);
    out->topics = list;
    out->topics_n = n;
    return true;
}

static bool fill(struct builder *b, int32_t n) {
    b->in->members = arena_calloc(b->in->arena, (size_t)n + 1, sizeof *b->in->members);
    if (!b->in->members || !collect_topics(b, n)) return false;
    b->in->members_n = n;
    for (int32_t m = 0; m < n; m++) {
        /* One that is there twice would get twice its share. */
        ASSERT(!m || kstr_compare(b->members[m - 1].id, b->members[m].id) < 0);
        b->in->members[m].id = b->members[m].id;
        b->in->members[m].instance_id = b->members[m].instance_id;
        b->in->members[m].current = b->members[m].current;
        if (!number_topics(b, m)) return false;
    }
    return true;
}

bool target_input(const struct image *image, struct assign_input *in, const struct target_member *members,
                  int32_t n) {
    struct builder b = {.image = image, .in = in, .members = members};
    hashmap_init(&b.topics, SEED);
    bool ok = fill(&b, n);
    hashmap_free(&b.topics);
    return ok;
}

/* ---- the result ---- */

const struct assigned *target_result(const struct assign_input *in, struct kstr member) {
    for (int32_t m = 0; m < in->members_n; m++)
        if (kstr_equal(in->members[m].id, member)) return in->members[m].result;
    return NULL;
}

void target_write(struct group_shard *s, const struct modern *g, const struct assign_input *in,
                  int32_t epoch) {
    ASSERT(epoch > g->assignment_epoch); /* it never goes back */

    int32_t changed = 0;
    for (int32_t m = 0; m < in->members_n; m++) {
        const struct target *before = modern_target(g, in->members[m].id);
        if (before && assigned_equal(before->partitions, in->members[m].result, false)) continue;
        modern_record_target(s, g, in->members[m].id, in->members[m].result);
        changed++;
    }
    modern_record_target_epoch(s, g, epoch, s->now.wall);

    LOG_INFO(
        "group",
        "%.*s: target assignment of epoch %d: %d members, %d topics, %d members get different partitions",
        KSTR_ARG(g->id), epoch, in->members_n, in->topics_n, changed);
}
