#include "services/http/server.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/http/listeners.h"
#include "base/io/net/connect.h"
#include "base/io/net/resolve.h"
#include "base/io/net/socket.h"
#include "base/io/process/descriptors.h"
#include "base/io/process/machine.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/host/certificate.h"
#include "services/http/exchange.h"
#include "services/http/https.h"

enum {
    CONNECTIONS = 4096,     /* the limit for one listener */
    GRACE_SECONDS = 2,      /* a stream that is idle is told so before libmicrohttpd closes it */
    HEADERS_MAX = 32 << 10, /* libmicrohttpd clears this much for each request */
    NAME_MS = 1000,
    ADDRESS = HTTP_HOST_MAX + 32,
};

#define UNKNOWN_NAME "this server is not known by that host name; "

struct web_server {
    struct exchanges all;
    int listeners_n; /* entries used in the next two arrays */
    struct http_listener listeners[HTTP_LISTENERS];
    struct exchange_listener contexts[HTTP_LISTENERS];
    int addresses_n;
    char addresses[HTTP_LIST_MAX][ADDRESS];
    struct https *https;                 /* NULL: no listener of that kind */
    struct web_certificate *certificate; /* likewise; the guard still needs it after https is freed */
    char machine[MACHINE_NAME], full_name[RESOLVE_NAME];
    char *extra_names; /* a copy of the option and the setting, with NULs between the names */
    bool is_supervised;
};

/* ---- names and addresses ---- */

static bool is_everywhere(const char *host) {
    return !*host || !strcmp(host, "0.0.0.0") || !strcmp(host, "::");
}

static void format_address(const struct http_listener *l, char address[ADDRESS]) {
    const char *scheme = l->secure ? "https" : "http";
    const char *host = is_everywhere(l->host) ? "localhost" : l->host;

    if (strchr(host, ':'))
        snprintf(address, ADDRESS, "%s://[%.*s]:%d/", scheme, HTTP_HOST_MAX, host, l->port);
    else
        snprintf(address, ADDRESS, "%s://%.*s:%d/", scheme, HTTP_HOST_MAX, host, l->port);
}

/* Tells the guard what the header Host may say. 0, or OE_INVALID: too many names. */
static int allow_host_names(struct web_server *server, const struct web_server_options *o,
                            struct strbuf *error) {
    const struct service_host *host = server->all.host;
    struct guard *guard = &server->all.guard;
    guard->proxy = &host->settings.proxy;
    guard->unknown_name = o->is_supervised ? UNKNOWN_NAME "add it to the node's " CONFIG_REST "host.names"
                                           : UNKNOWN_NAME "`ottla web --name NAME` adds one";

    machine_name(server->machine);
    guard->names[guard->n++] = server->machine;
    for (int i = 0; i < server->listeners_n; i++) {
        const struct http_listener *l = &server->listeners[i];
        if (!is_everywhere(l->host)) {
            guard->names[guard->n++] = l->host;
        } else if (!*server->full_name) {
            resolve_own_name(server->full_name, NAME_MS);
            guard->names[guard->n++] = server->full_name;
        }
    }

    const char *configured = host->settings.host_names;
    server->extra_names = xasprintf("%s,%s", o->names ? o->names : "", configured ? configured : "");
    for (char *rest = server->extra_names, *name; (name = strsep(&rest, ", "));) {
        if (!*name) continue;
        if (guard->n == GUARD_NAMES) {
            strbuf_addf(error, "%s: too many names", configured ? CONFIG_REST "host.names" : "--name");
            return OE_INVALID;
        }
        guard->names[guard->n++] = name;
    }
    return 0;
}

const char *web_server_address(const struct web_server *server, int i) {
    return i < server->addresses_n ? server->addresses[i] : NULL;
}

/* Best is a listener that other machines can reach, and among those HTTPS. On loopback HTTP is better. */
static int rank_listener(const struct http_listener *l) {
    if (connect_is_loopback(l->host)) return l->secure ? 0 : 1;
    return l->secure ? 3 : 2;
}

