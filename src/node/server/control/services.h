/* The commands that the active controller serves, by API. The commands of
 * node/cluster/controller/controller.h are behind functions of one type here, so that a request takes the
 * same path whoever has sent it: this node (node/server/control/to_controller.h), another node, or a client.
 * Control thread. Source: ControllerApis. */
#ifndef OTTLA_NODE_SERVER_CONTROL_SERVICES_H
#define OTTLA_NODE_SERVER_CONTROL_SERVICES_H

#include <stdint.h>

struct control;
struct controller_context;
struct record_list;

/* Fills `out`, the response's struct, and adds records, which must be committed before `out` becomes visible.
 * `in` is the request's struct; `version` is that of both. */
typedef void service_command(struct control *c, const struct controller_context *x, int16_t version,
                             const void *in, void *out, struct record_list *records);

/* NULL: the controller does not serve this API. */
service_command *service_find(int16_t key);

#endif
