/* Configurations of topics, of one broker, and of all brokers: show, set, back to the default. One set of
 * functions for the three, which differ in their kind, path and resource. */
#include "client/admin/configs.h"
#include "kafka/wire/kerr.h"
#include "services/http/lenient.h"
#include "services/rest/routes.h"
#include "services/rest/v3/v3.h"

enum { CHANGES_MAX = 1000, ONE_MAX = 64 << 20 };

/* Whose configuration it is. */
struct owner {
    struct kstr cluster, name; /* the name is "" for the configuration of all brokers */
    int8_t type;
    int32_t node;         /* that has to be asked; -1: any */
    const char *kind;     /* "KafkaTopicConfig" */
    const char *path;     /* URL path of the list */
    const char *resource; /* "topic=orders/config"; a value's is that and "=name" */
    int arg;              /* the route's argument that names a value */
};

static void name_topic(struct web_request *q, struct owner *o, struct kstr name) {
    o->name = name;
    o->type = CONFIG_TOPIC;
    o->node = -1;
    o->kind = "KafkaTopicConfig";
    o->path = v3_path(q, "topics/%S/configs", &o->name);
    o->resource = v3_path(q, "topic=%R/config", &o->name);
    o->arg = 2;
}

static bool of_topic(struct web_request *q, struct owner *o) {
    struct metadata_response r;
    if (!v3_cluster(q, &o->cluster) || !v3_metadata(q, q->args[1], &r)) return false;
    name_topic(q, o, q->args[1]);
    return true;
}

static void name_broker(struct web_request *q, struct owner *o, int32_t node) {
    o->name = kstr_of(v3_path(q, "%d", node));
    o->type = CONFIG_BROKER;
    o->node = node;
    o->kind = "KafkaBrokerConfig";
    o->path = v3_path(q, "brokers/%d/configs", o->node);
    o->resource = v3_path(q, "broker=%d/config", o->node);
    o->arg = 2;
}

static bool of_broker(struct web_request *q, struct owner *o) {
    if (!v3_cluster(q, &o->cluster)) return false;
    const struct metadata_response_metadata_response_broker *broker = v3_broker(q);
    if (broker) name_broker(q, o, broker->node_id);
    return broker != NULL;
}

static bool of_all_brokers(struct web_request *q, struct owner *o) {
    if (!v3_cluster(q, &o->cluster)) return false;
    o->name = KSTR("");
    o->type = CONFIG_BROKER;
    o->node = -1;
    o->kind = "KafkaClusterConfig";
    o->path = "broker-configs";
    o->resource = "broker-config";
    o->arg = 1;
    return true;
}

/* ---- show ---- */

static void add_config(struct web_request *q, const struct owner *o,
                       const struct describe_configs_response_describe_configs_resource_result *c) {
    enum { DEFAULT = 5 };
    struct json *j = &q->json;
    v3_open(q, o->kind, o->cluster, v3_path(q, "%s/%S", o->path, &c->name),
            v3_path(q, "%s=%R", o->resource, &c->name));
    if (o->type == CONFIG_TOPIC) json_str(j, "topic_name", o->name);
    if (o->node >= 0) json_int(j, "broker_id", o->node);
    if (!o->name.len) json_text(j, "config_type", "BROKER");
    json_str(j, "name", c->name);
    json_str(j, "value", c->value);
    json_bool(j, "is_read_only", c->read_only);
    json_bool(j, "is_sensitive", c->is_sensitive);
    json_text(j, "source", config_source_name(c->config_source));
    json_open_member(j, "synonyms", '[');
    for (int32_t i = 0; i < c->synonyms_n; i++) {
        json_open(j, '{');
        json_str(j, "name", c->synonyms[i].name);
        json_str(j, "value", c->synonyms[i].value);
        json_text(j, "source", config_source_name(c->synonyms[i].source));
        json_close(j, '}');
    }
    json_close(j, ']');
    json_bool(j, "is_default", c->config_source == DEFAULT);
    json_str(j, "documentation", c->documentation);
    json_close(j, '}');
}

