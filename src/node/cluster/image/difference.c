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
    return a->leader == b->leader && a->leader_epoch == b->leader_epoch &&
           a->partition_epoch == b->partition_epoch && a->leader_recovery_state == b->leader_recovery_state &&
           same_ids(a->replicas, a->replicas_n, b->replicas, b->replicas_n) &&
           same_ids(a->isr, a->isr_n, b->isr, b->isr_n) &&
           same_ids(a->adding, a->adding_n, b->adding, b->adding_n) &&
           same_ids(a->removing, a->removing_n, b->removing, b->removing_n) &&
           same_ids(a->elr, a->elr_n, b->elr, b->elr_n) &&
           same_ids(a->last_known_elr, a->last_known_elr_n, b->last_known_elr, b->last_known_elr_n) &&
           !memcmp(a->directories, b->directories, (size_t)a->replicas_n * sizeof *a->directories);
}

/* Equal partitions become the same object. True: all are, and there are as many. */
static bool share_partitions(const struct topic *before, struct topic *after) {
    int32_t n = before->partitions_n < after->partitions_n ? before->partitions_n : after->partitions_n;
    int32_t same = 0;
    for (int32_t i = 0; i < n; i++) {
        struct partition *old = (struct partition *)(uintptr_t)before->partitions[i];
        if (!old || !after->partitions[i] || !same_partition(old, after->partitions[i])) continue;
        object_ref(old);
        topic_set_partition(after, i, old);
        same++;
    }
    return same == before->partitions_n && same == after->partitions_n;
}

static void compare_topics(struct image_delta *d) {
    pmap_each (struct topic, t, &d->after->topics_by_id) {
        const struct topic *old = image_topic_by_id(d->before, &t->id);
        if (!old || !share_partitions(old, t)) delta_touch_topic(d->state, &t->id);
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

/* Of `in`, against the other image. */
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
    return d;
}
