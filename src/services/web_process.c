#include "services/web_process.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/http/listeners.h"
#include "base/io/connect.h"
#include "base/io/descriptors.h"
#include "base/io/machine.h"
#include "base/io/resolve.h"
#include "base/io/socket.h"
#include "base/mem.h"
#include "services/alerts/watch.h"
#include "services/http/exchange.h"
#include "services/http/https.h"
#include "services/registry/service.h"
#include "services/rest/v2/instance.h"
#include "services/rest/v2/peers.h"

enum {
    CONNECTIONS = 4096,     /* a listener */
    GRACE_SECONDS = 2,      /* a stream that is idle is told so before the HTTP server closes it */
    HEADERS_MAX = 32 << 10, /* the HTTP server clears this much for each request */
    NAME_MS = 1000,
    ADDRESS = HTTP_HOST_MAX + 32,
};

struct web_process {
    struct exchanges all;
    struct http_listener listeners[HTTP_LISTENERS];
    char addresses[HTTP_LISTENERS][ADDRESS];
    int n;
    struct exchange_way ways[HTTP_LISTENERS];
    struct web_peers *peers;
    struct https *https; /* NULL: no listener of that kind */
    char machine[MACHINE_NAME], full_name[RESOLVE_NAME];
    char *names; /* its own copy, with NULs between */
};

static void on_trouble(void *arg, const char *format, va_list args) {
    microhttpd_on_trouble("web", false, format, args);
}

static bool is_everywhere(const char *host) {
    return !*host || !strcmp(host, "0.0.0.0") || !strcmp(host, "::");
}

static void name_addresses(struct web_process *web) {
    struct guard *g = &web->all.guard;
    machine_name(web->machine);
    g->names[g->n++] = web->machine;
    for (int i = 0; i < web->n; i++) {
        const struct http_listener *l = &web->listeners[i];
        const char *host = is_everywhere(l->host) ? "localhost" : l->host;
        bool is_v6 = strchr(host, ':');
        snprintf(web->addresses[i], ADDRESS, "http%s://%s%s%s:%d/", l->secure ? "s" : "", is_v6 ? "[" : "",
                 host, is_v6 ? "]" : "", l->port);
        if (!is_everywhere(l->host)) {
            g->names[g->n++] = l->host;
        } else if (!*web->full_name) {
            resolve_own_name(web->full_name, NAME_MS);
            g->names[g->n++] = web->full_name;
        }
    }
}

/* 0, or OE_INVALID: too many. */
static int add_names(struct web_process *web, const char *names, struct strbuf *error) {
    struct guard *g = &web->all.guard;
    char *rest = web->names = xstrdup(names ? names : ""), *name;
    while ((name = strsep(&rest, ", "))) {
        if (!*name) continue;
        if (g->n == GUARD_NAMES) {
            strbuf_adds(error, "--name: too many names");
            return OE_INVALID;
        }
        g->names[g->n++] = name;
    }
    return 0;
}

/* Without logins everybody who reaches the web process has its rights. */
static int judge(struct web_process *web, const struct web_process_options *o, struct strbuf *error) {
    if (o->open_to_all || web_users_log_in(web->all.users)) return 0;
    for (int i = 0; i < web->n; i++) {
        if (connect_is_loopback(web->listeners[i].host)) continue;
        strbuf_addf(error,
                    "visitors do not log in, so anyone who can reach %s could change the cluster; listen on "
                    "127.0.0.1, or pass --open-to-all",
                    web->addresses[i]);
        return OE_INVALID;
    }
    return 0;
}

/* A request also needs a descriptor for the cluster, and with HTTPS two for the way to the HTTP server. */
static int count_places(bool is_secure) {
    int affordable = descriptors_limit() / (is_secure ? 5 : 2);
    return affordable < CONNECTIONS ? affordable : CONNECTIONS;
}

/* The HTTP server's end of a connection whose TLS is spoken here. */
static bool take(void *ctx, int listener, int fd, const struct socket_peer *client) {
    struct web_process *web = ctx;
    _Alignas(8) char from[SOCKET_ADDRESS];
    unsigned n = socket_peer_pack(client, from);
    return web->all.library.add_connection(web->listeners[listener].daemon, fd, (void *)from, n) == MHD_YES;
}

static int open_https(struct web_process *web, const struct web_process_options *o, struct strbuf *error) {
    int err = 0;
    for (int i = 0; i < web->n && !err; i++) {
        struct http_listener *l = &web->listeners[i];
        if (!l->secure) continue;
        if (!web->https)
            err = https_create(
                &(struct https_options){o->certificate, o->cluster.from, take, web, count_places(true)},
                &web->https, error);
        if (err) break;
        https_add(web->https, i, l->fd);
        l->fd = -1;
    }
    return err;
}

