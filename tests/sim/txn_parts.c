/* The partitions of txn_world.h. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "kafka/wire/kerr.h"
#include "base/mem.h"
#include "txn_world.h"

enum { VERIFY_MS = 2000, MARKED_MS = 3000 };

static struct kstr topic(void) { return KSTR("t"); }

struct txn_partitions *txn_one_partition(struct arena *a, int part) {
    struct txn_partitions *set = arena_calloc(a, 1, sizeof *set);
    struct txn_topic *t = arena_calloc(a, 1, sizeof *t);
    int32_t index = part;
    *t = (struct txn_topic){.name = topic(), .partitions = {arena_memdup(a, &index, sizeof index), 1, 1}};
    *set = (struct txn_partitions){.at = t, .n = 1, .cap = 1};
    return set;
}

/* ---- records ---- */

/* A record and, while it is verified, its guard. */
struct arrival {
    struct sim_event event;
    struct txn_world *w;
    struct txn_record r;
    int guard;
    int16_t error;
};

static void answered(struct sim_event *e) {
    struct arrival *a = (struct arrival *)e;
    producer_written(a->w, &a->r, a->error);
    free(a);
}

static void answer(struct arrival *a, int16_t error) {
    struct sim *s = &a->w->sim;
    a->error = error;
    a->event.run = answered;
    if (sim_chance(s, s->faults.lose_answer))
        free(a);
    else
        sim_at(s, &a->event, s->now + sim_below(s, (uint32_t)s->faults.delay_ms + 1));
}

static int16_t append(struct arrival *a) {
    const struct txn_record *r = &a->r;
    struct txn_seen *s = &a->w->parts[r->part].seen[r->producer_id];
    if (r->epoch < s->epoch) return KERR_INVALID_PRODUCER_EPOCH;
    if (r->epoch == s->epoch && r->sequence < s->sequence) return KERR_NONE; /* a repeated write */
    if (r->sequence != (r->epoch == s->epoch ? s->sequence : 0)) return KERR_OUT_OF_ORDER_SEQUENCE_NUMBER;
    bool goes_on = s->open && s->epoch == r->epoch;
    if (!goes_on && !a->w->unverified && (!a->guard || a->guard != s->guard)) return KERR_INVALID_TXN_STATE;
    s->guard = 0;
    s->epoch = r->epoch;
    s->sequence = r->sequence + 1;
    s->open = true;
    ASSERT(s->tokens_n < OPEN_TOKENS);
    s->tokens[s->tokens_n++] = r->token;
    check_txn_written(&a->w->check, r->token, r->part);
    return KERR_NONE;
}

static void on_verified(void *owner, struct sim_call *c, const void *response) {
    struct arrival *a = owner;
    const struct txn_added *added = response;
    int16_t error = !added             ? KERR_NOT_ENOUGH_REPLICAS
                    : added->error     ? added->error
                    : added->missing.n ? KERR_TRANSACTION_ABORTABLE
                                       : KERR_NONE;
    answer(a, error ? error : append(a));
}

static void verify(struct arrival *a) {
    struct sim_call *c = sim_call_begin(&a->w->host, TXN_API_ADD, 0, a, on_verified);
    struct txn_add *q = arena_calloc(&c->arena, 1, sizeof *q);
    const struct producer *p = &a->w->producers[a->r.producer];
    *q = (struct txn_add){.id = kstr_of(txn_names[p->name]),
                          .producer_id = a->r.producer_id,
                          .epoch = a->r.epoch,
                          .client_version = a->r.version >= 2 ? 2 : 0,
                          .verify_only = a->r.version < 2,
                          .partitions = txn_one_partition(&c->arena, a->r.part)};
    c->once = true;
    sim_call_send(c, q, VERIFY_MS);
}

