/* The transactions that are open in a log. With the log's lock held. */
#ifndef OTTLA_NODE_STORAGE_OPEN_TXNS_H
#define OTTLA_NODE_STORAGE_OPEN_TXNS_H

#include <stdbool.h>
#include <stdint.h>

struct log;

struct open_txn {
    int64_t first_offset;
    /* The log has all of its records with these sequence numbers. After a restart it may have earlier
     * ones. */
    int32_t first_sequence, next_sequence;
    int32_t coordinator_epoch; /* from the producer's last marker; -1: there is none */
    int16_t epoch;
};

/* The log is open. false: the producer has no open transaction in it. */
bool log_find_open_txn(const struct log *l, int64_t producer_id, struct open_txn *out);
/* Does not open the log, and is exact if that is open. For a closed one the manifest says it, or after a
 * crash the write marks. Without those it is true, but false after a clean stop of Apache Kafka or an earlier
 * version. */
bool log_may_have_open_txns(const struct log *l);

#endif
