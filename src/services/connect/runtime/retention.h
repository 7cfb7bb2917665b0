/* Keeps the committed offsets of sinks from expiring. Those of a group without members are deleted after
 * offsets.retention.minutes, and a sink has none while it is stopped, has failed, is foreign, or waits for
 * its host.
 *
 * That time counts from when the group became empty, so a thread joins each such group now and then, and
 * leaves it at once. It does not commit the offsets again, because that could undo a user's change. Every
 * worker does this for every sink. One owner, the supervisor's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_RETENTION_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_RETENTION_H

#include "services/connect/runtime/worker.h"

struct connect_retention;

/* The worker is logged in. NULL: no thread can be started. */
struct connect_retention *connect_retention_start(struct connect_worker *worker);
/* Waits until it has left the group that it is in. Allows NULL. */
void connect_retention_stop(struct connect_retention *retention);

#endif
