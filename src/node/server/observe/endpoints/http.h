/* The node by HTTP: /metrics (Prometheus text), /health/… (JSON), /cluster-id, for GET and HEAD. On the
 * listeners of ottla.http.listeners, with threads of their own; no network loop is involved.
 *
 * Bounded: HTTP_CONNECTIONS per listener (lobby.h); a connection is closed after HTTP_SECONDS of silence; a
 * request may have a few KiB of header and no body. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_HTTP_H
#define OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_HTTP_H

#include <stdbool.h>

struct config;
struct http;
struct node;
struct strbuf;

enum { HTTP_CONNECTIONS = 64, HTTP_SECONDS = 10, HTTP_HEADER = 16 << 10 };

/* Binds the configured listeners; connections wait. NULL: none is configured, or, with one line in *error, it
 * cannot be opened. follows_agents: also bind the JMX exporter's port (kafka/config/jmx_exporter.h), which
 * has only the metrics. */
struct http *http_open(const struct config *c, bool follows_agents, struct strbuf *error);
/* Serves, as soon as the library is loaded (on a thread: the node does not wait for it). NULL: nothing to do
 * in this and the next two. */
void http_start(struct http *h, struct node *n);
/* From now on the node is not ready. */
void http_leave(struct http *h);
/* Call it before the node is stopped, even if it was never started. */
void http_stop(struct http *h);

#endif
