/* How far the source has got, and that as an offset which Debezium understands too. Pure.
 *
 * The LSNs of changes neither rise from one transaction to the next, nor are they unique: the rows that COPY
 * writes to one page share theirs. Those of commits do both. So a position is the end of the last whole
 * transaction, and a count of changes within the next one. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_POSITION_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_POSITION_H

#include "base/arena.h"
#include "base/kstr.h"
#include "services/connect/data/error.h"

struct cdc_position {
    /* Each transaction that committed before it has been sent. 0: only the slot knows. */
    int64_t done_lsn;
    bool is_in_snapshot;
    bool is_foreign; /* it was read from an offset that Debezium or a user wrote */

    /* The transaction that has been sent in part: the start of its commit, or 0. */
    int64_t commit_lsn;
    int64_t changes; /* of it that have been sent or left out */

    /* Debezium's way to say that: the last change, and how many had its LSN. */
    uint32_t xid;
    int64_t time_us;
    int64_t change_lsn, changes_at_lsn;
    char change_kind; /* enum pgoutput_kind; 0: the transaction has had none, or has ended */
};

/* 0 or OE_INVALID. */
int cdc_position_read(struct kstr offset, struct cdc_position *position, struct connect_error *error);
/* In the arena; NULL: it is full. */
const char *cdc_position_write(const struct cdc_position *position, struct arena *arena);

/* For messages, as in printf(CDC_LSN, CDC_LSN_PARTS(lsn)): "0/1A2B3C4". */
#define CDC_LSN "%X/%X"
#define CDC_LSN_PARTS(lsn) (unsigned)((uint64_t)(lsn) >> 32), (unsigned)(lsn)

#endif
