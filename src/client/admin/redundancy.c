#include "client/admin/redundancy.h"

#include <stdlib.h>

#include "client/admin/configs.h"
#include "client/admin/send.h"

typedef struct metadata_response_metadata_response_topic topic_metadata;

enum { TOPICS_PER_REQUEST = 500, TIMEOUT_MS = 3000 };

/* The replica count of the least replicated partition; 0 if the topic has no partitions. */
static int32_t fewest_replicas(const topic_metadata *topic) {
    int32_t fewest = 0;
    for (int32_t i = 0; i < topic->partitions_n; i++)
        if (!fewest || topic->partitions[i].replica_nodes_n < fewest)
            fewest = topic->partitions[i].replica_nodes_n;
    return fewest;
}

/* Asks for min.insync.replicas of n topics. `answer` stays empty if the broker does not tell. */
static void ask_min_isr(struct admin *a, const topic_metadata *topics, int32_t n,
                        struct describe_configs_response *answer) {
    struct kstr key = KSTR("min.insync.replicas");
    struct describe_configs_request request = {
        .resources = arena_calloc(&a->arena, (size_t)n, sizeof *request.resources), .resources_n = n};

    *answer = (struct describe_configs_response){0};
    if (!request.resources) return;
    for (int32_t i = 0; i < n; i++)
        request.resources[i] =
            (struct describe_configs_request_describe_configs_resource){.resource_type = CONFIG_TOPIC,
                                                                        .resource_name = topics[i].name,
                                                                        .configuration_keys = &key,
                                                                        .configuration_keys_n = 1};

    if (admin_send_within(a, TIMEOUT_MS, API_DESCRIBE_CONFIGS, &request, answer)) answer->results_n = 0;
}

/* 1 if the answer does not say. Brokers list the topics that the user may not see last, so look by name. */
static long min_isr_of(struct admin *a, const struct describe_configs_response *answer, struct kstr topic) {
    for (int32_t i = 0; i < answer->results_n; i++)
        if (answer->results[i].configs_n > 0 && kstr_equal(answer->results[i].resource_name, topic))
            return strtol(admin_cstr(a, answer->results[i].configs[0].value), NULL, 10);
    return 1;
}

void redundancy_check(struct admin *a, const struct metadata_response *meta, redundancy_found *found,
                      void *arg) {
    for (int32_t first = 0; first < meta->topics_n; first += TOPICS_PER_REQUEST) {
        const topic_metadata *topics = meta->topics + first;
        int32_t n = meta->topics_n - first < TOPICS_PER_REQUEST ? meta->topics_n - first : TOPICS_PER_REQUEST;
        struct describe_configs_response configs;
        ask_min_isr(a, topics, n, &configs);

        for (int32_t i = 0; i < n; i++) {
            int32_t replicas = fewest_replicas(&topics[i]);
            if (replicas == 1)
                found(arg, REDUNDANCY_ONE_REPLICA, topics[i].name);
            else if (replicas > 1 && replicas <= min_isr_of(a, &configs, topics[i].name))
                found(arg, REDUNDANCY_NO_SPARE, topics[i].name);
        }
    }
}