/* name null: all of them */
static bool ask(struct web_request *q, const struct owner *o, struct kstr name,
                struct describe_configs_response *r) {
    struct describe_configs_request_describe_configs_resource what;
    struct describe_configs_request d;
    describe_configs_request_init(&d);
    describe_configs_request_describe_configs_resource_init(&what);
    what.resource_type = o->type;
    what.resource_name = o->name;
    what.configuration_keys = &name;
    what.configuration_keys_n = name.len < 0 ? -1 : 1;
    d.resources = &what;
    d.resources_n = 1;
    d.include_synonyms = d.include_documentation = true;
    struct client_call call = {.key = API_DESCRIBE_CONFIGS,
                               .target = o->node < 0 ? CLIENT_ANY : CLIENT_NODE,
                               .node = o->node,
                               .request = &d,
                               .response = r,
                               .arena = &q->admin.arena};
    if (!web_call(q, &call)) return false;
    int16_t code = r->results_n == 1 ? r->results[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code)
        web_refuse_kafka(q, "configuration", code, r->results_n ? r->results[0].error_message : KSTR_NULL);
    return !code;
}

static void list(struct web_request *q, const struct owner *o) {
    struct describe_configs_response r;
    if (!ask(q, o, KSTR_NULL, &r)) return;
    v3_open_list(q, v3_path(q, "%sList", o->kind), o->cluster, o->path);
    for (int32_t i = 0; i < r.results[0].configs_n; i++) add_config(q, o, &r.results[0].configs[i]);
    v3_close_list(q);
}

/* Those of one more topic or broker. What the cluster answers is freed at once: there may be thousands. */
static void add_all(struct web_request *q, struct kstr cluster, struct kstr topic, int32_t node) {
    struct arena kept = q->admin.arena;
    struct owner o = {.cluster = cluster};
    struct describe_configs_response r;
    arena_init(&q->admin.arena, ONE_MAX);
    if (topic.len < 0)
        name_broker(q, &o, node);
    else
        name_topic(q, &o, topic);
    if (ask(q, &o, KSTR_NULL, &r))
        for (int32_t i = 0; i < r.results[0].configs_n; i++) add_config(q, &o, &r.results[0].configs[i]);
    arena_free(&q->admin.arena);
    q->admin.arena = kept;
}

void v3_all_topic_configs(struct web_request *q) {
    struct metadata_response m;
    struct kstr id;
    if (!v3_cluster(q, &id) || !v3_metadata(q, KSTR_NULL, &m)) return;
    v3_open_list(q, "KafkaTopicConfigList", id, "topics/-/configs");
    for (int32_t i = 0; i < m.topics_n && q->status == 200; i++) add_all(q, id, m.topics[i].name, -1);
    if (q->status == 200) v3_close_list(q);
}

void v3_all_broker_configs(struct web_request *q) {
    struct metadata_response m;
    struct kstr id;
    if (!v3_cluster(q, &id) || !v3_metadata(q, KSTR_NULL, &m)) return;
    v3_open_list(q, "KafkaBrokerConfigList", id, "brokers/-/configs");
    for (int32_t i = 0; i < m.brokers_n && q->status == 200; i++)
        add_all(q, id, KSTR_NULL, m.brokers[i].node_id);
    if (q->status == 200) v3_close_list(q);
}

static void show(struct web_request *q, const struct owner *o) {
    struct describe_configs_response r;
    struct kstr name = q->args[o->arg];
    if (!ask(q, o, name, &r)) return;
    for (int32_t i = 0; i < r.results[0].configs_n; i++)
        if (kstr_equal(r.results[0].configs[i].name, name)) {
            add_config(q, o, &r.results[0].configs[i]);
            return;
        }
    web_refuse(q, 404, 404, "there is no configuration %s", name.s);
}

/* ---- change ---- */

static void change(struct web_request *q, const struct owner *o,
                   struct incremental_alter_configs_request_alterable_config *v, int32_t n,
                   bool only_validate) {
    struct incremental_alter_configs_request_alter_configs_resource what;
    struct incremental_alter_configs_request a;
    struct incremental_alter_configs_response r;
    if (o->type == CONFIG_TOPIC && !v3_may_change(q, o->name)) return;

    incremental_alter_configs_request_init(&a);
    incremental_alter_configs_request_alter_configs_resource_init(&what);
    what.resource_type = o->type;
    what.resource_name = o->name;
    what.configs = v;
    what.configs_n = n;
    a.resources = &what;
    a.resources_n = 1;
    a.validate_only = only_validate;
    struct client_call call = {.key = API_INCREMENTAL_ALTER_CONFIGS,
                               .target = o->node < 0 ? CLIENT_ANY : CLIENT_NODE,
                               .node = o->node,
                               .request = &a,
                               .response = &r,
                               .arena = &q->admin.arena};
    if (!web_call(q, &call)) return;
    int16_t code = r.responses_n == 1 ? r.responses[0].error_code : KERR_UNKNOWN_SERVER_ERROR;
    if (code)
        web_refuse_kafka(q, "configuration", code, r.responses_n ? r.responses[0].error_message : KSTR_NULL);
    else
        q->status = 204;
}

