/* A minimal HTTP/1.1 client for OAuth, alerts and schema registries: one request and its response. Blocks;
 * for workers. */
#ifndef OTTLA_SECURITY_WEB_H
#define OTTLA_SECURITY_WEB_H

#include "base/strbuf.h"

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
};

/* Appends the body of the answer to *out. 0, or OE_CLOSED with one line in *error. */
int web_ask(const struct web_question *q, struct strbuf *out, struct strbuf *error);

#endif
