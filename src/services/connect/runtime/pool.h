/* The processes in which this worker's tasks run: one for each connector, with a thread for each task. So
 * neither a crash of theirs, nor their memory or descriptors, reach the web process or another connector.
 *
 * The pool admits a run when the budget has room for it (budget.h), and measures the processes. If they use
 * more than the budget together, it evicts the largest. Without a run it has no thread.
 *
 * The supervisor's thread calls these, unless a function says otherwise. None waits for a process. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_POOL_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_POOL_H

#include "services/connect/runtime/channel.h"
#include "services/connect/runtime/run.h"

struct connect_handle;
struct connect_pool;

/* These two: the thread that opens the service. All runs have been released before the second, which allows
 * NULL. */
struct connect_pool *connect_pool_create(struct connect_worker *worker, const struct config_layer *settings);
void connect_pool_free(struct connect_pool *pool);

/* Copies what it needs of the definition. NULL: the pool cannot start its thread. */
struct connect_handle *connect_pool_start(struct connect_pool *pool,
                                          const struct connect_definition *definition, int number);
void connect_pool_stop(struct connect_pool *pool, struct connect_handle *handle);
/* Returns the run's figures. Its state is UNASSIGNED, with a trace, while it waits to be admitted. *trace is
 * replaced by a copy, or NULL, and its news (channel.h) is moved to the list. */
struct connect_run_figures connect_pool_look(struct connect_pool *pool, struct connect_handle *handle,
                                             char **trace, struct connect_names *news);
/* After it has ended. */
void connect_pool_release(struct connect_pool *pool, struct connect_handle *handle);
/* After the worker's member_until_ms has moved on. */
void connect_pool_renew(struct connect_pool *pool);

/* Why not all of so many tasks of a connector could start here now; NULL: they could. The text lives as long
 * as the pool. Any thread. */
const char *connect_pool_shortage(struct connect_pool *pool, const char *connector, int tasks);

#endif
