/* IncrementalAlterConfigs and AlterConfigs: checked here (node/server/control/alter.h), changed by the
 * controller. AlterConfigs has the same structs: each of its items is a SET, and together they replace the
 * whole configuration. KafkaApis.handleIncrementalAlterConfigsRequest, handleAlterConfigsRequest. */
#include "node/server/handlers/handlers.h"

#include "api/incremental_alter_configs.h"
#include "base/hashmap.h"
#include "node/cluster/image/image.h"
#include "node/server/control/alter.h"
#include "node/server/control/ask_controller.h"

#define RESPONSE struct incremental_alter_configs_response_alter_configs_resource_response

struct state {
    struct alter_resource *resources; /* as they were asked for */
    int32_t n;
    bool fits;                                     /* into the request's memory */
    struct incremental_alter_configs_request rest; /* what the controller is asked */
    struct incremental_alter_configs_response from_controller, out;
};

static RESPONSE response_of(const struct alter_resource *a) {
    return (RESPONSE){.error_code = a->error,
                      .error_message = a->message,
                      .resource_type = a->type,
                      .resource_name = a->name};
}

/* The answers of both in the order of the request. */
static void finish(struct request *r) {
    struct state *s = r->state;
    struct hashmap index;
    alter_index(r, s->resources, s->n, &index);
    for (int32_t i = 0; i < s->from_controller.responses_n; i++) {
        const RESPONSE *reported = &s->from_controller.responses[i];
        alter_take(r, &index, reported->resource_type, reported->resource_name, reported->error_code,
                   reported->error_message);
    }
    hashmap_free(&index);
    for (int32_t i = 0; i < s->n; i++) s->out.responses[i] = response_of(&s->resources[i]);
    s->out.responses_n = s->n;
    request_finish(r, &s->out);
}

/* A controller that is asked directly answers its own, then what this node has done or refused. */
static void finish_own(struct request *r) {
    struct state *s = r->state;
    struct incremental_alter_configs_response *out = &s->from_controller;
    size_t n = (size_t)out->responses_n + (size_t)s->n;
    s->out.responses = request_array(r, n, sizeof *s->out.responses);
    if (!s->out.responses) {
        request_fail(r, "the response exceeds the memory limit for one request");
        return;
    }
    for (; s->out.responses_n < out->responses_n; s->out.responses_n++)
        s->out.responses[s->out.responses_n] = out->responses[s->out.responses_n];
    for (int32_t i = 0; i < s->n; i++)
        if (s->resources[i].answered) s->out.responses[s->out.responses_n++] = response_of(&s->resources[i]);
    request_finish(r, &s->out);
}

/* False: no memory. */
static bool read_resource(struct request *r,
                          const struct incremental_alter_configs_request_alter_configs_resource *in,
                          struct alter_resource *to) {
    struct alter_item *items = request_array(r, (size_t)in->configs_n, sizeof *items);
    for (int32_t i = 0; items && i < in->configs_n; i++)
        items[i] = (struct alter_item){.name = in->configs[i].name,
                                       .value = in->configs[i].value,
                                       .op = in->configs[i].config_operation};
    *to = (struct alter_resource){.type = in->resource_type,
                                  .name = in->resource_name,
                                  .items = items,
                                  .items_n = in->configs_n,
                                  .message = KSTR_NULL};
    return items != NULL;
}

static bool prepare(struct request *r, const struct incremental_alter_configs_request *in, bool replace,
                    struct state *s) {
    size_t n = (size_t)in->resources_n;
    incremental_alter_configs_response_init(&s->out);
    s->resources = request_array(r, n, sizeof *s->resources);
    s->rest.resources = request_array(r, n, sizeof *s->rest.resources);
    s->out.responses = request_array(r, n, sizeof *s->out.responses);
    if (!s->resources || !s->rest.resources || !s->out.responses) return false;
    s->rest.validate_only = in->validate_only;
    for (; s->n < in->resources_n; s->n++)
        if (!read_resource(r, &in->resources[s->n], &s->resources[s->n])) return false;
    if (!alter_check(r, replace, in->validate_only, s->resources, s->n)) return false;
    for (int32_t i = 0; i < s->n; i++)
        if (!s->resources[i].answered) s->rest.resources[s->rest.resources_n++] = in->resources[i];
    return true;
}

static void check(struct request *r) {
    struct state *s = r->state;
    s->fits = prepare(r, r->in, r->handler->key == API_ALTER_CONFIGS, s);
}

static void on_checked(struct request *r) {
    struct state *s = r->state;
    void (*end)(struct request *) = r->handler->listener == API_CONTROLLER ? finish_own : finish;

    if (!s->fits)
        request_fail(r, "the response exceeds the memory limit for one request");
    else if (s->rest.resources_n)
        ask_controller_for(r, &s->rest, &s->from_controller, end);
    else
        end(r);
}

/* A broker tries the key stores of the configuration that it would have. */
static bool may_read_files(const struct request *r, const struct incremental_alter_configs_request *in) {
    for (int32_t i = 0; r->handler->listener == API_BROKER && i < in->resources_n; i++)
        if (in->resources[i].resource_type == CONFIG_BROKER) return true;
    return false;
}

void handle_incremental_alter_configs(struct request *r, const struct incremental_alter_configs_request *in) {
    r->state = request_alloc(r, sizeof(struct state));
    if (may_read_files(r, in)) {
        request_run_job(r, NULL, check, on_checked);
        return;
    }

    check(r);
    on_checked(r);
}
