/* A listener is a socket of libmicrohttpd, with a thread for each connection. Answers to /metrics are built
 * as they are sent (scrape.h). They take turns, so that all of them together use at most one core. The others
 * are small and made at once: a check of health never waits for a scrape, which may wait for a disk or for
 * another broker. */
#include "node/server/observe/endpoints/http.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/http/framing.h"
#include "base/http/library.h"
#include "base/http/listeners.h"
#include "base/http/lobby.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "kafka/config/jmx_exporter.h"
#include "kafka/config/own.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/observe/clients/exporter_watch.h"
#include "node/server/observe/endpoints/health.h"
#include "node/server/observe/endpoints/scrape.h"

enum { PIECE = 32 << 10, HEALTH_MAX = 1 << 20, STACK = 1 << 20 };

/* The argument of a listener's callbacks. */
struct way {
    struct http *http;
    struct lobby lobby;
    bool is_exporter; /* the JMX exporter's port */
};

struct http {
    struct node *node;
    struct microhttpd library;
    struct http_listener listeners[2 * HTTP_LISTENERS]; /* the configured ones, and the exporter's */
    struct way ways[2 * HTTP_LISTENERS];
    int n;
    struct thread starter;
    struct mutex turn; /* lets one scrape run at a time, and guards their memory */
    struct scrape_memory memory;
    atomic_bool leaving, stopping;
    bool aliases;
};

/* ---- answers ---- */

static enum MHD_Result answer(struct http *h, struct MHD_Connection *c, unsigned status, const char *type,
                              const char *text, size_t n) {
    struct MHD_Response *r =
        h->library.create_response_from_buffer(n, (void *)(uintptr_t)text, MHD_RESPMEM_MUST_COPY);
    if (!r) return MHD_NO;
    h->library.add_response_header(r, "Content-Type", type);
    h->library.add_response_header(r, "Cache-Control", "no-store");
    if (status == MHD_HTTP_METHOD_NOT_ALLOWED) h->library.add_response_header(r, "Allow", "GET, HEAD");
    enum MHD_Result result = h->library.queue_response(c, status, r);
    h->library.destroy_response(r);
    return result;
}

static ssize_t read_scrape(void *arg, uint64_t at, char *to, size_t room) {
    struct scrape *s = arg;
    struct http *h = container_of(s->memory, struct http, memory);
    mutex_lock(&h->turn);
    bool stops = h->stopping; /* a stop waits for one scrape, not for all that stand in line */
    size_t n = stops ? 0 : scrape_read(s, to, room);
    mutex_unlock(&h->turn);
    if (stops) return MHD_CONTENT_READER_END_WITH_ERROR;
    return n ? (ssize_t)n : MHD_CONTENT_READER_END_OF_STREAM;
}

static void free_scrape(void *arg) { scrape_free(arg); }

static bool read_flag(struct http *h, struct MHD_Connection *c, const char *name, bool usual) {
    const char *given = h->library.lookup_connection_value(c, MHD_GET_ARGUMENT_KIND, name);
    if (!given) return usual;
    if (!strcasecmp(given, "true")) return true;
    if (!strcasecmp(given, "false")) return false;

    LOG_LIMITED(LOG_WARN, "http", "a scrape's parameter '%s' is ignored: expected true or false", name);
    return usual;
}

/* The JMX exporter has quantiles, none of kafka_exporter's names, and on a broker no cluster's counts. */
static enum MHD_Result answer_metrics(struct http *h, struct MHD_Connection *c, bool is_exporter) {
    struct scrape_options o = {.leaving = atomic_load(&h->leaving),
                               .aliases = h->aliases,
                               .quantiles = read_flag(h, c, "quantiles", is_exporter),
                               .omits_exporters = !read_flag(h, c, "exporters", !is_exporter),
                               .omits_repeats = !read_flag(h, c, "repeats", !is_exporter)};
    if (!o.omits_exporters) exporter_watch_scrape(h->node->network->exporter_watch);

