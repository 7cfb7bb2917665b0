/* A transactional producer, as the reference's client is (TransactionManager): it gets its producer id,
 * writes, waits for the responses, and ends the transaction. It tries again while the coordinator is busy or
 * away. If it does not know the outcome of a write, it aborts. With version 1 it then gets a new epoch,
 * because its sequence numbers may have gaps. A fenced producer pauses for a while. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/init_producer_id.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "txn_world.h"

enum { TURN_MS = 150, CALL_MS = 2500, RECORD_MS = 3000, DEAD_MS = 12000, TXN_MS = 8000, LATE_MS = 6000 };

static struct sim *sim_of(struct producer *p) { return &p->w->sim; }

static void next(struct producer *p, int32_t ms) {
    sim_at(sim_of(p), &p->event, sim_of(p)->now + 1 + sim_below(sim_of(p), (uint32_t)ms));
}

static void become(struct producer *p, enum producer_state state) {
    p->state = state;
    next(p, TURN_MS);
}

static void begin_anew(struct producer *p, int32_t ms) {
    p->life++;
    p->waits = p->touched = p->broken = p->must_bump = false;
    p->token = 0;
    p->producer_id = -1;
    p->epoch = -1;
    p->state = WANTS_ID;
    memset(p->sequences, 0, sizeof p->sequences);
    sim_cancel(sim_of(p), &p->timeout);
    next(p, ms);
}

static bool comes_later(int16_t error) {
    return error == KERR_NOT_COORDINATOR || error == KERR_COORDINATOR_NOT_AVAILABLE ||
           error == KERR_COORDINATOR_LOAD_IN_PROGRESS || error == KERR_CONCURRENT_TRANSACTIONS ||
           error == KERR_REQUEST_TIMED_OUT;
}

static bool is_fenced(int16_t error) {
    return error == KERR_PRODUCER_FENCED || error == KERR_INVALID_PRODUCER_EPOCH ||
           error == KERR_INVALID_PRODUCER_ID_MAPPING;
}

/* ---- the producer id ---- */

static void on_id(void *owner, struct sim_call *c, const void *response) {
    struct producer *p = owner;
    const struct init_producer_id_response *r = response;
    p->call = NULL;
    int16_t error = r ? r->error_code : KERR_REQUEST_TIMED_OUT;
    sim_note(sim_of(p), "producer %d (%s): InitProducerId: %s, %lld epoch %d", p->number, txn_names[p->name],
             kerr_name(error), (long long)(r ? r->producer_id : -1), r ? r->producer_epoch : -1);
    if (error && is_fenced(error)) {
        begin_anew(p, DEAD_MS);
    } else if (error) {
        if (!comes_later(error))
            sim_violation(sim_of(p), "unexpected-answer", "InitProducerId: %s", kerr_name(error));
        next(p, TURN_MS);
    } else {
        p->producer_id = r->producer_id;
        p->epoch = r->producer_epoch;
        p->must_bump = false;
        memset(p->sequences, 0, sizeof p->sequences);
        check_txn_producer(&p->w->check, p->name, p->producer_id, p->epoch);
        become(p, READY);
    }
}

static void ask_id(struct producer *p) {
    struct sim_call *c = sim_call_begin(&p->w->host, TXN_API_INIT, 0, p, on_id);
    struct init_producer_id_request *q = arena_alloc(&c->arena, sizeof *q);
    init_producer_id_request_init(q);
    q->transactional_id = kstr_of(txn_names[p->name]);
    q->transaction_timeout_ms = TXN_MS;
    q->producer_id = p->state == WANTS_EPOCH ? p->producer_id : -1;
    q->producer_epoch = p->state == WANTS_EPOCH ? p->epoch : -1;
    c->once = true;
    p->call = c;
    sim_call_send(c, q, CALL_MS);
}

/* ---- the end ---- */

static void ended(struct producer *p, const struct txn_ended *e, int64_t served) {
    check_txn_told(&p->w->check, p->token, p->commit, p->name, p->producer_id, p->epoch, served);
    p->token = 0;
    p->touched = p->broken = false;
    if (p->version >= 2) {
        p->producer_id = e->producer_id;
        p->epoch = e->epoch;
        memset(p->sequences, 0, sizeof p->sequences);
    }
    become(p, p->must_bump && p->version < 2 ? WANTS_EPOCH : READY);
}

static void on_ended(void *owner, struct sim_call *c, const void *response) {
    struct producer *p = owner;
    const struct txn_ended *e = response;
    p->call = NULL;
    int16_t error = e ? e->error : KERR_REQUEST_TIMED_OUT;
    sim_note(sim_of(p), "producer %d (%s): transaction %d: EndTxn %s: %s", p->number, txn_names[p->name],
             p->token, p->commit ? "commit" : "abort", kerr_name(error));
    if (!error)
        ended(p, e, c->served);
    else if (comes_later(error))
        next(p, TURN_MS);
    else if (is_fenced(error) || error == KERR_INVALID_TXN_STATE)
        begin_anew(p, DEAD_MS);
    else
        sim_violation(sim_of(p), "unexpected-answer", "EndTxn: %s", kerr_name(error));
}

static void end(struct producer *p) {
    struct sim_call *c = sim_call_begin(&p->w->host, TXN_API_END, 0, p, on_ended);
    struct txn_end *q = arena_calloc(&c->arena, 1, sizeof *q);
    *q = (struct txn_end){.id = kstr_of(txn_names[p->name]),
                          .producer_id = p->producer_id,
                          .epoch = p->epoch,
                          .client_version = p->version >= 2 ? 2 : 0,
                          .commit = p->commit};
    c->once = p->version < 2;
    p->call = c;
    sim_call_send(c, q, CALL_MS);
}

