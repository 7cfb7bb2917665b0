/* Keys and values in Confluent's wire format, by the cluster's own registry. It does for each format what is
 * the same for all: subjects, ids, and remembering both. It blocks while it asks the registry. */
#ifndef OTTLA_SERVICES_CONNECT_CONVERTERS_REGISTRY_CODEC_H
#define OTTLA_SERVICES_CONNECT_CONVERTERS_REGISTRY_CODEC_H

#include "services/connect/converters/mapping.h"
#include "services/connect/interfaces/converter.h"

enum subject_strategy { SUBJECT_BY_TOPIC, SUBJECT_BY_RECORD, SUBJECT_BY_TOPIC_AND_RECORD };

struct registry_options {
    const struct mapping_format *format;
    struct mapping_options mapping;
    bool is_for_keys, normalizes;
    enum subject_strategy strategy;

    /* Which schema is written: the first of these that is set, or else the record's own if the subject has
     * it. */
    bool registers;
    int32_t fixed_id; /* -1: none */
    bool uses_latest;
};

/* Returns the instance for the three below, which are those of a struct connect_converter. */
void *registry_codec_start(struct connect_task *task, const struct registry_options *options);
int registry_codec_write(void *instance, const char *topic, const struct connect_data *data,
                         struct arena *arena, struct kbytes *out, struct connect_error *error);
int registry_codec_read(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                        struct connect_data *out, struct connect_error *error);
void registry_codec_stop(void *instance);

#endif
