/* HTTPS: takes connections, speaks TLS with them, and hands each to the HTTP server as a local socket with
 * the plain bytes. So the web process has the same TLS as the listeners of a node, with all their kinds of
 * stores, and a new certificate counts from the next connection on. */
#ifndef OTTLA_SERVICES_HTTP_HTTPS_H
#define OTTLA_SERVICES_HTTP_HTTPS_H

#include <stdbool.h>

#include "base/io/net/socket.h"

struct https;
struct web_certificate;

struct https_options {
    struct web_certificate *certificate; /* borrowed until https_free; its files are followed */
    /* Takes the plain end of a connection, on the HTTPS thread. false: it has refused and closed the
     * connection. */
    bool (*take)(void *ctx, int listener, int fd, const struct socket_peer *client);
    void *ctx;
    int places; /* how many connections the HTTP server takes on each listener */
};

struct https *https_create(const struct https_options *o);
/* Takes over the socket; `listener` is passed to `take`. Before https_start. */
void https_add(struct https *h, int listener, int fd);
/* 0 or OE_LIMIT. */
int https_start(struct https *h);
/* Ends all connections. */
void https_free(struct https *h); /* NULL is allowed */

#endif
