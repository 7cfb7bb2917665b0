/* The objects of an image: their creation and reference counts, and the kinds of their maps. Private to
 * cluster/image/.
 *
 * x_new(spec) copies everything that the spec points to; the new object has one reference, the caller's.
 * x_spec(object) returns a spec of the same content, which may be changed; it points into the object. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_OBJECTS_H
#define OTTLA_NODE_CLUSTER_IMAGE_OBJECTS_H

#include "node/cluster/image/image.h"

struct image_features {
    atomic_uint refs;
    int32_t n;
    struct feature_level *v; /* in order of names */
};

/* Brokers or controllers in order of ids. The first members of both are the count and the id. */
struct image_node {
    atomic_uint refs;
    int32_t id;
};
struct image_nodes {
    atomic_uint refs;
    int32_t n;
    struct image_node *v[];
};

extern const struct pmap_kind topic_by_name_kind, topic_by_id_kind, topic_by_clash_kind, config_set_kind,
    quota_kind, scram_kind, acl_kind, acl_by_rule_kind, token_kind;

static inline void object_ref(void *object) {
    atomic_fetch_add_explicit((atomic_uint *)object, 1, memory_order_relaxed);
}
/* True when it was the last reference. */
static inline bool object_last(void *object) {
    return atomic_fetch_sub_explicit((atomic_uint *)object, 1, memory_order_acq_rel) == 1;
}
/* For objects that are one piece of memory, which is most; but not for partitions. */
void object_unref(void *object);

struct topic *topic_new(struct partition_pool *pool, const char *name, size_t len, const struct uuid *id,
                        uint64_t edit);
/* A copy that this edit may change; the partitions are shared. */
struct topic *topic_copy(const struct topic *t, uint64_t edit);
/* Sets partition `index` (the topic takes over the reference). t may be changed. */
void topic_set_partition(struct topic *t, int32_t index, struct partition *p);

struct partition_spec {
    int32_t leader, leader_epoch, partition_epoch;
    int8_t leader_recovery_state;
    int32_t replicas_n, isr_n, elr_n, last_known_elr_n, adding_n, removing_n;
    const int32_t *replicas, *isr, *elr, *last_known_elr, *adding, *removing;
    const struct uuid *directories;
};
/* NULL: a list has more than 65,535 brokers, twice the largest replication factor. */
struct partition *partition_new(struct partition_pool *pool, const struct partition_spec *spec);
struct partition_spec partition_spec(const struct partition *p);
/* Only the pool's owner counts the references to a partition. */
void partition_ref(struct partition *p);
void partition_unref(struct partition_pool *pool, struct partition *p);

struct config_set *config_set_new(const struct config_set *spec);
struct broker *broker_new(const struct broker *spec);
struct broker broker_spec(const struct broker *b);
struct controller_node *controller_node_new(const struct controller_node *spec);
struct quota_entity *quota_entity_new(const struct quota_entity *spec);
struct scram_credential *scram_credential_new(const struct scram_credential *spec);
struct acl *acl_new(const struct acl *spec);
struct delegation_token *delegation_token_new(const struct delegation_token *spec);

/* The list with this feature at this level (0: without it). Takes over the old list's reference. */
struct image_features *features_set(struct image_features *f, const char *name, int16_t level);
/* The list with this node in place of the one with the same id; takes over both references. */
struct image_nodes *nodes_set(struct image_nodes *l, struct image_node *node);
struct image_nodes *nodes_remove(struct image_nodes *l, int32_t id);

/* A copy that shares everything, of the next generation, which may be changed. */
struct image *image_copy(const struct image *i);

#endif
