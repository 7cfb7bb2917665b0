#include "client/admin/admin.h"
#include "client/admin/why.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/err.h"
#include "kafka/wire/kerr.h"

enum { SENTENCE_MAX = 8 << 10 };

static _Thread_local struct admin_why why;

struct admin_why admin_why(void) {
    return why;
}

__attribute__((format(printf, 2, 0))) static void tell(struct admin *a, const char *format, va_list args) {
    char text[SENTENCE_MAX];
    vsnprintf(text, sizeof text, format, args);
    a->fail(a, text);
}

void admin_ignore_failure(struct admin *a, const char *line) {}

int admin_fail(struct admin *a, const char *format, ...) {
    va_list args;
    va_start(args, format);
    tell(a, format, args);
    va_end(args);
    return ADMIN_FAILED;
}

int admin_object(struct admin *a, const char *format, ...) {
    va_list args;
    va_start(args, format);
    why.code = KERR_INVALID_REQUEST;
    tell(a, format, args);
    why.code = 0;
    va_end(args);
    return ADMIN_FAILED;
}

/* Kafka's sentences about sizes do not say whose limit it is, so they are replaced too. */
const char *admin_code_text(int16_t code) {
    if (code == KERR_MESSAGE_TOO_LARGE)
        return "a batch exceeds the topic's max.message.bytes, which defaults to the broker's "
               "message.max.bytes";
    if (code == KERR_RECORD_LIST_TOO_LARGE) return "a batch exceeds the topic's segment.bytes";
    if (code != KERR_KAFKA_STORAGE_ERROR) return kerr_message(code);
    return "the broker's disk or its remote storage has failed; see the broker's log";
}

void admin_rejection(const char *what, int16_t code, struct kstr message, char *text, size_t size) {
    bool is_unknown = code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
    const char *standard = is_unknown ? "there is no such topic or partition" : admin_code_text(code);

    if (message.len > 0 && !is_unknown)
        snprintf(text, size, "%s: %.*s (%s)", what, (int)message.len, message.s, kerr_name(code));
    else
        snprintf(text, size, "%s: %s (%s)", what, *standard ? standard : "refused", kerr_name(code));
}

int admin_reject(struct admin *a, const char *what, int16_t code, struct kstr message) {
    char text[SENTENCE_MAX];
    admin_rejection(what, code, message, text, sizeof text);
    why.code = code;
    a->fail(a, text);
    why.code = 0;
    return ADMIN_FAILED;
}

int admin_lacks_user(struct admin *a, const char *user) {
    why.unknown_user = user;
    admin_reject(a, user, KERR_RESOURCE_NOT_FOUND, KSTR("there is no such user"));
    why.unknown_user = NULL;
    return ADMIN_FAILED;
}

int admin_lacks_topic(struct admin *a, const char *topic) {
    why.unknown_topic = topic;
    admin_object(a, "there is no topic '%s'", topic);
    why.unknown_topic = NULL;
    return ADMIN_FAILED;
}

int admin_done(struct admin *a, int err) {
    if (!err) return 0;
    const char *hint = "";
    if (!client_is_reached(a->client) && (err == OE_CLOSED || err == OE_NOTFOUND || err == OE_TIMEOUT))
        hint = "; check that the broker is running, and that -b HOST:PORT is correct";
    else if (err == OE_TIMEOUT)
        hint = "; check that the broker and a majority of the controllers are running (ottla cluster health)";
    why.err = err;
    admin_fail(a, "%s%s", client_why(a->client), hint);
    why.err = 0;
    return ADMIN_FAILED;
}

int admin_call(struct admin *a, const struct client_call *call) {
    return admin_done(a, client_do(a->client, call));
}

int admin_call_own(struct admin *a, const struct client_call *call) {
    int err = client_do(a->client, call);
    return err == OE_UNSUPPORTED ? ADMIN_NOT_OFFERED : admin_done(a, err);
}

int admin_ask(struct admin *a, int16_t key, const void *request, void *response) {
    return admin_call(
        a, &(struct client_call){.key = key, .request = request, .response = response, .arena = &a->arena});
}

const char *admin_error_text(struct admin *a, int16_t code, struct kstr message) {
    if (message.len > 0) return admin_cstr(a, message);
    const char *text = admin_code_text(code);
    return *text ? text : kerr_name(code);
}

int admin_metadata(struct admin *a, char *const *names, int n, struct metadata_response *r) {
    struct metadata_request q;
    metadata_request_init(&q);
    q.allow_auto_topic_creation = false;
    q.topics_n = names ? n : -1;
    q.topics = arena_calloc(&a->arena, (size_t)n + 1, sizeof *q.topics);
    if (!q.topics) return admin_fail(a, "too many topics");
    for (int i = 0; names && i < n; i++) {
        metadata_request_metadata_request_topic_init(&q.topics[i]);
        q.topics[i].name = kstr_of(names[i]);
    }
    return admin_ask(a, API_METADATA, &q, r);
}

const char *admin_cstr(struct admin *a, struct kstr s) {
    const char *copy = s.len > 0 ? arena_strndup(&a->arena, s.s, (size_t)s.len) : "";
    return copy ? copy : "";
}
