/* The image: everything that the metadata log says, at one offset. It is immutable and reference-counted: a
 * reader takes a reference and reads without a lock for as long as it likes. The next image shares everything
 * that did not change (base/pmap), so the cost of a change depends on what it touches. Only
 * node/cluster/image/delta.h makes images, by replaying records, live and at recovery alike.
 *
 * The publisher (the server) keeps one atomic pointer to the newest image; only the reference counts here are
 * atomic. All strings are NUL-ended and owned by the image. Reference:
 * org.apache.kafka.image.MetadataImage. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_IMAGE_H
#define OTTLA_NODE_CLUSTER_IMAGE_IMAGE_H

#include "base/pmap.h"
#include "base/uuid.h"
#include "kafka/wire/acl.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct arena;

enum { NO_LEADER = -1 };

/* ConfigResource.Type */
enum config_resource {
    CONFIG_TOPIC = 2,
    CONFIG_BROKER = 4,
    CONFIG_BROKER_LOGGER = 8,
    CONFIG_CLIENT_METRICS = 16,
    CONFIG_GROUP = 32,
};

static inline bool config_resource_is_known(int8_t type) {
    return type == CONFIG_TOPIC || type == CONFIG_BROKER || type == CONFIG_BROKER_LOGGER ||
           type == CONFIG_CLIENT_METRICS || type == CONFIG_GROUP;
}

/* Directory ids with a special meaning (org.apache.kafka.common.DirectoryId). */
extern const struct uuid directory_migrating;  /* 0…0: not known, a record of before JBOD */
extern const struct uuid directory_unassigned; /* 0…1 */
extern const struct uuid directory_lost;       /* 0…2 */
/* Is it one of those, or reserved for more of them? Then no directory may have it. */
bool directory_is_reserved(const struct uuid *id);

/* One partition. Immutable once in an image; the lists follow the struct in the same memory. */
struct partition {
    atomic_uint refs;
    int32_t leader; /* broker id or NO_LEADER */
    int32_t leader_epoch, partition_epoch;
    int8_t leader_recovery_state; /* 0 recovered, 1 recovering after an unclean election */
    bool in_slab;                 /* private */
    uint16_t replicas_n, isr_n, elr_n, last_known_elr_n, adding_n, removing_n;
    const int32_t *isr; /* broker ids, as in all of its lists */
    int32_t replicas[];
};

static inline const int32_t *partition_elr(const struct partition *p) { return p->isr + p->isr_n; }
static inline const int32_t *partition_last_known_elr(const struct partition *p) {
    return partition_elr(p) + p->elr_n;
}
static inline const int32_t *partition_adding(const struct partition *p) {
    return partition_last_known_elr(p) + p->last_known_elr_n;
}
static inline const int32_t *partition_removing(const struct partition *p) {
    return partition_adding(p) + p->adding_n;
}
/* One for each replica. */
static inline const struct uuid *partition_directories(const struct partition *p) {
    return (const void *)(partition_removing(p) + p->removing_n);
}

struct topic {
    atomic_uint refs;
    struct uuid id;
    int32_t name_len;
    int32_t partitions_n;          /* see topic_partition */
    struct partition_page **pages; /* private, as are the next three */
    struct partition_pool *pool;
    uint64_t edit;     /* the generation of the image that may still change this object */
    const char *clash; /* the name with '.' as '_'; NULL if it has neither */
    /* The cached hash of the topic's current state, for groups (node/coordinator/group/metadata_hash.c); 0:
     * not computed yet. */
    _Atomic uint64_t hash;
    char name[];
};

struct config_entry {
    const char *name, *value; /* the value is never NULL: a removed entry is gone */
    int32_t name_len, value_len;
};

/* The configuration of one resource: its entries, in order of names. */
struct config_set {
    atomic_uint refs;
    enum config_resource type;
    const char *resource; /* "" is the default of all brokers */
    int32_t n;
    const struct config_entry *entries;
    const void *key; /* private */
    size_t key_len;
};

struct endpoint {
    const char *listener, *host;
    uint16_t port;
    int16_t security_protocol; /* SecurityProtocol.id: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL */
};

struct feature_range {
    const char *name;
    int16_t min, max;
};

/* A registered broker. */
struct broker {
    atomic_uint refs;
    int32_t id;
    int64_t epoch; /* offset of the registration of this incarnation */
    /* offset of its newest registration, which may have amended that one; or of a later snapshot */
    int64_t registered;
    struct uuid incarnation;
    const char *rack; /* or NULL */
    bool fenced, in_controlled_shutdown;
    int32_t endpoints_n, features_n, dirs_n, cordoned_n; /* cordoned_n -1: not said */
    const struct endpoint *endpoints;
    const struct feature_range *features;
    const struct uuid *dirs, *cordoned;
};
/* Is it a directory that the broker has, or one that is not known yet (BrokerRegistration.hasOnlineDir)? */
bool broker_has_dir(const struct broker *b, const struct uuid *dir);

/* A registered controller (KIP-919). */
struct controller_node {
    atomic_uint refs;
    int32_t id;
    struct uuid incarnation;
    bool zk_migration_ready;
    int32_t endpoints_n, features_n;
    const struct endpoint *endpoints;
    const struct feature_range *features;
};

struct quota_part {
    const char *type, *name; /* "user", "client-id", "ip"; name NULL: the default entity */
};

/* The quotas of one entity; parts in order of type, values in order of key. */
struct quota_entity {
    atomic_uint refs;
    int32_t parts_n, values_n;
    const struct quota_part *parts;
    const struct quota_value {
        const char *key;
        double value;
    } * values;
    const void *key; /* private */
    size_t key_len;
};

