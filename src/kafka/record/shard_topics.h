/* A set of topics that were created, changed or deleted, for a coordinator's shards. Topics are found by name
 * and by id, so the cost for a shard depends on the topics that it knows, not on the size of the set.
 * Immutable once made. */
#ifndef OTTLA_KAFKA_RECORD_SHARD_TOPICS_H
#define OTTLA_KAFKA_RECORD_SHARD_TOPICS_H

#include "base/hashmap.h"
#include "base/kstr.h"
#include "base/uuid.h"

struct shard_topic {
    struct kstr name;
    struct uuid id; /* zero: not given */
};
struct shard_topics {
    int refs;                      /* not atomic: all references belong to one thread */
    struct hashmap by_name, by_id; /* → struct shard_topic; if two have the same name or id, the later one */
    int32_t n;
    struct shard_topic list[]; /* and the strings of the names */
};

/* Copies its arguments. ids NULL: they are not known. Free with shard_topics_free. */
struct shard_topics *shard_topics_new(const struct kstr *names, const struct uuid *ids, int32_t n);
void shard_topics_free(struct shard_topics *t);                /* NULL: nothing */
struct shard_topics *shard_topics_ref(struct shard_topics *t); /* is freed as often */

static inline const struct shard_topic *shard_topic_named(const struct shard_topics *t, struct kstr name) {
    return hashmap_get(&t->by_name, name.s, (size_t)name.len);
}
static inline const struct shard_topic *shard_topic_with_id(const struct shard_topics *t,
                                                            const struct uuid *id) {
    return hashmap_get(&t->by_id, id->b, sizeof id->b);
}

#endif
