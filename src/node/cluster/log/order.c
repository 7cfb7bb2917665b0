/* The order of the log's batches. No checksum covers a batch's offset or epoch, but in this log both follow
 * from the batch before: offsets have no gaps, and an epoch begins only with a LeaderChange record.
 *
 * So the node keeps its own list of the epochs since the snapshot that it has loaded. It is built from
 * batches that were checked in this way, and elections do not depend on leader-epoch-checkpoint.
 *
 * Invariants: the list is never empty. Its first entry stands for a snapshot, or for the empty log. Epochs
 * ascend, offsets do not descend, and k->last_epoch is that of the last entry. */
#include "node/cluster/log/node_internal.h"

#include "base/assert.h"
#include "base/vec.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"

static bool begins_epoch(const uint8_t *batch, size_t size) {
    struct control_record first;
    return batch_is_control(batch) && !control_read(batch, size, &first) &&
           first.type_raw == CONTROL_LEADER_CHANGE;
}

bool kraft_batch_continues(const uint8_t *batch, size_t size, struct raft_end end) {
    if (batch_magic(batch) != 2 || batch_base_offset(batch) != end.offset) return false;
    int32_t epoch = batch_leader_epoch(batch);
    return begins_epoch(batch, size) ? epoch > end.epoch : epoch == end.epoch;
}

void kraft_reset_end(struct kraft *k, struct snapshot_id id) {
    kraft_drop_served(k);
    k->epochs.n = 0;
    vec_push(&k->epochs, (struct epoch_begin){id.offset, id.epoch});
    k->end = id.offset;
    k->last_epoch = id.epoch;
}

void kraft_advance_end(struct kraft *k, const uint8_t *batch) {
    int32_t epoch = batch_leader_epoch(batch);
    ASSERT(batch_base_offset(batch) == k->end && epoch >= k->last_epoch);
    if (epoch > k->last_epoch) vec_push(&k->epochs, (struct epoch_begin){k->end, epoch});
    k->end = batch_last_offset(batch) + 1;
    k->last_epoch = epoch;
}

void kraft_lower_end(struct kraft *k, int64_t end) {
    ASSERT(end >= k->epochs.at[0].offset && end <= k->end);
    kraft_drop_served(k);
    while (k->epochs.n > 1 && k->epochs.at[k->epochs.n - 1].offset >= end) k->epochs.n--;
    k->end = end;
    k->last_epoch = k->epochs.at[k->epochs.n - 1].epoch;
}

void kraft_trim_epochs(struct kraft *k) {
    while (k->epochs.n > 1 && k->epochs.at[1].offset < k->start) vec_remove(&k->epochs, 0);
}

int32_t kraft_epoch_at(const struct kraft *k, int64_t offset) {
    for (int32_t i = k->epochs.n; i-- > 0;)
        if (k->epochs.at[i].offset <= offset) return k->epochs.at[i].epoch;
    return -1;
}

bool kraft_find_epoch_end(const struct kraft *k, int32_t epoch, struct raft_end *end) {
    int32_t later = 0;
    while (later < k->epochs.n && k->epochs.at[later].epoch <= epoch) later++;
    if (later == 0) return false;

    int32_t found = k->epochs.at[later - 1].epoch;
    end->offset = later < k->epochs.n ? k->epochs.at[later].offset : k->end;
    end->epoch = found > 0 ? found : epoch; /* epoch 0 has no records */
    return true;
}

void kraft_distrust_last_epoch(struct kraft *k) {
    int64_t begin = k->epochs.at[k->epochs.n - 1].offset;
    if (k->epochs.n == 1 || k->end - begin > RAFT_CONTROL_MAX) return;

    kraft_lower_end(k, begin);
    voter_history_truncate(&k->history, begin);
}