void txn_part_produce(struct txn_world *w, const struct txn_record *r) {
    struct arrival *a = xcalloc(1, sizeof *a);
    struct txn_seen *s = &w->parts[r->part].seen[r->producer_id];
    *a = (struct arrival){.w = w, .r = *r};
    if (r->epoch < s->epoch || (s->open && s->epoch == r->epoch) || w->unverified) {
        answer(a, append(a));
        return;
    }
    if (!s->guard) s->guard = ++w->guards;
    a->guard = s->guard;
    verify(a);
}

/* ---- markers ---- */

/* The markers of a transaction, on their way to each of its partitions. */
struct markers {
    struct txn_world *w;
    char id[16];
    int64_t producer_id;
    int16_t epoch, version;
    int32_t coordinator_epoch;
    bool commit, fenced;
    int left;
};

struct marker {
    struct sim_event event;
    struct markers *job;
    int part;
};

static void on_marked(void *owner, struct sim_call *c, const void *response) {}

static void tell(struct markers *m) {
    struct sim_call *c = sim_call_begin(&m->w->host, TXN_API_MARKED, 0, m->w, on_marked);
    struct txn_marked *q = arena_calloc(&c->arena, 1, sizeof *q);
    *q = (struct txn_marked){.id = kstr_of(arena_strndup(&c->arena, m->id, strlen(m->id))),
                             .producer_id = m->producer_id,
                             .epoch = m->epoch,
                             .coordinator_epoch = m->coordinator_epoch,
                             .fenced = m->fenced};
    /* It is sent within one node, so it is lost only together with the coordinator. The next coordinator then
     * sends the markers. */
    c->certain = true;
    sim_call_send(c, q, MARKED_MS);
}

/* The check of ProducerAppendInfo.checkProducerEpoch. */
static bool refused(const struct markers *m, const struct txn_seen *s) {
    bool again = m->epoch == s->epoch && !s->open;
    return m->version >= 2 ? m->epoch <= s->epoch && !again : m->epoch < s->epoch;
}

static void mark(struct markers *m, int part) {
    struct txn_part *p = &m->w->parts[part];
    struct txn_seen *s = &p->seen[m->producer_id];
    if (m->coordinator_epoch < p->coordinator_epoch) {
        m->fenced = true;
        return;
    }
    p->coordinator_epoch = m->coordinator_epoch;
    if (refused(m, s)) return;
    check_txn_marked(&m->w->check, s->tokens, s->tokens_n, part, m->commit);
    if (s->epoch != m->epoch) s->sequence = 0;
    s->epoch = m->epoch;
    s->open = false;
    s->tokens_n = s->guard = 0;
}

static void on_mark(struct sim_event *e) {
    struct marker *one = (struct marker *)e;
    struct markers *m = one->job;
    bool commit = m->commit;
    if (m->w->turncoat && one->part == 0) m->commit = !commit;
    if (!m->w->half || one->part) mark(m, one->part);
    m->commit = commit;
    free(one);
    if (--m->left) return;
    m->w->markers--;
    tell(m);
    free(m);
}

void txn_send_all_markers(struct txn_world *w, const struct txn_markers *from) {
    struct sim *s = &w->sim;
    struct markers *m = xcalloc(1, sizeof *m);
    *m = (struct markers){.w = w,
                          .producer_id = from->producer_id,
                          .epoch = from->epoch,
                          .version = from->version,
                          .coordinator_epoch = from->coordinator_epoch,
                          .commit = from->commit};
    memcpy(m->id, from->id.s, (size_t)from->id.len);
    sim_note(s, "markers of %s, producer %lld, epoch %d: %s", m->id, (long long)m->producer_id, m->epoch,
             m->commit ? "commit" : "abort");
    w->markers++;
    for (int part = 0; part < TXN_PARTS; part++) {
        if (!txn_partitions_has(from->partitions, topic(), part)) continue;
        struct marker *one = xcalloc(1, sizeof *one);
        *one = (struct marker){.event.run = on_mark, .job = m, .part = part};
        m->left++;
        sim_at(s, &one->event, s->now + sim_below(s, 5 * (uint32_t)s->faults.delay_ms + 1));
    }
    ASSERT(m->left);
}
