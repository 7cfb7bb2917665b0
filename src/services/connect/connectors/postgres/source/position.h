/* How far the source has got, and that as an offset which Debezium understands too. Pure.
 *
 * The LSNs of changes neither rise from one transaction to the next, nor are they unique: the rows that COPY
 * writes to one page share theirs. Those of commits do both. So a position names its last transaction, and
 * within that an LSN and a count of the changes that share it. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_POSITION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_POSITION_H

#include "base/arena.h"
#include "base/kstr.h"
#include "services/connect/data/error.h"

struct cdc_position {
    /* Each transaction that committed before it has been sent. 0: only the slot knows. */
    int64_t done_lsn;
    bool is_in_snapshot;
    bool is_foreign;     /* it was read from an offset that Debezium or a user wrote */
    int64_t foreign_lsn; /* the done_lsn of the last such offset, or 0 */

    /* The last transaction that has been sent, whole or in part. */
    int64_t commit_lsn; /* the start of its commit; 0: there has been none, or the offset is foreign */
    uint32_t xid;
    int64_t time_us;

    /* Its last change that has been sent or left out, and how many had that LSN. */
    int64_t change_lsn, changes_at_lsn;
    char change_kind; /* enum pgoutput_kind; 0: the transaction has had none, or has ended */
};

static inline bool cdc_position_is_in_transaction(const struct cdc_position *position) {
    return position->commit_lsn && position->commit_lsn >= position->done_lsn;
}

/* 0 or OE_INVALID. */
int cdc_position_read(struct kstr offset, struct cdc_position *position, struct connect_error *error);
/* In the arena; NULL: it is full. */
const char *cdc_position_write(const struct cdc_position *position, struct arena *arena);

/* For messages, as in printf(CDC_LSN, CDC_LSN_PARTS(lsn)): "0/1A2B3C4". */
#define CDC_LSN "%X/%X"
#define CDC_LSN_PARTS(lsn) (unsigned)((uint64_t)(lsn) >> 32), (unsigned)(lsn)
#define CDC_START_AGAIN                                                                                      \
    "For a new snapshot, stop the connector, delete its offsets and resume it. That sends no deletes, so "   \
    "compare the copies with the database afterwards."

#endif
