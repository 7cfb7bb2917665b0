#include "services/connect/connectors/http/confluent/settings.h"

#include "base/java/regex.h"
#include "kafka/config/text.h"
#include "services/connect/config/problems.h"
#include "services/connect/config/reporter.h"
#include "services/connect/connectors/http/confluent/message.h"
#include "services/connect/connectors/http/url.h"
#include "services/connect/connectors/output/confluent.h"
#include "services/connect/connectors/output/outbound.h"
#include "services/connect/connectors/output/proxy.h"

enum { AUTH_NONE, AUTH_BASIC, AUTH_OAUTH2 };
enum { BODY_STRING, BODY_JSON };
enum { REPLACEMENTS_MAX = 100 };

/* ---- bodies ---- */

/* *rest is NULL after the last item. */
static const char *take_item(const char **rest, const char *separator, struct arena *arena) {
    const char *item = *rest, *end = *separator ? strstr(item, separator) : NULL;
    *rest = end ? end + strlen(separator) : NULL;
    return end ? text_copy_n(arena, item, (size_t)(end - item)) : item;
}

static void add_replacement(struct confluent_http_settings *settings, const char *pattern, const char *with,
                            struct connect_problems *problems) {
    struct regex *regex;
    char why[REGEX_WHY] = "it is too long";
    if (regex_compile(pattern, strlen(pattern), &regex, why)) {
        connect_problem_add(problems, "regex.patterns", "Invalid regex: %s", why);
        return;
    }
    vec_push(&settings->replacements, (struct body_replacement){regex, with});

    struct strbuf example;
    strbuf_init(&example, SIZE_MAX);
    http_message_expand(with, &(struct connect_record){"topic"}, &example);
    const char *refusal = regex_check_replacement(regex, strbuf_str(&example));
    if (refusal) connect_problem_add(problems, "regex.replacements", "Invalid replacement: %s", refusal);
    strbuf_free(&example);
}

static void read_replacements(struct confluent_http_settings *settings, const struct connect_config *config,
                              struct connect_problems *problems) {
    const char *patterns = connect_config_text(config, "regex.patterns");
    const char *replacements = connect_config_text(config, "regex.replacements");
    const char *separator = connect_config_text(config, "regex.separator");
    if (!*patterns) {
        output_warn_unused(config, "regex.replacements", "without regex.patterns", problems);
        return;
    }

    for (int i = 0; patterns && replacements && i < REPLACEMENTS_MAX; i++) {
        const char *pattern = take_item(&patterns, separator, problems->arena);
        add_replacement(settings, pattern, take_item(&replacements, separator, problems->arena), problems);
    }
    if ((patterns && *patterns) || (replacements && *replacements))
        connect_problem_add(
            problems, "regex.replacements",
            "Give one replacement for each pattern, and at most %d, with regex.separator between them.",
            REPLACEMENTS_MAX);
}

static void read_body(struct confluent_http_settings *settings, const struct connect_config *config,
                      struct connect_problems *problems) {
    settings->is_json = connect_config_choice(config, "request.body.format") == BODY_JSON;
    settings->json_style = output_json_style(config);
    settings->batch_records = (int)connect_config_number(config, "batch.max.size");
    settings->batch_key = connect_config_text(config, "batch.key.pattern");
    settings->prefix = connect_config_text(config, "batch.prefix");
    settings->separator = connect_config_text(config, "batch.separator");
    settings->suffix = connect_config_text(config, "batch.suffix");

    if (!settings->is_json) {
        output_warn_unused(config, "batch.json.as.array,json.decimal.format",
                           "without request.body.format=json", problems);
        read_replacements(settings, config, problems);
        return;
    }

    output_warn_unused(config, "regex.patterns,regex.replacements", "with request.body.format=json",
                       problems);
    if (!connect_config_bool(config, "batch.json.as.array")) return;

    output_warn_unused(config, "batch.separator", "within a JSON array", problems);
    settings->separator = ",";
    size_t prefix_len = strlen(settings->prefix);
    if (prefix_len && settings->prefix[prefix_len - 1] == '[') {
        if (!strchr(settings->suffix, ']'))
            connect_problem_add(problems, "batch.suffix",
                                "batch.prefix opens the JSON array, so this must close it with ].");
        return;
    }
    settings->prefix = text_format(problems->arena, "%s[", settings->prefix);
    settings->suffix = text_format(problems->arena, "]%s", settings->suffix);
}

/* ---- retries and logins ---- */

static void read_retried_statuses(struct confluent_http_settings *settings,
                                  const struct connect_config *config, struct connect_problems *problems) {
    const char **ranges;
    int n = connect_config_list(config, "retry.on.status.codes", problems->arena, &ranges);

    for (int i = 0; i < n; i++) {
        const char *end = ranges[i], *begin = take_item(&end, "-", problems->arena);
        int64_t first, last = HTTP_STATUSES - 1;
        if (!end) end = begin;
        if (!text_integer(begin, 0, last, &first) || (*end && !text_integer(end, first, last, &last))) {
            connect_problem_add(problems, "retry.on.status.codes",
                                "Give statuses or ranges of them, as in 408,420-429,500-.");
            return;
        }
        while (first <= last) settings->is_retried[first++] = true;
    }
}

