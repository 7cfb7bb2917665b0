/* The configuration of HttpSink. Its keys are those of Confluent's HTTP sink, where that has one. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_SETTINGS_H

#include "services/connect/connectors/http/headers.h"
#include "services/connect/connectors/output/format.h"

struct http_sink_settings {
    const char *url; /* it may have variables after its host */
    bool has_url_variables;
    const char *method;
    struct sink_headers headers;
    int connect_ms, timeout_ms;

    enum http_body { HTTP_BODY_JSON, HTTP_BODY_STRING, HTTP_BODY_BULK } body;
    enum http_framing { HTTP_ONE_RECORD, HTTP_ARRAY, HTTP_LINES } framing;
    struct output_format format;
    int batch_records;
    size_t batch_bytes;
};

extern const struct connect_key http_sink_keys[];

void http_sink_validate(const struct connect_config *config, const struct connect_guards *guards,
                        struct connect_problems *problems);

/* 0, or OE_INVALID with the faulty key in *key. Free the settings in either case. */
int http_sink_settings_read(struct http_sink_settings *settings, const struct connect_config *config,
                            const char **key, struct connect_error *error);
void http_sink_settings_free(struct http_sink_settings *settings);

#endif
