#include "services/connector_process.h"

#include "base/err.h"
#include "client/fetch/near_replica.h"
#include "services/connect/runtime/runner.h"
#include "services/host/host.h"
#include "services/registry/service.h"

enum { WORKERS = 8 }; /* for the heartbeats of the tasks' members */

static const char *get_setting(const void *from, const char *name) {
    const struct config_layer *settings = from;
    for (int32_t i = 0; i < settings->n; i++)
        if (!strcmp(settings->pairs[i].name, name)) return settings->pairs[i].value;
    return NULL;
}

static int run_tasks(struct connect_runner_setup *setup, const struct config_outside *outside,
                     struct strbuf *error) {
    struct service_host host = {.waiting = waiting_create()};
    if (!host.waiting) {
        strbuf_adds(error, "cannot start a thread for a connector");
        return OE_LIMIT;
    }
    near_set_rack(get_setting(&setup->settings, CLIENT_RACK_KEY));
    host.workers = workers_create(WORKERS);

    struct web_cluster cluster = {setup->bootstrap, get_setting, &setup->settings, outside};
    struct web_registry *registry = web_registry_create(&cluster, &setup->settings);
    struct connect_service_options options = {.host = &host,
                                              .visitors = cluster,
                                              .registry = web_registry_cluster(registry),
                                              .registry_has_login = true, /* the web process has checked it */
                                              .settings = &setup->settings,
                                              .worker_id = setup->worker_id};
    int err = connect_runner_serve(setup, &options, error);

    web_registry_free(registry);
    waiting_free(host.waiting);
    return err;
}

int connector_process_run(const struct config_outside *outside, struct strbuf *error) {
    struct connect_runner_setup setup;
    int err = connect_runner_begin(&setup);
    if (err)
        strbuf_adds(error, "--" CONNECT_PROCESS_OPTION " is only for `ottla web` itself");
    else
        err = run_tasks(&setup, outside, error);

    connect_runner_setup_free(&setup);
    return err;
}
