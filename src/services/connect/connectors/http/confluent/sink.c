/* HttpSinkConnector. Like HttpSink, a task has one request at a time, and delivers at least once. But the
 * configuration decides what a failure means, as in Confluent's sink:
 *
 *   1. A request without an answer, or with a status in retry.on.status.codes, is repeated max.retries times.
 *   2. The last outcome is stored in a reporter's topic, once for each record.
 *   3. After a failure, behavior.on.error fails the task or skips the records.
 *
 * An offset is committed only after step 2. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "services/connect/config/problems.h"
#include "services/connect/connectors/http/confluent/message.h"
#include "services/connect/connectors/http/confluent/oauth.h"
#include "services/connect/connectors/http/progress.h"
#include "services/connect/connectors/output/fine_times.h"

enum { BATCH_BYTES_ENOUGH = 16 << 20 };

struct confluent_sink {
    struct sink_task *task;
    struct confluent_http_settings settings;
    struct arena settings_memory;
    struct outbound outbound;
    struct http_oauth oauth;
    struct http_progress progress;
    bool has_warned; /* about values that are not sent as JSON */
    bool has_warned_of_time;

    /* The batch that is being gathered. It is empty between two puts. */
    VEC(const struct connect_record *) records;
    struct http_message first; /* has the URL and the headers of them all */
    struct strbuf body;

    struct http_message next; /* the message for the record that is about to join the batch */
};

/* ---- a request ---- */

/* 0: it was tried, and *error has the outcome. The status is 0 if no answer has come. */
static int send_once(struct confluent_sink *sink, struct http_response *response,
                     struct connect_error *error) {
    const struct confluent_http_settings *settings = &sink->settings;
    struct http_request request = {sink->first.url.s, "DELETE", .timeout_ms = settings->timeout_ms,
                                   .connect_ms = settings->connect_ms};
    if (!sink->first.is_delete) {
        request.method = settings->method;
        request.body = strbuf_str(&sink->body);
        request.body_len = sink->body.len;
    }
    http_message_set_headers(&sink->first, &settings->headers, &request);

    http_response_free(response);
    *response = (struct http_response){0};
    int err = outbound_send(&sink->outbound, &request, "The server", response, error);
    if (response->status) {
        connect_fail(error, OE_AGAIN, "The server answers %d", response->status);
        return 0;
    }

    /* A request that a stop has cancelled is no failure, for which its records could be skipped. */
    if (sink->task->task.is_stopping) return OE_CLOSED;
    return err == OE_AGAIN ? 0 : err;
}

/* A token may be revoked before it expires, so a 401 gets one more try with a new one. */
static int send_with_login(struct confluent_sink *sink, struct http_response *response,
                           struct connect_error *error) {
    if (!sink->settings.token_url) return send_once(sink, response, error);

    if (clock_mono_ms() < sink->oauth.renew_at_ms) {
        int err = send_once(sink, response, error);
        if (err || response->status != 401) return err;
    }
    int err = http_oauth_renew(&sink->oauth, &sink->settings, error);
    return err ? err : send_once(sink, response, error);
}

static bool is_success(int status) { return status >= 200 && status < 300; }

/* Step 1. As send_once, for the last attempt. */
static int send_with_retries(struct confluent_sink *sink, struct http_response *response,
                             struct connect_error *error) {
    const struct confluent_http_settings *settings = &sink->settings;
    for (int retries = 0;; retries++) {
        int err = send_with_login(sink, response, error), status = response->status;
        if (err || is_success(status) || retries == settings->retries_max) return err;
        if (status && (status >= HTTP_STATUSES || !settings->is_retried[status])) return 0;

        struct connect_error cause = *error;
        int least_ms =
            response->retry_after_ms > settings->backoff_ms ? response->retry_after_ms : settings->backoff_ms;
        if ((err = http_progress_commit(&sink->progress, error))) return err;
        if (!outbound_wait(&sink->outbound, &cause, least_ms)) return OE_CLOSED;
    }
}

/* ---- a batch ---- */