    mutex_lock(&h->turn);
    struct scrape *s = scrape_new(h->node, &h->memory, o);
    mutex_unlock(&h->turn);
    struct MHD_Response *r =
        h->library.create_response_from_callback(MHD_SIZE_UNKNOWN, PIECE, read_scrape, s, free_scrape);
    if (!r) {
        scrape_free(s);
        return MHD_NO;
    }
    h->library.add_response_header(r, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    h->library.add_response_header(r, "Cache-Control", "no-store");
    enum MHD_Result result = h->library.queue_response(c, MHD_HTTP_OK, r);
    h->library.destroy_response(r);
    return result;
}

static enum MHD_Result answer_health(struct http *h, struct MHD_Connection *c,
                                     enum health_question question) {
    struct strbuf json;
    strbuf_init(&json, HEALTH_MAX);
    bool ready = health_answer(h->node, question, atomic_load(&h->leaving), &json);
    enum MHD_Result result = answer(h, c, ready ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE,
                                    "application/json", strbuf_str(&json), json.len);
    strbuf_free(&json);
    return result;
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *c, const char *url, const char *method,
                                  const char *version, const char *body, size_t *body_n, void **state) {
    static const char live[] = "{\"status\":\"live\"}\n", only[] = "not found: there is only /metrics\n";
    static const char unknown[] =
        "not found: /metrics, /health/live, /health/ready, /health/in-sync, /health/can-stop, /cluster-id\n";
    static const char not_allowed[] = "only GET and HEAD\n", no_body[] = "a request may have no body\n";
    struct way *way = arg;
    struct http *h = way->http;

    /* An answer to the header alone closes the connection. */
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        return answer(h, c, MHD_HTTP_METHOD_NOT_ALLOWED, "text/plain", not_allowed, sizeof not_allowed - 1);
    if (!*state) {
        struct http_framing framing = http_framing_of(&h->library, c, version);
        if (framing.wrong || http_has_body(&framing))
            return answer(h, c, MHD_HTTP_BAD_REQUEST, "text/plain", no_body, sizeof no_body - 1);
        *state = h;
        return MHD_YES;
    }

    lobby_leave(&way->lobby, c);
    bool is_old_path = way->is_exporter && !strcmp(url, "/"); /* the exporter's before 1.0 */
    if (is_old_path || !strcmp(url, "/metrics")) return answer_metrics(h, c, way->is_exporter);
    if (way->is_exporter) return answer(h, c, MHD_HTTP_NOT_FOUND, "text/plain", only, sizeof only - 1);
    if (!strcmp(url, "/health/ready")) return answer_health(h, c, HEALTH_READY);
    if (!strcmp(url, "/health/in-sync")) return answer_health(h, c, HEALTH_IN_SYNC);
    if (!strcmp(url, "/health/can-stop")) return answer_health(h, c, HEALTH_CAN_STOP);
    if (!strcmp(url, "/cluster-id"))
        return answer(h, c, MHD_HTTP_OK, "text/plain", h->node->cluster_id, strlen(h->node->cluster_id));
    if (!strcmp(url, "/health/live"))
        return answer(h, c, MHD_HTTP_OK, "application/json", live, sizeof live - 1);
    return answer(h, c, MHD_HTTP_NOT_FOUND, "text/plain", unknown, sizeof unknown - 1);
}

static void on_request_end(void *arg, struct MHD_Connection *c, void **state,
                           enum MHD_RequestTerminationCode why) {
    lobby_return(&((struct way *)arg)->lobby, c);
}

static void on_trouble(void *arg, const char *format, va_list args) {
    microhttpd_on_trouble("http", true, format, args);
}

/* ---- listeners ---- */

static void close_all(struct http *h) {
    http_listeners_close(h->listeners, h->n);
    for (int i = 0; i < h->n; i++) lobby_free(&h->ways[i].lobby);
    scrape_memory_free(&h->memory);
    mutex_destroy(&h->turn);
    free(h);
}

/* Nobody has configured this port for ottla, so the node starts without it if it must. */
static void open_exporters_port(struct http *h, const struct config *c, struct strbuf *error) {
    const char *sql = config_raw(c, own_def(OWN_SQL_LISTENERS)->name);
    char *own = xasprintf("%s,%s,%s,%s", config_http_listeners(c), config_web_listeners(c),
                          config_raw(c, "listeners") ?: "", sql ?: "");
    struct jmx_exporter exporter = jmx_exporter_choose(config_outside(c), own);
    free(own);

    int n = http_listeners_open(exporter.listener, "-javaagent", false, h->listeners + h->n, error);
    if (n < 0) LOG_WARN("http", "%s; this node serves no metrics there", strbuf_str(error));
    strbuf_reset(error);
    while (n-- > 0) h->ways[h->n++].is_exporter = true;
}

/* Without an authorizer, whoever may connect to the brokers can list these names anyway. */
static void warn_of_open_metrics(const struct http *h, const struct config *c) {
    if (!*config_string(c, CFG_AUTHORIZER_CLASS_NAME)) return;

    for (int i = 0; i < h->n; i++)
        if (!h->listeners[i].is_twin && !connect_is_loopback(h->listeners[i].host))
            LOG_WARN(
                "http",
                "ACLs do not apply to /metrics, so anyone who can reach port %d sees the names of topics and "
                "groups; keep that port inside your network",
                h->listeners[i].port);
}

struct http *http_open(const struct config *c, bool follows_agents, struct strbuf *error) {
    const char *list = config_http_listeners(c);
    struct http *h = xcalloc(1, sizeof *h);
    mutex_init(&h->turn);
    scrape_memory_init(&h->memory);
    h->aliases = own_default_number(OWN_METRICS_ALIASES);
    if (!config_own_bool(c, "ottla.metrics.aliases", &h->aliases, error))
        h->n = http_listeners_open(list, "ottla.http.listeners", false, h->listeners, error);
    if (follows_agents && !error->len) open_exporters_port(h, c, error);
    for (int i = 0; i < h->n; i++) {
        h->ways[i].http = h;
        lobby_init(&h->ways[i].lobby, &h->library, HTTP_CONNECTIONS);
    }
    warn_of_open_metrics(h, c);
    if (h->n > 0) return h;
    close_all(h);
    return NULL;
}

/* ---- life ---- */

static bool start_one(struct http *h, struct http_listener *l) {
    unsigned flags =
        MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_ITC | MHD_USE_ERROR_LOG;
    struct way *way = &h->ways[l - h->listeners];
    l->daemon = h->library.start_daemon(
        flags, 0, NULL, NULL, on_request, way, MHD_OPTION_EXTERNAL_LOGGER, on_trouble, h,
        MHD_OPTION_LISTEN_SOCKET, l->fd, MHD_OPTION_CONNECTION_LIMIT, lobby_connection_limit(&way->lobby),
        MHD_OPTION_NOTIFY_CONNECTION, lobby_on_connection, &way->lobby, MHD_OPTION_NOTIFY_COMPLETED,
        on_request_end, way, MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)HTTP_SECONDS,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_HEADER + PIECE, MHD_OPTION_THREAD_STACK_SIZE,
        (size_t)STACK, MHD_OPTION_END);
    if (l->daemon) l->fd = -1; /* its own now */
    return l->daemon != NULL;
}

