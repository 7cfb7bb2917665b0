/* Stores a source's batches, each with its offsets in one transaction. One owner, the task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_SOURCE_WRITER_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_SOURCE_WRITER_H

#include "services/connect/runtime/run.h"

struct connect_source_writer;

/* Borrows both. The producer has fenced its predecessors. */
struct connect_source_writer *connect_source_writer_create(struct connect_run *run,
                                                           struct producer *producer);
void connect_source_writer_destroy(struct connect_source_writer *writer);

/* Creates the topics that are missing, and waits for whatever is unreachable. 0: the batch is committed.
 * After an error (data/error.h) it may be, and the writer is of no more use. */
int connect_source_writer_commit(struct connect_source_writer *writer, const struct source_batch *batch,
                                 struct connect_error *error);

#endif
