/* From Kafka's configuration of a topic (overrides in the metadata, the node's defaults) to the typed one of
 * its logs. */
#ifndef OTTLA_NODE_SERVER_CONTROL_TOPIC_SETTINGS_H
#define OTTLA_NODE_SERVER_CONTROL_TOPIC_SETTINGS_H

#include <stdbool.h>

struct config;
struct image;
struct log_config;

/* The caller frees it with free(). Values that do not parse (of a damaged or newer log) fall back to the
 * node's default. */
struct log_config *topic_settings(const struct config *c, const struct image *image, const char *topic);

/* false: the brokers read this topic from their own disks. As in Kafka (UnifiedLog.isRemoteLogEnabled), its
 * remote.storage.enable has no effect. */
bool topic_may_be_tiered(const char *topic);

#endif
