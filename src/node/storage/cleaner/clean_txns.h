/* Private to storage/: the transactions in a log that is being cleaned (CleanedTransactionMetadata).
 *
 * The transaction index says which transactions are aborted. For each producer this remembers whether its
 * transaction is aborted, and whether batches of it were kept: a marker may be removed only when nothing of
 * its transaction is left. */
#ifndef OTTLA_NODE_STORAGE_CLEAN_TXNS_H
#define OTTLA_NODE_STORAGE_CLEAN_TXNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/hashmap.h"
#include "node/storage/log_internal.h"

struct clean_txns {
    const struct abort_entry *aborts; /* ascending by first offset; borrowed */
    int abort_count, next;
    struct hashmap open;
};

void clean_txns_init(struct clean_txns *t, const struct abort_entry *aborts, int n);
void clean_txns_free(struct clean_txns *t);
/* Does this batch of data belong to an aborted transaction? */
bool clean_txns_data(struct clean_txns *t, const uint8_t *batch);
/* A whole control batch: may it be removed? kept: the aborted transaction whose marker must stay, and whose
 * entry the cleaned segment needs; *has_kept says whether there is one. OE_CORRUPT: it is not a valid
 * control batch. */
int clean_txns_control(struct clean_txns *t, const uint8_t *batch, size_t n, bool *discard,
                       struct abort_entry *kept, bool *has_kept);

#endif
