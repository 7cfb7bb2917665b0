/* What HttpSinkConnector sends for one record. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_CONFLUENT_MESSAGE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_CONFLUENT_MESSAGE_H

#include "services/connect/connectors/http/confluent/settings.h"

struct http_message {
    bool is_delete;
    struct strbuf url, batch_key, text;
    struct strbuf headers; /* the record's own: each name and each value ends with a NUL */
};

void http_message_init(struct http_message *message);
void http_message_free(struct http_message *message);

/* Overwrites *message. 0 or OE_MALFORMED. */
int http_message_write(struct http_message *message, const struct confluent_http_settings *settings,
                       const struct connect_record *record, struct connect_error *error);
/* Can one request carry both? */
bool http_message_can_join(const struct http_message *a, const struct http_message *b);
/* Gives the request the configured headers, and then the record's. It borrows them. */
void http_message_set_headers(const struct http_message *message, const struct sink_headers *configured,
                              struct http_request *request);

/* Appends the pattern with ${topic} and ${key} replaced, and escaped as for regex_replace. The caller checks
 * strbuf_ok. */
void http_message_expand(const char *pattern, const struct connect_record *record, struct strbuf *out);

#endif
