/* From a frame to its handler, and from a response to its frame. */
#ifndef OTTLA_NODE_SERVER_NETWORK_DISPATCH_H
#define OTTLA_NODE_SERVER_NETWORK_DISPATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct connection;
struct request;
struct writer;

/* Parses a frame (without its length) and runs its handler; the request is linked into the connection. If the
 * frame is not a request that can be answered, logs one line and marks the connection for closing. A large
 * frame is decoded by a job first, for which the connection pauses. Loop thread. */
void dispatch_frame(struct connection *c, const uint8_t *frame, size_t n);
/* Header and body of a finished request's answer. 0 or an error. */
int dispatch_write(const struct request *r, struct writer *w);
/* Appends a finished request's answer, with length and header. 0, or an error: the answer cannot be encoded
 * and the connection must be closed. It never takes long, because a job has encoded a long answer before. */
int dispatch_encode(struct request *r, struct writer *w);

/* Would encoding the answer hold up the loop? */
bool dispatch_is_long_answer(const struct request *r);
/* Encodes the answer into r->encoded, for dispatch_encode to pass on. Then calls then(r) on the loop. */
void dispatch_encode_as_job(struct request *r, void (*then)(struct request *r));
/* Frees r->encoded, which is not NULL. */
void dispatch_drop_encoded(struct request *r);

#endif
