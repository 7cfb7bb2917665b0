/* What topics hold, and for how long: their records, and the settings of retention and validation. This costs
 * more than the list of topics, so the pages ask for it apart, and less often. */

#include "api/describe_producers.h"
#include "base/sort.h"
#include "client/admin/configs.h"
#include "client/admin/send.h"
#include "client/admin/offsets.h"
#include "kafka/wire/acl.h"
#include "services/console/routes.h"
#include "services/rest/v3/v3.h"

enum { PARTITIONS_MAX = 50000 }; /* a broker opens a log to tell its offsets */
enum { PRODUCERS_TIMEOUT_MS = 2500 };

typedef struct metadata_response_metadata_response_topic topic_metadata;
typedef struct describe_configs_response_describe_configs_result topic_configs;

/* Fetches the configurations of the topics whose settings the user may see, sorted by name. false: an error
 * answer is set. */
static bool ask_configs(struct web_request *q, const struct metadata_response *metadata,
                        struct describe_configs_response *answer) {
    struct kstr keys[] = {KSTR("cleanup.policy"),
                          KSTR("retention.ms"),
                          KSTR("retention.bytes"),
                          KSTR("ottla.invalid.records"),
                          KSTR("ottla.key.validation"),
                          KSTR("ottla.value.validation"),
                          KSTR("confluent.key.schema.validation"),
                          KSTR("confluent.value.schema.validation"),
                          KSTR("redpanda.key.schema.id.validation"),
                          KSTR("redpanda.value.schema.id.validation")};
    struct describe_configs_request request = {0};
    request.resources =
        arena_calloc(&q->admin.arena, (size_t)metadata->topics_n + 1, sizeof *request.resources);
    if (!request.resources) {
        web_refuse(q, 507, 0, "too many topics");
        return false;
    }

    for (int32_t i = 0; i < metadata->topics_n; i++)
        if (metadata->topics[i].topic_authorized_operations & 1 << ACL_DESCRIBE_CONFIGS)
            request.resources[request.resources_n++] =
                (struct describe_configs_request_describe_configs_resource){
                    CONFIG_TOPIC, metadata->topics[i].name, keys, sizeof keys / sizeof *keys};
    if (!web_call_any(q, API_DESCRIBE_CONFIGS, &request, answer)) return false;

    sort_by(answer->results, answer->results_n, resource_name);
    return true;
}

static void add_configs(struct json *j, struct kstr topic, const struct describe_configs_response *all) {
    const topic_configs *found = sorted_find(all->results, all->results_n, resource_name, topic);

    json_open_member(j, "configs", '{');
    for (int32_t i = 0; found && i < found->configs_n; i++) {
        json_key_bytes(j, found->configs[i].name.s, (size_t)found->configs[i].name.len);
        json_str(j, NULL, found->configs[i].value);
    }
    json_close(j, '}');
}

/* The offsets between the starts and ends of n partitions, as text. NULL: one of them has not answered. */
static const char *count_records(struct web_request *q, const struct offset_at *starts,
                                 const struct offset_at *ends, int32_t n) {
    uint64_t sum = 0;
    for (int32_t i = 0; i < n; i++) {
        if (starts[i].error || ends[i].error) return NULL;
        if (ends[i].offset > starts[i].offset) sum += (uint64_t)(ends[i].offset - starts[i].offset);
    }
    return arena_printf(&q->admin.arena, "%llu", (unsigned long long)sum);
}

/* ---- transactions ---- */

/* A topic, and whether transactions have written to it. Their markers and aborted records take offsets. */
struct use {
    struct kstr topic;
    bool is_transactional;
};

/* The partitions that this broker leads, of the topics that the user may read. false: there are none. */
static bool list_led(struct arena *arena, const struct metadata_response *metadata, int32_t broker,
                     struct describe_producers_request *request) {
    *request = (struct describe_producers_request){
        .topics = arena_calloc(arena, (size_t)metadata->topics_n + 1, sizeof *request->topics)};

    for (int32_t t = 0; request->topics && t < metadata->topics_n; t++) {
        const topic_metadata *topic = &metadata->topics[t];
        if (topic->error_code || !(topic->topic_authorized_operations & 1 << ACL_READ)) continue;

        int32_t n = 0;
        for (int32_t p = 0; p < topic->partitions_n; p++) n += topic->partitions[p].leader_id == broker;
        int32_t *led = n ? arena_calloc(arena, (size_t)n, sizeof *led) : NULL;
        if (!led) continue;

        for (int32_t p = 0, at = 0; p < topic->partitions_n; p++)
            if (topic->partitions[p].leader_id == broker) led[at++] = topic->partitions[p].partition_index;
        request->topics[request->topics_n++] = (struct describe_producers_request_topic_request){
            .name = topic->name, .partition_indexes = led, .partition_indexes_n = n};
    }
    return request->topics_n > 0;
}