struct web_server_endpoint web_server_endpoint(const struct web_server *server) {
    const struct http_listener *best = server->listeners;
    for (int i = 1; i < server->listeners_n; i++)
        if (rank_listener(&server->listeners[i]) > rank_listener(best)) best = &server->listeners[i];

    bool everywhere = is_everywhere(best->host);
    return (struct web_server_endpoint){everywhere ? server->full_name : best->host, best->port, best->secure,
                                        everywhere};
}

/* ---- opening ---- */

static int bind_listeners(struct web_server *server, const struct web_server_options *o,
                          struct strbuf *error) {
    const char *key = o->is_supervised ? "ottla.web.listeners" : "--listen";
    int n = http_listeners_open(o->listeners, key, true, server->listeners, error);
    if (n < 0) return n;
    if (!n) {
        strbuf_addf(error, "%s: there is no address", key);
        return OE_INVALID;
    }

    server->listeners_n = n;
    for (const struct http_listener *l = server->listeners; l < server->listeners + n; l++)
        if (!l->is_twin) format_address(l, server->addresses[server->addresses_n++]);
    return 0;
}

int web_server_check_access(const struct web_server *server, const struct service_host *host,
                            struct strbuf *error) {
    if (web_users_log_in(host->users)) return 0;

    /* Whoever opens one cluster to all has not decided that for the others. */
    const char *how = host->cluster_name ? "give it a file with " CONFIG_REST "open.to.all=true"
                                         : web_settings_how_to_open(server->is_supervised);
    for (int i = 0; i < server->listeners_n; i++) {
        if (connect_is_loopback(server->listeners[i].host)) continue;

        if (host->settings.is_open_to_all) {
            LOG_WARN("web",
                     "no login is required, so anyone who can reach port %d has all the rights of this "
                     "process in %s%s; `ottla secure` gives a cluster logins",
                     server->listeners[i].port, host->cluster_name ? "the cluster " : "its cluster",
                     host->cluster_name ?: "");
            return 0;
        }
        strbuf_addf(error,
                    "no login is required, so anyone who can reach port %d could change the cluster; "
                    "listen on 127.0.0.1, or %s",
                    server->listeners[i].port, how);
        return OE_INVALID;
    }
    return 0;
}

/* A request also needs a descriptor for the cluster, and with HTTPS two for the way to libmicrohttpd. */
static int max_connections(bool is_secure) {
    int affordable = descriptors_limit() / (is_secure ? 5 : 2);
    return affordable < CONNECTIONS ? affordable : CONNECTIONS;
}

/* Gives libmicrohttpd the plain end of an HTTPS connection. */
static bool add_plain_connection(void *ctx, int listener, int fd, const struct socket_peer *client) {
    struct web_server *server = ctx;
    _Alignas(8) char from[SOCKET_ADDRESS];
    unsigned n = socket_peer_pack(client, from);

    return server->all.library.add_connection(server->listeners[listener].daemon, fd, (void *)from, n) ==
           MHD_YES;
}

static int open_https(struct web_server *server, const struct web_server_options *o, struct strbuf *error) {
    for (int i = 0; i < server->listeners_n; i++) {
        struct http_listener *l = &server->listeners[i];
        if (!l->secure) continue;

        if (!server->https) {
            int err = web_certificate_open(o->certificate, o->from, &server->certificate, error);
            if (err) return err;

            server->all.guard.certificate = server->certificate;
            server->https = https_create(&(struct https_options){server->certificate, add_plain_connection,
                                                                 server, max_connections(true)});
        }
        https_add(server->https, i, l->fd);
        l->fd = -1;
    }
    return 0;
}

int web_server_open(const struct web_server_options *o, struct service_host *host, struct web_server **out,
                    struct strbuf *error) {
    struct web_server *server = *out = xcalloc(1, sizeof *server);
    server->is_supervised = o->is_supervised;
    exchanges_init(&server->all, host);

    const char *why = microhttpd_load(&server->all.library);
    if (why) {
        strbuf_addf(error, "the HTTP server cannot be loaded: %s", why);
        return OE_UNSUPPORTED;
    }

    int err = bind_listeners(server, o, error);
    if (!err) err = allow_host_names(server, o, error);
    if (!err) err = open_https(server, o, error);
    return err;
}

