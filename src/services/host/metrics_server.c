#include "services/host/metrics_server.h"

#include <stdlib.h>
#include <string.h>

#include "base/http/library.h"
#include "base/http/listeners.h"
#include "base/http/lobby.h"
#include "base/log.h"
#include "base/mem.h"

enum { CONNECTIONS = 16, IDLE_SECONDS = 30, TEXT_MAX = 256 << 20 };

struct metrics_server {
    struct microhttpd library;
    struct http_listener listeners[HTTP_LISTENERS];
    int listeners_n;
    struct lobby lobbies[HTTP_LISTENERS]; /* one for each listener */
    struct metrics_source source;
};

/* ---- the server's thread ---- */

static enum MHD_Result answer(struct metrics_server *server, struct MHD_Connection *c, unsigned status,
                              const char *text, size_t n) {
    struct MHD_Response *response =
        server->library.create_response_from_buffer(n, (void *)(uintptr_t)text, MHD_RESPMEM_MUST_COPY);
    if (!response) return MHD_NO;

    server->library.add_response_header(response, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    if (status == MHD_HTTP_METHOD_NOT_ALLOWED)
        server->library.add_response_header(response, "Allow", "GET, HEAD");
    enum MHD_Result result = server->library.queue_response(c, status, response);
    server->library.destroy_response(response);
    return result;
}

static enum MHD_Result answer_metrics(struct metrics_server *server, struct MHD_Connection *c) {
    struct metric_text metrics = {0};
    strbuf_init(&metrics.text, TEXT_MAX);
    server->source.write(server->source.context, &metrics);

    enum MHD_Result result = answer(server, c, MHD_HTTP_OK, strbuf_str(&metrics.text), metrics.text.len);
    strbuf_free(&metrics.text);
    return result;
}

/* It answers as soon as the header is there, which closes the connection. So no body is ever read. */
static enum MHD_Result on_request(void *server, struct MHD_Connection *c, const char *url, const char *method,
                                  const char *version, const char *body, size_t *body_n, void **state) {
    static const char unknown[] = "not found: there is only /metrics\n",
                      not_allowed[] = "only GET and HEAD\n";

    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        return answer(server, c, MHD_HTTP_METHOD_NOT_ALLOWED, not_allowed, sizeof not_allowed - 1);
    if (strcmp(url, "/metrics") != 0)
        return answer(server, c, MHD_HTTP_NOT_FOUND, unknown, sizeof unknown - 1);
    return answer_metrics(server, c);
}

static void on_trouble(void *server, const char *format, va_list args) {
    microhttpd_on_trouble(((struct metrics_server *)server)->source.component, false, format, args);
}

/* ---- the owner's thread ---- */

static bool start_daemon(struct metrics_server *server, struct http_listener *listener, struct lobby *lobby) {
    listener->daemon = server->library.start_daemon(
        MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC | MHD_USE_ERROR_LOG, 0, NULL, NULL, on_request, server,
        MHD_OPTION_EXTERNAL_LOGGER, on_trouble, server, MHD_OPTION_LISTEN_SOCKET, listener->fd,
        MHD_OPTION_CONNECTION_LIMIT, lobby_connection_limit(lobby), MHD_OPTION_NOTIFY_CONNECTION,
        lobby_on_connection, lobby, MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_SECONDS, MHD_OPTION_END);
    if (!listener->daemon) return false;

    listener->fd = -1; /* the server's now */
    if (!listener->is_twin)
        LOG_INFO(server->source.component, "metrics on http://%s:%d/metrics", listener->host, listener->port);
    return true;
}

static bool start_server(struct metrics_server *server, struct strbuf *error) {
    const char *why = microhttpd_load(&server->library);
    if (why) {
        strbuf_addf(error, "--metrics: %s", why);
        return false;
    }

    for (int i = 0; i < server->listeners_n; i++) {
        if (start_daemon(server, &server->listeners[i], &server->lobbies[i])) continue;
        strbuf_adds(error, "--metrics: the HTTP server cannot be started");
        return false;
    }
    return true;
}

struct metrics_server *metrics_server_start(const char *address, struct metrics_source source,
                                            struct strbuf *error) {
    struct metrics_server *server = xcalloc(1, sizeof *server);
    server->source = source;

    char *list = xasprintf("HTTP://%s", address);
    int n = http_listeners_open(list, "--metrics", false, server->listeners, error);
    free(list);
    if (n > 0) server->listeners_n = n;
    for (int i = 0; i < n; i++) lobby_init(&server->lobbies[i], &server->library, CONNECTIONS);

    if (n > 0 && start_server(server, error)) return server;
    metrics_server_stop(server);
    return NULL;
}

void metrics_server_stop(struct metrics_server *server) {
    if (!server) return;

    for (int i = 0; i < server->listeners_n; i++) {
        if (server->listeners[i].daemon) server->library.stop_daemon(server->listeners[i].daemon);
        lobby_free(&server->lobbies[i]);
    }
    http_listeners_close(server->listeners, server->listeners_n);
    free(server);
}
