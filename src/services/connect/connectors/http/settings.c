/* A URL or a header may hold a secret, so no message here quotes either. */
#include "services/connect/connectors/http/settings.h"

#include "services/connect/connectors/http/url.h"
#include "services/connect/connectors/output/outbound.h"

enum { AUTH_NONE, AUTH_BASIC, AUTH_BEARER };

#define OTHER_CLASS "For this key, set connector.class=io.confluent.connect.http.HttpSinkConnector."

/* clang-format off */
const struct connect_key http_sink_keys[] = {
    {"http.api.url", CONNECT_KEY_STRING, CONNECT_REQUIRED | CONNECT_TARGET | CONNECT_HOST, NULL,
     "Where records are sent. Its path and query may have ${topic} and ${key}."},
    {"request.method", CONNECT_KEY_STRING, 0, "POST", "The method of each request.", "POST,PUT,PATCH"},
    {"request.body.format", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "json",
     "json: each record as JSON. string: strings and bytes as they are. bulk: for Elasticsearch's _bulk.",
     "json,string,bulk"},
    OUTPUT_FORMAT_KEYS,
    {"batch.max.size", CONNECT_KEY_INT, CONNECT_IMPORTANT, "1",
     "The most records in a request. With more than 1, a body is an array or has a line for each.",
     NULL, 1, 10000},
    {"batch.max.bytes", CONNECT_KEY_INT, 0, "1048576",
     "The most bytes of records in a request, unless one record is larger.", NULL, 1, 64 << 20},
    {"batch.json.as.array", CONNECT_KEY_BOOLEAN, 0, "true",
     "false: a batch of JSON has a line for each record."},
    {"headers", CONNECT_KEY_PASSWORD, CONNECT_IMPORTANT, NULL,
     "More headers, as in 'X-Api-Key: 123|Accept: text/plain'. They are kept secret, like a password."},
    /* Whether the stored headers are valid with another separator would tell which characters they have. */
    {"header.separator", CONNECT_KEY_STRING, CONNECT_TARGET, "|", "What stands between two of the headers."},
    {"auth.type", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "NONE", "How to log in.", "NONE,BASIC,BEARER"},
    {"connection.user", CONNECT_KEY_STRING, 0, NULL, "The user, for BASIC."},
    {"connection.password", CONNECT_KEY_PASSWORD, 0, NULL, "The password, for BASIC."},
    {"bearer.token", CONNECT_KEY_PASSWORD, 0, NULL, "The token, for BEARER."},
    OUTBOUND_KEYS,
    {"http.connect.timeout.ms", CONNECT_KEY_INT, 0, "10000",
     "How long connecting may take.", NULL, 1, 3600000},
    {"http.request.timeout.ms", CONNECT_KEY_INT, 0, "30000",
     "How long a request may take, before it is sent again.", NULL, 1, 3600000},
    {"max.retries", CONNECT_KEY_INT, CONNECT_IGNORED, NULL,
     "Ignored: tasks retry indefinitely while the server is unreachable."},
    {"retry.backoff.ms", CONNECT_KEY_LONG, CONNECT_IGNORED, NULL,
     "Ignored: the backoff between attempts grows automatically."},

    CONNECT_LACKING("batch.prefix", NULL, OTHER_CLASS),
    CONNECT_LACKING("batch.suffix", NULL, OTHER_CLASS),
    CONNECT_LACKING("batch.separator", NULL, OTHER_CLASS),
    CONNECT_LACKING("behavior.on.error", NULL, OTHER_CLASS),
    CONNECT_LACKING_PREFIX("regex.", OTHER_CLASS),
    CONNECT_LACKING_PREFIX("reporter.", OTHER_CLASS),
    CONNECT_LACKING_PREFIX("oauth2.", OTHER_CLASS),
    CONNECT_LACKING_PREFIX("https.ssl.", OTHER_CLASS),
    {0},
};
/* clang-format on */

