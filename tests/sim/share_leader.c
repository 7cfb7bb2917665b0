#include "share_leader.h"

#include <stdlib.h>

#include "../unit/node/coordinator/share/partition_view.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

enum { STATE_MS = 4000, AGAIN_MS = 200, GIVE_UP_MS = 30000, FETCH_BATCHES = 6, FETCH_RECORDS = 12 };

static struct kstr group_name(void) { return KSTR("g"); }

static bool comes_later(int16_t error) {
    return error == KERR_NOT_COORDINATOR || error == KERR_COORDINATOR_NOT_AVAILABLE ||
           error == KERR_COORDINATOR_LOAD_IN_PROGRESS;
}

/* ---- the state ---- */

static struct share_state_request *request(struct share_leader *l, struct arena *a) {
    struct share_state_request *q = arena_calloc(a, 1, sizeof *q);
    *q = (struct share_state_request){
        .group = group_name(), .topic = sim_topic_id("t"), .leader_epoch = l->epoch, .start_offset = -1};
    q->key = share_state_key(q->group, &q->topic, q->partition, a);
    return q;
}

static void set_expiry(struct share_leader *l) {
    int64_t at = l->loaded && !l->dead ? share_partition_deadline(l->core) : INT64_MAX;
    if (at == INT64_MAX)
        sim_cancel(&l->w->sim, &l->expiry);
    else
        sim_at(&l->w->sim, &l->expiry, at);
}

static void load(struct sim_event *e);

static void on_loaded(void *owner, struct sim_call *c, const void *response) {
    struct share_leader *l = owner;
    const struct share_state_response *r = response;
    l->call = NULL;
    if (l->dead) return;
    if (!r || comes_later(r->error)) {
        sim_at(&l->w->sim, &l->load_again, l->w->sim.now + AGAIN_MS);
        return;
    }
    if (r->error) {
        sim_violation(&l->w->sim, "unexpected-answer", "leader %d: read: %s", l->epoch, kerr_name(r->error));
        return;
    }
    int64_t start = l->w->amnesic ? 0 : r->start_offset;
    ASSERT(
        !share_partition_load(l->core, start, r->state_epoch, r->batches, l->w->amnesic ? 0 : r->batches_n));
    l->loaded = true;
    sim_note(&l->w->sim, "leader %d: loaded, from %lld, %d ranges", l->epoch, (long long)r->start_offset,
             (int)r->batches_n);
    for (size_t i = 0; i < r->batches_n; i++)
        sim_note(&l->w->sim, "leader %d: loaded: %lld-%lld state %d count %d", l->epoch,
                 (long long)r->batches[i].first, (long long)r->batches[i].last, r->batches[i].state,
                 r->batches[i].delivery_count);
}

static void load(struct sim_event *e) {
    struct share_leader *l = container_of(e, struct share_leader, load_again);
    if (l->dead) return;
    l->call = sim_call_begin(&l->w->host, SHARE_STATE_READ, 0, l, on_loaded);
    l->call->once = true;
    sim_call_send(l->call, request(l, &l->call->arena), STATE_MS);
}

/* ---- writes ---- */

static void send_next(struct share_leader *l);

static struct share_job *take_job(struct share_leader *l, struct share_job *j) {
    struct share_job **at = &l->jobs;
    while (*at != j) at = &(*at)->next;
    *at = j->next;
    l->last_job = l->jobs;
    while (l->last_job && l->last_job->next) l->last_job = l->last_job->next;
    return j;
}

static void free_job(struct share_job *j) {
    sim_cancel(&j->leader->w->sim, &j->again);
    share_write_free(&j->write);
    free(j);
}

static void answer(struct share_job *j) {
    struct share_world *w = j->leader->w;
    if (j->last < j->first) return;
    int64_t renewed = j->type == SHARE_RENEW ? w->sim.now + w->limits.lock_duration_ms : 0;
    check_share_answered(&w->check, j->sharer, j->first, j->last, renewed);
    sharer_acknowledged(w, j->sharer, j->sharer_life, j->first, j->last, j->type);
}