static bool start(struct web_process *web, struct http_listener *l) {
    struct exchange_way *way = &web->ways[l - web->listeners];
    *way = (struct exchange_way){&web->all, l->secure};
    lobby_init(&way->lobby, &web->all.library, count_places(l->secure));
    /* of HTTPS the connections come by `take` */
    struct MHD_OptionItem socket[] = {{l->secure ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, l->fd, NULL},
                                      {MHD_OPTION_END, 0, NULL}};
    l->daemon = web->all.library.start_daemon(
        MHD_USE_EPOLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG |
            (l->secure ? MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ITC : 0),
        0, NULL, NULL, exchange_step, way, MHD_OPTION_EXTERNAL_LOGGER, on_trouble, web, MHD_OPTION_ARRAY,
        socket, MHD_OPTION_URI_LOG_CALLBACK, exchange_begin, way, MHD_OPTION_NOTIFY_COMPLETED, exchange_end,
        way, MHD_OPTION_CONNECTION_LIMIT, lobby_connection_limit(&way->lobby), MHD_OPTION_NOTIFY_CONNECTION,
        lobby_on_connection, &way->lobby, MHD_OPTION_CONNECTION_TIMEOUT,
        (unsigned)(web->all.settings.idle_ms / 1000 + GRACE_SECONDS), MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        (size_t)HEADERS_MAX, MHD_OPTION_END);
    if (l->daemon) l->fd = -1; /* its own now */
    return l->daemon != NULL;
}

/* Peers are sent to a listener that other machines can reach, and to HTTPS rather than HTTP. */
static int rank(const struct http_listener *l) {
    return connect_is_loopback(l->host) ? !l->secure : 2 + l->secure;
}

static void open_instances(struct web_process *web, const struct web_process_options *o) {
    struct exchanges *all = &web->all;
    const struct http_listener *best = web->listeners;
    for (int i = 1; i < web->n; i++)
        if (rank(&web->listeners[i]) > rank(best)) best = &web->listeners[i];
    web->peers = web_peers_create(
        &(struct web_peers_options){.workers = all->workers,
                                    .waiting = all->waiting,
                                    .users = all->users,
                                    .cluster = &o->cluster,
                                    .own = web_registry_cluster(all->registry),
                                    .settings = &all->settings,
                                    .host = is_everywhere(best->host) ? web->full_name : best->host,
                                    .port = best->port,
                                    .is_secure = best->secure,
                                    .is_everywhere = is_everywhere(best->host)});
    all->instances = instances_create(
        &(struct instances_options){all->workers, all->waiting, all->users, web->peers, &all->settings});
}

int web_process_open(const struct web_process_options *o, struct web_process **out, struct strbuf *error) {
    struct web_process *web = xcalloc(1, sizeof *web);
    mutex_init(&web->all.gate);
    mutex_init(&web->all.holders.lock);
    const char *why = microhttpd_load(&web->all.library);
    int err = why ? OE_UNSUPPORTED : web_settings_read(&web->all.settings, &o->settings, error);
    if (why) strbuf_addf(error, "the HTTP server cannot be loaded: %s", why);
    if (!err) err = web_users_create(&o->cluster, &web->all.settings, &web->all.users, error);
    if (!err) err = web->n = http_listeners_open(o->listeners, "--listen", true, web->listeners, error);
    if (!err) strbuf_adds(error, "--listen: there is no address");
    if (err > 0) {
        name_addresses(web);
        err = add_names(web, o->names, error);
        if (!err) err = judge(web, o, error);
    } else if (!err) {
        err = OE_INVALID;
    }
    if (!err) err = open_https(web, o, error);
    web->all.registry = web_registry_create(&o->cluster, &o->settings);
    if (!err)
        err = watch_open(&o->cluster, &o->settings, web_users_log_in(web->all.users), o->kept,
                         web->addresses[0], &web->all.alerts, error);
    if (!err && exchanges_open(&web->all)) {
        strbuf_adds(error, "cannot start a thread for the HTTP server");
        err = OE_LIMIT;
    }
    if (!err) open_instances(web, o);
    for (int i = 0; i < web->n && !err; i++) {
        if (start(web, &web->listeners[i])) continue;
        strbuf_adds(error, "the HTTP server cannot be started");
        err = OE_IO;
    }
    if (!err && web->https && https_start(web->https)) {
        strbuf_adds(error, "cannot start a thread for HTTPS");
        err = OE_LIMIT;
    }
    *out = err ? NULL : web;
    if (err) web_process_close(web);
    return err;
}

const char *web_process_address(const struct web_process *web, int i) {
    return i < web->n ? web->addresses[i] : NULL;
}

void web_process_close(struct web_process *web) {
    https_free(web->https);
    exchanges_close(&web->all);
    for (int i = 0; i < web->n; i++)
        if (web->listeners[i].daemon) web->all.library.stop_daemon(web->listeners[i].daemon);
    for (int i = 0; i < web->n && web->ways[i].all; i++) lobby_free(&web->ways[i].lobby);
    duplexes_free(web->all.duplexes);
    instances_free(web->all.instances);
    web_peers_free(web->peers);
    waiting_free(web->all.waiting);
    http_listeners_close(web->listeners, web->n);
    watch_close(web->all.alerts);
    web_users_free(web->all.users);
    web_registry_free(web->all.registry);
    free(web->names);
    mutex_destroy(&web->all.holders.lock);
    mutex_destroy(&web->all.gate);
    free(web);
}
