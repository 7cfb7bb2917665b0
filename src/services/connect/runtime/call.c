#include "services/connect/runtime/call.h"

#include "api/offset_fetch.h"
#include "base/io/clock.h"

enum { RETRY_MS = 200 };

int connect_call_begin(struct connect_call *call, struct connect_service *service,
                       struct connect_error *error) {
    *call =
        (struct connect_call){.worker = &service->worker, .error = error, .max_wait_ms = CONNECT_MAX_WAIT_MS};
    int err = connect_worker_log_in(call->worker, error);
    if (!err) connect_cluster_borrow(&call->worker->cluster, &call->admin);
    return err;
}

int connect_call_begin_change(struct connect_call *call, struct connect_service *service, const char *visitor,
                              struct connect_error *error) {
    int err = connect_call_begin(call, service, error);
    if (!err) client_set_origin(call->admin.client, visitor); /* the pool takes it back */
    return err;
}

int connect_call_end(struct connect_call *call, int err) {
    if (call->admin.client) connect_cluster_return(&call->worker->cluster, &call->admin);
    return err;
}

int connect_call_lock(struct connect_call *call, struct state_table *table) {
    return connect_store_lock(table, &call->admin, call->max_wait_ms, call->error);
}

int connect_call_find(struct connect_call *call, const char *name, struct arena *arena,
                      struct connect_definition *out) {
    struct state_table *table = &call->worker->store.configs;
    int err = connect_call_lock(call, table);
    if (err) return err;

    err = connect_configs_find(table, name, arena, out, call->error);
    state_table_unlock(table);
    return err;
}

int connect_call_ask_roster(struct connect_call *call, struct connect_roster *out) {
    for (int64_t until_ms = clock_mono_ms() + call->max_wait_ms;; clock_sleep_ms(RETRY_MS)) {
        int err = connect_roster_ask(call->worker, &call->admin, &call->admin.arena, out, call->error);
        bool is_refused = connect_cluster_is_refusal(client_refusal(call->admin.client));
        if (!err || is_refused || clock_mono_ms() >= until_ms) return err;
    }
}

int connect_call_check_alone(struct connect_call *call) {
    struct connect_roster roster;
    int err = connect_call_ask_roster(call, &roster);
    if (err || !roster.is_foreign) return err;

    return connect_fail(
        call->error, OE_UNSUPPORTED,
        "Workers of Kafka Connect are running in the group %s. Send the request to one of them, "
        "or stop them all",
        call->worker->settings.group);
}

int connect_call_check_own(struct connect_call *call, const struct connect_definition *definition) {
    if (connect_definition_plugin(definition)) return 0;

    const char *class_name = connect_definition_get(definition, "connector.class");
    return connect_fail(call->error, OE_UNSUPPORTED,
                        "The class %s is not built into ottla, so only a Kafka Connect cluster can run %s",
                        class_name ? class_name : "(none)", definition->name);
}

static int16_t fetch_error(const void *response) {
    return ((const struct offset_fetch_response *)response)->error_code;
}

int connect_call_fetch_offsets(struct connect_call *call, const char *group, int timeout_ms,
                               struct offset_fetch_response *out) {
    enum { FETCH_ONE_GROUP = 7 }; /* the last version of that kind */
    struct offset_fetch_request fetch;
    offset_fetch_request_init(&fetch);
    fetch.group_id = kstr_of(group);
    fetch.topics_n = -1;

    int16_t code = ask_briefly(&call->admin, &(struct client_call){.key = API_OFFSET_FETCH,
                                                                   .at_most = FETCH_ONE_GROUP,
                                                                   .target = CLIENT_GROUP,
                                                                   .name = group,
                                                                   .request = &fetch,
                                                                   .response = out,
                                                                   .timeout_ms = timeout_ms,
                                                                   .error = fetch_error});
    if (!code) return 0;
    return connect_cluster_fail(&call->admin, code, call->error, "Cannot read the offsets of the group %s",
                                group);
}

int connect_call_fail_memory(struct connect_call *call) {
    return connect_fail(call->error, OE_AGAIN, "The response exceeds the memory limit for one request");
}
