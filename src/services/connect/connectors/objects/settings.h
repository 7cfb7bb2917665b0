/* The configuration of ObjectSink. Its keys are those of Confluent's or Aiven's S3 sink, where one has such a
 * key. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_SETTINGS_H

#include "base/io/objects/s3.h"
#include "services/connect/connectors/objects/range.h"

/* It borrows from the configuration. */
struct object_sink_settings {
    const char *directory; /* NULL: objects go to S3 */
    struct s3_settings s3;
    struct kstr prefix; /* of every name, without a slash at its end */

    struct object_layout layout;
    struct output_format format;
    bool infers_columns; /* parquet_infer.h */

    /* A range is closed at any of these. */
    int64_t records_max, age_ms;
    size_t bytes_max;
    size_t buffer_bytes; /* of all ranges of a task together */
};

extern const struct connect_key object_sink_keys[];

void object_sink_validate(const struct connect_config *config, const struct connect_guards *guards,
                          struct connect_problems *problems);
void object_sink_settings_read(struct object_sink_settings *settings, const struct connect_config *config);
bool object_sink_is_pinned(const struct connect_config *config);

#endif
