#include "base/io/objects/bucket.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/secret.h"

enum {
    STALL_MS = 20000,
    CONNECT_MS = 20000,
    /* A server that sends a byte now and then must not hold a request forever either. */
    TIMEOUT_MS = 5 * 60000,
    TIMEOUT_MAX_MS = 24 * 3600000,
    SLOWEST_BYTES_PER_MS = 10,
    CONNECTORS_SLOWEST_BYTES_PER_MS = 100,
    PARTING_MS = 5000,
    CANCELLED_PARTING_MS = 250,
};

/* ---- texts ---- */

void bucket_add_parameter(struct strbuf *query, const char *name, const char *value) {
    if (!value) return;

    strbuf_addf(query, "%s%s=", query->len ? "&" : "", name);
    url_add_encoded(query, value, strlen(value), "");
    if (!strbuf_ok(query)) abort();
}

int bucket_fail(struct bucket *bucket, const char *name, int err, const char *what, struct strbuf *error) {
    char *url = bucket->ops->url_of(bucket, name);
    object_fail(error, err, "%s %s", url, what);
    free(url);
    return err;
}

void bucket_describe_refusal(struct bucket *bucket, const char *name, const struct store_answer *answer,
                             struct strbuf *error) {
    bucket_fail(bucket, name, 0, "answers", error);
    strbuf_addf(error, " %d", answer->http.status);
    if (!bucket->is_connector && *answer->code) strbuf_addf(error, " %s", answer->code);
}

/* ---- sending ---- */

struct file_source {
    struct http_source source;
    const struct bucket_request *request;
    struct strbuf why; /* not empty: the file has failed */
};

static bool read_file(struct http_source *source, size_t at, void *to, size_t len) {
    struct file_source *file = container_of(source, struct file_source, source);
    const void *bytes;
    return !object_read(file->request->body, file->request->at + at, len, to, &bytes, &file->why);
}

static void set_limits(struct bucket *bucket, const struct bucket_request *request,
                       struct http_request *http) {
    size_t bytes = request->len + request->into_max + request->answer_max;
    http->response_max =
        request->answer_max > STORE_ERROR_ANSWER_MAX ? request->answer_max : STORE_ERROR_ANSWER_MAX;
    http->is_cancelled = &bucket->store.is_cancelled;

    if (bucket->is_connector) {
        http->connect_ms = bucket->timeout_ms;
        http->timeout_ms = bucket->timeout_ms + (int)(bytes / CONNECTORS_SLOWEST_BYTES_PER_MS);
        /* A read's limit can be far above its size, so a silent server must not get all of that time. */
        if (!request->len) http->stall_ms = bucket->timeout_ms + request->work_ms;
    } else if (request->is_parting) {
        bool is_cancelled = atomic_load(&bucket->store.is_cancelled);
        http->timeout_ms = is_cancelled ? CANCELLED_PARTING_MS : PARTING_MS;
        if (is_cancelled) http->is_cancelled = NULL;
    } else {
        size_t transfer_ms = bytes / SLOWEST_BYTES_PER_MS;
        http->connect_ms = CONNECT_MS;
        http->stall_ms = STALL_MS + request->work_ms;
        http->timeout_ms = TIMEOUT_MS + request->work_ms +
                           (transfer_ms < TIMEOUT_MAX_MS ? (int)transfer_ms : TIMEOUT_MAX_MS);
    }
}

/* A server that sends a whole object for a range that begins at 0 has sent that range too. */
static bool has_all_wanted(const struct bucket_request *request, const struct store_answer *answer) {
    return request->into && answer->http.into_len == request->into_max;
}

/* As http_send, but the message lacks the URL's query, which may be a credential. */
static int send_discreetly(struct bucket *bucket, const struct http_request *http,
                           struct store_answer *answer, struct strbuf *error) {
    struct strbuf why;
    strbuf_init(&why, SIZE_MAX);
    int err = http_send(bucket->http, http, &answer->http, &why);

    size_t url_len = strlen(http->url);
    if (err)
        object_fail(error, err, "%.*s%s", (int)strcspn(http->url, "?"), http->url,
                    why.len > url_len ? why.s + url_len : " cannot be reached");
    wipe_strbuf(&why);
    return err;
}

/* Only the header counts, because the body may be an object's. */
static void note_clock(struct bucket *bucket, const struct store_answer *answer) {
    char date[STORE_HEADER_TEXT];
    int64_t now_ms;
    if (store_parse_http_date(store_header(answer, "date", date), &now_ms))
        atomic_store(&bucket->store.clock_base_ms, now_ms - clock_mono_ms());
}

int bucket_send(struct bucket *bucket, const struct bucket_request *request, struct http_request *http,
                struct store_answer *answer, struct strbuf *error) {
    const struct object *body = request->body;
    ASSERT(body ? request->at + request->len <= body->len || !request->len : !request->len);
    struct file_source file = {{read_file}, request};
    strbuf_init(&file.why, STORE_ERROR_ANSWER_MAX);

    if (body && body->file) http->source = &file.source;
    if (body && !body->file) http->body = request->len ? body->bytes + request->at : "";
    http->body_len = request->len;
    http->header_lines = &answer->header_lines;
    http->into = request->into;
    http->into_max = request->into_max;
    set_limits(bucket, request, http);

    int err = send_discreetly(bucket, http, answer, error);
    if (err && !answer->http.status && !bucket->is_connector && !atomic_load(&bucket->store.is_cancelled))
        strbuf_adds(error, "; if this lasts, check the endpoint's scheme, host and port, and the network");

    bool is_success = answer->http.status / 100 == 2;
    if (is_success) note_clock(bucket, answer);

    if (file.why.len)
        err = object_fail(error, OE_INVALID, "%s", file.why.s);
    else if (is_success && !strbuf_ok(&answer->http.body))
        err = OE_INVALID;
    else if (is_success && has_all_wanted(request, answer))
        err = 0;

    if (!err) strbuf_reset(error);
    http->source = NULL;
    strbuf_free(&file.why);
    return err && err != OE_INVALID ? OE_AGAIN : err;
}

int bucket_ask(struct bucket *bucket, const struct bucket_request *request, struct store_answer *answer,
               struct strbuf *error) {
    struct object_attempts attempts = {0};
    *answer = (struct store_answer){0};
    int err;

    do {
        err = bucket->ops->attempt(bucket, request, answer, error);
        attempts.least_wait_ms = store_answer_pause_ms(answer);
        if (request->is_parting) return err == OE_AGAIN ? OE_CLOSED : err;
    } while (object_store_repeats(&bucket->store, &attempts, &err, error));
    return err;
}