static void read_oauth(struct confluent_http_settings *settings, const struct connect_config *config,
                       struct connect_problems *problems) {
    struct connect_error error;
    settings->token_url = connect_config_text(config, "oauth2.token.url");
    if (strstr(settings->token_url, "${") || http_sink_check_url(settings->token_url, false, &error))
        connect_problem_add(
            problems, "oauth2.token.url",
            "OAUTH2 needs a URL such as https://example.com/oauth/token, without a login or variables.");
    if (!*connect_config_text(config, "oauth2.client.id"))
        connect_problem_add(problems, "oauth2.client.id", "OAUTH2 needs the client's ID.");
    if (sink_headers_parse(&settings->token_headers, connect_config_text(config, "oauth2.client.headers"),
                           connect_config_text(config, "oauth2.client.header.separator"), &error))
        connect_problem_add(problems, "oauth2.client.headers", "%s", error.message);
}

static void read_login(struct confluent_http_settings *settings, const struct connect_config *config,
                       struct connect_problems *problems) {
    int type = connect_config_choice(config, "auth.type");
    if (type != AUTH_NONE && sink_headers_has(&settings->headers, "Authorization"))
        connect_problem_add(problems, "auth.type",
                            "The headers have Authorization already: set this to NONE.");

    const char *user = connect_config_text(config, "connection.user");
    if (type != AUTH_BASIC)
        output_warn_unused(config, "connection.user,connection.password", "without auth.type=BASIC",
                           problems);
    else if (!*user || strchr(user, ':'))
        connect_problem_add(problems, "connection.user", "BASIC needs a connection.user, without a colon.");
    else
        sink_headers_set_basic(&settings->headers, user,
                               connect_config_text(config, "connection.password") ?: "");

    if (type == AUTH_OAUTH2)
        read_oauth(settings, config, problems);
    else
        output_warn_unused(config,
                           "oauth2.token.url,oauth2.client.id,oauth2.client.secret,oauth2.client.scope,"
                           "oauth2.client.headers,oauth2.client.auth.mode,oauth2.token.property",
                           "without auth.type=OAUTH2", problems);
}

/* ---- all of it ---- */

static void read_all(struct confluent_http_settings *settings, const struct connect_config *config,
                     struct connect_problems *problems) {
    *settings = (struct confluent_http_settings){
        .url = connect_config_text(config, "http.api.url"),
        .method = text_upper(problems->arena, connect_config_text(config, "request.method")),
        .connect_ms = (int)connect_config_number(config, "http.connect.timeout.ms"),
        .timeout_ms = (int)connect_config_number(config, "http.request.timeout.ms"),
        .nulls = (enum http_nulls)connect_config_choice(config, "behavior.on.null.values"),
        .retries_max = (int)connect_config_number(config, "max.retries"),
        .backoff_ms = (int)connect_config_number(config, "retry.backoff.ms"),
        .errors = (enum http_errors)connect_config_choice(config, "behavior.on.error")};

    struct connect_error error;
    if (http_sink_check_url(settings->url, true, &error))
        connect_problem_add(problems, "http.api.url", "%s", error.message);
    if (sink_headers_parse(&settings->headers, connect_config_text(config, "headers"),
                           connect_config_text(config, "header.separator"), &error))
        connect_problem_add(problems, "headers", "%s", error.message);

    read_body(settings, config, problems);
    read_retried_statuses(settings, config, problems);
    read_login(settings, config, problems);
    sink_headers_default_type(&settings->headers,
                              settings->is_json ? "application/json" : "text/plain; charset=UTF-8");
}

void confluent_http_review(const struct connect_config *config, struct connect_problems *problems) {
    struct confluent_http_settings settings;
    read_all(&settings, config, problems);
    confluent_http_free(&settings);

    bool keeps_failures = *connect_reporter_topic(config, CONNECT_REPORT_ERROR, "any", problems->arena);
    if (settings.errors != HTTP_ERRORS_FAIL && !keeps_failures)
        connect_warning_add(problems, "behavior.on.error",
                            "Records are skipped for good, even if the server is only down. Use fail, or "
                            "keep them in reporter.error.topic.name.");

    output_proxy_review(config, problems);
    output_warn_unused(config, "reporter.bootstrap.servers",
                       "on where reports go: their topics are in this cluster", problems);
    if (!*connect_config_text(config, "http.proxy.host"))
        output_warn_unused(config, "http.proxy.port,http.proxy.user,http.proxy.password",
                           "without http.proxy.host", problems);
}

void confluent_http_validate(const struct connect_config *config, const struct connect_guards *guards,
                             struct connect_problems *problems) {
    outbound_validate(config, guards, connect_config_text(config, "http.api.url"), "http.api.url", problems);
    if (connect_config_choice(config, "auth.type") == AUTH_OAUTH2)
        outbound_validate(config, guards, connect_config_text(config, "oauth2.token.url"), "oauth2.token.url",
                          problems);
}

void confluent_http_read(struct confluent_http_settings *settings, const struct connect_config *config,
                         struct arena *arena) {
    struct connect_problems reviewed = {.arena = arena};
    read_all(settings, config, &reviewed);
    connect_problems_free(&reviewed);
}

void confluent_http_free(struct confluent_http_settings *settings) {
    vec_each (replacement, &settings->replacements) regex_free(replacement->regex);
    vec_free(&settings->replacements);
    sink_headers_free(&settings->headers);
    sink_headers_free(&settings->token_headers);
}
