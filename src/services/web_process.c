#include "services/web_process.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "services/alerts/watch.h"
#include "services/console/files.h"
#include "services/registry/service.h"
#include "services/host/metrics_server.h"
#include "services/metrics.h"
#include "services/routes.h"

enum { SENTENCE_MAX = 8 << 10 };

/* In both arrays the process's own cluster comes first. Its host is there even if it has no cluster, because
 * the listeners' settings and the limits on requests are that host's. */
struct web_process {
    struct web_server *http;
    struct metrics_server *metrics; /* or NULL */
    int clusters_n;                 /* those that have been opened, or have failed to */
    struct cluster_services *clusters;
    struct site_cluster *served;
};

/* ---- opening ---- */

static int open_own_cluster(struct web_process *web, const struct web_process_options *o,
                            struct strbuf *error) {
    struct cluster_services *own = &web->clusters[web->clusters_n++];
    int err = cluster_services_open(own, &o->own, NULL, error);
    if (err || !o->http.listeners) return err;

    err = web_server_open(&o->http, &own->host, &web->http, error);
    if (err) return err;

    web->served[0] = (struct site_cluster){.host = &own->host};
    if (!o->has_own_cluster) return service_host_start(&own->host, error);

    err = web_server_check_access(web->http, &own->host, error);
    if (!err) err = cluster_services_start(own, web->http, error);
    if (err) return err;

    web->served[0].name = watch_cluster_name(own->services.alerts) ?: WEB_OWN_CLUSTER;
    web->served[0].services = &own->services;
    return 0;
}

/* Under a node, another cluster's wrong settings do not take the console down. */
static int open_other_cluster(struct web_process *web, const struct cluster_options *o, bool is_supervised,
                              struct strbuf *error) {
    struct cluster_services *other = &web->clusters[web->clusters_n];
    struct site_cluster *served = &web->served[web->clusters_n++];
    *served = (struct site_cluster){.name = o->name};
    if (!o->cluster.bootstrap) return 0;

    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    log_set_cluster(o->name);
    int err = cluster_services_open(other, o, &web->clusters[0].host, &why);
    if (!err) err = web_server_check_access(web->http, &other->host, &why);
    if (!err) err = cluster_services_start(other, web->http, &why);

    if (err) {
        cluster_services_stop(other);
        cluster_services_free(other);
        *other = (struct cluster_services){0};
    }
    log_set_cluster(NULL);

    if (!err)
        *served = (struct site_cluster){o->name, &other->host, &other->services};
    else if (is_supervised)
        LOG_ERROR("web", "cluster %s: %s; continuing without it", o->name, strbuf_str(&why));
    else
        strbuf_addf(error, "cluster %s: %s", o->name, strbuf_str(&why));
    strbuf_free(&why);
    return is_supervised ? 0 : err;
}

static int serve_http(struct web_process *web, const struct web_process_options *o, struct strbuf *error) {
    for (int i = 0; i < o->others_n; i++) {
        int err = open_other_cluster(web, &o->others[i], o->own.supervised, error);
        if (err) return err;
    }

    struct web_site site = {.routes = web_routes,
                            .routes_n = web_routes_n,
                            .answer_file = file_answer,
                            .answer_at_once = registry_by_id_at_once,
                            .clusters = web->served,
                            .clusters_n = web->clusters_n};
    return web_server_start(web->http, &site, error);
}

static void write_metrics(void *host, struct metric_text *out) { web_metrics_write(host, out); }

static int serve_metrics(struct web_process *web, const char *address, struct strbuf *error) {
    struct metrics_source source = {"web", write_metrics, &web->clusters[0].host};
    web->metrics = metrics_server_start(address, source, error);
    return web->metrics ? 0 : OE_IO;
}

int web_process_open(const struct web_process_options *o, struct web_process **out, struct strbuf *error) {
    struct web_process *web = xcalloc(1, sizeof *web);
    web->clusters = xcalloc((size_t)o->others_n + 1, sizeof *web->clusters);
    web->served = xcalloc((size_t)o->others_n + 1, sizeof *web->served);

    int err = open_own_cluster(web, o, error);
    if (!err && web->http) err = serve_http(web, o, error);
    if (!err && o->metrics_address) err = serve_metrics(web, o->metrics_address, error);

    *out = err ? NULL : web;
    if (err) web_process_close(web);
    return err;
}

/* ---- while it serves ---- */

const char *web_process_address(const struct web_process *web, int i) {
    return web->http ? web_server_address(web->http, i) : NULL;
}

const char *web_process_sql_address(const struct web_process *web, int i) {
    const struct sql_server *sql = web->clusters[0].services.sql;
    return sql ? sql_server_address(sql, i) : NULL;
}

int64_t web_process_address_space(const struct web_process *web) {
    int64_t bytes = 0;
    for (int i = 0; i < web->clusters_n; i++)
        if (web->clusters[i].options) bytes += service_host_address_space(&web->clusters[i].host);
    return bytes;
}

/* ---- closing ---- */

void web_process_close(struct web_process *web) {
    struct cluster_services *first = web->clusters, *end = first + web->clusters_n;

    /* All requests end first, because they use the services. */
    metrics_server_stop(web->metrics);
    cluster_services_stop_queries(first);
    web_server_drain(web->http);
    for (struct cluster_services *cluster = first; cluster < end; cluster++) cluster_services_stop(cluster);
    web_server_free(web->http);

    for (struct cluster_services *cluster = first; cluster < end; cluster++)
        if (cluster->options) cluster_services_free(cluster);
    free(web->served);
    free(web->clusters);
    free(web);
}
