#include "services/web_process.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/sql.h"
#include "services/alerts/watch.h"
#include "services/connect/runtime/service.h"
#include "services/connector_alerts.h"
#include "services/console/files.h"
#include "services/registry/service.h"
#include "services/rest/v2/instance.h"
#include "services/rest/v2/peers.h"
#include "services/routes.h"
#include "services/sql/continuous/run/supervisor.h"

struct web_process {
    struct service_host host;
    struct web_server *http;
    struct sql_server *sql;
    struct config_pair *sql_settings; /* may be NULL */
    struct sql_supervisor *queries;

    struct services services;
    struct web_peers *peers;
    char *announced_host; /* a copy for the peers, which outlive the HTTP server */
};

/* The consumer instances of REST v2, and the peers that have the other instances. */
static void open_instances(struct web_process *web, const struct web_cluster *cluster) {
    struct service_host *host = &web->host;
    struct web_server_endpoint endpoint = web_server_endpoint(web->http);

    web->announced_host = xstrdup(endpoint.host);
    web->peers =
        web_peers_create(&(struct web_peers_options){.workers = host->workers,
                                                     .waiting = host->waiting,
                                                     .users = host->users,
                                                     .cluster = cluster,
                                                     .own = web_registry_cluster(web->services.registry),
                                                     .settings = &host->settings,
                                                     .host = web->announced_host,
                                                     .port = endpoint.port,
                                                     .is_secure = endpoint.is_secure,
                                                     .is_everywhere = endpoint.is_everywhere});
    web->services.instances = instances_create(&(struct instances_options){
        host->workers, host->waiting, host->users, web->peers, &host->settings, &host->tenants});
}

static int open_connectors(struct web_process *web, const struct web_process_options *o,
                           struct strbuf *error) {
    struct web_server_endpoint endpoint = web_server_endpoint(web->http);
    const struct web_registry *registry = web->services.registry;
    char *worker_id =
        xasprintf(strchr(endpoint.host, ':') ? "[%s]:%d" : "%s:%d", endpoint.host, endpoint.port);

    struct connect_service_options options = {.host = &web->host,
                                              .visitors = o->cluster,
                                              .registry = web_registry_cluster(registry),
                                              .registry_has_login =
                                                  registry->login || !web_users_log_in(web->host.users),
                                              .settings = &o->settings,
                                              .worker_id = worker_id,
                                              .is_supervised = o->supervised};
    int err = connect_service_open(&options, &web->services.connect, error);
    if (!err) watch_follow_connectors(web->services.alerts, connector_alerts_list, web->services.connect);
    free(worker_id);
    return err;
}

static int open_services(struct web_process *web, const struct web_process_options *o, struct strbuf *error) {
    web->services.sql = web->sql;
    web->services.registry = web_registry_create(&o->cluster, &o->settings);

    const char *public_url = web->host.settings.proxy.first_url;
    const char *console = *public_url ? public_url : web_server_address(web->http, 0);
    int err = watch_open(&o->cluster, &o->settings, web_users_log_in(web->host.users), o->supervised, console,
                         &web->services.alerts, error);
    if (err) return err;
    watch_share_findings(web->services.alerts, o->figures, !web->host.settings.is_read_only);

    if (service_host_start(&web->host)) {
        strbuf_adds(error, "cannot start a thread for the HTTP server");
        return OE_LIMIT;
    }
    open_instances(web, &o->cluster);
    return open_connectors(web, o, error);
}

static int serve_http(struct web_process *web, struct strbuf *error) {
    struct web_site site = {.routes = web_routes,
                            .routes_n = web_routes_n,
                            .answer_file = file_answer,
                            .answer_at_once = registry_by_id_at_once,
                            .services = &web->services};
    return web_server_start(web->http, &site, error);
}

/* The listeners are bound before the services open, because alerts and peers are given their addresses. */
static int open_http(struct web_process *web, const struct web_process_options *o, struct strbuf *error) {
    int err = web_server_open(&o->http, &web->host, &web->http, error);
    if (!err) err = open_services(web, o, error);
    if (!err) err = serve_http(web, error);
    return err;
}

/* Watching for continuous queries is not free, so a console without a SQL listener must be told to. */
static bool runs_queries(const struct sql_server_options *sql) {
    for (int32_t i = 0; i < sql->settings.n; i++)
        if (!strcmp(sql->settings.pairs[i].name, CONFIG_SQL "continuous.max")) return true;
    return sql->listeners != NULL;
}

/* The settings tell its sessions that this process runs no queries. */
static struct config_layer settings_without_queries(struct web_process *web, struct config_layer given) {
    web->sql_settings = xcalloc((size_t)given.n + 1, sizeof *web->sql_settings);
    for (int32_t i = 0; i < given.n; i++) web->sql_settings[i] = given.pairs[i];
    web->sql_settings[given.n] = (struct config_pair){.name = CONFIG_SQL "continuous.max", .value = "0"};
    return (struct config_layer){.pairs = web->sql_settings, .n = given.n + 1};
}

/* Under a node, a wrong setting of SQL does not take the console down. */
static int open_sql(struct web_process *web, const struct web_process_options *o, struct strbuf *error) {
    struct sql_server_options options = o->sql;
    if (!runs_queries(&o->sql)) options.settings = settings_without_queries(web, options.settings);

    int err = sql_server_open(&options, &web->host, &web->sql, error);
    if (!err && runs_queries(&o->sql))
        err = sql_supervisor_open(&o->sql, &o->cluster, web_users_log_in(web->host.users),
                                  sql_server_address(web->sql, 0), &web->queries, error);
    if (!err || !o->supervised) return err;

    sql_server_close(web->sql);
    web->sql = NULL;
    LOG_ERROR("sql", "%s; continuing without SQL", strbuf_str(error));
    strbuf_reset(error);
    return 0;
}

int web_process_open(const struct web_process_options *o, struct web_process **out, struct strbuf *error) {
    struct web_process *web = xcalloc(1, sizeof *web);
    web->host.figures = o->figures;

    int err = service_host_open(&web->host, &o->cluster, &o->settings, error);
    if (!err) err = open_sql(web, o, error);
    if (!err && o->http.listeners) err = open_http(web, o, error);

    *out = err ? NULL : web;
    if (err) web_process_close(web);
    return err;
}

const char *web_process_address(const struct web_process *web, int i) {
    return web->http ? web_server_address(web->http, i) : NULL;
}

const char *web_process_sql_address(const struct web_process *web, int i) {
    return web->sql ? sql_server_address(web->sql, i) : NULL;
}

int64_t web_process_address_space(const struct web_process *web) {
    return service_host_address_space(&web->host);
}

void web_process_close(struct web_process *web) {
    /* All requests end first, because they use the services. */
    sql_supervisor_stop(web->queries);
    web_server_drain(web->http);
    connect_service_stop(web->services.connect);
    service_host_stop(&web->host);
    web_server_free(web->http);
    sql_server_close(web->sql);
    sql_supervisor_close(web->queries);

    watch_close(web->services.alerts);
    connect_service_free(web->services.connect);
    instances_free(web->services.instances);
    web_peers_free(web->peers);
    service_host_free(&web->host);
    web_registry_free(web->services.registry);
    free(web->announced_host);
    free(web->sql_settings);
    free(web);
}