static void change_one(struct web_request *q, const struct owner *o, int8_t operation) {
    struct incremental_alter_configs_request_alterable_config c;
    incremental_alter_configs_request_alterable_config_init(&c);
    c.name = q->args[o->arg];
    c.config_operation = operation;
    c.value = KSTR_NULL;
    if (operation == CONFIG_SET) {
        const struct jvalue *body = web_body(q);
        if (!body || !v3_check_members(q, body, "value") || !web_member_text(q, body, "value", &c.value))
            return;
        if (c.value.len < 0) c.config_operation = CONFIG_DELETE;
    }
    change(q, o, &c, 1, false);
}

/* {"data":[{"name":…,"value":…,"operation":"SET"|"DELETE"}],"validate_only":…} */
static void change_many(struct web_request *q, const struct owner *o) {
    const struct jvalue *body = web_body(q), *data = NULL;
    bool only_validate = false;
    if (!body || !v3_check_members(q, body, "data validate_only") ||
        !web_member_list(q, body, "data", &data) ||
        !web_member_bool(q, body, "validate_only", &only_validate))
        return;
    size_t n = jvalue_count(data);
    if (!n || n > CHANGES_MAX) {
        web_refuse(q, 400, 400, "data must list 1 to %d changes", CHANGES_MAX);
        return;
    }
    struct incremental_alter_configs_request_alterable_config *v =
        arena_calloc(&q->admin.arena, n, sizeof *v);
    for (size_t i = 0; i < n; i++) {
        struct kstr operation = KSTR("SET");
        v[i].value = KSTR_NULL;
        if (!v3_check_members(q, jvalue_item(data, i), "value name operation") ||
            !web_member_text(q, jvalue_item(data, i), "name", &v[i].name) ||
            !web_member_text(q, jvalue_item(data, i), "value", &v[i].value) ||
            !web_member_text(q, jvalue_item(data, i), "operation", &operation))
            return;

        bool deletes = lenient_is_name(operation, "DELETE");
        if (!v[i].name.s || !(deletes || lenient_is_name(operation, "SET"))) {
            web_refuse(q, 400, 400, "each change needs a name, and its operation must be SET or DELETE");
            return;
        }
        v[i].config_operation = deletes || v[i].value.len < 0 ? CONFIG_DELETE : CONFIG_SET;
    }
    change(q, o, v, (int32_t)n, only_validate);
}

/* ---- the routes ---- */

#define ROUTES(what, of)                                                                                     \
    void v3_##what##_configs(struct web_request *q) {                                                        \
        struct owner o;                                                                                      \
        if (of(q, &o)) list(q, &o);                                                                          \
    }                                                                                                        \
    void v3_##what##_config(struct web_request *q) {                                                         \
        struct owner o;                                                                                      \
        if (of(q, &o)) show(q, &o);                                                                          \
    }                                                                                                        \
    void v3_set_##what##_config(struct web_request *q) {                                                     \
        struct owner o;                                                                                      \
        if (of(q, &o)) change_one(q, &o, CONFIG_SET);                                                        \
    }                                                                                                        \
    void v3_reset_##what##_config(struct web_request *q) {                                                   \
        struct owner o;                                                                                      \
        if (of(q, &o)) change_one(q, &o, CONFIG_DELETE);                                                     \
    }                                                                                                        \
    void v3_alter_##what##_configs(struct web_request *q) {                                                  \
        struct owner o;                                                                                      \
        if (of(q, &o)) change_many(q, &o);                                                                   \
    }

ROUTES(topic, of_topic)
ROUTES(broker, of_broker)
ROUTES(cluster, of_all_brokers)
