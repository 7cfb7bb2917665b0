/* A URL or a header may hold a secret, so no message here quotes either. */
#include "services/connect/connectors/http/settings.h"

#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/secret.h"
#include "services/connect/connectors/output/outbound.h"
#include "services/connect/data/json.h"

#define TOPIC_VARIABLE "${topic}"
#define KEY_VARIABLE "${key}"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~"

enum { URL_KEY_MAX = 2048 }; /* bytes of a record's key in a URL */
enum { AUTH_NONE, AUTH_BASIC, AUTH_BEARER };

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
    {0},
};
/* clang-format on */

/* ---- the URL ---- */

static bool begins_with(const char *text, const char *start) { return !strncmp(text, start, strlen(start)); }

static int check_url(const char *url, struct connect_error *error) {
    const char *slashes = strstr(url, "://"), *authority = slashes ? slashes + 3 : url;
    size_t len = strcspn(authority, "/?#");
    if (memchr(authority, '@', len))
        return connect_fail(error, OE_INVALID, "Put the login into connection.user and connection.password.");
    if (memchr(authority, '$', len))
        return connect_fail(error, OE_INVALID, "Only the path and the query may have variables.");

    for (const char *at = url; (at = strstr(at, "${")); at++)
        if (!begins_with(at, TOPIC_VARIABLE) && !begins_with(at, KEY_VARIABLE))
            return connect_fail(error, OE_INVALID, "The only variables are ${topic} and ${key}.");

    int port;
    char *host = len ? url_host(url, &port) : NULL;
    if (!host) return connect_fail(error, OE_INVALID, "Give a URL such as https://example.com/events.");
    free(host);
    return 0;
}

/* A server would take "." or ".." for a step to another path, however it is encoded. */
static int write_variable(const char *name, struct kstr text, struct strbuf *out,
                          struct connect_error *error) {
    if (text.len <= 0 || kstr_is(text, ".") || kstr_is(text, ".."))
        return connect_fail(error, OE_MALFORMED,
                            "The URL needs the record's %s, which is null, empty or dots.", name);
    url_add_encoded(out, text.s, (size_t)text.len, "");
    return 0;
}

static int write_key(const struct connect_data *key, struct strbuf *out, struct connect_error *error) {
    struct strbuf text;
    strbuf_init(&text, URL_KEY_MAX);

    /* A string that has come as JSON would have its quotes. */
    struct arena arena;
    struct connect_data plain = *key;
    arena_init(&arena, 64 * (size_t)URL_KEY_MAX);
    int err =
        key->value.type == CONNECT_JSON ? connect_json_read(key->value.text, &arena, &plain.value, error) : 0;

    if (!err && plain.value.type != CONNECT_NULL) err = output_write_text(&plain, &text, error);
    if (!err) err = write_variable("key", (struct kstr){text.s, (int32_t)text.len}, out, error);
    arena_free(&arena);
    strbuf_free(&text);
    return err;
}

int http_sink_write_url(const char *url, const struct connect_record *record, struct strbuf *out,
                        struct connect_error *error) {
    for (const char *variable; (variable = strstr(url, "${"));) {
        strbuf_add(out, url, (size_t)(variable - url));

        bool is_key = begins_with(variable, KEY_VARIABLE);
        int err = is_key ? write_key(&record->key, out, error)
                         : write_variable("topic", kstr_of(record->topic), out, error);
        if (err) return err;
        url = strchr(variable, '}') + 1;
    }
    strbuf_adds(out, url);
    return strbuf_ok(out) ? 0 : connect_fail_size(error);
}

/* ---- headers ---- */

static bool has_control(const char *text) {
    for (; *text; text++)
        if ((unsigned char)*text < ' ' || *text == '\x7f') return true;
    return false;
}

static char *trim(char *text) {
    text += strspn(text, " \t\r\n");
    for (size_t len = strlen(text); len && strchr(" \t\r\n", text[len - 1]);) text[--len] = 0;
    return text;
}

static bool has_header(const struct http_sink_settings *settings, const char *name) {
    for (int i = 0; i < settings->headers_n; i++)
        if (!strcasecmp(settings->headers[i].name, name)) return true;
    return false;
}

