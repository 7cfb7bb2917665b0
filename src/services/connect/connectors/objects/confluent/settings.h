/* The configuration of S3SinkConnector, with the keys and defaults of Confluent's S3SinkConnectorConfig. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CONFLUENT_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_CONFLUENT_SETTINGS_H

#include "services/connect/connectors/objects/confluent/formats.h"
#include "services/connect/connectors/objects/confluent/partitioner.h"
#include "services/connect/connectors/objects/settings.h"

struct confluent_s3_settings {
    struct object_sink_settings sink;
    struct partitioner partitioner;
    struct s3_format formats[RECORD_PARTS];

    const char *delimiter; /* between topic, partition and offset */
    int offset_digits;
    const char *tombstone_folder;
    uint32_t naming_hash;   /* hash of all settings that decide an object's name */
    const char *extra_tags; /* encoded, each after a "&". NULL: objects get no tags at all */

    int64_t interval_ms, schedule_ms; /* 0 or less: off */
    bool rotates_on_new_folder;
    int objects_max; /* the most objects in one range */
};

extern const struct connect_key confluent_s3_keys[];

/* As in struct connect_plugin. */
void confluent_s3_review(const struct connect_config *config, struct connect_problems *problems);
void confluent_s3_validate(const struct connect_config *config, const struct connect_guards *guards,
                           struct connect_problems *problems);
/* The configuration has passed the review. *settings borrows from it and from the arena, which has no
 * limit. Any thread. */
void confluent_s3_read(struct confluent_s3_settings *settings, const struct connect_config *config,
                       struct arena *arena);

#endif
