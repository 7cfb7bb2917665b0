/* FlushTransaction, a request of ottla's own, by which its services get transactions that a power cut cannot
 * tear. It names a transaction's partitions and its group. The node answers when those that it leads
 * are on its disk, and so is the transaction's state if it coordinates that. The response says which these
 * are. A log whose records two replicas must have is not flushed.
 *
 * A power cut may have come since the records were acknowledged. So the coordinator must still know all the
 * partitions, and each log must have exactly the producer's records. Otherwise the error is
 * INVALID_TXN_STATE.
 *
 * A producer that has just got its epoch names nothing. The node then aborts the transactions that earlier
 * epochs have left open, since the coordinator has forgotten them. */
#include "node/server/handlers/handlers.h"

#include <stdlib.h>

#include "api/flush_transaction.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/txn/shard.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/role.h"
#include "node/server/coordination/coord_call.h"
#include "node/server/coordination/markers.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/partitions/asked_partition.h"
#include "node/server/partitions/own_append.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"
#include "node/storage/producers/open_txns.h"

typedef struct flush_transaction_request_partition written_partition;

struct flush {
    struct request *request;
    const struct flush_transaction_request *in;
    struct flush_transaction_response out;
    struct txn_add question;
    struct txn_partitions partitions; /* owned, until the coordinator has answered */
    _Atomic int32_t left;
    _Atomic int16_t error;
};

static void answer(struct request *r) {
    struct flush *f = r->state;
    f->out.error_code = f->error;
    request_finish(r, &f->out);
}

static void settle(struct flush *f, int16_t error) { /* any thread */
    if (error) f->error = error;
    if (atomic_fetch_sub(&f->left, 1) == 1) request_resume(f->request, answer);
}

static bool is_new_epoch(const struct flush_transaction_request *in) {
    return in->partitions_n <= 0 && in->group_id.len < 0;
}

static written_partition partition_of_key(const struct node *n, enum coordinator_kind kind, struct kstr key) {
    return (written_partition){coordinators_topic(n->coordinators, kind),
                               coord_partition_of(coordinators_get(n->coordinators, kind), key)};
}

/* ---- flushing ---- */

enum expected { ANY_RECORDS, OPEN_TRANSACTION, EXACT_RECORDS };

/* A snapshot of the producers knows only their last batches, so after a restart the log must be read. */
static bool begins_as_written(struct log *log, const struct open_txn *txn, const written_partition *written) {
    if (txn->first_offset < written->first_offset) return false;
    bool is_bounded = txn->first_offset == written->first_offset || written->first_offset > 0;
    if (is_bounded && txn->first_sequence == written->first_sequence) return true;

    uint8_t *batch;
    size_t len;
    if (log_read_batch(log, txn->first_offset, &batch, &len)) return false;
    bool is_first = batch_base_offset(batch) == txn->first_offset &&
                    batch_producer_epoch(batch) == txn->epoch &&
                    batch_base_sequence(batch) == written->first_sequence;
    free(batch);
    return is_first;
}

static bool has_records(const struct flush *f, struct log *log, const written_partition *written,
                        enum expected expected) {
    struct open_txn txn;
    bool is_open = log_find_open_txn(log, f->in->producer_id, &txn);
    if (expected == ANY_RECORDS) return true;
    if (expected == EXACT_RECORDS && written->first_sequence == written->next_sequence) return !is_open;
    if (!is_open || txn.epoch != f->in->producer_epoch) return false;

    /* One that begins earlier continues a forgotten transaction, which the commit would include. */
    return expected == OPEN_TRANSACTION ||
           (txn.next_sequence == written->next_sequence && begins_as_written(log, &txn, written));
}

static void on_flushed(void *flush, int64_t next, int err) { settle(flush, err ? kerr_of_commit(err) : 0); }

/* Returns whether this node leads the partition. */
static bool flush_partition(struct flush *f, written_partition written, enum expected expected) {
    struct replica *p = own_lock_leader(f->request->node, written.topic, written.partition_index);
    if (!p) return false;

    if (own_needs_disk(p)) {
        f->out.is_needed = true;
        if (!has_records(f, p->log, &written, expected)) f->error = KERR_INVALID_TXN_STATE;
        f->left++;
        own_await_disk_locked(p, on_flushed, f);
    }
    log_unlock(p->log);
    replica_unref(p);
    return true;
}

static void flush_partitions(struct flush *f) {
    const struct flush_transaction_request *in = f->in;
    const struct node *n = f->request->node;
    f->out.has_state =
        flush_partition(f, partition_of_key(n, COORDINATOR_TXN, in->transactional_id), ANY_RECORDS);
    if (in->group_id.len >= 0)
        f->out.has_group =
            flush_partition(f, partition_of_key(n, COORDINATOR_GROUP, in->group_id), OPEN_TRANSACTION);

    for (int32_t i = 0; i < in->partitions_n; i++)
        if (flush_partition(f, in->partitions[i], EXACT_RECORDS))
            f->out.has_partitions[f->out.has_partitions_n++] = i;
}

/* ---- forgotten transactions ---- */

struct abort {
    struct marker_write write; /* first */
    struct marker_slot slot;
    char topic[];
};

static void on_aborted(struct marker_write *write) { /* any thread; the log's lock may be held */
    struct abort *abort = (struct abort *)write;
    struct flush *f = write->owner;
    int16_t error = abort->slot.error;
    free(abort);
    settle(f, error == KERR_NOT_LEADER_OR_FOLLOWER ? error : 0); /* a group coordinator is still loading */
}

