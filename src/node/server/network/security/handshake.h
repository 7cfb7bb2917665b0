/* The TLS handshake at the beginning of a connection. The loop waits for the client's bytes, and a worker
 * does the computing, because a step takes up to some milliseconds of CPU time and many clients may come at
 * once. There are few workers, and they have a lower priority than the loops, so connected clients do not
 * notice. A silent client costs only a descriptor. A handshake is ended connections.max.idle.ms after the
 * connection was opened, even if the client keeps sending slowly.
 *
 * Thread of the connection's loop. At the end connection_ready is called. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_HANDSHAKE_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_HANDSHAKE_H

#include <stdbool.h>

struct connection;
struct tls_listener;

/* A connection that was just opened: connection->handshake is set until the handshake is over. */
void handshake_begin(struct connection *c, struct tls_listener *l);
/* The connection closes in the middle. true: a worker has the socket, which is closed afterwards; false: the
 * caller closes it. */
bool handshake_abandon(struct connection *c);

#endif
