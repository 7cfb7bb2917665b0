#include "services/host/door.h"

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
#include "services/host/exchange.h"
#include "services/host/https.h"
#include "services/registry/service.h"
#include "services/rest/v2/doors.h"
#include "services/rest/v2/instance.h"

enum {
    CONNECTIONS = 4096,     /* a listener */
    GRACE_SECONDS = 2,      /* a stream that is idle is told so before the HTTP server closes it */
    HEADERS_MAX = 32 << 10, /* the HTTP server clears this much for each request */
    NAME_MS = 1000,
    ADDRESS = HTTP_HOST_MAX + 32,
};

struct door {
    struct exchanges all;
    struct http_listener listeners[HTTP_LISTENERS];
    char addresses[HTTP_LISTENERS][ADDRESS];
    int n;
    struct exchange_way ways[HTTP_LISTENERS];
    struct doors *doors;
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

static void name_addresses(struct door *d) {
    struct guard *g = &d->all.guard;
    machine_name(d->machine);
    g->names[g->n++] = d->machine;
    for (int i = 0; i < d->n; i++) {
        const struct http_listener *l = &d->listeners[i];
        const char *host = is_everywhere(l->host) ? "localhost" : l->host;
        bool is_v6 = strchr(host, ':');
        snprintf(d->addresses[i], ADDRESS, "http%s://%s%s%s:%d/", l->secure ? "s" : "", is_v6 ? "[" : "",
                 host, is_v6 ? "]" : "", l->port);
        if (!is_everywhere(l->host)) {
            g->names[g->n++] = l->host;
        } else if (!*d->full_name) {
            resolve_own_name(d->full_name, NAME_MS);
            g->names[g->n++] = d->full_name;
        }
    }
}

/* 0, or OE_INVALID: too many. */
static int add_names(struct door *d, const char *names, struct strbuf *error) {
    struct guard *g = &d->all.guard;
    char *rest = d->names = xstrdup(names ? names : ""), *name;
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

/* Without logins everybody who reaches the door has its rights. */
static int judge(struct door *d, const struct door_options *o, struct strbuf *error) {
    if (o->open_to_all || web_users_log_in(d->all.users)) return 0;
    for (int i = 0; i < d->n; i++) {
        if (connect_is_loopback(d->listeners[i].host)) continue;
        strbuf_addf(error,
                    "visitors do not log in, so anyone who can reach %s could change the cluster; listen on "
                    "127.0.0.1, or pass --open-to-all",
                    d->addresses[i]);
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
    struct door *d = ctx;
    _Alignas(8) char from[SOCKET_ADDRESS];
    unsigned n = socket_peer_pack(client, from);
    return d->all.library.add_connection(d->listeners[listener].daemon, fd, (void *)from, n) == MHD_YES;
}

static int open_https(struct door *d, const struct door_options *o, struct strbuf *error) {
    int err = 0;
    for (int i = 0; i < d->n && !err; i++) {
        struct http_listener *l = &d->listeners[i];
        if (!l->secure) continue;
        if (!d->https)
            err = https_create(
                &(struct https_options){o->certificate, o->cluster.from, take, d, count_places(true)},
                &d->https, error);
        if (err) break;
        https_add(d->https, i, l->fd);
        l->fd = -1;
    }
    return err;
}

static bool start(struct door *d, struct http_listener *l) {
    struct exchange_way *way = &d->ways[l - d->listeners];
    *way = (struct exchange_way){&d->all, l->secure};
    lobby_init(&way->lobby, &d->all.library, count_places(l->secure));
    /* of HTTPS the connections come by `take` */
    struct MHD_OptionItem socket[] = {{l->secure ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, l->fd, NULL},
                                      {MHD_OPTION_END, 0, NULL}};
    l->daemon = d->all.library.start_daemon(
        MHD_USE_EPOLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG |
            (l->secure ? MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ITC : 0),
        0, NULL, NULL, exchange_step, way, MHD_OPTION_EXTERNAL_LOGGER, on_trouble, d, MHD_OPTION_ARRAY,
        socket, MHD_OPTION_URI_LOG_CALLBACK, exchange_begin, way, MHD_OPTION_NOTIFY_COMPLETED, exchange_end,
        way, MHD_OPTION_CONNECTION_LIMIT, lobby_connection_limit(&way->lobby), MHD_OPTION_NOTIFY_CONNECTION,
        lobby_on_connection, &way->lobby, MHD_OPTION_CONNECTION_TIMEOUT,
        (unsigned)(d->all.settings.idle_ms / 1000 + GRACE_SECONDS), MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        (size_t)HEADERS_MAX, MHD_OPTION_END);
    if (l->daemon) l->fd = -1; /* its own now */
    return l->daemon != NULL;
}

/* Other doors are sent to a listener that other machines can reach, and to HTTPS rather than HTTP. */
static int rank(const struct http_listener *l) {
    return connect_is_loopback(l->host) ? !l->secure : 2 + l->secure;
}

static void open_instances(struct door *d, const struct door_options *o) {
    struct exchanges *all = &d->all;
    const struct http_listener *best = d->listeners;
    for (int i = 1; i < d->n; i++)
        if (rank(&d->listeners[i]) > rank(best)) best = &d->listeners[i];
    d->doors =
        doors_create(&(struct doors_options){.workers = all->workers,
                                             .waiting = all->waiting,
                                             .users = all->users,
                                             .cluster = &o->cluster,
                                             .own = web_registry_cluster(all->registry),
                                             .settings = &all->settings,
                                             .host = is_everywhere(best->host) ? d->full_name : best->host,
                                             .port = best->port,
                                             .is_secure = best->secure,
                                             .is_everywhere = is_everywhere(best->host)});
    all->instances = instances_create(
        &(struct instances_options){all->workers, all->waiting, all->users, d->doors, &all->settings});
}

int door_open(const struct door_options *o, struct door **out, struct strbuf *error) {
    struct door *d = xcalloc(1, sizeof *d);
    mutex_init(&d->all.gate);
    mutex_init(&d->all.holders.lock);
    const char *why = microhttpd_load(&d->all.library);
    int err = why ? OE_UNSUPPORTED : web_settings_read(&d->all.settings, &o->settings, error);
    if (why) strbuf_addf(error, "the HTTP server cannot be loaded: %s", why);
    if (!err) err = web_users_create(&o->cluster, &d->all.settings, &d->all.users, error);
    if (!err) err = d->n = http_listeners_open(o->listeners, "--listen", true, d->listeners, error);
    if (!err) strbuf_adds(error, "--listen: there is no address");
    if (err > 0) {
        name_addresses(d);
        err = add_names(d, o->names, error);
        if (!err) err = judge(d, o, error);
    } else if (!err) {
        err = OE_INVALID;
    }
    if (!err) err = open_https(d, o, error);
    d->all.registry = web_registry_create(&o->cluster, &o->settings);
    if (!err)
        err = watch_open(&o->cluster, &o->settings, web_users_log_in(d->all.users), o->kept, d->addresses[0],
                         &d->all.alerts, error);
    if (!err && exchanges_open(&d->all)) {
        strbuf_adds(error, "cannot start a thread for the HTTP server");
        err = OE_LIMIT;
    }
    if (!err) open_instances(d, o);
    for (int i = 0; i < d->n && !err; i++) {
        if (start(d, &d->listeners[i])) continue;
        strbuf_adds(error, "the HTTP server cannot be started");
        err = OE_IO;
    }
    if (!err && d->https && https_start(d->https)) {
        strbuf_adds(error, "cannot start a thread for HTTPS");
        err = OE_LIMIT;
    }
    *out = err ? NULL : d;
    if (err) door_close(d);
    return err;
}

const char *door_address(const struct door *d, int i) { return i < d->n ? d->addresses[i] : NULL; }

void door_close(struct door *d) {
    https_free(d->https);
    exchanges_close(&d->all);
    for (int i = 0; i < d->n; i++)
        if (d->listeners[i].daemon) d->all.library.stop_daemon(d->listeners[i].daemon);
    for (int i = 0; i < d->n && d->ways[i].all; i++) lobby_free(&d->ways[i].lobby);
    duplexes_free(d->all.duplexes);
    instances_free(d->all.instances);
    doors_free(d->doors);
    waiting_free(d->all.waiting);
    http_listeners_close(d->listeners, d->n);
    watch_close(d->all.alerts);
    web_users_free(d->all.users);
    web_registry_free(d->all.registry);
    free(d->names);
    mutex_destroy(&d->all.holders.lock);
    mutex_destroy(&d->all.gate);
    free(d);
}
