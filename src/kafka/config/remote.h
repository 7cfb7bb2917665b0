/* The keys of tiered storage that spec/configs does not have: ottla's own, and those that Kafka hands to its
 * metadata manager (TopicBasedRemoteLogMetadataManagerConfig). Pure. */
#ifndef OTTLA_KAFKA_CONFIG_REMOTE_H
#define OTTLA_KAFKA_CONFIG_REMOTE_H

#include "kafka/config/config.h"

#define CONFIG_REMOTE_URL "ottla.remote.storage.url"
#define CONFIG_REMOTE_ENDPOINT "ottla.remote.storage.s3.endpoint"
#define CONFIG_REMOTE_SSE "ottla.remote.storage.s3.sse"
#define CONFIG_REMOTE_KMS_KEY "ottla.remote.storage.s3.sse.kms.key.id"

/* The settings of the topic __remote_log_metadata. */
struct remote_metadata_config {
    int32_t partitions;
    int16_t replicas, min_isr; /* 0: not set */
    int64_t retention_ms;
};

/* The configuration must have passed config_check_remote. */
struct remote_metadata_config config_remote_metadata(const struct config *c);
/* May a node start with it? 0, or a sentence with OE_UNSUPPORTED (it relies on a plug-in) or OE_INVALID. */
int config_check_remote(const struct config *c, struct strbuf *error);

/* Is this value of a BOOLEAN key true? NULL is not. */
bool config_is_true(const char *value);

#endif
