#include "services/http/request.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "client/admin/why.h"
#include "kafka/wire/kerr.h"
#include "services/host/users.h"
#include "services/http/lenient.h"

enum { SENTENCE = 2000 };

void web_refuse(struct web_request *q, int status, int code, const char *format, ...) {
    char text[SENTENCE];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    q->status = status;
    q->type = "application/json";
    q->more = NULL;
    q->again = NULL;
    strbuf_reset(&q->json.out);
    q->json.comma = false;
    json_open(&q->json, '{');
    json_int(&q->json, "error_code", code ? code : status);
    json_text(&q->json, "message", text);
    json_close(&q->json, '}');
}

void web_pause(struct web_request *q, void (*again)(struct web_request *q), const struct wait *wait) {
    q->again = again;
    q->wait = *wait;
}

/* As the REST proxy maps them: KafkaExceptionMapper. */
static int status_of(int16_t code) {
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

static int number_of(int status) {
    return status == 404 ? 40403 : status == 403 ? 40301 : status == 400 ? 40002 : status * 100 + 2;
}

void web_refuse_kafka(struct web_request *q, const char *what, int16_t code, struct kstr message) {
    const char *standard = kerr_message(code);
    int status = status_of(code), number = number_of(status);
    if (message.len > 0)
        web_refuse(q, status, number, "%s: %.*s", what, (int)message.len, message.s);
    else
        web_refuse(q, status, number, "%s: %s (%s)", what, *standard ? standard : "refused", kerr_name(code));
}

/* The cluster does not answer, or not as it should. */
static void refuse_client(struct web_request *q, int err, const char *why) {
    int16_t code = err == OE_INVALID ? client_refusal(q->admin.client) : 0;
    if (code)
        web_refuse(q, status_of(code), number_of(status_of(code)), "%s", why);
    else if (err == OE_INVALID && web_users_log_in(q->users)) /* it let the user in when the session began */
        web_refuse(q, 401, 40101, "log in again: %s", why);
    else
        web_refuse(q, err == OE_UNSUPPORTED ? 501 : err == OE_TIMEOUT ? 504 : 502, 0, "%s", why);
}

void web_fail(struct admin *a, const char *line) {
    struct web_request *q = container_of(a, struct web_request, admin);
    if (q->status != 200) return;
    struct admin_why why = admin_why();
    int status = status_of(why.code);
    if (why.code)
        web_refuse(q, status, number_of(status), "%s", line);
    else
        refuse_client(q, why.err, line);
}

bool web_call(struct web_request *q, const struct client_call *call) {
    int err = client_do(q->admin.client, call);
    if (err) refuse_client(q, err, client_why(q->admin.client));
    return !err;
}

bool web_call_any(struct web_request *q, int16_t key, const void *request, void *response) {
    return web_call(q, &(struct client_call){
                           .key = key, .request = request, .response = response, .arena = &q->admin.arena});
}

const char *web_origin(struct web_request *q) {
    return arena_printf(&q->admin.arena, "%s://%s", q->secure ? "https" : "http", q->host);
}

void web_add_header(struct web_request *q, const char *name, const char *value) {
    int i = 0;
    while (i < WEB_HEADERS && q->headers[i].name) i++;
    ASSERT(i < WEB_HEADERS);
    q->headers[i] = (struct web_header){name, value};
}

/* ---- the budget ---- */

void web_give_back(struct web_request *q, size_t bytes) {
    budget_give(q->budget, bytes);
    q->afforded -= bytes;
}

void web_forget_body(struct web_request *q) {
    json_decref(q->parsed);
    q->parsed = NULL;
    web_give_back(q, q->afforded);
}

int web_afford(struct web_request *q, size_t bytes) {
    int err = budget_take(q->budget, bytes, q->afforded);
    if (!err) q->afforded += bytes;
    return err;
}

bool web_afford_or_refuse(struct web_request *q, size_t bytes) {
    int err = web_afford(q, bytes);
    if (err) web_refuse(q, budget_status(err), 0, "%s", budget_why(err));
    return !err;
}

/* ---- the body ---- */

static json_t *parse_body(struct web_request *q, struct kstr text, size_t flags) {
    json_error_t why;
    if (!web_afford_or_refuse(q, budget_estimate(text))) return NULL;
    q->parsed = lenient_parse(text, flags, &why);
    if (json_is_object(q->parsed)) return q->parsed;
    if (q->parsed)
        web_refuse(q, 400, 400, "the body must be a JSON object");
    else
        web_refuse(q, 400, 400, "the body is not JSON: line %d, column %d: %s", why.line, why.column,
                   why.text);
    return NULL;
}

/* Would a string or a member's name not fit into a request to the cluster? */
static bool has_long_string(json_t *x) {
    const char *name;
    json_t *part;
    size_t i;
    json_object_foreach(x, name, part) {
        if (strlen(name) > INT16_MAX || has_long_string(part)) return true;
    }
    json_array_foreach(x, i, part) {
        if (has_long_string(part)) return true;
    }
    return json_string_length(x) > INT16_MAX;
}

json_t *web_body(struct web_request *q) {
    if (q->parsed) return q->parsed;
    if (!parse_body(q, q->body, 0)) return NULL;
    if (has_long_string(q->parsed)) {
        web_refuse(q, 400, 400, "a string in the body has more than %d bytes", INT16_MAX);
        return NULL;
    }
    if (!q->is_lenient) return q->parsed;

    /* A double cannot keep the digits of "value":9223372036854775807. Now that the body is known to be JSON,
     * it is parsed again with its numbers as strings, which are read as whatever is wanted. */
    struct strbuf quoted;
    strbuf_init(&quoted, INT32_MAX);
    lenient_quote_numbers(q->body, &quoted);
    web_forget_body(q);
    json_t *body = parse_body(q, (struct kstr){strbuf_str(&quoted), (int32_t)quoted.len}, 0);
    strbuf_free(&quoted);
    return body;
}

json_t *web_records_body(struct web_request *q) {
    return q->parsed ? q->parsed : parse_body(q, q->body, JSON_ALLOW_NUL);
}

bool web_whole(const json_t *x, int64_t *v) {
    static const double most = 9007199254740992; /* 2^53: every whole number up to here is a double */
    double d = json_number_value(x);
    if (!json_is_number(x) || !(d >= -most && d <= most) || d != (double)(int64_t)d) return false;
    *v = (int64_t)d;
    return true;
}

bool web_read_time(const struct web_request *q, const json_t *x, int64_t *ms) {
    if (lenient_is_absent(x)) return true;
    if (!q->is_lenient && json_is_number(x)) return web_whole(x, ms);
    return lenient_time(x, clock_wall_ms(), ms);
}

static bool wrong_member(struct web_request *q, const char *name, const char *what) {
    web_refuse(q, 400, 400, "%s must be %s", name, what);
    return false;
}

bool web_member_long_text(struct web_request *q, const json_t *object, const char *name, struct kstr *v) {
    const json_t *x = json_object_get(object, name);
    if (!x || json_is_null(x)) return true;
    if (q->is_lenient && lenient_text(x, &q->admin.arena, v)) return true;
    if (!json_is_string(x) || json_string_length(x) > INT32_MAX ||
        strlen(json_string_value(x)) != json_string_length(x))
        return wrong_member(q, name, "a string");
    *v = (struct kstr){json_string_value(x), (int32_t)json_string_length(x)};
    return true;
}

bool web_member_text(struct web_request *q, const json_t *object, const char *name, struct kstr *v) {
    if (json_string_length(json_object_get(object, name)) > INT16_MAX)
        return wrong_member(q, name, "a string of at most 32767 bytes");
    return web_member_long_text(q, object, name, v);
}

bool web_member_int(struct web_request *q, const json_t *object, const char *name, int64_t min, int64_t max,
                    int64_t *v) {
    const json_t *x = json_object_get(object, name);
    int64_t n;
    if (!x || json_is_null(x) || (q->is_lenient && lenient_is_absent(x))) return true;
    if (!(q->is_lenient ? lenient_integer(x, &n) : web_whole(x, &n)) || n < min || n > max)
        return wrong_member(q, name,
                            arena_printf(&q->admin.arena, "a whole number from %lld to %lld", (long long)min,
                                         (long long)max));
    *v = n;
    return true;
}

bool web_member_bool(struct web_request *q, const json_t *object, const char *name, bool *v) {
    const json_t *x = json_object_get(object, name);
    if (!x || json_is_null(x)) return true;
    if (q->is_lenient && (lenient_is_absent(x) || lenient_boolean(x, v))) return true;
    if (!json_is_boolean(x)) return wrong_member(q, name, "true or false");
    *v = json_is_true(x);
    return true;
}

bool web_member_list(struct web_request *q, const json_t *object, const char *name, json_t **v) {
    json_t *x = json_object_get(object, name);
    if (!x || json_is_null(x)) return true;
    if (!json_is_array(x)) return wrong_member(q, name, "a list");
    *v = x;
    return true;
}
