/* HTTPS: takes connections, speaks TLS with them, and hands each to the HTTP server as a local socket with
 * the plain bytes. So the web process has the same TLS as the listeners of a node, with all their kinds of
 * stores, and a new certificate counts from the next connection on. */
#ifndef OTTLA_SERVICES_HTTP_HTTPS_H
#define OTTLA_SERVICES_HTTP_HTTPS_H

#include <stdbool.h>

#include "base/io/socket.h"
#include "base/strbuf.h"

struct https;

struct https_options {
    /* The settings of the certificate: ssl.keystore.… */
    const char *(*get)(const void *from, const char *name);
    const void *from;
    /* Takes the plain end of a connection, on the HTTPS thread. false: it has refused and closed the
     * connection. */
    bool (*take)(void *ctx, int listener, int fd, const struct socket_peer *client);
    void *ctx;
    int places; /* how many connections the HTTP server takes on each listener */
};

/* 0, or OE_INVALID with one line in *error: there is no certificate, or it cannot be used. */
int https_create(const struct https_options *o, struct https **out, struct strbuf *error);
/* Takes over the socket; `listener` is what `take` is told. Before https_start. */
void https_add(struct https *h, int listener, int fd);
/* 0 or OE_LIMIT. */
int https_start(struct https *h);
/* Ends all connections. */
void https_free(struct https *h); /* NULL is allowed */

#endif