/* ---- records ---- */

struct letter {
    struct sim_event event;
    struct txn_world *w;
    struct txn_record r;
};

static void on_letter(struct sim_event *e) {
    struct letter *l = (struct letter *)e;
    txn_part_produce(l->w, &l->r);
    free(l);
}

static void post(struct producer *p, const struct txn_record *r, int64_t at) {
    struct letter *l = xcalloc(1, sizeof *l);
    *l = (struct letter){.event.run = on_letter, .w = p->w, .r = *r};
    sim_at(sim_of(p), &l->event, at);
}

static void on_lost(struct sim_event *e) {
    struct producer *p = container_of(e, struct producer, timeout);
    p->waits = false;
    p->broken = p->must_bump = true;
    next(p, TURN_MS);
}

void producer_written(struct txn_world *w, const struct txn_record *r, int16_t error) {
    struct producer *p = &w->producers[r->producer];
    if (p->life != r->life || !p->waits || p->waits_for != r->number) return;
    p->waits = false;
    sim_cancel(&w->sim, &p->timeout);
    if (!error) p->sequences[r->part]++;
    if (is_fenced(error)) {
        begin_anew(p, DEAD_MS);
        return;
    }
    if (error) p->broken = p->must_bump = true;
    next(p, TURN_MS);
}

static void send_record(struct producer *p) {
    struct sim *s = sim_of(p);
    struct txn_record r = {.producer = p->number,
                           .life = p->life,
                           .number = ++p->w->writes,
                           .version = p->version,
                           .part = p->part,
                           .token = p->token,
                           .producer_id = p->producer_id,
                           .epoch = p->epoch,
                           .sequence = p->sequences[p->part]};
    p->waits = true;
    p->waits_for = r.number;
    p->touched = true;
    p->timeout.run = on_lost;
    sim_at(s, &p->timeout, s->now + RECORD_MS);
    int64_t soon = s->now + sim_below(s, (uint32_t)s->faults.delay_ms + 1);
    if (!sim_chance(s, s->faults.lose_request)) post(p, &r, soon);
    if (p->version < 2) return;
    if (sim_chance(s, s->faults.repeat)) post(p, &r, soon + sim_below(s, LATE_MS));
    if (sim_chance(s, s->faults.late)) post(p, &r, soon + RECORD_MS + sim_below(s, LATE_MS));
}

static void on_added(void *owner, struct sim_call *c, const void *response) {
    struct producer *p = owner;
    const struct txn_added *a = response;
    p->call = NULL;
    int16_t error = a ? a->error : KERR_REQUEST_TIMED_OUT;
    if (!error) {
        send_record(p);
        return;
    }
    if (is_fenced(error)) {
        begin_anew(p, DEAD_MS);
        return;
    }
    p->writes++; /* try again */
    p->broken |= !comes_later(error);
    next(p, TURN_MS);
}

static void write(struct producer *p) {
    p->part = (int)sim_below(sim_of(p), TXN_PARTS);
    p->writes--;
    if (p->version >= 2) {
        send_record(p);
        return;
    }
    struct sim_call *c = sim_call_begin(&p->w->host, TXN_API_ADD, 0, p, on_added);
    struct txn_add *q = arena_calloc(&c->arena, 1, sizeof *q);
    *q = (struct txn_add){.id = kstr_of(txn_names[p->name]),
                          .producer_id = p->producer_id,
                          .epoch = p->epoch,
                          .partitions = txn_one_partition(&c->arena, p->part)};
    c->once = true;
    p->touched = true;
    p->call = c;
    sim_call_send(c, q, CALL_MS);
}

/* ---- turns ---- */

static bool misbehaves(struct producer *p) {
    if (p->w->calm || !sim_chance(sim_of(p), 12)) return false;
    bool dies = sim_chance(sim_of(p), 500);
    sim_note(sim_of(p), "producer %d %s in transaction %d", p->number, dies ? "dies" : "hangs", p->token);
    if (dies && p->call) sim_call_forget(p->call);
    if (dies) p->call = NULL;
    if (dies)
        begin_anew(p, DEAD_MS);
    else
        next(p, 2 * TXN_MS);
    return true;
}

static void on_turn(struct sim_event *e) {
    struct producer *p = (struct producer *)e;
    struct sim *s = sim_of(p);
    if (p->call || p->waits) return; /* the next turn comes with the response */
    if (misbehaves(p)) return;
    switch (p->state) {
    case WANTS_ID:
    case WANTS_EPOCH: ask_id(p); break;
    case READY:
        if (p->w->calm) return;
        p->token = check_txn_begin(&p->w->check);
        p->writes = 1 + (int)sim_below(s, 4);
        become(p, WRITING);
        break;
    case WRITING:
        if (p->writes && !p->broken) {
            write(p);
            break;
        }
        p->commit = !p->broken && sim_chance(s, 650);
        become(p, p->touched ? ENDING : READY);
        break;
    case ENDING: end(p); break;
    }
}

void producer_begin(struct producer *p, struct txn_world *w, int number) {
    *p = (struct producer){.event.run = on_turn, .w = w, .number = number, .name = number % TXN_NAMES};
    p->version = w->version < 2 || number % 4 == 3 ? 1 : 2;
    /* The second producer with the same id starts later, and fences the first. */
    begin_anew(p, number < TXN_NAMES ? TURN_MS : 2 * DEAD_MS);
}

void producer_end(struct producer *p) {
    sim_cancel(sim_of(p), &p->event);
    sim_cancel(sim_of(p), &p->timeout);
    if (p->call) sim_call_forget(p->call);
    p->call = NULL;
    p->life++;
}
