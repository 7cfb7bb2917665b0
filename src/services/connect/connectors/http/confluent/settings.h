/* The configuration of HttpSinkConnector, with the keys and defaults of Confluent's HTTP sink. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_CONFLUENT_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_CONFLUENT_SETTINGS_H

#include "base/vec.h"
#include "services/connect/connectors/http/headers.h"
#include "services/connect/interfaces/plugin.h"

enum { HTTP_STATUSES = 1000 };

struct body_replacement {
    struct regex *regex;
    const char *with; /* it may have ${topic} and ${key} */
};

struct confluent_http_settings {
    const char *url, *method;
    struct sink_headers headers;
    int connect_ms, timeout_ms;
    enum http_nulls { HTTP_NULLS_IGNORE, HTTP_NULLS_LOG, HTTP_NULLS_DELETE, HTTP_NULLS_FAIL } nulls;

    bool is_json;
    unsigned json_style;
    VEC(struct body_replacement) replacements;
    int batch_records;
    const char *batch_key, *prefix, *separator, *suffix;

    bool is_retried[HTTP_STATUSES];
    int retries_max, backoff_ms;
    enum http_errors { HTTP_ERRORS_FAIL, HTTP_ERRORS_LOG, HTTP_ERRORS_IGNORE } errors;

    const char *token_url; /* NULL: there is no OAuth */
    struct sink_headers token_headers;
};

extern const struct connect_key confluent_http_keys[];

/* As in struct connect_plugin. */
void confluent_http_review(const struct connect_config *config, struct connect_problems *problems);
void confluent_http_validate(const struct connect_config *config, const struct connect_guards *guards,
                             struct connect_problems *problems);
/* The configuration has passed the review. *settings borrows from it and from the arena, which has no
 * limit. */
void confluent_http_read(struct confluent_http_settings *settings, const struct connect_config *config,
                         struct arena *arena);
void confluent_http_free(struct confluent_http_settings *settings);

#endif
