/* HttpSink. A task has one request at a time, with consecutive records of one partition and epoch, so they
 * arrive in their order. Delivery is at least once, and Idempotency-Key names the records of each request.
 *
 *   2xx                              They are delivered.
 *   408, 425, 429, 5xx, no answer    The same request is sent again, for as long as it takes.
 *   3xx, 401, 403, 405, 407          The task fails. These say nothing about the records, and under
 *   404, if the URL is fixed         errors.tolerance=all a wrong password would throw a whole topic away.
 *   other 4xx                        A batch is halved until the bad record is found.
 *
 * Messages have neither the URL, which may be a secret, nor anything of an answer but its status. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/vec.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/http/bulk.h"
#include "services/connect/connectors/http/progress.h"
#include "services/connect/connectors/http/settings.h"
#include "services/connect/connectors/http/url.h"
#include "services/connect/connectors/output/outbound.h"
#include "services/connect/interfaces/sink.h"

enum { IDEMPOTENCY_KEY_MAX = 340, BUFFER_KEPT = 16 << 10 };

struct item {
    const struct connect_record *record;
    size_t at, len; /* in the sink's `texts` */
};

struct http_sink {
    struct sink_task *task;
    struct http_sink_settings settings;
    struct outbound outbound;
    struct http_progress progress;

    /* The batch that is being gathered. It is empty between two puts. */
    VEC(struct item) items;
    struct strbuf url, texts;

    struct strbuf record_url, record_text; /* URL and text of the record that is about to join the batch */
    struct strbuf body;
};

/* ---- one request ---- */

enum verdict { DELIVERED, REPEAT, BAD_RECORD, BAD_SETTINGS };

static enum verdict judge_status(const struct http_sink *sink, int status) {
    if (status < 300) return DELIVERED;
    if (status == 408 || status == 425 || status == 429 || status >= 500) return REPEAT;
    if (status < 400 || status == 401 || status == 403 || status == 405 || status == 407) return BAD_SETTINGS;
    return status == 404 && !sink->settings.has_url_variables ? BAD_SETTINGS : BAD_RECORD;
}

static int fail_settings(int status, struct connect_error *error) {
    const char *advice = "Check http.api.url and request.method.";
    if (status < 400) advice = "Redirects are not followed: put the final address into http.api.url.";
    if (status == 401 || status == 403 || status == 407) advice = "Check the login and the headers.";
    return connect_fail(error, OE_INVALID, "The server answers %d. %s", status, advice);
}

static int refuse_item(struct http_sink *sink, const struct item *item, int status,
                       struct connect_error *error) {
    connect_fail(error, OE_MALFORMED, "The server refuses the record with the status %d.", status);
    return sink->task->refuse(sink->task, item->record, error);
}

static int write_body(struct http_sink *sink, const struct item *items, int n, struct connect_error *error) {
    enum http_framing framing = sink->settings.framing;
    struct strbuf *body = &sink->body;
    strbuf_reset(body);

    for (int i = 0; i < n; i++) {
        if (framing == HTTP_ARRAY) strbuf_adds(body, i ? "," : "[");
        strbuf_add(body, sink->texts.s + items[i].at, items[i].len);
        if (framing == HTTP_LINES) strbuf_adds(body, "\n");
    }
    if (framing == HTTP_ARRAY) strbuf_adds(body, "]");
    return strbuf_ok(body) ? 0 : connect_fail(error, OE_AGAIN, "There is no memory for a request.");
}

/* After a cut, other records have the same offsets. The tag tells them apart, even if the group's offsets
 * have been restored with the log, so that the task has seen no cut. */
static void format_idempotency_key(char key[IDEMPOTENCY_KEY_MAX], const struct connect_origin *first,
                                   const struct connect_origin *last) {
    ASSERT(first->tag == last->tag);
    int len = snprintf(key, IDEMPOTENCY_KEY_MAX, "%s+%d+%" PRId64 "-%" PRId64, first->topic, first->partition,
                       first->offset, last->offset);
    if (first->tag != NO_TAG)
        snprintf(key + len, (size_t)(IDEMPOTENCY_KEY_MAX - len), "+%016" PRIx64, first->tag);
}

/* 0: *response has a status. The caller frees it in any case. */
static int send_request(struct http_sink *sink, const struct item *items, int n,
                        struct http_response *response, struct connect_error *error) {
    const struct http_sink_settings *settings = &sink->settings;
    bool is_bulk = settings->body == HTTP_BODY_BULK;
    *response = (struct http_response){0};
    if (write_body(sink, items, n, error)) return OE_AGAIN;

    struct http_request request = {.url = strbuf_str(&sink->url),
                                   .method = settings->method,
                                   .body = strbuf_str(&sink->body),
                                   .body_len = sink->body.len,
                                   .timeout_ms = settings->timeout_ms,
                                   .connect_ms = settings->connect_ms,
                                   .response_max = is_bulk ? BULK_ANSWER_MAX : 0};
    memcpy(request.headers, settings->headers.at, sizeof settings->headers.at);

    /* A second _bulk may lack documents from the middle, and each has its own id. */
    char key[IDEMPOTENCY_KEY_MAX];
    format_idempotency_key(key, &items[0].record->origin, &items[n - 1].record->origin);
    if (!is_bulk) request.headers[settings->headers.n] = (struct http_header){"Idempotency-Key", key};

    int err = outbound_send(&sink->outbound, &request, "The server", response, error);

    /* The status decides, also if the body after it is too long or is cut off. */
    bool needs_body = is_bulk && response->status < 300;
    return response->status && !needs_body ? 0 : err;
}

