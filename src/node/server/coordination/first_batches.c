/* Called by handlers/produce. Calls server/coordinators/verification. */
#include "node/server/coordination/first_batches.h"

#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/err.h"
#include "kafka/record/batch.h"
#include "node/replica/read_lock.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/storage/log.h"
#include "node/storage/producers/shared_ids.h"

void first_batches_init(struct first_batches *f, struct request *r, enum verification_kind kind,
                        struct kstr transactional_id, const uint8_t *batch) {
    *f = (struct first_batches){.last = &f->first, .verify = verification_enabled(r->node)};
    verification_init(&f->call, r, kind, transactional_id, batch_producer_id(batch),
                      batch_producer_epoch(batch));
}

static struct kstr name_of(const struct replica *p) {
    return (struct kstr){p->topic->name, p->topic->name_len};
}

/* Otherwise the markers of one producer could decide the records of another. R-409 */
static bool doubts_owner(const struct first_batches *f, const struct replica *p, const uint8_t *batch) {
    return log_doubts_txn_owner(p->log, batch_producer_id(batch), f->call.add.id);
}

/* False: it has not, or the loop cannot tell. */
static bool transaction_has_begun(const struct first_batches *f, struct replica *p, const uint8_t *batch) {
    if (!replica_try_lock_to_read(p)) return false;

    bool has_begun = log_is_in_txn(p->log, batch_producer_id(batch), batch_producer_epoch(batch)) &&
                     !doubts_owner(f, p, batch);
    log_unlock(p->log);
    return has_begun;
}

/* A request may name a partition twice. */
static bool holds_batch_of(const struct first_batches *f, const struct replica *p) {
    const struct first_batch *b = f->first;
    while (b && b->replica != p) b = b->next;
    return b != NULL;
}

/* With the log's lock. If the replica does not lead, the append says so. */
static int take_guard(struct first_batch *b) {
    const struct verification_call *call = &b->all->call;
    if (!replica_leads(b->replica)) return 0;

    return log_verification_begin(b->replica->log, batch_producer_id(b->bytes),
                                  batch_producer_epoch(b->bytes), batch_base_sequence(b->bytes),
                                  call->kind == VERIFY_ADD, loop_wall(call->request->net->loop), &b->guard);
}

static bool take_first_guard(struct append_task *t, struct codec *codec) {
    struct first_batch *b = (struct first_batch *)t;
    b->err = take_guard(b);
    b->needs_answer =
        !b->err && replica_leads(b->replica) && (b->guard || doubts_owner(b->all, b->replica, b->bytes));
    return false;
}

int first_batches_hold(struct first_batches *f, struct replica *p, const uint8_t *batch, size_t n,
                       void *owner, struct appender *tasks) {
    if (!f->verify && f->call.kind != VERIFY_ADD) return 0;
    if (transaction_has_begun(f, p, batch) && !holds_batch_of(f, p)) return 0;

    struct first_batch *b = malloc(sizeof *b + n);
    if (!b) return OE_NOMEM;
    *b = (struct first_batch){.task = {.replica = p, .append = take_first_guard},
                              .all = f,
                              .replica = replica_ref(p),
                              .owner = owner,
                              .n = n};
    memcpy(b->bytes, batch, n);
    *f->last = b;
    f->last = &b->next;
    appender_add(tasks, &b->task);
    return OE_AGAIN;
}

/* What goes wrong here, the append says. */
static bool renew_guard(struct append_task *t, struct codec *codec) {
    take_guard((struct first_batch *)t);
    return false;
}

static void on_guards_renewed(struct append_task *t) {
    verification_repeat(&container_of(t, struct first_batches, barrier)->call);
}

static void renew_guards(struct verification_call *c) {
    struct first_batches *f = c->owner;
    struct appender tasks = {0};
    for (struct first_batch *b = f->first; b; b = b->next) {
        b->task.append = renew_guard;
        if (b->needs_answer) appender_add(&tasks, &b->task);
    }

    f->barrier = (struct append_task){.done = on_guards_renewed};
    appender_add(&tasks, &f->barrier);
    appender_flush(&tasks, c->request->net, NULL);
}

static void on_verified(struct verification_call *c) {
    struct first_batches *f = c->owner;
    f->verified(f);
}

void first_batches_ask(struct first_batches *f, void (*verified)(struct first_batches *f)) {
    for (const struct first_batch *b = f->first; b; b = b->next)
        if (b->needs_answer) verification_add(&f->call, name_of(b->replica), b->replica->index);
    if (txn_partitions_empty(&f->call.partitions)) {
        verified(f);
        return;
    }

    f->verified = verified;
    f->call.owner = f;
    f->call.again = renew_guards;
    verification_send(&f->call, on_verified);
}

int16_t first_batches_error(const struct first_batches *f, const struct first_batch *b) {
    if (!b->needs_answer) return 0;
    return verification_error(&f->call, name_of(b->replica), b->replica->index);
}

void first_batches_free(struct first_batches *f) {
    for (struct first_batch *b = f->first, *next; b; b = next) {
        next = b->next;
        replica_unref(b->replica);
        free(b);
    }
    f->first = NULL;
    verification_free(&f->call);
}
