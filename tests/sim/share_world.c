#include "share_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../unit/node/coordinator/share/partition_view.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "share_leader.h"

enum { TURN_MS = 400, CALM_MS = 120000, FAILOVER_MS = 15000, GROW_MS = 300, DEAD_MS = 8000, CALL_MS = 3000 };

const char *sharer_name(int number) {
    static const char *const names[SHARERS] = {"a", "b", "c", "d"};
    return names[number];
}

/* ---- messages between consumers and the leader, which may be lost ---- */

enum message_kind { SAYS_FETCH, SAYS_ACKNOWLEDGE, SAYS_GONE, TELLS_ACQUIRED, TELLS_ACKNOWLEDGED };

struct message {
    struct sim_event event;
    struct share_world *w;
    enum message_kind kind;
    int sharer, life;
    int64_t first, last;
    int8_t type;
    int n;
    struct share_acquired got[HELD];
};

static void arrive(struct sim_event *e);

static void post(struct share_world *w, const struct message *what, int lost) {
    struct message *m = xcalloc(1, sizeof *m);
    *m = *what;
    m->w = w;
    m->event = (struct sim_event){.run = arrive};
    if (sim_chance(&w->sim, lost))
        free(m);
    else
        sim_at(&w->sim, &m->event, w->sim.now + sim_below(&w->sim, (uint32_t)w->sim.faults.delay_ms + 1));
}

static void acquired(struct sharer *s, const struct message *m) {
    for (int i = 0; i < m->n && s->held_n < HELD; i++) s->held[s->held_n++] = m->got[i];
}

static bool gives_final(int8_t type) { return type == SHARE_ACCEPT || type == SHARE_REJECT; }

static void arrive(struct sim_event *e) {
    struct message *m = (struct message *)e;
    struct share_world *w = m->w;
    struct sharer *s = &w->sharers[m->sharer];
    bool alive = s->life == m->life && !s->dead;
    switch (m->kind) {
    case SAYS_FETCH:
        m->n = share_leader_fetch(w->leader, m->sharer, m->got);
        m->kind = TELLS_ACQUIRED;
        post(w, m, w->sim.faults.lose_answer);
        break;
    case SAYS_ACKNOWLEDGE: share_leader_acknowledge(w->leader, m->sharer, m->first, m->last, m->type); break;
    case SAYS_GONE: share_leader_release(w->leader, m->sharer); break;
    case TELLS_ACQUIRED:
        if (alive) acquired(s, m);
        break;
    case TELLS_ACKNOWLEDGED:
        if (alive && gives_final(m->type)) check_share_told(&w->check, m->first, m->last);
        break;
    }
    free(m);
}

void sharer_acknowledged(struct share_world *w, int sharer, int life, int64_t first, int64_t last,
                         int8_t type) {
    struct message m = {.kind = TELLS_ACKNOWLEDGED,
                        .sharer = sharer,
                        .life = life,
                        .first = first,
                        .last = last,
                        .type = type};
    post(w, &m, w->sim.faults.lose_answer);
}

/* ---- consumers ---- */

static void acknowledge(struct sharer *s) {
    static const int8_t types[] = {SHARE_ACCEPT, SHARE_ACCEPT,  SHARE_ACCEPT,
                                   SHARE_REJECT, SHARE_RELEASE, SHARE_RENEW};
    struct share_world *w = s->w;
    int i = (int)sim_below(&w->sim, (uint32_t)s->held_n);
    struct share_acquired *h = &s->held[i];
    struct message m = {.kind = SAYS_ACKNOWLEDGE, .sharer = s->number, .life = s->life, .first = h->first};
    m.type = w->calm ? SHARE_ACCEPT : types[sim_below(&w->sim, 6)];
    m.last = h->first + (int64_t)sim_below(&w->sim, (uint32_t)(h->last - h->first + 1));
    if (gives_final(m.type)) check_share_tries(&w->check, m.first, m.last);
    post(w, &m, w->sim.faults.lose_request);
    if (m.type == SHARE_RENEW) return;
    h->first = m.last + 1;
    if (h->first > h->last) *h = s->held[--s->held_n];
}

