#include "node/storage/producers/open_txns.h"

#include "kafka/record/batch.h"
#include "node/storage/log_internal.h"

bool log_find_open_txn(const struct log *l, int64_t producer_id, struct open_txn *out) {
    const struct producer *e = producers_find(&l->open->producers, producer_id);
    if (!e || e->txn_first_offset < 0) return false;

    int32_t last = e->count ? e->ring[(e->first + e->count - 1) % PRODUCER_BATCHES].last_sequence : -1;
    *out = (struct open_txn){e->txn_first_offset, e->since, last < 0 ? 0 : sequence_add(last, 1),
                             e->coordinator_epoch, e->epoch};
    return true;
}

bool log_may_have_open_txns(const struct log *l) {
    if (l->open) return l->open->producers.ongoing.n > 0;
    return l->unverified ? !l->decided || l->decided < l->written : l->had_open_txns;
}
