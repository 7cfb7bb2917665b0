/* A connector of local files is pinned to one host, because elsewhere the same path is another file. It gets
 * that host when it is stored. One that Kafka Connect has stored has none yet. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_PIN_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_PIN_H

#include "services/connect/plugins/connector.h"
#include "services/connect/runtime/worker.h"

bool connect_pin_is_needed(const struct connect_connector *connector);
/* Pins a connector that has no host to this one, if the cluster has no other. That gives it a new revision.
 * 0, OE_AGAIN, or OE_INVALID: a user must choose the host. Any thread; blocks. */
int connect_pin_here(struct connect_worker *worker, struct admin *admin, const char *name,
                     struct connect_error *error);

#endif
