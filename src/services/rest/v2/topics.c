/* What REST v2 shows of the cluster: brokers, topics, partitions and their offsets. */

#include "base/sort.h"
#include "client/admin/configs.h"
#include "kafka/security/own_names.h"
#include "services/rest/routes.h"
#include "services/rest/v2/v2.h"
#include "services/rest/v3/v3.h"

typedef struct metadata_response_metadata_response_partition partition;
typedef struct metadata_response_metadata_response_topic topic;

void v2_brokers(struct web_request *q) {
    struct metadata_request m;
    struct metadata_response r;
    metadata_request_init(&m);
    m.allow_auto_topic_creation = false;
    if (!v2_begin(q) || !web_call_any(q, API_METADATA, &m, &r)) return;
    json_open(&q->json, '{');
    json_open_member(&q->json, "brokers", '[');
    for (int32_t i = 0; i < r.brokers_n; i++) json_int(&q->json, NULL, r.brokers[i].node_id);
    json_close(&q->json, ']');
    json_close(&q->json, '}');
}

void v2_topics(struct web_request *q) {
    struct metadata_response r;
    if (!v2_begin(q) || !v3_metadata(q, KSTR_NULL, &r)) return;
    sort_by(r.topics, r.topics_n, name);
    json_open(&q->json, '[');
    for (int32_t i = 0; i < r.topics_n; i++)
        if (!r.topics[i].is_internal && !topic_is_guarded(r.topics[i].name.s, r.topics[i].name.len))
            json_str(&q->json, NULL, r.topics[i].name);
    json_close(&q->json, ']');
}

static void add_partition(struct json *j, const partition *p) {
    json_open(j, '{');
    json_int(j, "partition", p->partition_index);
    json_int(j, "leader", p->leader_id);
    json_open_member(j, "replicas", '[');
    for (int32_t i = 0; i < p->replica_nodes_n; i++) {
        bool in_sync = false;
        for (int32_t k = 0; k < p->isr_nodes_n; k++) in_sync |= p->isr_nodes[k] == p->replica_nodes[i];
        json_open(j, '{');
        json_int(j, "broker", p->replica_nodes[i]);
        json_bool(j, "leader", p->replica_nodes[i] == p->leader_id);
        json_bool(j, "in_sync", in_sync);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void add_partitions(struct json *j, topic *t) {
    v3_sort_partitions(t);
    json_open(j, '[');
    for (int32_t i = 0; i < t->partitions_n; i++) add_partition(j, &t->partitions[i]);
    json_close(j, ']');
}

static bool find_topic(struct web_request *q, struct metadata_response *r) {
    return v2_begin(q) && v3_metadata(q, q->args[0], r);
}

void v2_one_topic(struct web_request *q) {
    struct metadata_response r;
    struct describe_configs_response c;
    if (!find_topic(q, &r) || config_ask(&q->admin, CONFIG_TOPIC, q->args, 1, false, &c)) return;
    if (c.results_n && c.results[0].error_code) {
        web_refuse_kafka(q, q->args[0].s, c.results[0].error_code, c.results[0].error_message);
        return;
    }
    json_open(&q->json, '{');
    json_str(&q->json, "name", q->args[0]);
    json_open_member(&q->json, "configs", '{');
    for (int32_t i = 0; c.results_n && i < c.results[0].configs_n; i++)
        json_str(&q->json, admin_cstr(&q->admin, c.results[0].configs[i].name),
                 c.results[0].configs[i].value);
    json_close(&q->json, '}');
    json_key(&q->json, "partitions");
    add_partitions(&q->json, &r.topics[0]);
    json_close(&q->json, '}');
}

void v2_partitions(struct web_request *q) {
    struct metadata_response r;
    if (find_topic(q, &r)) add_partitions(&q->json, &r.topics[0]);
}

void v2_one_partition(struct web_request *q) {
    struct metadata_response r;
    const partition *p = find_topic(q, &r) ? v2_partition(q, &r) : NULL;
    if (p) add_partition(&q->json, p);
}

void v2_partition_offsets(struct web_request *q) {
    struct metadata_response r;
    int64_t first, next;
    const partition *p = find_topic(q, &r) ? v2_partition(q, &r) : NULL;
    if (!p || !v3_offsets(q, q->args[0], p, &first, &next)) return;
    json_open(&q->json, '{');
    json_int(&q->json, "beginning_offset", first);
    json_int(&q->json, "end_offset", next);
    json_close(&q->json, '}');
}
