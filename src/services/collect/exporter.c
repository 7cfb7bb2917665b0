#include "services/collect/exporter.h"

#include "base/http/library.h"
#include "base/http/listeners.h"
#include "base/http/lobby.h"
#include "base/io/process/process.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics/text.h"

enum { CONNECTIONS = 16, IDLE_SECONDS = 30, TEXT_MAX = 256 << 20 };

struct exporter {
    struct microhttpd library;
    struct http_listener listeners[HTTP_LISTENERS];
    int listeners_n;
    struct lobby lobbies[HTTP_LISTENERS]; /* one for each listener */
    struct mutex lock;                    /* protects the text */
    struct strbuf text;
};

/* ---- the server's thread ---- */

static enum MHD_Result answer(struct exporter *e, struct MHD_Connection *c, unsigned status, const char *text,
                              size_t n) {
    struct MHD_Response *response =
        e->library.create_response_from_buffer(n, (void *)(uintptr_t)text, MHD_RESPMEM_MUST_COPY);
    if (!response) return MHD_NO;

    e->library.add_response_header(response, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    if (status == MHD_HTTP_METHOD_NOT_ALLOWED) e->library.add_response_header(response, "Allow", "GET, HEAD");
    enum MHD_Result result = e->library.queue_response(c, status, response);
    e->library.destroy_response(response);
    return result;
}

static enum MHD_Result answer_metrics(struct exporter *e, struct MHD_Connection *c) {
    struct metric_text metrics = {0};
    strbuf_init(&metrics.text, TEXT_MAX);
    metric_one(&metrics, METRIC_RESIDENT, (double)process_resident_bytes());
    metric_one(&metrics, METRIC_CPU, (double)process_cpu_ms() / 1000);

    mutex_lock(&e->lock);
    strbuf_add(&metrics.text, e->text.s, e->text.len);
    mutex_unlock(&e->lock);

    enum MHD_Result result = answer(e, c, MHD_HTTP_OK, strbuf_str(&metrics.text), metrics.text.len);
    strbuf_free(&metrics.text);
    return result;
}

/* It answers as soon as the header is there, which closes the connection. So no body is ever read. */
static enum MHD_Result on_request(void *exporter, struct MHD_Connection *c, const char *url,
                                  const char *method, const char *version, const char *body, size_t *body_n,
                                  void **state) {
    static const char unknown[] = "not found: there is only /metrics\n",
                      not_allowed[] = "only GET and HEAD\n";

    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        return answer(exporter, c, MHD_HTTP_METHOD_NOT_ALLOWED, not_allowed, sizeof not_allowed - 1);
    if (strcmp(url, "/metrics") != 0)
        return answer(exporter, c, MHD_HTTP_NOT_FOUND, unknown, sizeof unknown - 1);
    return answer_metrics(exporter, c);
}

static void on_trouble(void *exporter, const char *format, va_list args) {
    microhttpd_on_trouble("collect", false, format, args);
}

/* ---- the agent's thread ---- */

static bool start_daemon(struct exporter *e, struct http_listener *listener, struct lobby *lobby) {
    listener->daemon = e->library.start_daemon(
        MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC | MHD_USE_ERROR_LOG, 0, NULL, NULL, on_request, e,
        MHD_OPTION_EXTERNAL_LOGGER, on_trouble, e, MHD_OPTION_LISTEN_SOCKET, listener->fd,
        MHD_OPTION_CONNECTION_LIMIT, lobby_connection_limit(lobby), MHD_OPTION_NOTIFY_CONNECTION,
        lobby_on_connection, lobby, MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_SECONDS, MHD_OPTION_END);
    if (!listener->daemon) return false;

    listener->fd = -1; /* the server's now */
    if (!listener->is_twin)
        LOG_INFO("collect", "metrics on http://%s:%d/metrics", listener->host, listener->port);
    return true;
}

static bool start_server(struct exporter *e, struct strbuf *error) {
    const char *why = microhttpd_load(&e->library);
    if (why) {
        strbuf_addf(error, "--metrics: %s", why);
        return false;
    }

    for (int i = 0; i < e->listeners_n; i++) {
        if (start_daemon(e, &e->listeners[i], &e->lobbies[i])) continue;
        strbuf_adds(error, "--metrics: the HTTP server cannot be started");
        return false;
    }
    return true;
}

struct exporter *exporter_start(const char *address, struct strbuf *error) {
    struct exporter *e = xcalloc(1, sizeof *e);
    mutex_init(&e->lock);
    strbuf_init(&e->text, TEXT_MAX);

    char *list = xasprintf("HTTP://%s", address);
    int n = http_listeners_open(list, "--metrics", false, e->listeners, error);
    free(list);
    if (n > 0) e->listeners_n = n;
    for (int i = 0; i < n; i++) lobby_init(&e->lobbies[i], &e->library, CONNECTIONS);

    if (n > 0 && start_server(e, error)) return e;
    exporter_stop(e);
    return NULL;
}

void exporter_update(struct exporter *e, struct agent_status *status) {
    mutex_lock(&e->lock);
    strbuf_reset(&e->text);
    status_to_metrics(status, &e->text);
    mutex_unlock(&e->lock);
}

void exporter_stop(struct exporter *e) {
    if (!e) return;

    for (int i = 0; i < e->listeners_n; i++) {
        if (e->listeners[i].daemon) e->library.stop_daemon(e->listeners[i].daemon);
        lobby_free(&e->lobbies[i]);
    }
    http_listeners_close(e->listeners, e->listeners_n);
    mutex_destroy(&e->lock);
    strbuf_free(&e->text);
    free(e);
}