struct scram_credential {
    atomic_uint refs;
    int8_t mechanism; /* ScramMechanism.type: 1 SCRAM-SHA-256, 2 SCRAM-SHA-512 */
    int32_t iterations;
    const char *user;
    const uint8_t *salt, *stored_key, *server_key;
    int32_t salt_len, stored_key_len, server_key_len;
    const void *key; /* private */
    size_t key_len;
};

struct acl {
    atomic_uint refs;
    struct uuid id;
    int8_t resource_type, pattern_type, operation,
        permission; /* codes of ResourceType, PatternType, AclOperation, … */
    const char *resource, *principal, *host;
    const void *key; /* private */
    size_t key_len;
};

/* The rule of a struct acl; it borrows the texts. */
struct acl_rule image_acl_rule(const void *acl);

struct delegation_token {
    atomic_uint refs;
    const char *id, *owner, *requester; /* principals as "User:alice" */
    int64_t issued_ms, max_ms, expires_ms;
    int32_t renewers_n;
    const char *const *renewers;
};

struct feature_level {
    const char *name;
    int16_t level;
};

struct image {
    atomic_uint refs;
    uint64_t generation;         /* private */
    struct partition_pool *pool; /* private */
    int64_t offset;              /* the offset of the last replayed record; -1: none yet */
    int32_t epoch;               /* the epoch of that record */
    int64_t timestamp_ms;        /* the timestamp of the last batch */
    int16_t metadata_version;    /* level of metadata.version, 0: not known yet (an empty log) */
    int8_t zk_migration;         /* its state: kafka/features/zookeeper.h */
    int64_t next_producer_id;    /* -1: no block was allocated yet */
    int64_t in_transaction; /* offset of the BeginTransactionRecord of an unfinished metadata transaction, or
                               -1 */
    struct image_features
        *features; /* finalized, metadata.version and kraft.version left out; see image_feature() */
    struct image_nodes *brokers, *controllers;
    struct pmap topics_by_name, topics_by_id,
        topics_by_clash;            /* struct topic; by_clash: names with '.' as '_' */
    struct pmap configs;            /* struct config_set */
    struct pmap quotas;             /* struct quota_entity */
    struct pmap scram;              /* struct scram_credential */
    struct pmap acls, acls_by_rule; /* struct acl; node/cluster/image/acls.h finds them */
    struct pmap tokens;             /* struct delegation_token */
};

/* The image before the first record. The caller owns the reference. */
struct image *image_empty(void);
struct image *image_ref(struct image *i);
void image_unref(struct image *i); /* NULL: nothing */

/* Readers. Results live as long as the image; use topic_ref to keep a topic longer. NULL: there is none. */
const struct topic *image_topic_by_name(const struct image *i, const char *name, size_t len);
const struct topic *image_topic_by_id(const struct image *i, const struct uuid *id);
/* Check the result even below partitions_n: a damaged log may have gaps. */
const struct partition *topic_partition(const struct topic *t, int32_t index);
/* NO_LEADER also if there is no such partition. */
static inline int32_t topic_leader(const struct topic *t, int32_t index) {
    const struct partition *p = topic_partition(t, index);
    return p ? p->leader : NO_LEADER;
}
/* The partition of a named topic, or NULL. */
const struct partition *image_partition(const struct image *i, const char *name, size_t len, int32_t index);
size_t image_topics_n(const struct image *i);
/* All topics in order of names (as bytes), in the arena; *n of them. NULL only without memory (n > 0). */
const struct topic **image_topics_sorted(const struct image *i, struct arena *a, size_t *n);
struct topic *topic_ref(const struct topic *t);
void topic_unref(struct topic *t);

struct changed_partition {
    int32_t index;
    const struct partition *before, *after; /* NULL: it is new; it is gone */
};
/* Calls `changed` for each partition that differs between two versions of a topic, in order. Either version
 * may be NULL. It skips what the two share, so the cost follows the changes. */
void topic_diff(const struct topic *before, const struct topic *after,
                void (*changed)(void *ctx, const struct changed_partition *change), void *ctx);

/* The set of one resource ("" with CONFIG_BROKER: the default of all brokers), or NULL when nothing is set.
 */
const struct config_set *image_configs(const struct image *i, enum config_resource type, const char *resource,
                                       size_t len);
/* One value, or NULL. */
const char *config_set_get(const struct config_set *set, const char *name);
const char *image_config(const struct image *i, enum config_resource type, const char *resource,
                         const char *name);

/* Brokers and controllers, in order of ids. */
int32_t image_brokers_n(const struct image *i);
const struct broker *image_broker_at(const struct image *i, int32_t at);
const struct broker *image_broker(const struct image *i, int32_t id);
int32_t image_controllers_n(const struct image *i);
const struct controller_node *image_controller_at(const struct image *i, int32_t at);
const struct controller_node *image_controller(const struct image *i, int32_t id);
/* The endpoint of a listener, or NULL. */
const struct endpoint *broker_endpoint(const struct broker *b, const char *listener);
/* Is the replica at this place of the partition's list out of reach for a listener's clients, because its
 * broker is not there or its directory is lost? */
bool replica_is_offline(const struct image *i, const struct partition *p, int32_t place,
                        const char *listener);

/* The finalized level of a feature, metadata.version included; 0 when it is off. */
int16_t image_feature(const struct image *i, const char *name);
/* All finalized features with a level above 0, metadata.version first, then in order of names. */
int32_t image_features_n(const struct image *i);
struct feature_level image_feature_at(const struct image *i, int32_t at);

/* The key of an entity in image.quotas: its parts in order of type. Memory of the arena; NULL without. */
const void *image_quota_key(const struct quota_part *parts, int32_t n, struct arena *a, size_t *len);
const struct scram_credential *image_scram(const struct image *i, int8_t mechanism, const char *user,
                                           size_t len);

#endif
