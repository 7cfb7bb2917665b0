/* The gauge (slot.h) of a sink that is paused or has failed. It reads nothing, and measures the lag of the
 * whole connector.
 *
 * That of a paused sink is a member of its group, as Kafka Connect's paused tasks are. That of a failed one
 * is not, since it would take partitions from the tasks that still run. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SINK_GAUGE_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SINK_GAUGE_H

#include "services/connect/runtime/run.h"

/* On the gauge's thread. Returns OE_CLOSED, or OE_INVALID: it cannot join the group. */
int connect_sink_gauge_run(struct connect_run *run, struct connect_error *error);

#endif
