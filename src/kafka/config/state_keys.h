/* The keys by which a cluster knows about the topics with ottla's own state (client/state/topics.h). Pure. */
#ifndef OTTLA_KAFKA_CONFIG_STATE_KEYS_H
#define OTTLA_KAFKA_CONFIG_STATE_KEYS_H

#include <string.h>

#include "base/kstr.h"

/* The *mark* of a state topic whose name an operator has chosen, by which backups and links recognize it.
 * Apache Kafka refuses keys that it does not know, so the mark is an unlikely value of a harmless one. A
 * topic has it from its first moment, and whoever copies a topic can see it. */
#define STATE_MARK_KEY "segment.jitter.ms"
#define STATE_MARK_VALUE "68852"

static inline bool state_config_is_mark(struct kstr key, struct kstr value) {
    return kstr_is(key, STATE_MARK_KEY) && kstr_is(value, STATE_MARK_VALUE);
}

/* The controller sets these two for all brokers when it deletes a state topic. Clients may remove them. */
#define LOST_TOPIC_KEY "ottla.lost.topic." /* and the topic's name */
#define MIN_SCHEMA_ID_KEY "ottla.schemas.min.id"

/* The topic that a key names as lost; NULL: it is another key. */
static inline const char *lost_topic_of(const char *key) {
    return strncmp(key, LOST_TOPIC_KEY, strlen(LOST_TOPIC_KEY)) ? NULL : key + strlen(LOST_TOPIC_KEY);
}

static inline bool config_key_notes_loss(const char *key) {
    return lost_topic_of(key) || !strcmp(key, MIN_SCHEMA_ID_KEY);
}

#endif
