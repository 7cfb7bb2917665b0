/* The decisions that allow a deletion (node/cluster/image/remote_decisions.h). A controller that is Apache
 * Kafka or an older ottla notes none. So a broker also remembers, while it runs, the changes that it has seen
 * as records without such a note. A snapshot is no record: it may be an old one. */
#include "base/mem.h"
#include "node/cluster/image/delta.h"
#include "node/server/tiering/internal.h"

struct witnessed {
    struct uuid topic_id;
    struct remote_decisions decisions;
};

/* With the part's lock. */
static void remember(struct tiering *t, const struct uuid *topic_id, enum remote_decision decision,
                     int64_t ms) {
    struct witnessed *w = hashmap_get(&t->witnessed, topic_id, sizeof *topic_id);
    if (!w) {
        w = xcalloc(1, sizeof *w);
        w->topic_id = *topic_id;
        hashmap_put(&t->witnessed, &w->topic_id, sizeof w->topic_id, w);
    }

    int64_t *at_ms = &w->decisions.at_ms[decision];
    *at_ms = ms > *at_ms ? ms : *at_ms + 1;
}

/* Only the earliest time that the change can have is known. Brokers differ in it, and one with a later time
 * for DECIDED_ON would conclude that tiering was turned on twice. */
static void witness(struct tiering *t, const struct image_delta *delta, const struct uuid *topic_id,
                    unsigned decided) {
    decided &= ~(1u << DECIDED_ON);
    if (!decided) return;

    struct remote_decisions before = image_decisions(delta->before, topic_id);
    struct remote_decisions after = image_decisions(delta->after, topic_id);
    mutex_lock(&t->lock);
    for (int i = 0; i < REMOTE_DECISIONS; i++)
        if ((decided & 1u << i) && after.at_ms[i] <= before.at_ms[i])
            remember(t, topic_id, (enum remote_decision)i, delta->before->timestamp_ms + 1);
    mutex_unlock(&t->lock);
}

static void witness_config(struct tiering *t, const struct image_delta *delta,
                           const struct config_change *c) {
    if (c->type == CONFIG_BROKER)
        witness(t, delta, &(struct uuid){0}, decisions_in_change(c->type, c->before, c->after));
    if (c->type != CONFIG_TOPIC) return;

    const struct topic *topic = image_topic_by_name(delta->before, c->resource, strlen(c->resource));
    if (topic && image_topic_by_id(delta->after, &topic->id))
        witness(t, delta, &topic->id, decisions_in_change(c->type, c->before, c->after));
}

void tiering_witness(struct tiering *t, const struct image_delta *delta) {
    if (delta->skips_records) {
        t->scan_at_ms = 0;
        return;
    }

    for (int32_t i = 0; i < delta->configs_n; i++) witness_config(t, delta, &delta->configs[i]);
    for (int32_t i = 0; i < delta->topics_n; i++) {
        const struct topic_change *c = &delta->topics[i];
        if (c->after || !c->before) continue;

        unsigned decided = decisions_in_deletion(
            image_configs(delta->before, CONFIG_TOPIC, c->before->name, (size_t)c->before->name_len));
        witness(t, delta, &c->id, decided);
        if (decided) t->scan_at_ms = 0; /* for the stamps of its partitions without segments */
    }
}

struct remote_decisions tiering_decisions(struct tiering *t, const struct image *image,
                                          const struct uuid *topic_id) {
    struct remote_decisions decisions = image_decisions(image, topic_id);

    mutex_lock(&t->lock);
    const struct witnessed *w = hashmap_get(&t->witnessed, topic_id, sizeof *topic_id);
    for (int i = 0; w && i < REMOTE_DECISIONS; i++)
        if (w->decisions.at_ms[i] > decisions.at_ms[i]) decisions.at_ms[i] = w->decisions.at_ms[i];
    mutex_unlock(&t->lock);
    return decisions;
}