/* ---- serving ---- */

static void log_trouble(void *arg, const char *format, va_list args) {
    microhttpd_on_trouble("web", false, format, args);
}

static bool start_listener(struct web_server *server, struct http_listener *l,
                           struct exchange_listener *context) {
    struct exchanges *all = &server->all;
    *context = (struct exchange_listener){all, l->secure};
    lobby_init(&context->lobby, &all->library, max_connections(l->secure));

    /* With HTTPS libmicrohttpd gets no socket: its connections come by add_plain_connection. */
    unsigned flags = MHD_USE_EPOLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG;
    if (l->secure) flags |= MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ITC;
    struct MHD_OptionItem socket[] = {{l->secure ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, l->fd, NULL},
                                      {MHD_OPTION_END, 0, NULL}};
    unsigned idle_seconds = (unsigned)(all->host->settings.idle_ms / 1000 + GRACE_SECONDS);

    /* clang-format off */
    l->daemon = all->library.start_daemon(flags, 0, NULL, NULL, exchange_step, context,
        MHD_OPTION_EXTERNAL_LOGGER, log_trouble, server,
        MHD_OPTION_ARRAY, socket,
        MHD_OPTION_URI_LOG_CALLBACK, exchange_begin, context,
        MHD_OPTION_NOTIFY_COMPLETED, exchange_end, context,
        MHD_OPTION_CONNECTION_LIMIT, lobby_connection_limit(&context->lobby),
        MHD_OPTION_NOTIFY_CONNECTION, lobby_on_connection, &context->lobby,
        MHD_OPTION_CONNECTION_TIMEOUT, idle_seconds,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HEADERS_MAX,
        MHD_OPTION_END);
    /* clang-format on */
    if (!l->daemon) return false;

    l->fd = -1; /* the daemon owns it now */
    return true;
}

static bool all_clusters_need_login(const struct web_site *site) {
    for (int i = 0; i < site->clusters_n; i++)
        if (site->clusters[i].services && !web_users_log_in(site->clusters[i].host->users)) return false;
    return true;
}

/* The browser returns to these from a single sign-on. 0, or OE_INVALID: too many names. */
static int allow_redirect_hosts(struct guard *guard, const struct web_site *site, struct strbuf *error) {
    for (int i = 0; i < site->clusters_n; i++) {
        const struct service_host *host = site->clusters[i].host;
        if (!host || !host->settings.oidc.is_enabled) continue;

        const char *name = host->settings.oidc.console.name;
        if (guard_knows_name(guard, name)) continue;
        if (guard->n == GUARD_NAMES) {
            strbuf_adds(error, CONFIG_OIDC "redirect.url: this server has too many host names");
            return OE_INVALID;
        }
        guard->names[guard->n++] = name;
    }
    return 0;
}

int web_server_start(struct web_server *server, const struct web_site *site, struct strbuf *error) {
    if (allow_redirect_hosts(&server->all.guard, site, error)) return OE_INVALID;
    server->all.guard.users_log_in = all_clusters_need_login(site);
    exchanges_start(&server->all, site);

    for (int i = 0; i < server->listeners_n; i++) {
        if (start_listener(server, &server->listeners[i], &server->contexts[i])) continue;
        strbuf_adds(error, "the HTTP server cannot be started");
        return OE_IO;
    }

    if (server->https && https_start(server->https)) {
        strbuf_adds(error, "cannot start a thread for HTTPS");
        return OE_LIMIT;
    }
    return 0;
}

void web_server_drain(struct web_server *server) {
    if (!server) return;
    https_free(server->https);
    exchanges_drain(&server->all);
}

void web_server_free(struct web_server *server) {
    if (!server) return;
    for (int i = 0; i < server->listeners_n; i++)
        if (server->listeners[i].daemon) server->all.library.stop_daemon(server->listeners[i].daemon);
    for (int i = 0; i < server->listeners_n && server->contexts[i].all; i++)
        lobby_free(&server->contexts[i].lobby);

    exchanges_free(&server->all);
    http_listeners_close(server->listeners, server->listeners_n);
    web_certificate_free(server->certificate);
    free(server->extra_names);
    free(server);
}
