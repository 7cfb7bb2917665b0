/* Topics: list, show, create, add partitions, delete. */

#include "api/create_partitions.h"
#include "api/create_topics.h"
#include "api/delete_topics.h"
#include "base/sort.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"
#include "services/http/lenient.h"
#include "services/rest/routes.h"
#include "services/rest/v3/v3.h"

typedef struct create_topics_request_creatable_topic new_topic;

enum { PARTITIONS_MAX = 1000000, CHANGE_MS = 30000 };

static void add_topic(struct web_request *q, struct kstr id, struct kstr name, bool internal,
                      int32_t replicas, int32_t partitions) {
    const char *path = v3_path(q, "topics/%S", &name);
    v3_open(q, "KafkaTopic", id, path, v3_path(q, "topic=%R", &name));
    json_str(&q->json, "topic_name", name);
    json_bool(&q->json, "is_internal", internal || topic_is_guarded(name.s, name.len));
    json_int(&q->json, "replication_factor", replicas);
    json_int(&q->json, "partitions_count", partitions);
    v3_related(q, "partitions", id, v3_path(q, "%s/partitions", path));
    v3_related(q, "configs", id, v3_path(q, "%s/configs", path));
    v3_related(q, "partition_reassignments", id, v3_path(q, "%s/partitions/-/reassignment", path));
    json_ints(&q->json, "authorized_operations", NULL, 0);
    json_close(&q->json, '}');
}

static void add_known(struct web_request *q, struct kstr id,
                      const struct metadata_response_metadata_response_topic *t) {
    add_topic(q, id, t->name, t->is_internal, t->partitions_n ? t->partitions[0].replica_nodes_n : 0,
              t->partitions_n);
}

void v3_topics(struct web_request *q) {
    struct metadata_response r;
    struct kstr id;
    if (!v3_cluster(q, &id) || !v3_metadata(q, KSTR_NULL, &r)) return;
    sort_by(r.topics, r.topics_n, name);
    v3_open_list(q, "KafkaTopicList", id, "topics");
    for (int32_t i = 0; i < r.topics_n; i++) add_known(q, id, &r.topics[i]);
    v3_close_list(q);
}

void v3_one_topic(struct web_request *q) {
    struct metadata_response r;
    struct kstr id;
    if (v3_cluster(q, &id) && v3_metadata(q, q->args[1], &r)) add_known(q, id, &r.topics[0]);
}

/* ---- create ---- */

/* Is another node the controller? Clusters with ZooKeeper want it to be asked. */
static int16_t moved(int16_t code) { return code == KERR_NOT_CONTROLLER ? code : 0; }

static int16_t create_code(const void *response) {
    const struct create_topics_response *r = response;
    return r->topics_n == 1 ? moved(r->topics[0].error_code) : 0;
}

static bool read_configs(struct web_request *q, const struct jvalue *list, new_topic *t) {
    t->configs = arena_calloc(&q->admin.arena, jvalue_count(list) + 1, sizeof *t->configs);
    for (size_t i = 0; t->configs && i < jvalue_count(list); i++) {
        struct create_topics_request_creatable_topic_config *c = &t->configs[t->configs_n++];
        create_topics_request_creatable_topic_config_init(c);
        c->value = KSTR_NULL;
        if (!web_member_text(q, jvalue_item(list, i), "name", &c->name) ||
            !web_member_text(q, jvalue_item(list, i), "value", &c->value))
            return false;
    }
    return true;
}

static bool add_assignment(struct web_request *q, int64_t partition, const struct jvalue *brokers,
                           new_topic *t) {
    struct create_topics_request_creatable_replica_assignment *a = &t->assignments[t->assignments_n++];
    a->partition_index = (int32_t)partition;
    a->broker_ids = arena_calloc(&q->admin.arena, jvalue_count(brokers) + 1, sizeof *a->broker_ids);
    bool good = a->broker_ids && jvalue_is(brokers, J_ARRAY) && partition >= 0 && partition <= PARTITIONS_MAX;
    for (size_t i = 0; good && i < jvalue_count(brokers); i++) {
        int64_t node = -1;
        good = lenient_integer(jvalue_item(brokers, i), &node) && node >= 0 && node <= INT32_MAX;
        a->broker_ids[a->broker_ids_n++] = (int32_t)node;
    }
    return good;
}

/* {"0":[1,2],"1":[2,3]}, or [{"partition_id":0,"broker_ids":[1,2]},…] */
static bool read_assignments(struct web_request *q, const struct jvalue *all, new_topic *t) {
    if (jvalue_is_absent(all)) return true;

    t->assignments = arena_calloc(&q->admin.arena, all->len + 1, sizeof *t->assignments);
    bool good = t->assignments && (all->kind == J_OBJECT || all->kind == J_ARRAY);

    int64_t partition;
    const struct jmember *member;
    for (size_t i = 0; good && (member = jvalue_member_at(all, i)); i++)
        good = !number_parse(jvalue_kstr(&member->name), 0, PARTITIONS_MAX, &partition) &&
               add_assignment(q, partition, &member->value, t);
    for (size_t i = 0; good && i < jvalue_count(all); i++)
        good = lenient_integer(jvalue_get(&all->items[i], "partition_id"), &partition) &&
               add_assignment(q, partition, jvalue_get(&all->items[i], "broker_ids"), t);

    if (!good) web_refuse(q, 400, 400, "replicas_assignments must name a list of brokers for each partition");
    return good;
}

