/* Lets a client send its requests through somebody else's connections. A node needs that: its connections
 * run on an event loop, so it can stop at any moment, and they check whom they talk to.
 *
 * Such a client has no connection of its own, so it cannot be used with client/pipeline.h. */
#ifndef OTTLA_CLIENT_RELAY_H
#define OTTLA_CLIENT_RELAY_H

#include "client/client.h"

enum { RELAY_ANY_NODE = -1 };

struct client_relay {
    /* Makes one attempt, and waits until the monotonic deadline. Returns the version that it has used, with
     * the call's response filled in; or an error of client_do, with a sentence in `why`. */
    int (*exchange)(void *context, int32_t node, const struct client_call *call, bool is_probe,
                    int64_t deadline_ms, char why[CLIENT_WHY_MAX]);
    void *context;
};

/* Call it before the first request. The client's bootstrap list and its security are then not used. */
void client_set_relay(struct client *client, struct client_relay relay);

#endif
