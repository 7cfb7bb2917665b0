/* The rights that it takes to have a share group's failed records copied into its dead letters. Brokers copy
 * them with their own rights, from whichever topics the group's members subscribe to, now or later. So to
 * switch that on, or to redirect it, amounts to reading any topic. Apache Kafka asks only for AlterConfigs on
 * the group. */
#ifndef OTTLA_NODE_CLUSTER_CONTROLLER_LETTER_RIGHTS_H
#define OTTLA_NODE_CLUSTER_CONTROLLER_LETTER_RIGHTS_H

#include "node/cluster/controller/state.h"

/* For a valid change of a group's configuration; `before` may be NULL. On the controller's thread. */
struct api_error letter_rights_check(const struct image *image, const struct controller_context *x,
                                     const struct config_set *before, const struct config_set *after);
/* The same for a topic's configuration. Brokers also write its invalid records to TOPIC.dlq with their own
 * rights. A user who has rights only on the topic may well want that, so it is logged, and not refused. */
void letter_rights_warn(const struct controller_context *x, struct kstr topic,
                        const struct config_set *before, const struct config_set *after);

#endif
