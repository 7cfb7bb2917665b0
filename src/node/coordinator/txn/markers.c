/* From Prepare… to Complete…: markers are sent, the runtime's owner says that they are written
 * (TXN_API_MARKED), the completion is recorded. An empty transaction (an abort for the sake of its epoch)
 * needs no marker. TransactionMarkerChannelManager. */
#include "base/assert.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/txn/internal.h"

static void send(struct txn_shard *s, struct txn_entry *e) {
    struct txn_markers m = {
        .id = e->id,
        .producer_id = e->now.producer_id,
        .epoch = e->now.epoch,
        .version = e->now.client_version,
        .coordinator_epoch = s->coordinator_epoch,
        .commit = e->now.state == TXN_PREPARE_COMMIT,
        .partitions = &e->now.partitions,
        .is_durable = e->is_durable,
    };
    e->markers_epoch = s->coordinator_epoch;
    s->env->send_markers(s->env->arg, &m);
}

void txn_send_markers(struct txn_shard *s, struct txn_entry *e, struct shard_now now) {
    ASSERT(txn_preparing(e) && !e->pending);
    txn_prepare_complete(e, now.wall);
    if (txn_partitions_empty(&e->now.partitions)) {
        e->retry_at = now.mono;
        txn_queue_add(&s->done, e);
    } else {
        send(s, e);
    }
}

static bool waits_for_markers(const struct txn_entry *e) {
    return txn_preparing(e) && e->pending && !e->replayed && !e->queued;
}

void txn_repeat_markers(struct txn_shard *s) {
    hashmap_each (struct txn_entry, entry, &s->ids)
        if (waits_for_markers(entry)) send(s, entry);
}

void txn_step_marked(struct txn_shard *s, const struct txn_event *event, struct shard_now now,
                     struct shard_result *r) {
    const struct txn_marked *in = event->request;
    struct txn_entry *e = txn_find(s, in->id);
    r->answer = true;
    if (in->stage == TXN_COMPLETED_DURABLY) {
        /* A job of a former epoch may have flushed the log before the completion was in it. */
        if (e && e->markers_epoch == in->coordinator_epoch) e->awaits_disk = false;
        return;
    }

    /* The job asks until the completion is in the log. Only a flush after that proves anything. */
    if (e && e->awaits_disk && e->queued) r->error = KERR_CONCURRENT_TRANSACTIONS;

    bool ours = e && waits_for_markers(e) && e->now.producer_id == in->producer_id &&
                e->now.epoch == in->epoch && e->markers_epoch == in->coordinator_epoch;
    /* They were sent in an epoch before: those of this one are still on their way, and a transaction of
     * version 1 that began before they are written would be ended by them. */
    if (!ours) return;
    if (in->fenced) {
        LOG_WARN("txn", "%.*s: another coordinator has taken over the transaction", (int)e->id.len, e->id.s);
        return;
    }
    e->awaits_disk = in->stage == TXN_MARKED_DURABLY;
    if (!txn_write(s, e, TXN_AFTER_COMPLETE, r)) {
        if (e->awaits_disk) r->error = KERR_CONCURRENT_TRANSACTIONS;
        txn_prepare_complete(e, now.wall);
        e->retry_at = now.mono;
        txn_queue_add(&s->done, e);
    }
}
