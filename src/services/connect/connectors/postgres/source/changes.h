/* Turns pgoutput's messages into records, and moves the position with them. Errors are as for a source.
 *
 * A database that was restored, or has failed over, gives the LSNs of the transactions that it lost to new
 * ones. So a stream does not simply start at the stored done_lsn, which would pass over those in silence:
 *
 * 1. If the slot still has the position's last transaction, the stream starts with that, and fails if it does
 *    not come. What has been sent of it is skipped.
 * 2. Otherwise it starts at the slot. Between there and done_lsn the connector has seen only keep-alives, so
 *    whatever comes is new.
 * 3. A foreign offset is trusted. What it has sent of the first transaction is skipped. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CHANGES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CHANGES_H

#include "base/hashmap.h"
#include "services/connect/connectors/postgres/source/events.h"
#include "services/connect/connectors/postgres/source/position.h"

struct cdc_changes {
    struct postgres *catalog;
    struct cdc_events *events;
    struct cdc_position position; /* after the last message */
    bool is_history_lost;         /* it has failed by rule 1 */

    /* private */
    struct cdc_position resumed; /* as stored; zeroed once the stream has passed it */
    struct hashmap relations;
    int unchecked_relations;          /* new ones since cdc_changes_check_dropped last asked */
    VEC(struct cdc_table *) replaced; /* records of the current batch may point into them */
    char *origin;                     /* replication origin of the transaction, or NULL */
    int64_t origin_lsn;
    bool is_commit_visible;
    int visibility_tries; /* how often that was found to be false */
};

/* slot_lsn is the slot's confirmed position. Returns the LSN at which the server is to start. */
int64_t cdc_changes_init(struct cdc_changes *changes, struct postgres *catalog, struct cdc_events *events,
                         const struct cdc_position *stored, int64_t slot_lsn);
void cdc_changes_free(struct cdc_changes *changes); /* also if it is zeroed */

/* The last batch is gone. */
void cdc_changes_begin_batch(struct cdc_changes *changes);
/* The frame need not outlive the call. */
int cdc_changes_add(struct cdc_changes *changes, const struct pgoutput_frame *frame,
                    struct source_batch *batch, struct connect_error *error);
/* The stream does not say when a table is dropped, and describes each table only once in a session. So only a
 * new session gets rid of their descriptions. *is_due: most are of dropped tables, and the stream is between
 * transactions. Seldom asks the catalog. */
int cdc_changes_check_dropped(struct cdc_changes *changes, bool *is_due, struct connect_error *error);
/* While this is so, the position is behind the stored one, and must not be stored. */
static inline bool cdc_changes_is_catching_up(const struct cdc_changes *changes) {
    return changes->resumed.commit_lsn;
}

#endif
