/* From a frame to its handler, and from a response to its frame. */
#ifndef OTTLA_NODE_SERVER_NETWORK_DISPATCH_H
#define OTTLA_NODE_SERVER_NETWORK_DISPATCH_H

#include <stddef.h>
#include <stdint.h>

struct connection;
struct request;
struct writer;

/* Parses a frame (without its length) and runs its handler; the request is linked into the connection. If the
 * frame is not a request that can be answered, logs one line and marks the connection for closing. Loop
 * thread. */
void dispatch_frame(struct connection *c, const uint8_t *frame, size_t n);
/* Header and body of a finished request's answer. 0 or an error. */
int dispatch_write(const struct request *r, struct writer *w);
/* Appends a finished request's answer, with length and header. 0, or an error: the answer cannot be encoded
 * and the connection must be closed. */
int dispatch_encode(struct request *r, struct writer *w);

#endif
