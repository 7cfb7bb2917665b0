/* What the metadata says of tiered storage. Pure; any thread.
 *
 * A controller that comes back from a snapshot has forgotten the newer topics and settings. So the absence of
 * a topic, or a short retention, does not show that anybody wants records deleted. Only a *decision* does:
 * with each change that may delete remote records, the controller notes the time, in the same batch. The
 * store has the times that the brokers have seen so far (node/server/tiering/stamp.c).
 *
 *     remote.log.ottla.decided.TOPICID   a default of all brokers   struct remote_decisions, with commas
 *     ottla.remote.storage.recover       a key of a topic           NAME-TOPICID, its folder in the store
 *
 * Apache Kafka and older versions of ottla keep the first as a key that they do not know. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_REMOTE_DECISIONS_H
#define OTTLA_NODE_CLUSTER_IMAGE_REMOTE_DECISIONS_H

#include "base/kstr.h"
#include "node/cluster/image/image.h"

#define TIERING_KEY "remote.storage.enable"
#define DECISIONS_KEY_PREFIX "remote.log.ottla.decided."

/* A broker lists this when it registers, if it deletes the remote records that the truncation of a mirror has
 * cut off. Otherwise they could be served in the place of the source's. The feature is never finalized. */
#define TIERED_MIRRORS_FEATURE "ottla.tiered.mirrors"

bool config_key_has_decisions(struct kstr key);
/* Is it one of the two keys, one of a link, or a slow broker's mark? They are no settings: no client may
 * change or see them. */
bool config_key_is_reserved(struct kstr key);

/* ---- decisions ---- */

enum remote_decision {
    DECIDED_RETENTION_MS,
    DECIDED_RETENTION_BYTES,
    DECIDED_ON,  /* tiering was turned on for a topic that existed */
    DECIDED_OFF, /* it was turned off, or the topic was deleted */
    REMOTE_DECISIONS,
    RETENTION_LIMITS = DECIDED_ON /* the first two */
};

struct remote_decisions {
    int64_t at_ms[REMOTE_DECISIONS]; /* by the controller's wall clock, and rising; 0: not lately */
};

enum { DECISIONS_KEY_MAX = sizeof DECISIONS_KEY_PREFIX + UUID_TEXT, DECISIONS_VALUE_MAX = 96 }; /* bytes */

/* The id 0 stands for the cluster's default retention. Each returns its last argument. */
char *decisions_key(const struct uuid *topic_id, char key[DECISIONS_KEY_MAX]);
char *decisions_print(const struct remote_decisions *decisions, char value[DECISIONS_VALUE_MAX]);
/* value NULL, or damaged: there are none. */
struct remote_decisions decisions_parse(const char *value);
struct remote_decisions image_decisions(const struct image *image, const struct uuid *topic_id);

/* What a change of a topic's keys, or of the brokers' defaults, decides: a bit for each enum remote_decision.
 * Either set may be NULL. */
unsigned decisions_in_change(enum config_resource type, const struct config_set *before,
                             const struct config_set *after);
/* The same for the deletion of a topic with these keys. */
unsigned decisions_in_deletion(const struct config_set *keys);

/* ---- topics that were created again from the store ---- */

enum { STORED_NAME_MAX = 256 }; /* bytes, with the NUL */

/* Parses NAME-TOPICID. false: it is something else. */
bool stored_topic_parse(struct kstr folder, char name[STORED_NAME_MAX], struct uuid *topic_id);
/* The name that the topic has in the store. true: it was created from there, perhaps under another name. */
bool image_stored_name(const struct image *image, const char *topic, const struct uuid *topic_id,
                       char name[STORED_NAME_MAX]);

#endif