/* Steps 2 and 3. */
static int settle(struct confluent_sink *sink, struct sink_report report, struct connect_error *error) {
    const struct connect_origin *first = &report.records[0]->origin;
    const struct connect_origin *last = &report.records[report.records_n - 1]->origin;
    report.is_skipped = report.failure && sink->settings.errors != HTTP_ERRORS_FAIL;
    report.is_logged = report.failure && sink->settings.errors == HTTP_ERRORS_LOG;
    int err = sink->task->report(sink->task, &report, error);
    if (err) return err;

    if (report.failure && !report.is_skipped)
        return connect_fail(error, OE_INVALID,
                            "The record at offset %" PRId64
                            " of %s, partition %d, was not delivered, and behavior.on.error is fail: %s.",
                            first->offset, first->topic, first->partition, report.failure);

    sink->task->task.resume(&sink->task->task);
    return http_progress_note(&sink->progress, last, error);
}

/* *error has the outcome when it is called. */
static int settle_response(struct confluent_sink *sink, const struct http_response *response,
                           struct connect_error *error) {
    struct connect_error outcome = *error;
    struct strbuf text;
    strbuf_init(&text, SIZE_MAX);
    sink_headers_redact(&sink->settings.headers, strbuf_str(&response->body), &text);

    struct sink_report report = {sink->records.at, sink->records.n, response->status, strbuf_str(&text)};
    if (!is_success(response->status)) report.failure = outcome.message;
    int err = settle(sink, report, error);
    strbuf_free(&text);
    return err;
}

static int send_batch(struct confluent_sink *sink, struct connect_error *error) {
    if (!sink->records.n) return 0;
    strbuf_adds(&sink->body, sink->settings.suffix);
    if (!strbuf_ok(&sink->body)) return connect_fail(error, OE_AGAIN, "There is no memory for a request.");

    struct http_response response = {0};
    int err = send_with_retries(sink, &response, error);
    if (!err) err = settle_response(sink, &response, error);

    http_response_free(&response);
    sink->records.n = 0;
    strbuf_reset(&sink->body);
    return err;
}

/* ---- records ---- */

static int pass_tombstone(struct confluent_sink *sink, const struct connect_record *record,
                          struct connect_error *error) {
    const struct connect_origin *origin = &record->origin;
    if (sink->settings.nulls == HTTP_NULLS_LOG)
        LOG_INFO("connect", "%s skips the tombstone at offset %" PRId64 " of %s, partition %d",
                 sink->task->task.connector, origin->offset, origin->topic, origin->partition);
    if (sink->settings.nulls != HTTP_NULLS_FAIL) return 0;

    struct sink_report report = {&record, 1, .response = "",
                                 .failure = "The record has no value, and behavior.on.null.values is fail"};
    int err = send_batch(sink, error);
    return err ? err : settle(sink, report, error);
}

static bool fits_batch(const struct confluent_sink *sink, const struct connect_record *record) {
    const struct connect_origin *first = &sink->records.at[0]->origin;
    return sink->records.n < sink->settings.batch_records && sink->body.len < BATCH_BYTES_ENOUGH &&
           record->origin.partition == first->partition && !strcmp(record->origin.topic, first->topic) &&
           http_message_can_join(&sink->first, &sink->next);
}

static void join_batch(struct confluent_sink *sink, const struct connect_record *record) {
    strbuf_adds(&sink->body, sink->records.n ? sink->settings.separator : sink->settings.prefix);
    strbuf_add(&sink->body, strbuf_str(&sink->next.text), sink->next.text.len);
    if (!sink->records.n) {
        struct http_message spare = sink->first;
        sink->first = sink->next;
        sink->next = spare;
    }
    vec_push(&sink->records, record);
}

static bool looks_like_json_text(const struct connect_value *value) {
    return value->type == CONNECT_STRING && value->text.len > 0 && value->text.s[0] == '{';
}

/* A topic of JSON arrives as JSON only if the converter and the body's format go together. */
static void warn_of_altered_json(struct confluent_sink *sink, const struct connect_record *record) {
    if (sink->has_warned) return;

    const struct connect_value *value = &record->value.value;
    const char *warning = NULL;
    if (!sink->settings.is_json && connect_type_has_items(value->type))
        warning = "Values are sent as Java prints them, such as {id=7}. To send JSON, set "
                  "request.body.format=json.";
    else if (sink->settings.is_json && looks_like_json_text(value))
        warning = "Values are strings, so they are sent in quotes. To send the JSON in them, use "
                  "JsonConverter, or set request.body.format=string.";
    if (!warning) return;

    sink->task->task.warn(&sink->task->task, "%s", warning);
    sink->has_warned = true;
}