/* ---- a batch ---- */

/* Keeps in `items` those that must be sent again. */
static int settle_bulk(struct http_sink *sink, const struct strbuf *answer, struct item *items, int *n,
                       struct connect_error *error) {
    int *statuses = xcalloc((size_t)*n, sizeof *statuses);
    int err = bulk_read_answer(answer, statuses, *n, error), kept = 0, passing_status = 0;

    for (int i = 0; !err && i < *n; i++) {
        switch (judge_status(sink, statuses[i])) {
        case DELIVERED: break;
        case BAD_SETTINGS: err = fail_settings(statuses[i], error); break;
        case BAD_RECORD: err = refuse_item(sink, &items[i], statuses[i], error); break;
        case REPEAT: passing_status = statuses[i]; items[kept++] = items[i];
        }
    }
    free(statuses);

    *n = kept;
    if (!err && kept)
        connect_fail(error, OE_AGAIN, "The server answers %d for some documents.", passing_status);
    return err;
}

static int deliver(struct http_sink *sink, struct item *items, int n, struct connect_error *error);

static int find_bad_items(struct http_sink *sink, struct item *items, int n, int status,
                          struct connect_error *error) {
    if (n == 1) return refuse_item(sink, items, status, error);

    int err = deliver(sink, items, n / 2, error);
    return err ? err : deliver(sink, items + n / 2, n - n / 2, error);
}

/* Leaves in `items` those that must be sent again, and then the cause in *error. */
static int settle(struct http_sink *sink, const struct http_response *response, struct item *items, int *n,
                  struct connect_error *error) {
    int sent = *n;
    switch (judge_status(sink, response->status)) {
    case REPEAT: connect_fail(error, OE_AGAIN, "The server answers %d.", response->status); return 0;
    case BAD_SETTINGS: return fail_settings(response->status, error);
    case BAD_RECORD: *n = 0; return find_bad_items(sink, items, sent, response->status, error);
    case DELIVERED: break;
    }

    if (sink->settings.body == HTTP_BODY_BULK) return settle_bulk(sink, &response->body, items, n, error);
    *n = 0;
    return 0;
}

/* When it returns 0, each item is delivered or refused. */
static int deliver(struct http_sink *sink, struct item *items, int n, struct connect_error *error) {
    const struct connect_record *last = items[n - 1].record;
    for (;;) {
        struct http_response response;
        int err = send_request(sink, items, n, &response, error);
        bool is_unreachable = err == OE_AGAIN;
        if (!err) err = settle(sink, &response, items, &n, error);
        int least_ms = response.retry_after_ms;
        http_response_free(&response);

        if (err && !is_unreachable) return err;
        if (!n) break;

        struct connect_error cause = *error;
        if ((err = http_progress_commit(&sink->progress, error))) return err;
        if (!outbound_wait(&sink->outbound, &cause, least_ms)) return OE_CLOSED;
    }

    sink->task->task.resume(&sink->task->task);
    return http_progress_note(&sink->progress, &last->origin, error);
}

static int send_batch(struct http_sink *sink, struct connect_error *error) {
    int err = sink->items.n ? deliver(sink, sink->items.at, sink->items.n, error) : 0;
    sink->items.n = 0;
    strbuf_reset(&sink->texts);
    return err;
}

/* ---- records ---- */

/* Fills record_url and record_text. */
static int write_record(struct http_sink *sink, const struct connect_record *record,
                        struct connect_error *error) {
    const struct http_sink_settings *settings = &sink->settings;
    struct strbuf *text = &sink->record_text;
    strbuf_reset(&sink->record_url);
    strbuf_reset(text);

    int err = http_sink_write_url(settings->url, record, &sink->record_url, error);
    if (err) return err;

    if (settings->body == HTTP_BODY_STRING) return output_write_text(&record->value, text, error);
    if (settings->body == HTTP_BODY_BULK) bulk_write_action(record, text);
    return output_write_json(&settings->format, record, text, error);
}

static bool fits_batch(const struct http_sink *sink, const struct connect_record *record) {
    const struct connect_origin *first = &sink->items.at[0].record->origin;
    return sink->items.n < sink->settings.batch_records &&
           sink->texts.len + sink->record_text.len <= sink->settings.batch_bytes &&
           record->origin.partition == first->partition && !strcmp(record->origin.topic, first->topic) &&
           record->origin.leader_epoch == first->leader_epoch && record->origin.tag == first->tag &&
           !strcmp(sink->record_url.s, sink->url.s);
}

