#include "services/http/request.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "client/admin/why.h"
#include "kafka/wire/kerr.h"
#include "services/host/host.h"
#include "services/host/url.h"
#include "services/http/iceberg.h"

enum { MESSAGE_MAX = 2000 };

/* ---- errors ---- */

void web_refuse(struct web_request *q, int status, int code, const char *format, ...) {
    char text[MESSAGE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    /* Whatever the route has written or planned so far is dropped. */
    q->status = status;
    q->type = "application/json";
    q->more = NULL;
    q->again = NULL;
    strbuf_reset(&q->json.out);
    q->json.comma = false;

    if (web_is_for_iceberg(q)) {
        web_write_iceberg_error(&q->json, status, code, text);
        return;
    }
    json_open(&q->json, '{');
    json_int(&q->json, "error_code", code ? code : status);
    json_text(&q->json, "message", text);
    json_close(&q->json, '}');
}

bool web_may_change(struct web_request *q) {
    if (!q->settings->is_read_only) return true;

    web_refuse(q, 403, 40399, "this server is read-only; use another one, or the command line, for changes");
    return false;
}

/* The HTTP status for an error of Kafka's, as the REST proxy maps them: KafkaExceptionMapper. */
static int status_of_kafka_error(int16_t code) {
    switch (code) {
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_UNKNOWN_TOPIC_ID:
    case KERR_GROUP_ID_NOT_FOUND:
    case KERR_RESOURCE_NOT_FOUND: return 404;
    case KERR_TOPIC_AUTHORIZATION_FAILED:
    case KERR_GROUP_AUTHORIZATION_FAILED:
    case KERR_CLUSTER_AUTHORIZATION_FAILED:
    case KERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED: return 403;
    default: return client_retriable(code) ? 503 : 400;
    }
}

/* The member error_code that goes with such a status. */
static int error_code_of(int status) {
    if (status == 404) return 40403;
    if (status == 403) return 40301;
    return status * 100 + 2;
}

void web_refuse_kafka(struct web_request *q, const char *what, int16_t code, struct kstr message) {
    int status = status_of_kafka_error(code);
    if (message.len > 0) {
        web_refuse(q, status, error_code_of(status), "%s: %.*s", what, (int)message.len, message.s);
        return;
    }

    const char *standard = kerr_message(code);
    web_refuse(q, status, error_code_of(status), "%s: %s (%s)", what, *standard ? standard : "refused",
               kerr_name(code));
}

static void report_kafka_error(struct web_request *q, int16_t code, const char *why) {
    int status = status_of_kafka_error(code);
    web_refuse(q, status, error_code_of(status), "%s", why);
}

/* The cluster does not answer, or not as it should. err: of the client. */
static void report_client_error(struct web_request *q, int err, const char *why) {
    int16_t code = err == OE_INVALID ? client_refusal(q->admin.client) : 0;

    if (code)
        report_kafka_error(q, code, why);
    else if (err == OE_INVALID && web_users_log_in(q->users)) /* it let the user in when the session began */
        web_refuse(q, 401, 40101, "log in again: %s", why);
    else if (err == OE_UNSUPPORTED)
        web_refuse(q, 501, 0, "%s", why);
    else if (err == OE_TIMEOUT)
        web_refuse(q, 504, 0, "%s", why);
    else
        web_refuse(q, 502, 0, "%s", why);
}

void web_fail(struct admin *a, const char *line) {
    struct web_request *q = container_of(a, struct web_request, admin);
    if (q->status != 200) return; /* the first failure is the answer */

    struct admin_why why = admin_why();
    if (why.code)
        report_kafka_error(q, why.code, line);
    else
        report_client_error(q, why.err, line);
}

/* ---- asking the cluster ---- */

bool web_call(struct web_request *q, const struct client_call *call) {
    int err = client_do(q->admin.client, call);
    if (err) report_client_error(q, err, client_why(q->admin.client));
    return !err;
}

bool web_call_any(struct web_request *q, int16_t key, const void *request, void *response) {
    return web_call(q, &(struct client_call){
                           .key = key, .request = request, .response = response, .arena = &q->admin.arena});
}

/* ---- the answer ---- */

void web_pause(struct web_request *q, void (*again)(struct web_request *q), const struct wait *wait) {
    q->again = again;
    q->wait = *wait;
}

const char *web_base_url(struct web_request *q) {
    char text[WEB_URL_TEXT];
    return arena_printf(&q->admin.arena, "%s", web_url_format(q->base, text));
}

void web_add_header(struct web_request *q, const char *name, const char *value) {
    int i = 0;
    while (i < WEB_HEADERS && q->headers[i].name) i++;
    ASSERT(i < WEB_HEADERS);
    q->headers[i] = (struct web_header){name, value};
}

void web_warn(struct web_request *q, const char *text) {
    static const char name[] = "Ottla-Warning";
    for (int i = 0; i < WEB_HEADERS && q->headers[i].name; i++)
        if (q->headers[i].name == name) return;
    web_add_header(q, name, text);
}

/* ---- the budget ---- */

void web_give_back(struct web_request *q, size_t bytes) {
    budget_give(q->budget, q->tenant, bytes);
    q->service_host->figures->services[q->service].request_bytes -= (int64_t)bytes;
    q->afforded -= bytes;
}

void web_forget_body(struct web_request *q) {
    q->body_tree = NULL;
    arena_reset(&q->body_arena);
    web_give_back(q, q->afforded);
}

int web_afford(struct web_request *q, size_t bytes) {
    int err = budget_take(q->budget, q->tenant, bytes, q->afforded);
    if (err) return err;

    q->service_host->figures->services[q->service].request_bytes += (int64_t)bytes;
    q->afforded += bytes;
    return 0;
}

int web_afford_status(int err) { return err == OE_LIMIT ? 413 : 503; }

bool web_afford_or_refuse(struct web_request *q, size_t bytes) {
    int err = web_afford(q, bytes);
    if (err) web_refuse(q, web_afford_status(err), 0, "%s", budget_why(err));
    return !err;
}
