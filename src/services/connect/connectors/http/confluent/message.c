#include "services/connect/connectors/http/confluent/message.h"

#include <strings.h>

#include "base/java/regex.h"
#include "services/connect/connectors/http/url.h"
#include "services/connect/connectors/output/format.h"
#include "services/connect/data/json.h"
#include "services/connect/data/text.h"

enum { HEADERS_BYTES_MAX = 1 << 20 };

void http_message_init(struct http_message *message) {
    strbuf_init(&message->url, HTTP_SINK_URL_MAX);
    strbuf_init(&message->batch_key, OUTPUT_RECORD_MAX);
    strbuf_init(&message->text, OUTPUT_RECORD_MAX);
    strbuf_init(&message->headers, HEADERS_BYTES_MAX);
}

void http_message_free(struct http_message *message) {
    strbuf_free(&message->url);
    strbuf_free(&message->batch_key);
    strbuf_free(&message->text);
    strbuf_free(&message->headers);
}

/* ---- text ---- */

/* As Java's toString, except that plain bytes are themselves. */
static void write_string(const struct connect_data *data, enum connect_text_style style, struct strbuf *out) {
    if (data->value.type == CONNECT_BYTES && !(data->schema && data->schema->logical))
        strbuf_add(out, data->value.text.s, (size_t)data->value.text.len);
    else if (data->value.type != CONNECT_NULL)
        connect_text_write(data, style, out);
}

static void write_escaped(const struct connect_data *data, struct strbuf *out) {
    struct strbuf plain;
    strbuf_init(&plain, OUTPUT_RECORD_MAX);
    write_string(data, CONNECT_TEXT_JAVA, &plain);
    out->failed |= plain.failed;

    for (size_t i = 0; i < plain.len; i++) {
        if (plain.s[i] == '$' || plain.s[i] == '\\') strbuf_adds(out, "\\");
        strbuf_add(out, &plain.s[i], 1);
    }
    strbuf_free(&plain);
}

void http_message_expand(const char *pattern, const struct connect_record *record, struct strbuf *out) {
    for (const char *rest; *pattern; pattern = rest) {
        if ((rest = connect_name_after(pattern, "${key}"))) {
            write_escaped(&record->key, out);
        } else if ((rest = connect_name_after(pattern, "${topic}"))) {
            write_escaped(&(struct connect_data){.value = connect_string(kstr_of(record->topic))}, out);
        } else {
            strbuf_add(out, pattern, 1);
            rest = pattern + 1;
        }
    }
}

static int apply_replacement(const struct body_replacement *replacement, const struct connect_record *record,
                             struct strbuf *text, struct connect_error *error) {
    struct strbuf with, before = *text;
    strbuf_init(&with, OUTPUT_RECORD_MAX);
    strbuf_init(text, before.limit);
    http_message_expand(replacement->with, record, &with);

    bool is_complete = strbuf_ok(&before) && strbuf_ok(&with) && strlen(strbuf_str(&with)) == with.len;
    int err = 0;
    if (!is_complete ||
        regex_replace(replacement->regex, strbuf_str(&before), before.len, strbuf_str(&with), true, text))
        err = connect_fail(
            error, OE_MALFORMED,
            "regex.patterns cannot be applied: the record is not UTF-8 text, or is too large for them.");
    strbuf_free(&with);
    strbuf_free(&before);
    return err;
}

static int write_value(const struct confluent_http_settings *settings, const struct connect_record *record,
                       struct strbuf *text, struct connect_error *error) {
    if (settings->is_json) return connect_json_write(&record->value, settings->json_style, text, error);

    write_string(&record->value, CONNECT_TEXT_JAVA, text);
    int err = 0;
    for (int i = 0; !err && i < settings->replacements.n; i++)
        err = apply_replacement(&settings->replacements.at[i], record, text, error);
    return err;
}

/* ---- the record's headers ---- */

/* A producer must not be able to replace what the configuration says. false: nothing was appended. */
static bool write_header(const struct confluent_http_settings *settings, const struct connect_header *header,
                         struct strbuf *out) {
    if (!sink_header_is_value(header->name)) return false;

    size_t name_at = out->len, value_at = name_at + (size_t)header->name.len + 1;
    strbuf_add(out, header->name.s, (size_t)header->name.len);
    strbuf_add(out, "", 1);
    write_string(&header->data, CONNECT_TEXT_HEADER, out);
    strbuf_add(out, "", 1);
    if (!strbuf_ok(out)) return false;

    const char *name = out->s + name_at;
    struct kstr value = {out->s + value_at, (int32_t)(out->len - value_at - 1)};
    bool is_configured = sink_headers_has(&settings->headers, name) ||
                         (settings->token_url && !strcasecmp(name, "Authorization"));
    if (!is_configured && sink_header_is_allowed(name) && sink_header_is_value(value)) return true;

    out->len = name_at;
    return false;
}

static int write_headers(const struct confluent_http_settings *settings, const struct connect_record *record,
                         struct strbuf *out, struct connect_error *error) {
    bool awaits_token = settings->token_url && !settings->headers.authorization;
    int n = settings->headers.n + awaits_token;
    for (int i = 0; i < record->headers_n; i++) n += write_header(settings, &record->headers[i], out);

    if (n <= HTTP_HEADERS) return 0;
    return connect_fail(error, OE_MALFORMED,
                        "With the record's headers, the request would have more than %d. Remove some with "
                        "the transformation DropHeaders.",
                        HTTP_HEADERS);
}

void http_message_set_headers(const struct http_message *message, const struct sink_headers *configured,
                              struct http_request *request) {
    memcpy(request->headers, configured->at, sizeof configured->at);

    int n = configured->n;
    for (size_t at = 0; at < message->headers.len;) {
        const char *name = message->headers.s + at, *value = name + strlen(name) + 1;
        ASSERT(n < HTTP_HEADERS);
        request->headers[n++] = (struct http_header){name, value};
        at += strlen(name) + strlen(value) + 2;
    }
}

/* ---- all of it ---- */

int http_message_write(struct http_message *message, const struct confluent_http_settings *settings,
                       const struct connect_record *record, struct connect_error *error) {
    strbuf_reset(&message->url);
    strbuf_reset(&message->batch_key);
    strbuf_reset(&message->text);
    strbuf_reset(&message->headers);
    message->is_delete = record->value.value.type == CONNECT_NULL;

    http_message_expand(settings->batch_key, record, &message->batch_key);
    int err = http_sink_write_url(settings->url, record, &message->url, error);
    if (!err) err = write_headers(settings, record, &message->headers, error);
    if (!err && !message->is_delete) err = write_value(settings, record, &message->text, error);
    if (err) return err;

    bool fits = strbuf_ok(&message->batch_key) && strbuf_ok(&message->headers) && strbuf_ok(&message->text);
    return fits ? 0 : connect_fail_size(error);
}

static bool is_same(const struct strbuf *a, const struct strbuf *b) {
    return a->len == b->len && !memcmp(strbuf_str(a), strbuf_str(b), a->len);
}

bool http_message_can_join(const struct http_message *a, const struct http_message *b) {
    return !a->is_delete && !b->is_delete && is_same(&a->url, &b->url) &&
           is_same(&a->batch_key, &b->batch_key) && is_same(&a->headers, &b->headers);
}
