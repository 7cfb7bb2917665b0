/* The rights to the cluster that requests to a controller need. Rights to topics and configurations are the
 * controller's own questions (controller_context.may). A request that a broker passes on is judged by the
 * active controller alone, with the client's principal and address; so it does not matter whether the broker
 * knows the newest rules. Source: ControllerApis. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_CONTROLLER_RIGHTS_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_CONTROLLER_RIGHTS_H

#include <stdbool.h>

struct request;

/* Any thread that has the request; in: its struct. False: *answer refuses it (NULL: no memory). */
bool controller_admits(struct request *r, const void *in, const void **answer);

#endif
