/* Opening and closing the service, and reading. service_changes.c and service_offsets.c have the rest. */
#include "services/connect/runtime/service.h"

#include "base/mem.h"
#include "services/connect/runtime/pool.h"
#include "services/connect/runtime/supervisor.h"
#include "services/connect/runtime/view.h"
#include "services/connect/store/statuses.h"

int connect_service_open(const struct connect_service_options *options, struct connect_service **out,
                         struct strbuf *error) {
    struct connect_service *service = xcalloc(1, sizeof *service);
    struct connect_worker *worker = &service->worker;
    int err = connect_worker_init(worker, options, error);

    if (!err && !worker->problem && worker->settings.share != CONNECT_SHARE_NEVER) {
        worker->host->figures->connect.hides_names =
            !options->is_supervised && web_users_log_in(worker->host->users);
        worker->pool = connect_pool_create(worker, options->settings);
        service->supervisor = connect_supervisor_start(worker);
        if (!service->supervisor) {
            strbuf_adds(error, "cannot start a thread for connectors");
            err = OE_LIMIT;
        }
    }

    *out = err ? NULL : service;
    if (err) connect_service_free(service);
    return err;
}

void connect_service_stop(struct connect_service *service) {
    if (!service) return;

    connect_supervisor_stop(service->supervisor);
    service->supervisor = NULL;
}

void connect_service_free(struct connect_service *service) {
    if (!service) return;

    connect_pool_free(service->worker.pool);
    connect_worker_free(&service->worker);
    free(service);
}

const struct connect_policy *connect_service_policy(const struct connect_service *service) {
    return service->worker.policy;
}

const char *connect_service_host_name(const struct connect_service *service) {
    return service->worker.host_name;
}

const char *connect_service_shortage(struct connect_service *service, const char *name, int tasks) {
    return service->worker.pool && tasks ? connect_pool_shortage(service->worker.pool, name, tasks) : NULL;
}

/* ---- reading ---- */

static int list_connectors(struct connect_call *call, enum connect_detail detail, struct arena *arena,
                           struct connect_stored **all, int *n) {
    struct state_table *table = &call->worker->store.configs;
    struct connect_definition *definitions;
    int err = connect_call_lock(call, table);
    if (err) return err;
    err = connect_configs_list(table, arena, &definitions, n, call->error);
    state_table_unlock(table);
    if (err) return err;

    *all = arena_calloc(arena, (size_t)*n + 1, sizeof **all);
    if (!*all) return connect_call_fail_memory(call);
    return connect_view_build(call, definitions, *n, detail, arena, *all);
}

int connect_service_list(struct connect_service *service, enum connect_detail detail, struct arena *arena,
                         struct connect_stored **all, int *n, struct connect_error *error) {
    struct connect_call call;
    int err = connect_call_begin(&call, service, error);
    if (!err) err = list_connectors(&call, detail, arena, all, n);
    return connect_call_end(&call, err);
}

int connect_service_list_once(struct connect_service *service, struct arena *arena,
                              struct connect_stored **all, int *n, struct connect_error *error) {
    struct connect_call call;
    int err = connect_call_begin(&call, service, error);
    call.max_wait_ms = 0;
    if (!err) err = list_connectors(&call, CONNECT_WITH_STATUS, arena, all, n);
    return connect_call_end(&call, err);
}

int connect_service_get(struct connect_service *service, const char *name, enum connect_detail detail,
                        struct arena *arena, struct connect_stored *out, struct connect_error *error) {
    struct connect_call call;
    struct connect_definition definition;
    int err = connect_call_begin(&call, service, error);
    if (!err) err = connect_call_find(&call, name, arena, &definition);
    if (!err) err = connect_view_build(&call, &definition, 1, detail, arena, out);
    return connect_call_end(&call, err);
}

int connect_service_topics(struct connect_service *service, const char *name, struct arena *arena,
                           const char ***topics, int *n, struct connect_error *error) {
    struct state_table *table = &service->worker.store.statuses;
    struct connect_call call;
    int err = connect_call_begin(&call, service, error);
    if (!err) err = connect_call_lock(&call, table);
    if (err) return connect_call_end(&call, err);

    if (!connect_statuses_list_topics(table, name, arena, topics, n)) err = connect_call_fail_memory(&call);
    state_table_unlock(table);
    return connect_call_end(&call, err);
}
