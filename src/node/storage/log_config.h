/* The configuration of logs whose topic is not known, and of the metadata log: the reference's defaults. */
#ifndef OTTLA_NODE_STORAGE_LOG_CONFIG_H
#define OTTLA_NODE_STORAGE_LOG_CONFIG_H

#include "kafka/config/topic_config.h"

#define LOG_CONFIG_DEFAULT                                                                                   \
    (struct log_config) {                                                                                    \
        .segment_bytes = 1 << 30, .segment_ms = 604800000, .segment_index_bytes = 10 << 20,                  \
        .index_interval_bytes = 4096, .flush_messages = INT64_MAX, .flush_ms = INT64_MAX,                    \
        .retention_bytes = -1, .retention_ms = 604800000, .local_retention_bytes = -2,                       \
        .local_retention_ms = -2, .max_message_bytes = 1048588, .file_delete_delay_ms = 60000,               \
        .delete_retention_ms = 86400000, .max_compaction_lag_ms = INT64_MAX,                                 \
        .min_cleanable_dirty_ratio = 0.5, .min_insync_replicas = 1, .compression = -1,                       \
        .level = {0, -1, 0, 9, 3}, .timestamp_before_max_ms = INT64_MAX, .timestamp_after_max_ms = 3600000,  \
        .cleanup_delete = true, .producer_id_expiration_ms = 86400000                                        \
    }

#endif
