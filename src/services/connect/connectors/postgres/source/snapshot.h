/* Reads the rows of the tables that are both wanted and published, one table after the other, by COPY. It
 * runs in the transaction that the connection for replication has open. Errors are as for a source. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SNAPSHOT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SNAPSHOT_H

#include "services/connect/connectors/postgres/source/events.h"
#include "services/connect/connectors/postgres/source/server.h"

struct cdc_snapshot;

struct cdc_table_ids {
    VEC_OF(uint32_t);
};

/* Locks the tables against being rewritten. The rows get the moment's LSN and time. Destroy *out after an
 * error too. `only` may be NULL, for all tables. */
int cdc_snapshot_begin(struct cdc_server *server, struct cdc_events *events, const struct cdc_moment *moment,
                       const struct cdc_table_ids *only, struct cdc_snapshot **out,
                       struct connect_error *error);
/* Not while a batch has its records. NULL is allowed. */
void cdc_snapshot_destroy(struct cdc_snapshot *snapshot);

/* Fills an empty batch. *is_done: the last row is in it, and the transaction has ended. */
int cdc_snapshot_poll(struct cdc_snapshot *snapshot, struct source_batch *batch, int wait_ms, bool *is_done,
                      struct connect_error *error);

static inline bool cdc_batch_is_full(const struct source_batch *batch) {
    return batch->records.n >= SOURCE_RECORDS_ENOUGH || batch->arena->used >= batch->bytes_enough ||
           source_batch_needs_restart(batch);
}

#endif
