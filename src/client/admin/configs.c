#include "client/admin/configs.h"

#include "base/err.h"
#include "client/admin/send.h"

bool config_is_own(int8_t source) { return source > 0 && source != 5; }

const char *config_source_name(int8_t source) {
    static const char *const names[] = {"UNKNOWN",
                                        "DYNAMIC_TOPIC_CONFIG",
                                        "DYNAMIC_BROKER_CONFIG",
                                        "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                        "STATIC_BROKER_CONFIG",
                                        "DEFAULT_CONFIG",
                                        "DYNAMIC_BROKER_LOGGER_CONFIG",
                                        "DYNAMIC_CLIENT_METRICS_CONFIG",
                                        "DYNAMIC_GROUP_CONFIG"};
    return source >= 0 && source < 9 ? names[source] : "UNKNOWN";
}

int32_t config_broker(enum config_type type, struct kstr name) {
    int32_t id = 0;
    if ((type != CONFIG_BROKER && type != CONFIG_LOGGER) || name.len <= 0 || name.len > 9) return -1;
    for (int32_t i = 0; i < name.len; i++) {
        if (name.s[i] < '0' || name.s[i] > '9') return -1;
        id = id * 10 + (name.s[i] - '0');
    }
    return id;
}

int config_try(struct admin *a, enum config_type type, const struct kstr *names, int n, bool docs,
               struct describe_configs_response *r) {
    struct describe_configs_request q;
    describe_configs_request_init(&q);
    q.include_synonyms = docs;
    q.include_documentation = docs;
    q.resources = arena_calloc(&a->arena, (size_t)n + 1, sizeof *q.resources);
    if (!q.resources) return OE_LIMIT;
    for (int i = 0; i < n; i++) {
        describe_configs_request_describe_configs_resource_init(&q.resources[i]);
        q.resources[i].resource_type = (int8_t)type;
        q.resources[i].resource_name = names[i];
        q.resources[i].configuration_keys_n = -1;
    }
    q.resources_n = n;
    int32_t node = n == 1 ? config_broker(type, names[0]) : -1;
    if (node >= 0) return admin_send_node(a, node, 0, API_DESCRIBE_CONFIGS, &q, r);
    return admin_send(a, API_DESCRIBE_CONFIGS, &q, r);
}

int config_ask(struct admin *a, enum config_type type, const struct kstr *names, int n, bool docs,
               struct describe_configs_response *r) {
    return admin_done(a, config_try(a, type, names, n, docs, r));
}

int config_try_list(struct admin *a, int8_t type, struct list_config_resources_response *r) {
    struct list_config_resources_request q = {.resource_types = &type, .resource_types_n = type ? 1 : 0};
    return admin_send(a, API_LIST_CONFIG_RESOURCES, &q, r);
}

int config_send_changes(struct admin *a, const char *what, const config_resource *v, int32_t n) {
    struct incremental_alter_configs_request q = {.resources = (config_resource *)(uintptr_t)v,
                                                  .resources_n = n};
    struct incremental_alter_configs_response r = {0};
    int status = n ? admin_done(a, admin_send_controller(a, API_INCREMENTAL_ALTER_CONFIGS, &q, &r)) : 0;
    for (int32_t i = 0; i < r.responses_n && !status; i++)
        if (r.responses[i].error_code)
            status = admin_reject(a, what, r.responses[i].error_code, r.responses[i].error_message);
    return status;
}

bool config_is_compacted(struct admin *a, const char *topic) {
    struct describe_configs_response r;
    struct kstr name = kstr_of(topic);
    if (config_try(a, CONFIG_TOPIC, &name, 1, false, &r) || r.results_n != 1) return false;

    for (int32_t i = 0; i < r.results->configs_n; i++)
        if (kstr_is(r.results->configs[i].name, "cleanup.policy"))
            return strstr(admin_cstr(a, r.results->configs[i].value), "compact");
    return false;
}