/* These decide where a request goes, where it ends, or which records it has. */
static const char *find_reserved_header(const char *name) {
    static const char *const reserved[] = {"Host",   "Content-Length", "Transfer-Encoding", "Connection",
                                           "Expect", "Upgrade",        "Idempotency-Key"};
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++)
        if (!strcasecmp(name, reserved[i])) return reserved[i];
    return NULL;
}

/* Cuts the line in two. */
static int add_header(struct http_sink_settings *settings, char *line, struct connect_error *error) {
    char *colon = strchr(line, ':');
    if (colon) *colon = 0;
    const char *name = trim(line), *value = colon ? trim(colon + 1) : "";

    if (!*name || name[strspn(name, NAME_CHARACTERS)] || !*value || has_control(value))
        return connect_fail(error, OE_INVALID, "Header number %d is not 'Name: value' in one line.",
                            settings->headers_n + 1);
    if (find_reserved_header(name))
        return connect_fail(error, OE_INVALID, "The header %s cannot be set.", find_reserved_header(name));
    if (settings->headers_n == HTTP_SINK_HEADERS)
        return connect_fail(error, OE_INVALID, "There may be at most %d headers.", HTTP_SINK_HEADERS);

    settings->headers[settings->headers_n++] = (struct http_header){name, value};
    return 0;
}

static int read_headers(struct http_sink_settings *settings, const struct connect_config *config,
                        struct connect_error *error) {
    const char *separator = connect_config_text(config, "header.separator");
    settings->header_texts = secret_copy(connect_config_text(config, "headers"));

    for (char *line = settings->header_texts, *next; line; line = next) {
        next = *separator ? strstr(line, separator) : NULL;
        if (next) {
            *next = 0;
            next += strlen(separator);
        }
        if (*trim(line) && add_header(settings, line, error)) return OE_INVALID;
    }
    return 0;
}

static void wipe_and_free(struct strbuf *text) {
    if (text->s) explicit_bzero(text->s, text->cap);
    strbuf_free(text);
}

static int read_login(struct http_sink_settings *settings, const struct connect_config *config,
                      struct connect_error *error) {
    const char *user = connect_config_text(config, "connection.user") ?: "";
    const char *password = connect_config_text(config, "connection.password") ?: "";
    const char *token = connect_config_text(config, "bearer.token") ?: "";
    int type = connect_config_choice(config, "auth.type");

    if (type == AUTH_NONE && (*user || *password || *token))
        return connect_fail(error, OE_INVALID, "A login is given: set this to BASIC or BEARER.");
    if (type == AUTH_NONE) return 0;
    if (has_header(settings, "Authorization"))
        return connect_fail(error, OE_INVALID, "The headers have Authorization already: set this to NONE.");
    if (type == AUTH_BASIC && (!*user || strchr(user, ':')))
        return connect_fail(error, OE_INVALID, "BASIC needs a connection.user, without a colon.");
    if (type == AUTH_BEARER && (!*token || has_control(token)))
        return connect_fail(error, OE_INVALID, "BEARER needs a bearer.token, in one line.");

    struct strbuf login, value;
    strbuf_init(&login, SIZE_MAX);
    strbuf_init(&value, SIZE_MAX);
    if (type == AUTH_BASIC) {
        strbuf_addf(&login, "%s:%s", user, password);
        strbuf_adds(&value, "Basic ");
        base64_add(&value, login.s, login.len);
    } else {
        strbuf_addf(&value, "Bearer %s", token);
    }
    if (!strbuf_ok(&login) || !strbuf_ok(&value)) abort();

    settings->authorization = secret_copy(value.s);
    settings->headers[settings->headers_n++] = (struct http_header){"Authorization", settings->authorization};
    wipe_and_free(&login);
    wipe_and_free(&value);
    return 0;
}

/* ---- all of it ---- */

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
    if (check_url(settings->url, error)) return OE_INVALID;
    *key = "headers";
    if (read_headers(settings, config, error)) return OE_INVALID;
    *key = "auth.type";
    if (read_login(settings, config, error)) return OE_INVALID;

    if (!has_header(settings, "Content-Type"))
        settings->headers[settings->headers_n++] =
            (struct http_header){"Content-Type", content_type_of(settings)};
    return 0;
}

void http_sink_settings_free(struct http_sink_settings *settings) {
    secret_free(settings->header_texts);
    secret_free(settings->authorization);
}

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
