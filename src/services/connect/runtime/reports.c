#include "services/connect/runtime/reports.h"

#include <inttypes.h>
#include <strings.h>

#include "base/io/clock.h"
#include "base/json/json.h"

enum {
    /* The most bytes of a response or a payload, so that a report fits into a usual topic. */
    TEXT_MAX = 64 << 10,
    PENDING_BYTES_ENOUGH = 1 << 20,
    RESULT_HEADERS = 4,
    ERROR_HEADERS = 8,
};

void connect_reports_init(struct connect_reports *reports, struct connect_run *run,
                          enum connect_report_kind kind) {
    const struct connect_config *config = &run->connector->config;
    struct arena *names = &reports->names;
    arena_init(names, SIZE_MAX);

    const char *topic = connect_reporter_topic(config, kind, run->connector->name, names);
    struct connect_new_topic how = {0};
    if (*topic) {
        how.partitions =
            (int32_t)connect_config_number(config, connect_reporter_key(kind, "partitions", names));
        how.replication_factor =
            (int32_t)connect_config_number(config, connect_reporter_key(kind, "replication.factor", names));
        reports->is_json = !strcasecmp(
            connect_config_text(config, connect_reporter_key(kind, "value.format", names)), "json");
        reports->has_schema =
            connect_config_bool(config, connect_reporter_key(kind, "value.format.schemas.enable", names));
        reports->has_sentences = !strcasecmp(connect_config_text(config, "report.errors.as"), "error_string");
    }
    connect_side_topic_init(&reports->topic, run, topic, "a report", how);
    reports->topic.is_durable = kind == CONNECT_REPORT_ERROR;
}

void connect_reports_free(struct connect_reports *reports) {
    connect_side_topic_free(&reports->topic);
    arena_free(&reports->names);
}

/* ---- texts in the topic's memory; they are NULL if that is full ---- */

/* Frees the buffer. */
static const char *keep_text(struct connect_reports *reports, struct strbuf *text, size_t most) {
    const char *kept = NULL;
    if (strbuf_ok(text))
        kept = arena_strndup(&reports->topic.memory, strbuf_str(text), text->len < most ? text->len : most);
    strbuf_free(text);
    return kept;
}

/* The text is cut afterwards, since a part of a secret would not be found. */
static const char *redact_text(struct connect_reports *reports, const char *text) {
    struct strbuf redacted;
    strbuf_init(&redacted, SIZE_MAX);
    connect_connector_redact_text(reports->topic.run->connector, text, &redacted);
    return keep_text(reports, &redacted, TEXT_MAX);
}

static const char *show_response(struct connect_reports *reports, const char *response) {
    struct connect_task *task = &reports->topic.run->offered.task;
    if (!*response || task->guards->may_show_responses) return redact_text(reports, response);

    task->warn(task, "Reports show responses as [hidden] until ottla.connect.allowed.hosts is set in the "
                     "server's configuration.");
    return "[hidden]";
}

static const char *format_value(struct connect_reports *reports, const char *text) {
    if (!text || !reports->is_json) return text;

    struct strbuf json;
    strbuf_init(&json, SIZE_MAX);
    if (reports->has_schema)
        strbuf_adds(&json, "{\"schema\":{\"type\":\"string\",\"optional\":false},\"payload\":");
    json_quote(&json, text, strlen(text), ESCAPES_JACKSON);
    if (reports->has_schema) strbuf_adds(&json, "}");
    return keep_text(reports, &json, SIZE_MAX);
}

/* ---- a report ---- */

/* false: the value is NULL for lack of memory. */
static bool add_header(struct producer_record *record, const char *name, const char *value) {
    struct kstr key = kstr_of(name), text = kstr_of(value);
    record->headers[record->headers_n++] = (struct record_header){key.s, text.s, key.len, text.len};
    return value;
}

static bool add_origin(struct producer_record *record, const struct connect_input *input,
                       struct arena *arena) {
    return add_header(record, "input_record_offset", arena_printf(arena, "%" PRId64, input->record.offset)) &&
           add_header(record, "input_record_timestamp",
                      arena_printf(arena, "%" PRId64, input->record.timestamp)) &&
           add_header(record, "input_record_partition", arena_printf(arena, "%" PRId32, input->partition)) &&
           add_header(record, "input_record_topic", input->topic);
}

/* Adds a failure's headers, and returns its text. */
static const char *add_failure(struct connect_reports *reports, struct producer_record *record,
                               const struct record *raw, const struct sink_report *report,
                               const char *response) {
    struct arena *arena = &reports->topic.memory;
    const char *failure = redact_text(reports, report->failure);
    const char *status = report->status ? arena_printf(arena, "%d", report->status) : "null";
    if (!add_header(record, "error_message", failure) || !add_header(record, "response_content", response) ||
        !add_header(record, "status_code", status))
        return NULL;

    struct kstr name = KSTR("payload");
    record->headers[record->headers_n++] = (struct record_header){
        name.s, raw->value, name.len, raw->value_len < TEXT_MAX ? raw->value_len : TEXT_MAX};
    if (!reports->has_sentences) return response;
    return arena_printf(arena, "HTTP Response code: %s, Response content: %s, Error message: %s", status,
                        response, failure);
}

int connect_reports_add(struct connect_reports *reports, const struct connect_input *input,
                        const struct sink_report *report, struct connect_error *error) {
    struct connect_side_topic *topic = &reports->topic;
    const struct record *raw = &input->record;
    ASSERT(topic->name);

    struct producer_record record = {
        .key = {raw->key, raw->key_len}, .partition = -1, .timestamp = clock_wall_ms()};
    record.headers = arena_calloc(&topic->memory, report->failure ? ERROR_HEADERS : RESULT_HEADERS,
                                  sizeof *record.headers);
    const char *text = NULL;
    if (record.headers && add_origin(&record, input, &topic->memory))
        text = show_response(reports, report->response);
    if (text && report->failure) text = add_failure(reports, &record, raw, report, text);
    text = format_value(reports, text);
    if (!text) return connect_fail(error, OE_AGAIN, "There is no memory for a report.");

    record.value = (struct kbytes){(const uint8_t *)text, (int32_t)strlen(text)};
    vec_push(&topic->pending, record);
    return topic->memory.used < PENDING_BYTES_ENOUGH ? 0 : connect_side_topic_flush(topic, error);
}