static int read_login(struct http_sink_settings *settings, const struct connect_config *config,
                      struct connect_error *error) {
    const char *user = connect_config_text(config, "connection.user") ?: "";
    const char *password = connect_config_text(config, "connection.password") ?: "";
    const char *token = connect_config_text(config, "bearer.token") ?: "";
    int type = connect_config_choice(config, "auth.type");

    if (type == AUTH_NONE && (*user || *password || *token))
        return connect_fail(error, OE_INVALID, "A login is given: set this to BASIC or BEARER.");
    if (type == AUTH_NONE) return 0;
    if (sink_headers_has(&settings->headers, "Authorization"))
        return connect_fail(error, OE_INVALID, "The headers have Authorization already: set this to NONE.");
    if (type == AUTH_BASIC && (!*user || strchr(user, ':')))
        return connect_fail(error, OE_INVALID, "BASIC needs a connection.user, without a colon.");
    if (type == AUTH_BEARER && !sink_header_is_value(kstr_of(token)))
        return connect_fail(error, OE_INVALID, "BEARER needs a bearer.token, in one line.");

    if (type == AUTH_BASIC)
        sink_headers_set_basic(&settings->headers, user, password);
    else
        sink_headers_set_bearer(&settings->headers, kstr_of(token));
    return 0;
}

static enum http_framing choose_framing(const struct http_sink_settings *settings,
                                        const struct connect_config *config) {
    if (settings->body == HTTP_BODY_BULK) return HTTP_LINES;
    if (settings->batch_records == 1) return HTTP_ONE_RECORD;
    if (settings->body == HTTP_BODY_STRING) return HTTP_LINES;
    return connect_config_bool(config, "batch.json.as.array") ? HTTP_ARRAY : HTTP_LINES;
}

static const char *content_type_of(const struct http_sink_settings *settings) {
    if (settings->body == HTTP_BODY_STRING) return "text/plain; charset=utf-8";
    return settings->framing == HTTP_LINES ? "application/x-ndjson" : "application/json";
}

int http_sink_settings_read(struct http_sink_settings *settings, const struct connect_config *config,
                            const char **key, struct connect_error *error) {
    static const char *const methods[] = {"POST", "PUT", "PATCH"};
    *settings = (struct http_sink_settings){
        .url = connect_config_text(config, "http.api.url"),
        .method = methods[connect_config_choice(config, "request.method")],
        .connect_ms = (int)connect_config_number(config, "http.connect.timeout.ms"),
        .timeout_ms = (int)connect_config_number(config, "http.request.timeout.ms"),
        .body = (enum http_body)connect_config_choice(config, "request.body.format"),
        .batch_records = (int)connect_config_number(config, "batch.max.size"),
        .batch_bytes = (size_t)connect_config_number(config, "batch.max.bytes")};
    settings->has_url_variables = strstr(settings->url, "${");
    settings->framing = choose_framing(settings, config);
    output_format_read(&settings->format, config);

    *key = "http.api.url";
    if (http_sink_check_url(settings->url, false, error)) return OE_INVALID;
    *key = "headers";
    if (sink_headers_parse(&settings->headers, connect_config_text(config, "headers"),
                           connect_config_text(config, "header.separator"), error))
        return OE_INVALID;
    *key = "auth.type";
    if (read_login(settings, config, error)) return OE_INVALID;

    sink_headers_default_type(&settings->headers, content_type_of(settings));
    return 0;
}

void http_sink_settings_free(struct http_sink_settings *settings) { sink_headers_free(&settings->headers); }

void http_sink_validate(const struct connect_config *config, const struct connect_guards *guards,
                        struct connect_problems *problems) {
    struct http_sink_settings settings;
    struct connect_error error;
    const char *key;

    if (http_sink_settings_read(&settings, config, &key, &error))
        connect_problem_add(problems, key, "%s", error.message);
    else
        outbound_validate(config, guards, settings.url, "http.api.url", problems);
    output_format_validate(config, settings.body == HTTP_BODY_STRING ? "request.body.format" : NULL,
                           problems);
    http_sink_settings_free(&settings);
}
