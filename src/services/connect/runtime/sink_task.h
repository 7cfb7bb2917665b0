/* The task of a sink, which is at least once. It repeats
 *
 *   poll -> convert and transform -> store the dead letters -> put -> commit
 *
 * and commits an offset only when all records before it are in the target or have been left out. A record
 * that fails the task before the put lets those before it through, so the committed offset is its own. If the
 * target refuses it, nothing of that put is committed, unless the sink commits by itself. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SINK_TASK_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SINK_TASK_H

#include "services/connect/runtime/run.h"

/* On the task's thread. Returns OE_CLOSED, or the error with which the task has failed. */
int connect_sink_task_run(struct connect_run *run, struct connect_error *error);

#endif
