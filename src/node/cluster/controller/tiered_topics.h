/* What the controller decides about tiered topics. node/cluster/image/remote_decisions.h has the keys. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_TIERED_TOPICS_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_TIERED_TOPICS_H

#include "node/cluster/controller/state.h"
#include "node/cluster/image/remote_decisions.h"

/* May a topic be both tiered and a mirror? Not while a broker lacks TIERED_MIRRORS_FEATURE. */
struct api_error tiered_topics_check_mirrors(const struct image *image, struct arena *arena);

/* These add the record of a decision, if the change of a resource's keys, or the deletion, is one. */
void tiered_topics_note_change(const struct controller *c, const struct controller_context *x,
                               enum config_resource type, const char *resource,
                               const struct config_set *after, struct record_list *records);
void tiered_topics_note_deletion(const struct controller *c, const struct controller_context *x,
                                 const struct topic *topic, struct record_list *records);
/* Removes the decisions that the brokers have had weeks to act on. */
void tiered_topics_forget_decisions(const struct controller *c, const struct controller_context *x,
                                    struct record_list *records);

/* The id of a new topic with these keys: a random one, or the one that RECOVERY_KEY names. records: of the
 * request so far. */
struct api_error tiered_topics_choose_topic_id(struct controller *c, const struct controller_context *x,
                                               const struct config_set *keys,
                                               const struct record_list *records, struct uuid *id);

#endif