static void end_job(struct share_leader *l, struct share_job *j, bool ok) {
    take_job(l, j);
    if (!l->dead) {
        share_partition_written(l->core, &j->write, ok);
        share_partition_check(l->core);
        if (ok && !l->w->lax) answer(j);
        set_expiry(l);
    }
    free_job(j);
    if (!l->dead && !l->w->overtakes) send_next(l);
}

static void on_again(struct sim_event *e);

static void on_written(void *owner, struct sim_call *c, const void *response) {
    struct share_job *j = owner;
    struct share_leader *l = j->leader;
    const struct share_state_response *r = response;
    l->call = NULL;
    int16_t error = r ? r->error : KERR_COORDINATOR_NOT_AVAILABLE;
    if (comes_later(error) && !l->dead && l->w->sim.now - j->tried_ms < GIVE_UP_MS) {
        j->again.run = on_again;
        sim_at(&l->w->sim, &j->again, l->w->sim.now + 1 + sim_below(&l->w->sim, AGAIN_MS));
        return;
    }
    sim_note(&l->w->sim, "leader %d: written: %s", l->epoch, kerr_name(error));
    end_job(l, j, !error);
}

static void send_job(struct share_job *j) {
    struct share_leader *l = j->leader;
    struct sim_call *c = sim_call_begin(&l->w->host, SHARE_STATE_WRITE, 0, j, on_written);
    struct share_state_request *q = request(l, &c->arena);
    q->state_epoch = j->write.state_epoch;
    q->start_offset = j->write.start_offset;
    q->delivery_complete = j->write.delivery_complete;
    q->batches = arena_memdup(&c->arena, j->write.batches.at, j->write.batches.n * sizeof *q->batches);
    q->batches_n = j->write.batches.n;
    c->once = true;
    l->call = c;
    for (size_t i = 0; i < q->batches_n; i++)
        sim_note(&l->w->sim, "leader %d: writes from %lld: %lld-%lld state %d count %d", l->epoch,
                 (long long)q->start_offset, (long long)q->batches[i].first, (long long)q->batches[i].last,
                 q->batches[i].state, q->batches[i].delivery_count);
    sim_call_send(c, q, STATE_MS);
}

static void on_again(struct sim_event *e) { send_job(container_of(e, struct share_job, again)); }

static void send_next(struct share_leader *l) {
    if (l->jobs) send_job(l->jobs);
}

/* ack: the acknowledgement that waits for this; last < first: none does. */
static void write_state(struct share_leader *l, struct share_write *w, const struct share_job *ack) {
    struct share_job *j = xcalloc(1, sizeof *j);
    bool idle = !l->jobs;
    *j = *ack;
    j->leader = l;
    j->write = *w;
    j->tried_ms = l->w->sim.now;
    if (l->w->lax) answer(j);
    if (!j->write.batches.n) { /* nothing to write, so it is done */
        if (!l->w->lax) answer(j);
        share_write_free(&j->write);
        free(j);
        set_expiry(l);
        return;
    }
    *(l->last_job ? &l->last_job->next : &l->jobs) = j;
    l->last_job = j;
    if (idle || l->w->overtakes) send_job(j);
    set_expiry(l);
}

static const struct share_job nobodys = {.first = 1, .last = 0, .sharer = -1};

/* ---- requests ---- */

