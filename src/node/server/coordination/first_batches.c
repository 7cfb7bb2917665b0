/* Called by handlers/produce. Calls server/coordinators/verification. */
#include "node/server/coordination/first_batches.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "kafka/record/batch.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/appender.h"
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

/* Must the coordinator be asked, with which guard? With the log's lock held. */
static int begin(const struct first_batches *f, struct replica *p, const uint8_t *batch, int64_t now,
                 uint64_t *guard) {
    if (!replica_leads(p)) return 0; /* the append says so */
    return log_verification_begin(p->log, batch_producer_id(batch), batch_producer_epoch(batch),
                                  batch_base_sequence(batch), f->call.kind == VERIFY_ADD, now, guard);
}

static int begin_first(const struct first_batches *f, struct replica *p, const uint8_t *batch,
                       uint64_t *guard, bool *waits) {
    struct loop *loop = f->call.request->net->loop;
    appender_flush(&burst_here()->appender); /* what came before it may have begun the transaction */
    uint32_t left = loop_leave(loop);
    log_lock(p->log);
    if (replica_leads(p)) replica_open(p, loop_wall(loop));
    int err = begin(f, p, batch, loop_wall(loop), guard);

    /* Otherwise the markers of one producer could decide the records of another. R-409 */
    *waits = *guard ||
             (replica_leads(p) && log_doubts_txn_owner(p->log, batch_producer_id(batch), f->call.add.id));
    log_unlock(p->log);
    loop_return(loop, left);
    return err;
}

int first_batches_hold(struct first_batches *f, struct replica *p, const uint8_t *batch, size_t n,
                       void *owner) {
    uint64_t guard = 0;
    bool waits;
    if (!f->verify && f->call.kind != VERIFY_ADD) return 0;
    int err = begin_first(f, p, batch, &guard, &waits);
    if (err || !waits) return err;
    struct first_batch *b = malloc(sizeof *b + n);
    if (!b) return OE_NOMEM;
    *b = (struct first_batch){.replica = replica_ref(p), .owner = owner, .guard = guard, .n = n};
    memcpy(b->bytes, batch, n);
    *f->last = b;
    f->last = &b->next;
    verification_add(&f->call, name_of(p), p->index);
    return OE_AGAIN;
}

/* What goes wrong here the append says. */
static void begin_again(struct verification_call *c) {
    const struct first_batches *f = c->owner;
    struct loop *loop = c->request->net->loop;
    int64_t now = loop_wall(loop);
    uint32_t left = loop_leave(loop);
    for (struct first_batch *b = f->first; b; b = b->next) {
        log_lock(b->replica->log);
        begin(f, b->replica, b->bytes, now, &b->guard);
        log_unlock(b->replica->log);
    }
    loop_return(loop, left);
}

static void on_verified(struct verification_call *c) {
    struct first_batches *f = c->owner;
    f->verified(f);
}

void first_batches_ask(struct first_batches *f, void (*verified)(struct first_batches *f)) {
    ASSERT(!burst_here()->appender.first); /* an append would use the arena together with the coordinator */

    struct request *r = f->call.request;
    struct kstr *id = &f->call.add.id; /* it points into the connection's buffer */
    char *copy = request_alloc(r, (size_t)id->len + 1);
    if (id->len > 0) memcpy(copy, id->s, (size_t)id->len);
    id->s = copy;
    f->verified = verified;
    f->call.owner = f;
    f->call.again = begin_again;
    request_run_alone(r);
    verification_send(&f->call, on_verified);
}

int16_t first_batches_error(const struct first_batches *f, const struct first_batch *b) {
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
