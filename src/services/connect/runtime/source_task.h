/* The task of a source, which is exactly once as in KIP-618. An attempt
 *
 *   1. fences whoever has run the task before, by the transactional id GROUP-CONNECTOR-0,
 *   2. reads the committed offsets to their end, and starts the source there,
 *   3. stores each batch and its offsets in one transaction.
 *
 * So whichever attempt has fenced last continues from all that has been committed, and no other commits any
 * more. Errors are those of data/error.h. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SOURCE_TASK_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SOURCE_TASK_H

#include "services/connect/runtime/run.h"

/* For connect_run_attempts, on the task's thread. */
int connect_source_task_attempt(struct connect_run *run, struct connect_error *error);

/* Step 1, also for changing a connector's offsets. The caller destroys *out, whatever the result. */
int connect_source_task_fence(const struct connect_worker *worker, struct admin *admin, const char *connector,
                              struct producer **out, struct connect_error *error);
/* Step 2. The offsets are in the arena. */
int connect_source_task_read_offsets(struct connect_worker *worker, struct admin *admin,
                                     const char *connector, struct arena *arena,
                                     struct source_offset **offsets, int *n, struct connect_error *error);

#endif