int share_leader_fetch(struct share_leader *l, int sharer, struct share_acquired to[HELD]) {
    struct share_world *w = l->w;
    struct share_acquired_list got = {0};
    struct share_source batches[FETCH_BATCHES];
    struct share_fetch f = {.member = kstr_of(sharer_name(sharer)),
                            .mode = sim_chance(&w->sim, 300) ? SHARE_RECORD_LIMIT : SHARE_BATCH_OPTIMIZED,
                            .batch_size = 1 + (int32_t)sim_below(&w->sim, 10),
                            .max_records = 1 + (int32_t)sim_below(&w->sim, FETCH_RECORDS),
                            .batches = batches};
    if (!l->loaded || !share_partition_can_acquire(l->core, &w->limits)) return 0;
    f.fetch_offset = share_partition_next_fetch(l->core);
    for (int64_t at = f.fetch_offset / BATCH_OFFSETS * BATCH_OFFSETS;
         at < w->end && f.batches_n < FETCH_BATCHES; at += BATCH_OFFSETS)
        batches[f.batches_n++] =
            (struct share_source){.base = at, .last = at + BATCH_OFFSETS - 1, .producer_id = -1};
    share_partition_acquire(l->core, &f, &w->limits, w->sim.now - (w->slow_clock ? 1500 : 0), &got);
    share_partition_check(l->core);
    int n = 0;
    for (int i = 0; i < got.n; i++) {
        check_share_acquired(&w->check, sharer, got.at[i].first, got.at[i].last, got.at[i].delivery_count,
                             w->sim.now + w->limits.lock_duration_ms);
        if (n < HELD) to[n++] = got.at[i];
    }
    free(got.at);
    set_expiry(l);
    return n;
}

void share_leader_acknowledge(struct share_leader *l, int sharer, int64_t first, int64_t last, int8_t type) {
    struct share_acknowledgement a = {.first = first, .last = last, .types = &type, .types_n = 1};
    struct share_write w;
    const char *why;
    if (!l->loaded) return;
    int16_t error = share_partition_acknowledge(l->core, kstr_of(sharer_name(sharer)), &a, 1, &l->w->limits,
                                                l->w->sim.now, &w, &why);
    share_partition_check(l->core);
    sim_note(&l->w->sim, "leader %d: %s acknowledges %lld-%lld as %d: %s, %d ranges to write", l->epoch,
             sharer_name(sharer), (long long)first, (long long)last, type, kerr_name(error),
             error ? 0 : (int)w.batches.n);
    if (error) return; /* for example, the lock had expired */
    if (type == SHARE_ACCEPT || type == SHARE_REJECT) check_share_taken(&l->w->check, sharer, first, last);
    write_state(l, &w,
                &(struct share_job){.first = first,
                                    .last = last,
                                    .type = type,
                                    .sharer = sharer,
                                    .sharer_life = l->w->sharers[sharer].life});
}

void share_leader_release(struct share_leader *l, int sharer) {
    struct share_write w;
    if (!l->loaded) return;
    share_partition_release(l->core, kstr_of(sharer_name(sharer)), &l->w->limits, &w);
    share_partition_check(l->core);
    check_share_gone(&l->w->check, sharer);
    write_state(l, &w, &nobodys);
}

static void on_expiry(struct sim_event *e) {
    struct share_leader *l = container_of(e, struct share_leader, expiry);
    struct share_write w;
    share_partition_expire(l->core, &l->w->limits, l->w->sim.now, &w);
    share_partition_check(l->core);
    write_state(l, &w, &nobodys);
}

/* ---- life ---- */

void share_leader_elect(struct share_world *w) {
    struct share_leader *l = xcalloc(1, sizeof *l);
    if (w->leader) {
        w->leader->dead = true;
        sim_cancel(&w->sim, &w->leader->expiry);
        sim_cancel(&w->sim, &w->leader->load_again);
    }
    check_share_gone(&w->check, -1);
    *l = (struct share_leader){.w = w, .next = w->leaders, .epoch = ++w->leader_epoch};
    l->core = share_partition_create();
    l->expiry.run = on_expiry;
    l->load_again.run = load;
    w->leader = w->leaders = l;
    sim_note(&w->sim, "leader %d: begins", l->epoch);
    sim_at(&w->sim, &l->load_again, w->sim.now);
}

void share_leader_free(struct share_leader *l) {
    sim_cancel(&l->w->sim, &l->expiry);
    sim_cancel(&l->w->sim, &l->load_again);
    while (l->jobs) free_job(take_job(l, l->jobs));
    share_partition_destroy(l->core);
    free(l);
}
