/* What a node adds to `ottla doctor --bundle`: its version, its recent log (base/log_ring.h) and
 * its metrics. None of it has a name that a client chose, so the right to describe the cluster is enough. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_REPORT_H
#define OTTLA_NODE_SERVER_OBSERVE_ENDPOINTS_REPORT_H

#include "api/describe_history.h"
#include "base/arena.h"

struct node;

/* Sets release, log and metrics, in the arena; no metrics while the node starts or stops. False: the arena is
 * full. On a worker, because it waits for locks. */
bool report_fill(struct node *node, struct arena *arena, struct describe_history_response *out);

#endif
