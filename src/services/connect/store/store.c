#include "services/connect/store/store.h"

#include <stdio.h>

#include "base/number.h"
#include "client/admin/configs.h"
#include "kafka/wire/kerr.h"

enum { TOPICS = 3, SAFE_REPLICAS = 3, CONFIGS_MAX = 8 };

/* Small segments keep the part short that is not compacted yet, and that every start has to read. */
static int create_topic(const struct connect_store *store, struct kstr name, struct admin *admin,
                        struct connect_error *error) {
    struct create_topics_request_creatable_topic_config configs[CONFIGS_MAX] = {
        {KSTR("cleanup.policy"), KSTR("compact")},
        {KSTR("segment.bytes"), KSTR("4194304")},
        {KSTR("max.message.bytes"), KSTR("4194304")},
        {KSTR("unclean.leader.election.enable"), KSTR("false")}};
    struct create_topics_request_creatable_topic topic = {
        .name = name, .num_partitions = 1, .configs = configs, .configs_n = 4};
    if (connect_cluster_usual_replicas(admin, &topic.replication_factor, error)) return OE_AGAIN;

    bool is_safe = topic.replication_factor == SAFE_REPLICAS;
    configs[topic.configs_n++] =
        (typeof(*configs)){KSTR("min.insync.replicas"), kstr_of(is_safe ? "2" : "1")};

    /* Not the offsets: after a power cut they would be ahead of the records that they stand for. */
    if (!is_safe && kstr_is(name, store->configs.topic))
        configs[topic.configs_n++] = (typeof(*configs)){KSTR("flush.messages"), KSTR("1")};
    return connect_cluster_create_topic(admin, &topic, error) ? OE_AGAIN : 0;
}

/* A login that may not see a topic's configuration is trusted to have a good one. */
static int check_compaction(const struct kstr *names, struct admin *admin, struct connect_error *error) {
    struct describe_configs_response response;
    if (config_try(admin, CONFIG_TOPIC, names, TOPICS, false, &response))
        return connect_cluster_fail(admin, KERR_NETWORK_EXCEPTION, error, "Cannot check the topic %s",
                                    names->s);

    for (int32_t t = 0; t < response.results_n; t++) {
        const typeof(*response.results) *topic = &response.results[t];
        for (int32_t i = 0; i < topic->configs_n; i++) {
            struct kstr value = topic->configs[i].value;
            if (kstr_is(topic->configs[i].name, "cleanup.policy") && value.len > 0 &&
                !kstr_is(value, "compact"))
                return connect_fail(
                    error, OE_AGAIN,
                    "The topic %.*s has cleanup.policy=%.*s, so the state of connectors would "
                    "be deleted; set cleanup.policy=compact",
                    topic->resource_name.len, topic->resource_name.s, value.len, value.s);
        }
    }
    return 0;
}

int connect_store_prepare(const struct connect_store *store, struct admin *admin,
                          struct connect_error *error) {
    struct kstr names[TOPICS] = {kstr_of(store->statuses.topic), kstr_of(store->offsets.topic),
                                 kstr_of(store->configs.topic)};
    struct metadata_response metadata;
    int16_t code = ask_topics(admin, names, TOPICS, &metadata);
    if (code) return connect_cluster_fail(admin, code, error, "Cannot find the topic %s", names->s);

    for (int32_t i = 0; i < metadata.topics_n; i++) {
        const struct metadata_response_metadata_response_topic *topic = &metadata.topics[i];
        if (topic->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION &&
            create_topic(store, topic->name, admin, error))
            return OE_AGAIN;
        if (topic->partitions_n > 1 && kstr_is(topic->name, store->configs.topic))
            return connect_fail(error, OE_AGAIN, "The topic %s must have one partition, and has %d",
                                store->configs.topic, topic->partitions_n);
    }
    return check_compaction(names, admin, error);
}

int connect_store_ask_retention(struct admin *admin, int64_t *minutes) {
    struct metadata_response metadata;
    if (ask_topics(admin, NULL, 0, &metadata) || metadata.brokers_n < 1) return OE_AGAIN;

    char id[16];
    struct describe_configs_response response;
    snprintf(id, sizeof id, "%d", metadata.brokers->node_id);
    if (config_try(admin, CONFIG_BROKER, (struct kstr[]){kstr_of(id)}, 1, false, &response)) return OE_AGAIN;

    *minutes = 0;
    for (int32_t i = 0; response.results_n == 1 && i < response.results->configs_n; i++) {
        const typeof(*response.results->configs) *config = &response.results->configs[i];
        if (kstr_is(config->name, "offsets.retention.minutes"))
            number_parse(config->value, 1, INT32_MAX, minutes);
    }
    return 0;
}
