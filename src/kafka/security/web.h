/* A minimal HTTP/1.1 client for OAuth, alerts and schema registries: one request and its response. Blocks;
 * for workers. */
#ifndef OTTLA_KAFKA_SECURITY_WEB_H
#define OTTLA_KAFKA_SECURITY_WEB_H

#include <stdbool.h>

#include "base/strbuf.h"

struct stream;
struct tls_cell;

struct web_question {
    const char *url;           /* http://… or https://… */
    struct tls_cell *tls;      /* for the latter */
    const char *authorization; /* "Basic …"; NULL: none */
    const char *form;          /* is sent with POST; NULL: it is a GET, */
    const char *json;          /* unless this is sent instead */
    int connect_ms;            /* for the connection; 0: as the next */
    int timeout_ms;            /* for all of it */
    int *status;               /* to tell the status; NULL: all but 200 are errors */
    const char *method;        /* NULL: as above */
    size_t most;               /* bytes of the request, and of the answer; 0: 1 MiB */
    bool as_java; /* Apache Kafka makes this request too: the JVM's options may name a proxy for it */
};

/* Appends the body of the answer to *out. 0, or OE_CLOSED with one line in *error. */
int web_ask(const struct web_question *q, struct strbuf *out, struct strbuf *error);
/* The same for a document that needs no credentials. Follows redirects, but not from https to http, and also
 * reads a file: URL. q->status is not used. */
int web_fetch(const struct web_question *q, struct strbuf *out, struct strbuf *error);
bool web_is_file(const char *url);

/* For callers that write their own request, and wait for the answer without a worker: connects and sends.
 * Only url, tls and the times of q count. 0 with *to, which the caller ends and closes. Otherwise to->fd is
 * -1, and there is one line in *error: OE_NOTFOUND if nothing listens there, else OE_CLOSED. */
int web_send(const struct web_question *q, const struct strbuf *request, struct stream *to,
             struct strbuf *error);
/* A header's value; name: with its colon. NULL: it is not there. */
const char *web_header_value(const char *head, const char *name);

#endif
