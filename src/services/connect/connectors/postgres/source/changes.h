/* Turns pgoutput's messages into records, and moves the position with them. Errors are as for a source.
 *
 * The server starts with the first transaction that committed at or after the position's done_lsn, and sends
 * it whole. If that is the one which was sent in part before, so many of its changes are skipped. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CHANGES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CHANGES_H

#include "base/hashmap.h"
#include "services/connect/connectors/postgres/source/events.h"
#include "services/connect/connectors/postgres/source/position.h"

struct cdc_changes {
    struct postgres *catalog;
    struct cdc_events *events;
    /* After the last message. Outside a transaction its commit_lsn is 0. */
    struct cdc_position position;

    /* private */
    struct cdc_position resumed; /* as stored; zeroed once the stream has passed it */
    struct hashmap relations;
    VEC(struct cdc_table *) replaced; /* records of the current batch may point into them */
    char *origin;                     /* of the transaction, or NULL */
    int64_t origin_lsn;
    bool is_commit_visible;
};

void cdc_changes_init(struct cdc_changes *changes, struct postgres *catalog, struct cdc_events *events,
                      const struct cdc_position *stored);
void cdc_changes_free(struct cdc_changes *changes); /* also if it is zeroed */

/* The last batch is gone. */
void cdc_changes_begin_batch(struct cdc_changes *changes);
/* The frame need not outlive the call. */
int cdc_changes_add(struct cdc_changes *changes, const struct pgoutput_frame *frame,
                    struct source_batch *batch, struct connect_error *error);
/* While this is so, the position is behind the stored one, and must not be stored. */
static inline bool cdc_changes_is_catching_up(const struct cdc_changes *changes) {
    return changes->resumed.commit_lsn;
}

#endif