static void sharer_turn(struct sim_event *e) {
    struct sharer *s = (struct sharer *)e;
    struct share_world *w = s->w;
    int32_t again = TURN_MS;
    if (s->dead) {
        s->dead = false;
        s->life++;
        s->held_n = 0;
    }
    if (!w->calm && sim_chance(&w->sim, 15)) {
        struct message m = {.kind = SAYS_GONE, .sharer = s->number, .life = s->life};
        if (sim_chance(&w->sim, 500)) post(w, &m, 0); /* the leader may notice the end of its session */
        s->dead = true;
        again = DEAD_MS;
    } else if (!w->calm && sim_chance(&w->sim, 15)) {
        s->held_n = 0; /* it forgets its records, so their locks expire */
    } else if (s->held_n && sim_chance(&w->sim, 700)) {
        acknowledge(s);
        again = 30;
    } else {
        struct message m = {.kind = SAYS_FETCH, .sharer = s->number, .life = s->life};
        post(w, &m, w->sim.faults.lose_request);
    }
    sim_at(&w->sim, e, w->sim.now + 1 + sim_below(&w->sim, (uint32_t)again));
}

/* ---- the world ---- */

static bool topic_exists(void *arg, const struct uuid *topic, int32_t partition) { return true; }
static void prune(void *arg, int32_t partition, int64_t offset) {
    struct share_world *w = arg;
    if (sim_host_leads(&w->host)) sim_log_prune(&w->host.log, offset);
}

static void on_failover(struct sim_event *e) {
    struct share_world *w = container_of(e, struct share_world, failover);
    share_leader_elect(w);
    sim_at(&w->sim, e, w->sim.now + 1 + sim_below(&w->sim, FAILOVER_MS));
}

static void on_growth(struct sim_event *e) {
    struct share_world *w = container_of(e, struct share_world, growth);
    if (w->end + BATCH_OFFSETS <= SHARE_OFFSETS) w->end += BATCH_OFFSETS;
    sim_at(&w->sim, e, w->sim.now + 1 + sim_below(&w->sim, GROW_MS));
}

static void on_initialized(void *owner, struct sim_call *c, const void *response) {
    struct share_world *w = owner;
    const struct share_state_response *r = response;
    if (r && !r->error) w->initialized = true;
}

static void ask_to_initialize(struct share_world *w) {
    struct sim_call *c = sim_call_begin(&w->host, SHARE_STATE_INITIALIZE, 0, w, on_initialized);
    struct share_state_request *q = arena_calloc(&c->arena, 1, sizeof *q);
    *q = (struct share_state_request){
        .group = KSTR("g"), .topic = sim_topic_id("t"), .leader_epoch = -1, .start_offset = 0};
    q->key = share_state_key(q->group, &q->topic, q->partition, &c->arena);
    sim_call_send(c, q, CALL_MS);
    sim_run_until(&w->sim, w->sim.now + CALL_MS);
}

struct share_world *share_world_create(uint64_t seed) {
    struct share_world *w = xcalloc(1, sizeof *w);
    struct sim *s = &w->sim;
    sim_begin(s, seed);
    w->config = (struct share_state_config){
        .snapshot_updates = 5, .prune_interval_ms = 5000, .cold_interval_ms = 60000};
    w->env = (struct share_state_env){.arg = w, .exists = topic_exists, .prune = prune};
    w->limits = (struct share_limits){.max_record_locks = 40 + (int32_t)sim_below(s, 100),
                                      .delivery_count_limit = 2 + (int32_t)sim_below(s, 5),
                                      .lock_duration_ms = 2000 + (int32_t)sim_below(s, 4000),
                                      .renew = true};
    s->faults = (struct sim_faults){.delay_ms = 20, .commit_ms = 10};
    sim_host_begin(&w->host, s, &coord_share_kind, &w->config, &w->env, false);
    check_share_begin(&w->check, s, w->limits.delivery_count_limit);
    return w;
}

