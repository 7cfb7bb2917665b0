/* See lookup.h. Every handler that names partitions begins here. The replica that is found may be used
 * without a reference until the end of the burst (node/replica/replicas.h). */
#include "node/server/partitions/lookup.h"

#include <stddef.h>

#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"

bool lookup_is_ours(struct node *n, const struct uuid *id, struct kstr topic, int32_t partition) {
    struct image *image = node_image(n);
    const struct topic *t =
        id ? image_topic_by_id(image, id) : image_topic_by_name(image, topic.s, (size_t)topic.len);
    const struct partition *p = t ? topic_partition(t, partition) : NULL;
    bool ours = false;
    for (int32_t i = 0; p && i < p->replicas_n; i++) ours |= p->replicas[i] == n->id;
    image_unref(image);
    return ours;
}

static int16_t error_of(struct node *n, enum replica_missing why, const struct uuid *id, struct kstr topic,
                        int32_t partition) {
    switch (why) {
    case REPLICA_THERE: return KERR_NONE;
    case NO_SUCH_TOPIC: return id ? KERR_UNKNOWN_TOPIC_ID : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    case NO_SUCH_PARTITION: return KERR_UNKNOWN_TOPIC_OR_PARTITION;
    case NO_LOG_HERE:
        /* Then only its directory is missing. */
        return lookup_is_ours(n, id, topic, partition) ? KERR_KAFKA_STORAGE_ERROR
                                                       : KERR_NOT_LEADER_OR_FOLLOWER;
    }
    return KERR_UNKNOWN_SERVER_ERROR;
}

/* The log's lock may be held for long: by a write that hangs, or by a recovery. */
static struct replica *unless_blocked(struct replica *p, int16_t *error) {
    if (p && logdir_hangs(log_dir(p->log))) {
        *error = KERR_KAFKA_STORAGE_ERROR;
        return NULL;
    }
    if (!p || !replica_recovers(p)) return p;
    *error = KERR_NOT_LEADER_OR_FOLLOWER;
    return NULL;
}

struct replica *lookup_by_name(struct node *n, struct kstr topic, int32_t partition, int16_t *error) {
    enum replica_missing why;
    struct replica *p = replicas_find(n->partitions->replicas, topic.len > 0 ? topic.s : "",
                                      topic.len > 0 ? (size_t)topic.len : 0, partition, &why);
    *error = error_of(n, why, NULL, topic, partition);
    return unless_blocked(p, error);
}

struct replica *lookup_hold(struct node *n, struct kstr topic, int32_t partition, int16_t *error) {
    if (topic.len <= 0) topic = KSTR("");
    struct replica *p = replicas_get(n->partitions->replicas, topic.s, (size_t)topic.len, partition);
    if (!p) {
        enum replica_missing why;
        replicas_find(n->partitions->replicas, topic.s, (size_t)topic.len, partition, &why);
        bool has_just_come = why == REPLICA_THERE;
        *error = has_just_come ? KERR_NOT_LEADER_OR_FOLLOWER : error_of(n, why, NULL, topic, partition);
        return NULL;
    }

    *error = KERR_NONE;
    if (unless_blocked(p, error)) return p;
    replica_unref(p);
    return NULL;
}

struct replica *lookup_by_id(struct node *n, const struct uuid *id, int32_t partition, int16_t *error) {
    enum replica_missing why;
    struct replica *p = replicas_find_by_id(n->partitions->replicas, id, partition, &why);
    *error = error_of(n, why, id, KSTR_NULL, partition);
    return unless_blocked(p, error);
}

struct replica *lookup_to_count(struct node *n, const struct uuid *id, struct kstr topic, int32_t partition) {
    enum replica_missing why;
    if (id) return replicas_find_by_id(n->partitions->replicas, id, partition, &why);
    return topic.len > 0 ? replicas_find(n->partitions->replicas, topic.s, (size_t)topic.len, partition, &why)
                         : NULL;
}

bool lookup_topic_name(struct node *n, const struct uuid *id, int32_t partition, struct kstr *name) {
    const struct replica *p = lookup_to_count(n, id, KSTR_NULL, partition);
    if (p) *name = (struct kstr){p->topic->name, p->topic->name_len};
    return p;
}
