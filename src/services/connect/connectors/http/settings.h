/* The configuration of HttpSink. Its keys are those of Confluent's HTTP sink, where that has one. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_SETTINGS_H

#include "base/io/http_client.h"
#include "services/connect/connectors/output/format.h"

enum { HTTP_SINK_HEADERS = 16 }; /* of the key `headers` */

struct http_sink_settings {
    const char *url; /* it may have variables after its host */
    bool has_url_variables;
    const char *method;
    struct http_header headers[HTTP_SINK_HEADERS + 2]; /* with Content-Type and Authorization */
    int headers_n;
    int connect_ms, timeout_ms;

    enum http_body { HTTP_BODY_JSON, HTTP_BODY_STRING, HTTP_BODY_BULK } body;
    enum http_framing { HTTP_ONE_RECORD, HTTP_ARRAY, HTTP_LINES } framing;
    struct output_format format;
    int batch_records;
    size_t batch_bytes;

    char *header_texts, *authorization; /* what the headers point into; secrets */
};

extern const struct connect_key http_sink_keys[];

void http_sink_validate(const struct connect_config *config, const struct connect_guards *guards,
                        struct connect_problems *problems);

/* 0, or OE_INVALID with the faulty key in *key. Free the settings in either case. */
int http_sink_settings_read(struct http_sink_settings *settings, const struct connect_config *config,
                            const char **key, struct connect_error *error);
void http_sink_settings_free(struct http_sink_settings *settings);

/* Appends the URL with the record's topic and key in the place of its variables. 0 or OE_MALFORMED. */
int http_sink_write_url(const char *url, const struct connect_record *record, struct strbuf *out,
                        struct connect_error *error);

#endif
