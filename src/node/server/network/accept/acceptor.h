/* A listening socket, as its connections see it (acceptors.h has all of them). */
#ifndef OTTLA_NODE_SERVER_NETWORK_ACCEPT_ACCEPTOR_H
#define OTTLA_NODE_SERVER_NETWORK_ACCEPT_ACCEPTOR_H

#include <stdbool.h>

#include "base/cache_line.h"
#include "base/metrics/counter.h"
#include "kafka/wire/api.h"

struct acceptor;
struct connection_limits;
struct socket_peer;
struct sasl_listener;
struct tls_listener;

/* Counts of logins and handshakes, for /metrics. */
enum login_outcome { LOGIN_KNOWN, LOGIN_REFUSED, LOGIN_KNOWN_AGAIN, LOGIN_REFUSED_AGAIN, LOGINS };
void acceptor_count_login(struct acceptor *a, enum login_outcome o); /* any network loop */
int64_t acceptor_logins(const struct acceptor *a, enum login_outcome o);

/* What one network loop counts for the listener. Bytes count only on a node that serves metrics. */
enum traffic_kind {
    TRAFFIC_OPEN,
    TRAFFIC_OPENED,
    TRAFFIC_CLOSED,
    TRAFFIC_BYTES_IN,
    TRAFFIC_BYTES_OUT,
    TRAFFIC_KINDS
};
struct listener_traffic {
    _Alignas(CACHE_LINE) struct counter n[TRAFFIC_KINDS];
};
/* Lives as long as the acceptor. loop: the index of a net. */
struct listener_traffic *acceptor_traffic(const struct acceptor *a, int loop);

const char *acceptor_name(const struct acceptor *a);
enum api_listener acceptor_kind(const struct acceptor *a);
/* NULL: its connections are plain. */
struct tls_listener *acceptor_tls(const struct acceptor *a);
/* NULL: nobody has to log in. */
const struct sasl_listener *acceptor_sasl(const struct acceptor *a);
/* May its connections be evicted, so that these limits hold? */
bool acceptor_yields(const struct acceptor *a, struct connection_limits *limits);
/* A connection of this acceptor has closed; was_evicted: it was asked to make room. Any network loop. */
void acceptor_closed(struct acceptor *a, const struct socket_peer *peer, bool was_evicted);
/* Keeps the acceptor and its shared state alive while a thread works for a connection that may close. Any
 * thread. */
struct acceptor *acceptor_ref(struct acceptor *a);
void acceptor_unref(struct acceptor *a);
/* Any thread: was its listener removed? True before the loops are told to close its connections. */
bool acceptor_has_ended(const struct acceptor *a);

#endif