/* A replica takes its role only some time after its log has been recovered. */
static bool is_about_to_lead(const struct flush *f, const struct replica *p) {
    const struct partition *assigned =
        image_partition(request_image(f->request), p->topic->name, p->topic->name_len, p->index);
    return assigned && assigned->leader == f->request->node->id && !p->leads && !log_is_offline(p->log);
}

static void abort_if_forgotten(struct flush *f, struct replica *p) {
    if (logdir_hangs(log_dir(p->log))) return;
    if (replica_recovers(p)) {
        f->error = KERR_COORDINATOR_LOAD_IN_PROGRESS;
        return;
    }

    struct open_txn txn;
    log_lock(p->log);
    bool may_have_one = log_may_have_open_txns(p->log);
    if (may_have_one && is_about_to_lead(f, p)) f->error = KERR_COORDINATOR_LOAD_IN_PROGRESS;
    bool is_forgotten =
        may_have_one && replica_leads(p) && !replica_is_mirror(p) && !replica_open(p, clock_wall_ms()) &&
        log_find_open_txn(p->log, f->in->producer_id, &txn) && txn.epoch < f->in->producer_epoch;
    log_unlock(p->log);
    if (!is_forgotten) return;

    LOG_WARN("txn",
             "%.*s: aborting the transaction at offset %lld of %s, which its coordinator has forgotten",
             f->in->transactional_id.len, f->in->transactional_id.s, (long long)txn.first_offset,
             log_name(p->log));
    size_t len;
    const char *topic = log_topic(p->log, &len);
    struct abort *abort = xcalloc(1, sizeof *abort + len);
    abort->slot = (struct marker_slot){{memcpy(abort->topic, topic, len), (int32_t)len}, p->index};

    /* With the old epoch, the marker cannot end a transaction that has begun meanwhile. */
    abort->write =
        (struct marker_write){.node = f->request->node,
                              .producer_id = f->in->producer_id,
                              .coordinator_epoch = txn.coordinator_epoch < 0 ? 0 : txn.coordinator_epoch,
                              .epoch = txn.epoch,
                              .is_durable = true,
                              .n = 1,
                              .slots = &abort->slot,
                              .done = on_aborted,
                              .owner = f};
    f->left++;
    marker_writes_begin(&abort->write, 1, f->request->net->loop);
}

static void abort_forgotten(struct flush *f) {
    size_t n;
    struct replica **all = replicas_all(f->request->node->partitions->replicas, &n);
    for (size_t i = 0; i < n; i++) {
        abort_if_forgotten(f, all[i]);
        replica_unref(all[i]);
    }
    free(all);
}

/* ---- the request ---- */

static void flush_and_abort(struct request *r) { /* in a job */
    struct flush *f = r->state;
    flush_partitions(f);
    if (!f->error && is_new_epoch(f->in) && (f->out.is_needed || !f->out.has_state)) abort_forgotten(f);
}

static void on_begun(struct request *r) { settle(r->state, 0); }

static void on_verified(struct request *r) {
    struct flush *f = ((struct coord_call *)r->state)->context;
    txn_partitions_free(&f->partitions);
    const struct txn_added *verdict = coord_call_response(r);
    if (!verdict) return;

    r->state = f;
    f->left = 1;
    f->error = verdict->error;
    if (!f->error && verdict->missing.n && !is_new_epoch(f->in)) f->error = KERR_INVALID_TXN_STATE;

    if (f->error)
        settle(f, 0);
    else
        request_run_job(r, NULL, flush_and_abort, on_begun);
}

/* The coordinator's answer also proves that the producer id is that of the transactional id, and that the
 * sender may write to the partitions. */
void handle_flush_transaction(struct request *r, const struct flush_transaction_request *in) {
    struct flush *f = request_alloc(r, sizeof *f);
    *f = (struct flush){r, in,
                        .question = {in->transactional_id, in->producer_id, in->producer_epoch,
                                     .verify_only = true, .partitions = &f->partitions,
                                     .makes_durable = !is_new_epoch(in)}};
    flush_transaction_response_init(&f->out);
    size_t n = (size_t)in->partitions_n;
    struct asked_partition *asked = request_array(r, n + 1, sizeof *asked);
    f->out.has_partitions = request_array(r, n + 1, sizeof *f->out.has_partitions);
    struct coord_call *call = asked && f->out.has_partitions ? coord_call_begin(r, COORDINATOR_TXN, 1) : NULL;
    if (!call) {
        request_fail(r, "out of memory");
        return;
    }

    for (size_t i = 0; i < n; i++)
        asked[i] = (struct asked_partition){.topic = in->partitions[i].topic,
                                            .partition = in->partitions[i].partition_index};
    asked_sort(asked, n); /* so that each is added at the end */
    for (size_t i = 0; i < n; i++) txn_partitions_add(&f->partitions, asked[i].topic, asked[i].partition);

    /* Another broker reports errors only by partition, so it is asked about one in any case. */
    written_partition offsets =
        partition_of_key(r->node, COORDINATOR_GROUP, in->group_id.len < 0 ? KSTR("") : in->group_id);
    if (in->group_id.len >= 0 || is_new_epoch(in))
        txn_partitions_add(&f->partitions, offsets.topic, offsets.partition_index);

    call->context = f;
    call->ops[0].api = TXN_API_ADD;
    call->ops[0].request = &f->question;
    coord_call_ask(call, on_verified);
}
