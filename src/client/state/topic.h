/* Creates a state topic, and checks one that exists. A topic is safe if
 *
 *   1. it is only compacted, so that retention deletes nothing;
 *   2. it has three replicas, or one on every broker;
 *   3. a write is acknowledged only when two replicas have it, or else when it has been flushed;
 *   4. no replica that is out of sync can become its leader.
 *
 * The functions that take an admin block, use its arena, and do not call its `fail`. They return 0, or
 * Kafka's error code with a message. A login that may not see a topic's configuration is trusted to have a
 * safe one. */
#ifndef OTTLA_CLIENT_STATE_TOPIC_H
#define OTTLA_CLIENT_STATE_TOPIC_H

#include "api/create_topics.h"
#include "client/state/message.h"
#include "client/state/topics.h"
#include "kafka/config/state_keys.h"

/* What CreateTopics needs. `topic` points into `configs`, so it must not be copied. */
struct state_creation {
    struct create_topics_request_creatable_topic topic;
    struct create_topics_request_creatable_topic_config configs[8];
};

/* brokers: how many the cluster has, also fenced ones. Pure. */
void state_topic_plan(const struct state_topic *topic, int32_t brokers, struct state_creation *out);
/* It is no error if the topic exists. */
int16_t state_topic_create(const struct state_topic *topic, struct admin *admin,
                           struct state_message *message);

/* Call it before a change. It creates the topic if that is missing. If rule 3 or 4 is broken only by the
 * cluster's defaults, it sets the topic's own configuration, if the login may. After 0, the message says
 * what it has set, and what is still unsafe, with the command that fixes that; or it is empty.
 * KERR_INVALID_CONFIG: rule 1 is broken. KERR_INVALID_PARTITIONS: the topic has too many. */
int16_t state_topic_prepare(const struct state_topic *topic, struct admin *admin,
                            struct state_message *message);
/* Marks a renamed topic that somebody else has created. After 0, the message says that it has, or is empty if
 * there is nothing to do. KERR_INVALID_CONFIG: the login sees no mark and cannot set it; the message says how
 * an operator can. */
int16_t state_topic_mark(const struct state_topic *topic, struct admin *admin, struct state_message *message);
/* Only looks. KERR_INVALID_CONFIG: rule 1 is broken, also if the topic survives that.
 * KERR_UNKNOWN_TOPIC_OR_PARTITION: it is missing. Otherwise like state_topic_prepare. */
int16_t state_topic_inspect(const struct state_topic *topic, struct admin *admin,
                            struct state_message *message);

#endif