static bool read_topic(struct web_request *q, new_topic *t, bool *validate_only) {
    static const char known[] =
        "topic_name partitions_count replication_factor replicas_assignments configs validate_only";
    const struct jvalue *body = web_body(q), *configs = NULL,
                        *assignments = jvalue_get(body, "replicas_assignments");
    int64_t partitions = -1, replicas = -1;
    create_topics_request_creatable_topic_init(t);
    t->name = KSTR_NULL;
    if (!body || !v3_check_members(q, body, known) || !web_member_text(q, body, "topic_name", &t->name) ||
        !web_member_int(q, body, "partitions_count", -1, PARTITIONS_MAX, &partitions) ||
        !web_member_int(q, body, "replication_factor", -1, INT16_MAX, &replicas) ||
        !web_member_bool(q, body, "validate_only", validate_only) ||
        !web_member_list(q, body, "configs", &configs) || !read_configs(q, configs, t) ||
        !read_assignments(q, assignments, t))
        return false;
    t->num_partitions = (int32_t)partitions;
    t->replication_factor = (int16_t)replicas;
    if (t->name.len >= 0) return true;
    web_refuse(q, 400, 400, "topic_name is missing");
    return false;
}

void v3_create_topic(struct web_request *q) {
    struct create_topics_request c;
    struct create_topics_response r;
    new_topic t;
    struct kstr id;
    create_topics_request_init(&c);
    if (!v3_cluster(q, &id) || !read_topic(q, &t, &c.validate_only)) return;
    c.topics = &t;
    c.topics_n = 1;
    c.timeout_ms = CHANGE_MS;
    if (!web_call(q, &(struct client_call){.key = API_CREATE_TOPICS,
                                           .target = CLIENT_CONTROLLER,
                                           .request = &c,
                                           .response = &r,
                                           .arena = &q->admin.arena,
                                           .error = create_code}))
        return;
    int16_t code = r.topics_n == 1 ? r.topics[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code) {
        web_refuse_kafka(q, "create topic", code, r.topics_n == 1 ? r.topics[0].error_message : KSTR_NULL);
        return;
    }
    q->status = c.validate_only ? 200 : 201;
    if (!c.validate_only)
        web_add_header(q, "Location",
                       v3_path(q, "%s/v3/clusters/%S/topics/%S", web_base_url(q), &id, &t.name));
    add_topic(q, id, t.name, false, r.topics[0].replication_factor, r.topics[0].num_partitions);
}

/* ---- change ---- */

static int16_t partitions_code(const void *response) {
    const struct create_partitions_response *r = response;
    return r->results_n == 1 ? moved(r->results[0].error_code) : 0;
}

/* PATCH {"partitions_count":n} */
void v3_change_topic(struct web_request *q) {
    struct create_partitions_request_create_partitions_topic t;
    struct create_partitions_request c;
    struct create_partitions_response r;
    struct metadata_response m;
    struct kstr id;
    int64_t count = 0;
    const struct jvalue *body = web_body(q);
    if (!body || !web_member_int(q, body, "partitions_count", 1, PARTITIONS_MAX, &count)) return;
    if (!count) {
        web_refuse(q, 400, 400, "partitions_count is missing");
        return;
    }
    if (!v3_cluster(q, &id) || !v3_may_change(q, q->args[1])) return;
    create_partitions_request_init(&c);
    create_partitions_request_create_partitions_topic_init(&t);
    t.name = q->args[1];
    t.count = (int32_t)count;
    t.assignments_n = -1;
    c.topics = &t;
    c.topics_n = 1;
    c.timeout_ms = CHANGE_MS;
    if (!web_call(q, &(struct client_call){.key = API_CREATE_PARTITIONS,
                                           .target = CLIENT_CONTROLLER,
                                           .request = &c,
                                           .response = &r,
                                           .arena = &q->admin.arena,
                                           .error = partitions_code}))
        return;
    int16_t code = r.results_n == 1 ? r.results[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code)
        web_refuse_kafka(q, "add partitions", code,
                         r.results_n == 1 ? r.results[0].error_message : KSTR_NULL);
    else if (v3_metadata(q, q->args[1], &m))
        add_topic(q, id, q->args[1], m.topics[0].is_internal,
                  m.topics[0].partitions_n ? m.topics[0].partitions[0].replica_nodes_n : 0, t.count);
}

static int16_t delete_code(const void *response) {
    const struct delete_topics_response *r = response;
    return r->responses_n == 1 ? moved(r->responses[0].error_code) : 0;
}

void v3_delete_topic(struct web_request *q) {
    struct delete_topics_request_delete_topic_state t;
    struct delete_topics_request d;
    struct delete_topics_response r;
    struct kstr id;
    if (!v3_cluster(q, &id) || !v3_may_change(q, q->args[1])) return;
    delete_topics_request_init(&d);
    delete_topics_request_delete_topic_state_init(&t);
    t.name = q->args[1];
    d.topics = &t;
    d.topic_names = &t.name;
    d.topics_n = d.topic_names_n = 1;
    d.timeout_ms = CHANGE_MS;
    if (!web_call(q, &(struct client_call){.key = API_DELETE_TOPICS,
                                           .target = CLIENT_CONTROLLER,
                                           .request = &d,
                                           .response = &r,
                                           .arena = &q->admin.arena,
                                           .error = delete_code}))
        return;
    int16_t code = r.responses_n == 1 ? r.responses[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code)
        web_refuse_kafka(q, "delete topic", code,
                         r.responses_n == 1 ? r.responses[0].error_message : KSTR_NULL);
    else
        q->status = 204;
}
