#include "services/connect/connectors/output/format.h"

#include "base/json/json.h"
#include "services/connect/data/json.h"
#include "services/connect/data/time_text.h"

enum { FIELDS_TEXT_MAX = 1 << 20 };

static const char *const field_names[OUTPUT_FIELDS] = {"topic", "partition", "offset", "timestamp",
                                                       "key",   "value",     "headers"};

const char *output_field_name(enum output_field field) { return field_names[field]; }

/* ---- the keys ---- */

void output_format_read(struct output_format *format, const struct connect_config *config) {
    *format = (struct output_format){
        .has_envelope = connect_config_bool(config, "format.output.envelope"),
        .nulls = (enum output_nulls)connect_config_choice(config, "behavior.on.null.values")};

    struct arena arena;
    const char **names;
    arena_init(&arena, FIELDS_TEXT_MAX);
    int n = connect_config_list(config, "format.output.fields", &arena, &names);
    for (int i = 0; i < n; i++) {
        int field = connect_key_choice(connect_key_find(config->keys, "format.output.fields"), names[i]);
        format->has[field] = true;
        if (field != OUTPUT_VALUE) format->has_envelope = true;
    }
    arena_free(&arena);
}

void output_format_validate(const struct connect_config *config, const char *text_key,
                            struct connect_problems *problems) {
    struct output_format format;
    output_format_read(&format, config);

    bool has_any = false;
    for (int field = 0; field < OUTPUT_FIELDS; field++) has_any |= format.has[field];

    if (!has_any)
        connect_problem_add(problems, "format.output.fields", "Name at least one field.");
    else if (format.has_envelope && text_key)
        connect_problem_add(problems, text_key, "Plain text has only the value. An envelope needs JSON.");
    else if (format.has_envelope && connect_config_text(config, "format.output.envelope") &&
             !connect_config_bool(config, "format.output.envelope"))
        connect_problem_add(problems, "format.output.envelope",
                            "Fields other than the value need an envelope.");
}

/* ---- records ---- */

int output_admit(const struct output_format *format, const struct connect_record *record, bool *is_wanted,
                 struct connect_error *error) {
    *is_wanted = record->value.value.type != CONNECT_NULL || format->nulls == OUTPUT_NULLS_WRITE;
    if (*is_wanted || format->nulls == OUTPUT_NULLS_IGNORE) return 0;
    return connect_fail(error, OE_MALFORMED, "The record has no value, and behavior.on.null.values is fail.");
}

static void write_timestamp(int64_t ms, struct strbuf *out) {
    static const struct connect_schema schema = {CONNECT_INT64, .logical = CONNECT_AS_TIMESTAMP, .scale = 3};
    if (ms < 0) {
        strbuf_adds(out, "null");
        return;
    }
    strbuf_adds(out, "\"");
    connect_time_print(&schema, ms, out);
    strbuf_adds(out, "\"");
}

/* A list, because a name may come several times. */
static int write_headers(const struct connect_record *record, struct strbuf *out,
                         struct connect_error *error) {
    strbuf_adds(out, "[");
    for (int i = 0; i < record->headers_n; i++) {
        const struct connect_header *header = &record->headers[i];
        strbuf_adds(out, i ? ",{\"key\":" : "{\"key\":");
        json_quote(out, header->name.s, header->name.len > 0 ? (size_t)header->name.len : 0, ESCAPES_JACKSON);
        strbuf_adds(out, ",\"value\":");

        int err = connect_json_write(&header->data, CONNECT_JSON_READABLE, out, error);
        if (err) return err;
        strbuf_adds(out, "}");
    }
    strbuf_adds(out, "]");
    return 0;
}

int output_write_field(const struct connect_record *record, enum output_field field, struct strbuf *out,
                       struct connect_error *error) {
    switch (field) {
    case OUTPUT_TOPIC: json_quote(out, record->topic, strlen(record->topic), ESCAPES_JACKSON); return 0;
    case OUTPUT_PARTITION: strbuf_add_int(out, record->origin.partition); return 0;
    case OUTPUT_OFFSET: strbuf_add_int(out, record->origin.offset); return 0;
    case OUTPUT_TIMESTAMP: write_timestamp(record->timestamp, out); return 0;
    case OUTPUT_KEY: return connect_json_write(&record->key, CONNECT_JSON_READABLE, out, error);
    case OUTPUT_VALUE: return connect_json_write(&record->value, CONNECT_JSON_READABLE, out, error);
    default: return write_headers(record, out, error);
    }
}

int output_write_json(const struct output_format *format, const struct connect_record *record,
                      struct strbuf *out, struct connect_error *error) {
    if (!format->has_envelope) return output_write_field(record, OUTPUT_VALUE, out, error);

    const char *before = "{\"";
    for (enum output_field field = 0; field < OUTPUT_FIELDS; field++) {
        if (!format->has[field]) continue;
        strbuf_adds(out, before);
        strbuf_adds(out, field_names[field]);
        strbuf_adds(out, "\":");
        before = ",\"";

        int err = output_write_field(record, field, out, error);
        if (err) return err;
    }
    strbuf_adds(out, "}");
    return strbuf_ok(out) ? 0 : connect_fail_size(error);
}

int output_write_text(const struct connect_data *data, struct strbuf *out, struct connect_error *error) {
    bool is_logical = data->schema && data->schema->logical;
    if (data->value.type != CONNECT_STRING && (data->value.type != CONNECT_BYTES || is_logical))
        return connect_json_write(data, CONNECT_JSON_READABLE, out, error);

    strbuf_add(out, data->value.text.s, data->value.text.len > 0 ? (size_t)data->value.text.len : 0);
    return strbuf_ok(out) ? 0 : connect_fail_size(error);
}
