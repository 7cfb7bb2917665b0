/* GET /v3/clusters and the routes that describe brokers. */
#include "kafka/wire/kerr.h"
#include "services/rest/routes.h"
#include "services/rest/v3/v3.h"

static void add_cluster(struct web_request *q, const struct metadata_response *r) {
    struct kstr id = r->cluster_id;
    v3_open(q, "KafkaCluster", id, "", "");
    if (r->controller_id >= 0) v3_related(q, "controller", id, v3_path(q, "brokers/%d", r->controller_id));
    v3_related(q, "acls", id, "acls");
    v3_related(q, "brokers", id, "brokers");
    v3_related(q, "broker_configs", id, "broker-configs");
    v3_related(q, "consumer_groups", id, "consumer-groups");
    v3_related(q, "topics", id, "topics");
    v3_related(q, "partition_reassignments", id, "topics/-/partitions/-/reassignment");
    json_close(&q->json, '}');
}

static bool ask_brokers(struct web_request *q, struct metadata_response *r) {
    struct metadata_request m;
    metadata_request_init(&m);
    m.allow_auto_topic_creation = false;
    return web_call_any(q, API_METADATA, &m, r);
}

/* There is one cluster behind a web process. */
void v3_clusters(struct web_request *q) {
    struct metadata_response r;
    struct json *j = &q->json;
    if (!ask_brokers(q, &r)) return;
    json_open(j, '{');
    json_text(j, "kind", "KafkaClusterList");
    json_open_member(j, "metadata", '{');
    json_text(j, "self", v3_path(q, "%s/v3/clusters", web_base_url(q)));
    json_nil(j, "next");
    json_close(j, '}');
    json_open_member(j, "data", '[');
    add_cluster(q, &r);
    v3_close_list(q);
}

void v3_one_cluster(struct web_request *q) {
    struct metadata_response r;
    struct kstr id;
    if (v3_cluster(q, &id) && ask_brokers(q, &r)) add_cluster(q, &r);
}

static void add_broker(struct web_request *q, struct kstr id,
                       const struct metadata_response_metadata_response_broker *b) {
    const char *path = v3_path(q, "brokers/%d", b->node_id);
    v3_open(q, "KafkaBroker", id, path, v3_path(q, "broker=%d", b->node_id));
    json_int(&q->json, "broker_id", b->node_id);
    json_str(&q->json, "host", b->host);
    json_int(&q->json, "port", b->port);
    json_str(&q->json, "rack", b->rack);
    v3_related(q, "configs", id, v3_path(q, "%s/configs", path));
    v3_related(q, "partition_replicas", id, v3_path(q, "%s/partition-replicas", path));
    json_close(&q->json, '}');
}

void v3_brokers(struct web_request *q) {
    struct metadata_response r;
    struct kstr id;
    if (!v3_cluster(q, &id) || !ask_brokers(q, &r)) return;
    v3_open_list(q, "KafkaBrokerList", id, "brokers");
    for (int32_t i = 0; i < r.brokers_n; i++) add_broker(q, id, &r.brokers[i]);
    v3_close_list(q);
}

const struct metadata_response_metadata_response_broker *v3_broker(struct web_request *q) {
    struct metadata_response r;
    int64_t node;
    if (!ask_brokers(q, &r)) return NULL;

    bool is_number = !number_parse(q->args[1], 0, INT32_MAX, &node);
    for (int32_t i = 0; is_number && i < r.brokers_n; i++)
        if (r.brokers[i].node_id == node) return r.brokers + i; /* in the arena of the request */
    web_refuse(q, 404, 404, "there is no broker %s, or it is not running", q->args[1].s);
    return NULL;
}

void v3_one_broker(struct web_request *q) {
    struct kstr id;
    const struct metadata_response_metadata_response_broker *broker =
        v3_cluster(q, &id) ? v3_broker(q) : NULL;
    if (broker) add_broker(q, id, broker);
}