static int add_record(struct confluent_sink *sink, const struct connect_record *record,
                      struct connect_error *error) {
    if (record->value.value.type == CONNECT_NULL && sink->settings.nulls != HTTP_NULLS_DELETE)
        return pass_tombstone(sink, record, error);

    /* The records before a bad one go first, so that a task that fails stands just at it. */
    struct connect_error cause;
    bool is_bad = http_message_write(&sink->next, &sink->settings, record, &cause);
    int err = 0;
    if (sink->records.n && (is_bad || !fits_batch(sink, record))) err = send_batch(sink, error);
    if (err) return err;

    if (!is_bad) {
        warn_of_altered_json(sink, record);
        if (sink->settings.is_json)
            output_warn_of_fine_time(&sink->task->task, record, OUTPUT_MILLISECONDS,
                                     &sink->has_warned_of_time);
        join_batch(sink, record);
        return 0;
    }
    *error = cause;
    err = sink->task->refuse(sink->task, record, error);
    return err ? err : http_progress_note(&sink->progress, &record->origin, error);
}

/* ---- the plug-in ---- */

static void free_buffers(struct confluent_sink *sink) {
    http_message_free(&sink->first);
    http_message_free(&sink->next);
    strbuf_free(&sink->body);
    vec_free(&sink->records);
}

static int put_records(void *instance, const struct connect_record *records, int n,
                       struct connect_error *error) {
    struct confluent_sink *sink = instance;
    if (!n) return http_progress_pass_gaps(&sink->progress, error);

    int err = 0;
    for (int i = 0; !err && i < n; i++) err = add_record(sink, &records[i], error);
    if (!err) err = send_batch(sink, error);
    free_buffers(sink);

    /* What was delivered need not be sent again. The first error is the one that counts. */
    struct connect_error later;
    int commit_err = http_progress_commit(&sink->progress, err ? &later : error);
    return err ? err : commit_err;
}

static int assign_partitions(void *instance, const struct sink_position *positions, int n,
                             struct connect_error *error) {
    struct confluent_sink *sink = instance;
    http_progress_assign(&sink->progress, positions, n);
    return 0;
}

static void stop_sink(void *instance) {
    struct confluent_sink *sink = instance;
    outbound_close(&sink->outbound);
    outbound_close(&sink->oauth.outbound);
    http_progress_assign(&sink->progress, NULL, 0);
    confluent_http_free(&sink->settings);
    arena_free(&sink->settings_memory);
    free(sink);
}

static int start_sink(struct sink_task *task, const struct connect_config *config, void **instance,
                      struct connect_error *error) {
    int err = connect_plugin_check(confluent_http_validate, config, task->task.guards, error);
    if (err) return err;

    struct confluent_sink *sink = xmalloc(sizeof *sink);
    *sink = (struct confluent_sink){task, .oauth = {config}, .progress = {task}};
    arena_init(&sink->settings_memory, SIZE_MAX);
    confluent_http_read(&sink->settings, config, &sink->settings_memory);
    http_message_init(&sink->first);
    http_message_init(&sink->next);
    strbuf_init(&sink->body, SIZE_MAX); /* fits_batch bounds it */

    const char *token_url = sink->settings.token_url;
    err = outbound_open(&sink->outbound, &task->task, config, sink->settings.url, error);
    if (!err && token_url) err = outbound_open(&sink->oauth.outbound, &task->task, config, token_url, error);
    if (err) {
        stop_sink(sink);
        return err;
    }
    *instance = sink;
    return 0;
}

static bool sends_deletes(const struct connect_config *config) {
    return connect_config_choice(config, "behavior.on.null.values") == HTTP_NULLS_DELETE;
}

const struct connect_sink confluent_http_sink = {
    .plugin = {CONNECT_SINK, "io.confluent.connect.http.HttpSinkConnector",
               "Sends records to an HTTP server, with the keys of Confluent's sink", confluent_http_keys,
               confluent_http_validate, .review = confluent_http_review},
    .task_class = "io.confluent.connect.http.HttpSinkTask",
    .applies_tombstones = sends_deletes,
    .commits_itself = true,
    .start = start_sink,
    .assign = assign_partitions,
    .put = put_records,
    .stop = stop_sink,
};