static void *start(void *arg) {
    struct http *h = arg;
    const char *why = microhttpd_load(&h->library);
    if (why) {
        LOG_ERROR("http", "metrics and health checks are not served: %s", why);
        return NULL;
    }
    for (int i = 0; i < h->n; i++) {
        struct http_listener *l = &h->listeners[i];
        if (!start_one(h, l))
            LOG_ERROR(
                "http",
                "metrics and health checks are not served on http://%s:%d: the HTTP server cannot be started",
                l->host, l->port);
        else if (!l->is_twin)
            LOG_INFO("http", "metrics%s on http://%s:%d", h->ways[i].is_exporter ? "" : " and health",
                     l->host, l->port);
    }
    return NULL;
}

void http_start(struct http *h, struct node *n) {
    if (!h) return;
    h->node = n;
    int err = thread_start(&h->starter, "http", 0, start, h);
    ASSERT(err == 0);
}

void http_leave(struct http *h) {
    if (h) atomic_store(&h->leaving, true);
}

void http_stop(struct http *h) {
    if (!h) return;
    h->stopping = true;
    if (h->node) thread_join(&h->starter);
    for (int i = 0; i < h->n; i++)
        if (h->listeners[i].daemon) h->library.stop_daemon(h->listeners[i].daemon);
    close_all(h);
}