/* *error has the cause. Those before the record go first, so that a task that fails stands just at it. */
static int refuse_record(struct http_sink *sink, const struct connect_record *record,
                         struct connect_error *error) {
    struct connect_error cause = *error;
    int err = send_batch(sink, error);
    if (err) return err;

    *error = cause;
    err = sink->task->refuse(sink->task, record, error);
    return err ? err : http_progress_note(&sink->progress, &record->origin, error);
}

static int add_record(struct http_sink *sink, const struct connect_record *record,
                      struct connect_error *error) {
    bool is_wanted;
    int err = output_admit(&sink->settings.format, record, &is_wanted, error);
    if (!err && is_wanted) err = write_record(sink, record, error);
    if (err) return refuse_record(sink, record, error);
    if (!is_wanted) return 0;

    if (sink->items.n && !fits_batch(sink, record) && (err = send_batch(sink, error))) return err;
    if (!sink->items.n) {
        strbuf_reset(&sink->url);
        strbuf_add(&sink->url, sink->record_url.s, sink->record_url.len);
    }

    vec_push(&sink->items, (struct item){record, sink->texts.len, sink->record_text.len});
    strbuf_add(&sink->texts, sink->record_text.s, sink->record_text.len);
    if (strbuf_ok(&sink->texts) && strbuf_ok(&sink->url)) return 0;
    return connect_fail(error, OE_AGAIN, "There is no memory for a request.");
}

/* ---- the plug-in ---- */

/* An idle task is not to keep the memory of its largest request. */
static void shrink_buffers(struct http_sink *sink) {
    struct strbuf *buffers[] = {&sink->texts, &sink->record_text, &sink->body};
    for (size_t i = 0; i < sizeof buffers / sizeof(struct strbuf *); i++)
        if (buffers[i]->cap > BUFFER_KEPT) strbuf_free(buffers[i]);
}

static int http_sink_put(void *instance, const struct connect_record *records, int n,
                         struct connect_error *error) {
    struct http_sink *sink = instance;
    if (!n) return http_progress_pass_gaps(&sink->progress, error);

    int err = 0;
    for (int i = 0; !err && i < n; i++) err = add_record(sink, &records[i], error);
    if (!err) err = send_batch(sink, error);
    shrink_buffers(sink);
    if (!err) return http_progress_commit(&sink->progress, error);

    /* What was delivered need not be sent again. The first error is the one that counts. */
    struct connect_error later;
    http_progress_commit(&sink->progress, &later);
    return err;
}

static int http_sink_assign(void *instance, const struct sink_position *positions, int n,
                            struct connect_error *error) {
    struct http_sink *sink = instance;
    http_progress_assign(&sink->progress, positions, n);
    return 0;
}

static void http_sink_stop(void *instance) {
    struct http_sink *sink = instance;
    outbound_close(&sink->outbound);
    http_progress_assign(&sink->progress, NULL, 0);
    http_sink_settings_free(&sink->settings);

    vec_free(&sink->items);
    strbuf_free(&sink->url);
    strbuf_free(&sink->texts);
    strbuf_free(&sink->record_url);
    strbuf_free(&sink->record_text);
    strbuf_free(&sink->body);
    free(sink);
}

static int http_sink_start(struct sink_task *task, const struct connect_config *config, void **instance,
                           struct connect_error *error) {
    int err = connect_plugin_check(http_sink_validate, config, task->task.guards, error);
    if (err) return err;

    struct http_sink *sink = xcalloc(1, sizeof *sink);
    sink->task = sink->progress.task = task;
    strbuf_init(&sink->url, HTTP_SINK_URL_MAX);
    strbuf_init(&sink->record_url, HTTP_SINK_URL_MAX);
    strbuf_init(&sink->record_text, OUTPUT_RECORD_MAX);
    strbuf_init(&sink->texts, SIZE_MAX); /* batch.max.bytes bounds these two */
    strbuf_init(&sink->body, SIZE_MAX);

    const char *key;
    err = http_sink_settings_read(&sink->settings, config, &key, error);
    if (!err) err = outbound_open(&sink->outbound, &task->task, config, sink->settings.url, error);
    if (err) {
        http_sink_stop(sink);
        return err;
    }
    *instance = sink;
    return 0;
}

const struct connect_sink connect_http_sink = {
    .plugin = {CONNECT_SINK, "ottla.connect.HttpSink", "Sends records to an HTTP server", http_sink_keys,
               http_sink_validate},
    .task_class = "ottla.connect.HttpSinkTask",
    .takes_json = true,
    .commits_itself = true,
    .start = http_sink_start,
    .assign = http_sink_assign,
    .put = http_sink_put,
    .stop = http_sink_stop,
};
