/* The headers that a sink's configuration gives each request. They may be secrets, so no message quotes one.
 * One owner. Errors are OE_INVALID. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_HEADERS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_HEADERS_H

#include "base/io/net/http_client.h"
#include "base/kstr.h"
#include "services/connect/data/error.h"

enum { HTTP_SINK_HEADERS = 16 }; /* in one key */

/* Zeroed, it has none. */
struct sink_headers {
    struct http_header at[HTTP_SINK_HEADERS + 2]; /* with Content-Type and Authorization */
    int n;
    char *texts, *authorization; /* what they point into */
};

/* text: "Name: value|Name: value", or NULL. Call it before the functions that add a header. */
int sink_headers_parse(struct sink_headers *headers, const char *text, const char *separator,
                       struct connect_error *error);
bool sink_headers_has(const struct sink_headers *headers, const char *name);
/* Unless there is a Content-Type already. It borrows the text. */
void sink_headers_default_type(struct sink_headers *headers, const char *content_type);
/* These add Authorization, or replace it. */
void sink_headers_set_basic(struct sink_headers *headers, const char *user, const char *password);
void sink_headers_set_bearer(struct sink_headers *headers, struct kstr token);
/* Appends a response's text, with a mask wherever it repeats a key or a token of these headers. */
void sink_headers_redact(const struct sink_headers *headers, const char *text, struct strbuf *out);
void sink_headers_free(struct sink_headers *headers);

/* May a record's header of this name be sent? */
bool sink_header_is_allowed(const char *name);
/* Is it one line of text, and not empty? */
bool sink_header_is_value(struct kstr value);

#endif
