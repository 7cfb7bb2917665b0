/* A client's request on its way to the active controller, in an Envelope (KIP-590): with its header and the
 * client's principal, which the controller authorizes. Source: ForwardingManager.buildEnvelopeRequest. */
#ifndef OTTLA_NODE_SERVER_CONTROL_FORWARDING_H
#define OTTLA_NODE_SERVER_CONTROL_FORWARDING_H

#include <stdbool.h>

#include "api/envelope.h"
#include "api/header.h"

struct arena;
struct request;

struct forwarding {
    struct envelope_request envelope;
    struct request_header header;
    struct arena *arena; /* holds everything in this struct, and the answer */
};

/* Loop thread: for a request of that API which the client of `r` has sent, or has caused. Nothing of `r` is
 * needed later. */
void forwarding_begin(struct forwarding *p, struct request *r, int16_t key, int16_t version, struct arena *a);
/* in: the request's struct; most: how large the controller's requests may be. False: it would not fit there,
 * and every attempt would close the connection; or there is no memory. */
bool forwarding_encode_request(struct forwarding *p, const void *in, int32_t most);
/* The response that came back, into a struct of the request's API. 0 or an error. */
int forwarding_decode_response(struct forwarding *p, struct kbytes answer, void *out);

#endif
