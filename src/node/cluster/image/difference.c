/* The change from one image to another that was loaded by itself, as a snapshot that replaces a log that is
 * far behind: what a delta learns from records is found by comparing. Reference:
 * MetadataDelta.finishSnapshot. */
#include "base/assert.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/family.h"

#include <string.h>

static bool same_ids(const int32_t *a, int32_t n, const int32_t *b, int32_t m) {
    return n == m && (n == 0 || !memcmp(a, b, (size_t)n * sizeof *a));
}

static bool same_partition(const struct partition *a, const struct partition *b) {
    if (!a || !b) return a == b;
    return a->leader == b->leader && a->leader_epoch == b->leader_epoch &&
           a->partition_epoch == b->partition_epoch && a->leader_recovery_state == b->leader_recovery_state &&
           same_ids(a->replicas, a->replicas_n, b->replicas, b->replicas_n) &&
           same_ids(a->isr, a->isr_n, b->isr, b->isr_n) &&
           same_ids(partition_adding(a), a->adding_n, partition_adding(b), b->adding_n) &&
           same_ids(partition_removing(a), a->removing_n, partition_removing(b), b->removing_n) &&
           same_ids(partition_elr(a), a->elr_n, partition_elr(b), b->elr_n) &&
           same_ids(partition_last_known_elr(a), a->last_known_elr_n, partition_last_known_elr(b),
                    b->last_known_elr_n) &&
           !memcmp(partition_directories(a), partition_directories(b),
                   (size_t)a->replicas_n * sizeof *partition_directories(a));
}

static bool same_topic(const struct topic *before, const struct topic *after) {
    if (!before || before->partitions_n != after->partitions_n) return false;

    for (int32_t i = 0; i < after->partitions_n; i++)
        if (!same_partition(topic_partition(before, i), topic_partition(after, i))) return false;
    return true;
}

/* The two images share no objects, so delta_finish has listed every local partition of the topic. */
static void drop_equal_partitions(struct topic_change *c) {
    int kept = 0;
    vec_each (changed, &c->partitions)
        if (!same_partition(changed->before, changed->after)) c->partitions.at[kept++] = *changed;
    c->partitions.n = kept;
}

static void compare_topics(struct image_delta *d) {
    pmap_each (const struct topic, t, &d->after->topics_by_id) {
        const struct topic *old = image_topic_by_id(d->before, &t->id);
        if (!same_topic(old, t)) delta_touch_topic(d->state, &t->id);
    }
    pmap_each (const struct topic, t, &d->before->topics_by_id)
        if (!image_topic_by_id(d->after, &t->id)) delta_touch_topic(d->state, &t->id);
}

static bool same_configs(const struct config_set *a, const struct config_set *b) {
    if (!a || !b || a->n != b->n) return false;
    for (int32_t i = 0; i < a->n; i++)
        if (strcmp(a->entries[i].name, b->entries[i].name) != 0 ||
            strcmp(a->entries[i].value, b->entries[i].value) != 0)
            return false;
    return true;
}

/* Marks as changed each set of configurations in `in` that the other image lacks or has with other values. */
static void compare_configs(struct image_delta *d, const struct image *in, const struct image *other) {
    pmap_each (const struct config_set, s, &in->configs) {
        size_t len = strlen(s->resource);
        if (!same_configs(s, image_configs(other, s->type, s->resource, len)))
            delta_touch_config(d->state, s->type, s->resource, len);
    }
}

struct image_delta *delta_between(struct image *before, struct image *after) {
    struct image_delta *d = delta_begin(before);
    ASSERT(after->in_transaction < 0);
    image_unref(d->after);
    d->after = image_ref(after);
    compare_topics(d);
    compare_configs(d, after, before);
    compare_configs(d, before, after);
    d->features_changed = d->brokers_changed = d->quotas_changed = d->acls_changed = true;
    d->skips_records = true;
    delta_finish(d, after->timestamp_ms);
    for (int32_t i = 0; i < d->topics_n; i++) drop_equal_partitions(&d->topics[i]);
    return d;
}
