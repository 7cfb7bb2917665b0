/* What a reverse proxy says about a request, in Forwarded (RFC 7239) or the X-Forwarded headers.
 *
 * A proxy passes on every header that it does not set itself, so a visitor can forge any of them:
 *
 *   1. The visitor's address limits failed logins, and goes into the audit log. It is taken only from a
 *      trusted proxy, only from the one header that the settings name, and only as far back as trusted
 *      proxies have written it.
 *   2. The scheme, host, port and path only shape the URLs in the answer to the same request, which no cache
 *      keeps. They are taken from anybody, but the host only if it is one of the server's names.
 *
 * Pure. */
#ifndef OTTLA_SERVICES_HTTP_PROXY_H
#define OTTLA_SERVICES_HTTP_PROXY_H

#include "base/io/net/socket.h"
#include "services/host/proxy_settings.h"

/* With the value "no", this header of an answer makes nginx pass on each piece at once. */
#define PROXY_BUFFERING "X-Accel-Buffering"

/* Begins as zeros, but for the settings. The texts borrow from the headers; empty: not reported. */
struct proxy_headers {
    const struct proxy_settings *settings;
    struct kstr scheme, host, port, prefix; /* as the proxy nearest to the visitor has seen them */
    bool has_address;                       /* the request has the header with the visitor's address */
    struct socket_peer visitor;             /* from that header; host "": it has no address in that place */
};

/* Takes each line of the request's header, in their order. */
void proxy_note_header(struct proxy_headers *headers, const char *name, const char *value);

/* The visitor's numeric address, which borrows from the headers or is `peer`, the connection's. */
const char *proxy_visitor(const struct proxy_headers *headers, const char *peer);

/* Turns *url, the address at which the request has arrived, into the one that its sender has used.
 * is_host_known: the proxy's `host` is one of the server's names. */
void proxy_find_public_url(const struct proxy_headers *headers, bool is_host_known, struct web_url *url);

#endif