static void add_faults(struct share_world *w) {
    struct sim *s = &w->sim;
    s->faults = (struct sim_faults){
        .lose_request = (int)sim_below(s, 60),
        .lose_answer = (int)sim_below(s, 60),
        .delay_ms = 10 + (int32_t)sim_below(s, 200),
        .append_fails = (int)sim_below(s, 100),
        .slow_commit = (int)sim_below(s, 60),
        .commit_ms = 5 + (int32_t)sim_below(s, 60),
        .slow_commit_ms = 7000,
        .crash_every_ms = 3000 + (int32_t)sim_below(s, 20000),
        .resign = true,
        .down_ms = (int32_t)sim_below(s, 3000),
    };
    sim_host_faults(&w->host);
}

static void begin(struct share_world *w, bool faults) {
    struct sim *s = &w->sim;
    while (!w->initialized) ask_to_initialize(w);
    if (faults) add_faults(w);
    w->failover.run = on_failover;
    w->growth.run = on_growth;
    on_failover(&w->failover);
    on_growth(&w->growth);
    for (int i = 0; i < SHARERS; i++) {
        w->sharers[i] = (struct sharer){.event.run = sharer_turn, .w = w, .number = i};
        sim_at(s, &w->sharers[i].event, s->now + 1 + i);
    }
}

/* No more faults, and no more records: all must be processed. */
static void calm(struct share_world *w) {
    w->calm = true;
    w->sim.faults = (struct sim_faults){.delay_ms = 20, .commit_ms = 10};
    sim_cancel(&w->sim, &w->host.fault);
    sim_cancel(&w->sim, &w->failover);
    sim_cancel(&w->sim, &w->growth);
    sim_note(&w->sim, "---- calm");
}

/* Prints what is in flight. */
static void show(struct share_world *w) {
    struct share_partition *p = w->leader->core;
    if (!w->leader->loaded) return;
    sim_note(&w->sim, "leader %d: next fetch %lld, can acquire %d, lock ends %lld", w->leader->epoch,
             (long long)share_partition_next_fetch(p), share_partition_can_acquire(p, &w->limits),
             (long long)share_partition_deadline(p));
    for (int64_t o = share_partition_start(p); o <= share_partition_end(p); o++) {
        int count = 0;
        struct kstr member = KSTR_NULL;
        int state = share_partition_state(p, o, &count, &member);
        sim_note(&w->sim, "leader %d: %lld is in state %d, delivered %d times, with %.*s", w->leader->epoch,
                 (long long)o, state, count, member.len < 0 ? 0 : (int)member.len, member.s);
    }
}

struct share_world *share_world_play(struct share_world *w, int32_t ms, bool faults) {
    begin(w, faults);
    sim_run_until(&w->sim, w->sim.now + ms);
    if (w->sim.rule) return w;
    calm(w);
    for (int64_t until = w->sim.now + CALM_MS; !w->sim.rule && w->sim.now < until;) {
        sim_run_until(&w->sim, w->sim.now + TURN_MS);
        if (w->leader->loaded && share_partition_start(w->leader->core) == w->end) break;
    }
    if (!w->sim.rule && (!w->leader->loaded || share_partition_start(w->leader->core) != w->end)) show(w);
    if (!w->sim.rule && (!w->leader->loaded || share_partition_start(w->leader->core) != w->end))
        sim_violation(&w->sim, "never-delivered", "the share partition begins at %lld, the log ends at %lld",
                      (long long)share_partition_start(w->leader->core), (long long)w->end);
    if (!w->sim.rule) check_share_end(&w->check, w->end);
    return w;
}

void share_world_free(struct share_world *w) {
    w->calm = true;
    for (int i = 0; i < SHARERS; i++) sim_cancel(&w->sim, &w->sharers[i].event);
    sim_cancel(&w->sim, &w->failover);
    sim_cancel(&w->sim, &w->growth);
    for (struct share_leader *l = w->leaders; l; l = l->next) {
        l->dead = true;
        sim_cancel(&w->sim, &l->expiry);
        sim_cancel(&w->sim, &l->load_again);
    }
    sim_host_end(&w->host);
    sim_drain(&w->sim);
    for (struct share_leader *l = w->leaders, *next; l; l = next) {
        next = l->next;
        share_leader_free(l);
    }
    sim_end(&w->sim);
    free(w);
}
