/* Follows the rows of Debezium's signal table. An execute-snapshot signal makes tables due, as a migration
 * does (migrations.h). A signal that cannot be followed is a warning in the task's status.
 *
 * 1. The requested tables are stored among the offsets with the batch that has the signal, and are removed
 *    with the snapshot's last rows. So a crash repeats the snapshot, and never loses the request.
 *
 * The task's thread calls all of these. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SIGNALS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SIGNALS_H

#include "services/connect/connectors/postgres/source/snapshot.h"

/* Zeroed, it is ready. */
struct cdc_signals {
    struct cdc_table_ids requested;
};

/* Adds the tables that the offsets still request to `due`. */
void cdc_signals_load(struct cdc_signals *signals, const struct source_offset *offsets, int offsets_n,
                      struct cdc_table_ids *due);
/* After each poll: handles the signals that the events have kept, and adds the offset to the batch if it has
 * changed. Empty `due` when its tables have been sent. */
int cdc_signals_handle(struct cdc_signals *signals, struct postgres *db, struct cdc_events *events,
                       struct cdc_table_ids *due, struct source_batch *batch, struct connect_error *error);
void cdc_signals_free(struct cdc_signals *signals);

#endif