static bool has_transactions(const struct describe_producers_response_topic_response *topic) {
    for (int32_t p = 0; p < topic->partitions_n; p++) {
        for (int32_t i = 0; i < topic->partitions[p].active_producers_n; i++) {
            const struct describe_producers_response_producer_state *producer =
                &topic->partitions[p].active_producers[i];
            if (producer->coordinator_epoch >= 0 || producer->current_txn_start_offset >= 0) return true;
        }
    }
    return false;
}

/* An entry for each topic, sorted by name. Leaders forget idle producers. NULL: no memory. */
static struct use *ask_uses(struct admin *admin, const struct metadata_response *metadata) {
    int32_t n = metadata->topics_n;
    struct use *uses = arena_calloc(&admin->arena, (size_t)n + 1, sizeof *uses);
    if (!uses) return NULL;
    for (int32_t i = 0; i < n; i++) uses[i].topic = metadata->topics[i].name;
    sort_by(uses, n, topic);

    for (int32_t b = 0; b < metadata->brokers_n; b++) {
        int32_t broker = metadata->brokers[b].node_id;
        struct describe_producers_request request;
        struct describe_producers_response answer;
        if (!list_led(&admin->arena, metadata, broker, &request) ||
            admin_send_node(admin, broker, PRODUCERS_TIMEOUT_MS, API_DESCRIBE_PRODUCERS, &request, &answer))
            continue;

        for (int32_t t = 0; t < answer.topics_n; t++) {
            const struct use *use = sorted_find(uses, n, topic, answer.topics[t].name);
            if (use && has_transactions(&answer.topics[t])) uses[use - uses].is_transactional = true;
        }
    }
    return uses;
}

/* ---- the route ---- */

/* Reports the contents of all topics, or of the one in ?topic=. */
void api_contents(struct web_request *q) {
    struct metadata_request_metadata_request_topic one = {.name = target_value(&q->target, "topic")};
    struct metadata_request request = {
        .topics = &one, .topics_n = one.name.len < 0 ? -1 : 1, .include_topic_authorized_operations = true};
    struct metadata_response metadata;
    struct describe_configs_response configs;
    if (!web_call_any(q, API_METADATA, &request, &metadata)) return;
    if (one.name.len >= 0 && !v3_check_topic(q, one.name, &metadata)) return;
    if (!ask_configs(q, &metadata, &configs)) return;

    int n;
    struct offset_at *starts = offsets_of_topics(&q->admin, &metadata, OFFSET_EARLIEST, &n);
    struct offset_at *ends = offsets_of_topics(&q->admin, &metadata, OFFSET_LATEST, &n);
    bool is_counted = starts && ends && n <= PARTITIONS_MAX;
    if (is_counted && (offsets_try(&q->admin, starts, n) || offsets_try(&q->admin, ends, n))) return;

    const struct use *uses = is_counted ? ask_uses(&q->admin, &metadata) : NULL;

    struct json *j = &q->json;
    json_open(j, '[');
    for (int32_t i = 0, first = 0; i < metadata.topics_n; i++) {
        const topic_metadata *topic = &metadata.topics[i];
        if (topic->error_code) continue;

        json_open(j, '{');
        json_str(j, "topic", topic->name);
        json_text(j, "records",
                  is_counted ? count_records(q, &starts[first], &ends[first], topic->partitions_n) : NULL);
        const struct use *use = uses ? sorted_find(uses, metadata.topics_n, topic, topic->name) : NULL;
        if (use && use->is_transactional) json_bool(j, "transactional", true);
        add_configs(j, topic->name, &configs);
        json_close(j, '}');
        first += topic->partitions_n;
    }
    json_close(j, ']');
}
