/* See world.h. All future events are in one list, sorted by time, and the world always takes the first. After
 * `chaos_ms` the faults stop, and all nodes and connections are restored. `heal_ms` later the quorum must
 * work: it has one leader, all nodes have caught up, and appended records are committed. */
#include "world.h"

#include "base/assert.h"
#include "kafka/wire/kerr.h"
#include "base/mem.h"
#include "check.h"
#include "trace.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RANKS = 8, STEPS_MAX = 2000000, TRAVEL_MOST_MS = 800 };

enum happening_kind {
    HAPPENS_REQUEST,
    HAPPENS_RESPONSE,
    HAPPENS_WAKE,
    HAPPENS_FLUSH,
    HAPPENS_START,
    HAPPENS_APPEND,
    HAPPENS_FAULT
};

struct happening {
    enum happening_kind kind;
    int64_t at_ms;
    uint64_t order;
    int32_t node, life; /* the receiver, and which of its lives; −1: any */
    int32_t from, from_life;
    uint64_t ticket; /* the sender's */
    struct raft_request request;
    struct raft_response response;
    struct voter_endpoints at;
    struct raft_key ranks[RANKS];
    uint8_t *bytes;
};

/* A request that a node has received and not answered yet. */
struct asked {
    int32_t node, life, from, from_life;
    uint64_t ticket;
    bool vote, answered;
    struct raft_key candidate;
};

struct place {
    struct host host;
    int32_t life;
    int64_t paused_ms;
    int64_t base_ms;  /* its clock when the world's time was 0 */
    int32_t rate;     /* speed of its clock, per mille */
    int64_t woken_ms; /* when the next WAKE comes */
    int64_t down_ms;  /* it does not start before then */
    bool flushing, doomed;
};

struct world {
    struct world_options o;
    struct world_result *result;
    struct check check;
    struct random random;
    int64_t now_ms;
    uint64_t order;
    struct happening **list; /* a heap by time and order */
    size_t list_n;
    struct place places[WORLD_NODES];
    struct raft_peer bootstrap[WORLD_NODES][WORLD_NODES];
    struct voters voters;
    struct asked *asked; /* by the receiver's ticket */
    size_t asked_n;
    bool cut[WORLD_NODES + 1][WORLD_NODES + 1]; /* from, to */
    bool calm;
    int32_t loss, dies_voting, old_voters; /* per mille */
    uint64_t dies_one_in;                  /* actions */
    int64_t down_ms;                       /* how long a node may be down */
    int32_t election_timeout_ms, fetch_timeout_ms;
    bool joins; /* controller.quorum.auto.join.enable */
    uint64_t next_value;
    int64_t appended_calm; /* offset of a record that was appended late in the time without faults; −1 */
};

static bool chance(struct world *w, int32_t per_mille) {
    return random_below(&w->random, 1000) < (uint64_t)per_mille;
}
static int64_t between(struct world *w, int64_t a, int64_t b) {
    return a + (int64_t)random_below(&w->random, (uint64_t)(b - a));
}
static struct place *place_of(struct world *w, int32_t id) {
    ASSERT(id >= 1 && id <= w->o.nodes);
    return &w->places[id - 1];
}

/* ---- the list of what will happen ---- */

static bool before(const struct happening *a, const struct happening *b) {
    return a->at_ms != b->at_ms ? a->at_ms < b->at_ms : a->order < b->order;
}

static void schedule(struct world *w, struct happening *e, int64_t at_ms) {
    e->at_ms = at_ms;
    e->order = ++w->order;
    w->list = xrealloc(w->list, (w->list_n + 1) * sizeof *w->list);
    size_t i = w->list_n++;
    for (; i > 0 && before(e, w->list[(i - 1) / 2]); i = (i - 1) / 2) w->list[i] = w->list[(i - 1) / 2];
    w->list[i] = e;
}

static struct happening *take(struct world *w) {
    struct happening *first = w->list[0], *last = w->list[--w->list_n];
    size_t i = 0;
    for (size_t child; (child = i * 2 + 1) < w->list_n; i = child) {
        if (child + 1 < w->list_n && before(w->list[child + 1], w->list[child])) child++;
        if (!before(w->list[child], last)) break;
        w->list[i] = w->list[child];
    }
    if (w->list_n > 0) w->list[i] = last;
    return first;
}

static struct happening *happening(enum happening_kind kind, int32_t node) {
    struct happening *e = xcalloc(1, sizeof *e);
    e->kind = kind;
    e->node = node;
    e->life = -1;
    return e;
}

static void drop(struct happening *e) {
    free(e->bytes);
    free(e);
}

static struct happening *twin(const struct happening *e) {
    struct happening *to = xmalloc(sizeof *to);
    *to = *e;
    if (e->request.at) to->request.at = &to->at;
    if (e->response.leader_at) to->response.leader_at = &to->at;
    if (e->request.ranks) to->request.ranks = to->ranks;
    if (e->bytes) {
        to->bytes = xmalloc(e->response.len + 1);
        memcpy(to->bytes, e->bytes, e->response.len);
        to->response.bytes = to->bytes;
    }
    return to;
}

/* ---- network ---- */

static void travel(struct world *w, struct happening *e, int32_t from, int32_t to) {
    int64_t ms =
        chance(w, w->o.rivals ? 300 : 30) && !w->calm ? between(w, 10, TRAVEL_MOST_MS) : between(w, 1, 10);
    if (!w->calm && (w->cut[from][to] || chance(w, w->loss))) {
        drop(e);
        return;
    }
    if (!w->calm && chance(w, 20)) schedule(w, twin(e), w->now_ms + between(w, 1, 300));
    schedule(w, e, w->now_ms + ms);
}

static int32_t id_of(const struct raft_peer *peer) { return atoi(peer->host + 1); }

static void trace(struct world *w, const struct host *h, const struct raft_action *a) {
    if (!w->o.verbose) return;
    struct strbuf b;
    strbuf_init(&b, 4096);
    trace_action(a, &b);
    printf("%7lld %d %s", (long long)w->now_ms, h->id, strbuf_str(&b));
    strbuf_free(&b);
}

static void respond_versions(struct world *w, struct host *h, const struct raft_action *a) {
    struct happening *e = happening(HAPPENS_RESPONSE, h->id);
    e->life = place_of(w, h->id)->life;
    e->ticket = a->ticket;
    e->response = (struct raft_response){
        .api = RAFT_API_VERSIONS, .epoch = -1, .leader = -1, .min_version = 0, .max_version = 1};
    if (!place_of(w, id_of(&a->peer))->host.raft) e->response.top_error = KERR_NETWORK_EXCEPTION;
    travel(w, e, id_of(&a->peer), h->id);
}

/* The voter does not support pre-votes. */
static void respond_unsupported(struct world *w, struct host *h, const struct raft_action *a) {
    struct happening *e = happening(HAPPENS_RESPONSE, h->id);
    e->life = place_of(w, h->id)->life;
    e->ticket = a->ticket;
    e->response = (struct raft_response){.api = RAFT_VOTE, .top_error = KERR_UNSUPPORTED_VERSION};
    travel(w, e, id_of(&a->peer), h->id);
}

static void on_send(void *ctx, struct host *h, const struct raft_action *a) {
    struct world *w = ctx;
    int32_t to = id_of(&a->peer);
    trace(w, h, a);
    if (a->request.api == RAFT_FETCH && a->request.from.id >= 0) check_fetch(&w->check, h, a->request.last);
    if (a->request.api == RAFT_API_VERSIONS) {
        respond_versions(w, h, a);
        return;
    }
    if (a->request.pre_vote && chance(w, w->old_voters)) {
        respond_unsupported(w, h, a);
        return;
    }
    struct happening *e = happening(HAPPENS_REQUEST, to);
    e->from = h->id;
    e->from_life = place_of(w, h->id)->life;
    e->ticket = a->ticket;
    e->request = a->request;
    if (a->request.at) {
        e->at = *a->request.at;
        e->request.at = &e->at;
    }
    if (a->request.ranks) {
        ASSERT(a->request.ranks_n <= RANKS);
        memcpy(e->ranks, a->request.ranks, (size_t)a->request.ranks_n * sizeof *e->ranks);
        e->request.ranks = e->ranks;
    }
    travel(w, e, h->id, to);
}

static void on_answer(void *ctx, struct host *h, const struct raft_action *a) {
    struct world *w = ctx;
    trace(w, h, a);
    if (a->ticket == 0) return; /* a request of a planted bug */
    ASSERT(a->ticket <= w->asked_n);
    struct asked *q = &w->asked[a->ticket - 1];
    ASSERT(q->node == h->id);
    if (q->vote && a->response.granted) {
        check_vote(&w->check, h, a->response.epoch, q->candidate);
        if (!w->calm && chance(w, w->dies_voting)) place_of(w, h->id)->doomed = true;
    }
    if (q->from == 0 || q->answered) return; /* from a client, or the connection has ended */
    q->answered = true;
    struct happening *e = happening(HAPPENS_RESPONSE, q->from);
    e->life = q->from_life;
    e->from = h->id;
    e->ticket = q->ticket;
    e->response = a->response;
    if (a->response.leader_at) {
        e->at = *a->response.leader_at;
        e->response.leader_at = &e->at;
    }
    e->bytes = host_read(h, &a->response, &e->response.len);
    e->response.bytes = e->bytes;
    travel(w, e, h->id, q->from);
}

/* ---- hooks that check ---- */

static void on_written(void *ctx, struct host *h, int64_t offset) {
    check_written(&((struct world *)ctx)->check, h, offset);
}

static void on_committed(void *ctx, struct host *h, int64_t end) {
    struct world *w = ctx;
    if (w->o.verbose) printf("%7lld %d committed %lld\n", (long long)w->now_ms, h->id, (long long)end);
    const struct host *all[WORLD_NODES];
    for (int32_t i = 0; i < w->o.nodes; i++) all[i] = &w->places[i].host;
    check_committed(&w->check, h, end, all, w->o.nodes);
}

static void on_leader(void *ctx, struct host *h, const struct raft_action *a) {
    struct world *w = ctx;
    trace(w, h, a);
    check_leader(&w->check, h, &a->election);
    if (a->election.leader == h->id) w->result->elections++;
}

static void on_persisted(void *ctx, struct host *h) { check_persisted(&((struct world *)ctx)->check, h); }

static bool on_dies(void *ctx, struct host *h) {
    struct world *w = ctx;
    return !w->calm && (place_of(w, h->id)->doomed || random_below(&w->random, w->dies_one_in) == 0);
}

/* ---- nodes ---- */

static int64_t clock_of(const struct world *w, const struct place *p) {
    return p->base_ms + w->now_ms * p->rate / 1000;
}

/* The connection of this request has ended, or was refused. */
static void refuse(struct world *w, int32_t from, int32_t to, int32_t life, uint64_t ticket) {
    struct happening *e = happening(HAPPENS_RESPONSE, to);
    e->life = life;
    e->ticket = ticket;
    e->response = (struct raft_response){.top_error = KERR_BROKER_NOT_AVAILABLE, .epoch = -1, .leader = -1};
    travel(w, e, from, to);
}

static void end_connections(struct world *w, const struct place *p, int32_t per_mille) {
    for (size_t i = 0; i < w->asked_n; i++) {
        struct asked *q = &w->asked[i];
        if (q->node != p->host.id || q->answered || q->life != p->life) continue;
        q->answered = true;
        if (q->from > 0 && chance(w, per_mille)) refuse(w, q->node, q->from, q->from_life, q->ticket);
    }
}

static void crash(struct world *w, struct place *p) {
    struct host *h = &p->host;
    bool old = chance(w, 300);
    int64_t keep = h->flushed + (int64_t)random_below(&w->random, (uint64_t)(h->end - h->flushed + 1));
    if (w->o.verbose)
        printf("%7lld %d POWER CUT, keeps %lld of %lld%s\n", (long long)w->now_ms, h->id, (long long)keep,
               (long long)h->end, old ? " (old)" : "");
    host_crash(h, keep, old);
    end_connections(w, p, 700);
    p->life++;
    p->flushing = p->doomed = false;
    w->result->crashes++;
    schedule(w, happening(HAPPENS_START, h->id), w->now_ms + (w->calm ? 10 : between(w, 5, w->down_ms)));
}

/* After each step: schedules the next wake-up. */
static void settle(struct world *w, struct place *p) {
    struct host *h = &p->host;
    if (!h->died && !p->doomed && raft_stopped(h->raft)) {
        host_flush(h, clock_of(w, p));
        p->doomed = true;
    }
    if (h->died || p->doomed) {
        crash(w, p);
        return;
    }
    int64_t due = raft_due_ms(h->raft);
    if (due != INT64_MAX) {
        int64_t at = due > INT64_MAX / 2000 ? INT64_MAX : (due - p->base_ms) * 1000 / p->rate + 1;
        if (at <= w->now_ms) at = w->now_ms + 1;
        if (at < p->woken_ms || p->woken_ms <= w->now_ms) {
            struct happening *e = happening(HAPPENS_WAKE, h->id);
            e->life = p->life;
            p->woken_ms = at;
            schedule(w, e, at);
        }
    }
    if (h->flush_wanted >= 0 && !p->flushing) {
        struct happening *e = happening(HAPPENS_FLUSH, h->id);
        e->life = p->life;
        p->flushing = true;
        schedule(w, e, w->now_ms + (chance(w, 50) && !w->calm ? between(w, 1, 300) : between(w, 0, 5)));
    }
}

static void step(struct world *w, struct place *p, const struct raft_event *e) {
    int64_t end = p->host.end;
    host_step(&p->host, e, clock_of(w, p));
    w->result->truncations += p->host.end < end;
    settle(w, p);
}

static void start(struct world *w, struct place *p) {
    if (p->host.raft) return;
    if (w->now_ms < p->down_ms) {
        schedule(w, happening(HAPPENS_START, p->host.id), p->down_ms);
        return;
    }
    check_started(&w->check, &p->host);
    if (w->o.verbose)
        printf("%7lld %d START epoch %d leader %d voted %d log %lld..%lld\n", (long long)w->now_ms,
               p->host.id, p->host.saved.epoch, p->host.saved.leader, p->host.saved.voted,
               (long long)p->host.start, (long long)p->host.end);
    p->woken_ms = 0;
    host_start(&p->host, clock_of(w, p));
    settle(w, p);
}

static uint64_t note(struct world *w, const struct asked *q) {
    w->asked = xrealloc(w->asked, (w->asked_n + 1) * sizeof *w->asked);
    w->asked[w->asked_n++] = *q;
    return w->asked_n;
}

static void request(struct world *w, struct place *p, const struct happening *e) {
    struct asked q = {.node = e->node,
                      .life = p->life,
                      .from = e->from,
                      .from_life = e->from_life,
                      .ticket = e->ticket,
                      .vote = e->request.api == RAFT_VOTE && !e->request.pre_vote,
                      .candidate = e->request.from};
    uint64_t ticket = note(w, &q);
    step(w, p, &(struct raft_event){.kind = RAFT_ON_REQUEST, .ticket = ticket, .request = &e->request});
}

static void response(struct world *w, struct place *p, const struct happening *e) {
    int64_t start = p->host.start;
    step(w, p, &(struct raft_event){.kind = RAFT_ON_RESPONSE, .ticket = e->ticket, .response = &e->response});
    w->result->installs += p->host.start > start;
}

/* ---- clients and faults ---- */

static void append(struct world *w) {
    struct place *p = place_of(w, (int32_t)between(w, 1, w->o.nodes + 1));
    schedule(w, happening(HAPPENS_APPEND, 0), w->now_ms + between(w, 1, 60));
    if (!p->host.raft || p->paused_ms > w->now_ms || !raft_can_append(p->host.raft)) return;
    int32_t n = (int32_t)between(w, 1, 4);
    host_append(&p->host, w->next_value, n, clock_of(w, p));
    if (w->calm && w->now_ms > w->o.chaos_ms + w->o.heal_ms / 2 && w->appended_calm < 0)
        w->appended_calm = p->host.end - 1;
    w->next_value += (uint64_t)n;
    settle(w, p);
}

/* Has one of these voters lost its disk? */
static bool misses_one(struct world *w, const struct voters *voters) {
    bool misses = false;
    for (int32_t i = 0; i < voters->n; i++)
        misses |= !voters_find_key(voters, voter_key(&place_of(w, voters->v[i].id)->host.config.self));
    return misses;
}

static bool is_another_damaged(const struct world *w, const struct place *than) {
    for (const struct place *p = w->places; p < w->places + w->o.nodes; p++)
        if (p != than && p->host.config.doubt.kind != RAFT_DOUBT_NONE) return true;
    return false;
}

static void change_voters(struct world *w, struct place *p) {
    int32_t id = (int32_t)between(w, 1, w->o.nodes + 1);
    const struct raft_config *c = &place_of(w, id)->host.config;
    const struct voters *now = voter_history_last(voter_history(p->host.raft));
    if (is_another_damaged(w, NULL)) return;    /* too few might be left to repair it */
    if (w->joins && misses_one(w, now)) return; /* it will replace itself, and needs the others for that */
    bool add = !voters_find(now, id);
    if (!add && now->n <= 2 && chance(w, 700)) return;
    struct asked q = {.node = p->host.id, .life = p->life};
    struct raft_request request = {.api = add ? RAFT_ADD_VOTER : RAFT_REMOVE_VOTER,
                                   .epoch = -1,
                                   .from = voter_key(&c->self),
                                   .to = {.id = -1},
                                   .at = &c->self.at,
                                   .ack_when_committed = chance(w, 500)};
    int32_t before_n = now->n;
    uint64_t ticket = note(w, &q);
    step(w, p, &(struct raft_event){.kind = RAFT_ON_REQUEST, .ticket = ticket, .request = &request});
    if (p->host.raft && voter_history_last(voter_history(p->host.raft))->n != before_n) w->result->changes++;
}

/* Raises kraft.version to 1, when the leader knows enough about all voters. */
static void raise_version(struct world *w, struct place *p) {
    const char *why;
    if (voter_history_version(voter_history(p->host.raft)) == 1 || raft_can_upgrade(p->host.raft, 1, &why))
        return;
    w->result->upgrades++;
    step(w, p, &(struct raft_event){.kind = RAFT_ON_UPGRADE, .version = 1});
}

static bool voters_equal(const struct voters *a, const struct voters *b) {
    bool same = a->n == b->n;
    for (int32_t i = 0; same && i < a->n; i++) {
        const struct voter *other = voters_find(b, a->v[i].id);
        same = other && voter_equal(&a->v[i], other);
    }
    return same;
}

/* Can the quorum survive the loss of a disk? All nodes must run, with the same voters, which are
 * committed. */
static bool bears_a_loss(struct world *w) {
    const struct voters *first = NULL;
    bool same = true;
    for (int32_t i = 0; i < w->o.nodes && same; i++) {
        if (!w->places[i].host.raft) return false;
        const struct voters_entry *e = voter_history_entry(voter_history(w->places[i].host.raft));
        same = e && e->offset < w->check.truth_n && (!first || voters_equal(first, e->voters));
        if (same) first = e->voters;
    }
    return same && first->n >= 3 && !misses_one(w, first);
}

/* Damages one node at a time, also again while it heals. */
static void damage(struct world *w, struct place *p) {
    struct host *h = &p->host;
    bool voters_change = w->o.dynamic || w->result->upgrades > 0;
    if (is_another_damaged(w, p) || (voters_change && !bears_a_loss(w))) return;
    crash(w, p);
    p->down_ms = w->now_ms + TRAVEL_MOST_MS; /* a new process gets no request that was sent to the old one */

    int64_t keep = chance(w, 400) ? -1 : between(w, h->start, h->end + 1);
    bool forgets = chance(w, 400);
    check_damaged(&w->check, h);
    host_damage(h, keep, forgets);
    w->result->damages++;
    if (w->o.verbose)
        printf("%7lld %d DAMAGE, keeps %lld%s\n", (long long)w->now_ms, h->id, (long long)h->end,
               forgets ? ", forgets its vote" : "");
}

/* Replaces a disk by an empty one: the node is now another replica, which joins by itself. */
static void replace_disk(struct world *w, struct place *p) {
    if (!w->joins || !bears_a_loss(w) || is_another_damaged(w, NULL)) return;
    crash(w, p);
    struct raft_config c = p->host.config;
    struct host_hooks hooks = p->host.hooks;
    bool remembers = p->host.remembers;
    random_bytes(&w->random, c.self.directory.b, 16);
    host_free(&p->host);
    host_init(&p->host, &c, &hooks, NULL);
    p->host.bug = w->o.bug;
    p->host.remembers = remembers;
    check_replaced(&w->check, c.self.id);
    w->result->disks++;
    if (w->o.verbose) printf("%7lld %d NEW DISK\n", (long long)w->now_ms, c.self.id);
}

static void part(struct world *w) {
    memset(w->cut, 0, sizeof w->cut);
    int32_t how = (int32_t)between(w, 0, 4), one = (int32_t)between(w, 1, w->o.nodes + 1);
    uint64_t side = random_u64(&w->random);
    for (int32_t a = 1; a <= w->o.nodes; a++)
        for (int32_t b = 1; b <= w->o.nodes; b++) {
            if (how == 0) w->cut[a][b] = (side >> a & 1) != (side >> b & 1);
            if (how == 1) w->cut[a][b] = (a == one) != (b == one);
            if (how == 2) w->cut[a][b] = a == one && b != one;
        } /* 3: whole again */
}

static void fault(struct world *w) {
    struct place *p = place_of(w, (int32_t)between(w, 1, w->o.nodes + 1));
    bool up = p->host.raft && p->paused_ms <= w->now_ms;
    schedule(w, happening(HAPPENS_FAULT, 0), w->now_ms + between(w, 20, 1200));
    switch (random_below(&w->random, 13)) {
    case 12:
        if (up) damage(w, p);
        break;
    case 11: replace_disk(w, p); break;
    case 10: /* a clean stop; settle() sees its end */
        if (up)
            step(w, p,
                 &(struct raft_event){.kind = RAFT_ON_STOP, .end = clock_of(w, p) + between(w, 0, 4000)});
        break;
    case 0:
    case 1:
        if (up) crash(w, p);
        break;
    case 2:
    case 3: part(w); break;
    case 4:
        p->paused_ms = w->now_ms + between(w, 10, 5000);
        if (up) end_connections(w, p, 300);
        break;
    case 5:
        if (up) {
            host_snapshot(&p->host, check_digest, &w->check);
            settle(w, p);
        }
        break;
    case 6:
        if (up)
            step(w, p,
                 &(struct raft_event){.kind = RAFT_ON_RESIGN, .epoch = raft_election(p->host.raft)->epoch});
        break;
    case 7:
        if (up && raft_can_append(p->host.raft)) raise_version(w, p);
        break;
    default:
        if (up && raft_can_append(p->host.raft)) change_voters(w, p);
    }
    if (up && p->host.raft) check_prefix(&w->check, &p->host);
}

/* ---- the run ---- */

static void happen(struct world *w, struct happening *e) {
    struct place *p = e->node > 0 ? place_of(w, e->node) : NULL;
    if (e->kind == HAPPENS_APPEND) {
        append(w);
    } else if (e->kind == HAPPENS_FAULT) {
        if (!w->calm) fault(w);
    } else if (e->kind == HAPPENS_START) {
        start(w, p);
    } else if (p->host.raft && (e->life < 0 || e->life == p->life)) {
        if (p->paused_ms > w->now_ms) {
            schedule(w, e, p->paused_ms + between(w, 0, 5));
            return;
        }
        if (e->kind == HAPPENS_WAKE) {
            p->woken_ms = 0;
            step(w, p, &(struct raft_event){.kind = RAFT_ON_TICK});
        } else if (e->kind == HAPPENS_FLUSH) {
            p->flushing = false;
            host_flush(&p->host, clock_of(w, p));
            settle(w, p);
        } else if (e->kind == HAPPENS_REQUEST) {
            request(w, p, e);
        } else {
            response(w, p, e);
        }
    } else if (!p->host.raft && e->kind == HAPPENS_REQUEST && chance(w, 700)) {
        refuse(w, e->node, e->from, e->from_life, e->ticket);
    }
    drop(e);
}

static void run_until(struct world *w, int64_t end_ms) {
    for (int32_t i = 0; w->list_n > 0 && w->list[0]->at_ms <= end_ms && !w->check.found; i++) {
        struct happening *e = take(w);
        ASSERT(e->at_ms >= w->now_ms && i < STEPS_MAX);
        w->now_ms = e->at_ms;
        happen(w, e);
    }
}

/* Checks that the quorum works. */
static void check_calm(struct world *w) {
    const struct place *leader = NULL;
    for (int32_t i = 0; i < w->o.nodes; i++)
        if (raft_can_append(w->places[i].host.raft)) leader = &w->places[i];
    if (!leader) {
        check_fail(&w->check, "liveness: nobody leads");
        return;
    }
    if (w->appended_calm < 0 || w->check.truth_n <= w->appended_calm)
        check_fail(&w->check, "liveness: what was appended at %lld is not committed (%lld)",
                   (long long)w->appended_calm, (long long)w->check.truth_n);
    for (int32_t i = 0; i < w->o.nodes; i++) {
        const struct host *h = &w->places[i].host;
        check_prefix(&w->check, h);
        if (w->check.high_watermarks[h->id] < w->appended_calm)
            check_fail(&w->check, "liveness: node %d stays behind at %lld", h->id,
                       (long long)w->check.high_watermarks[h->id]);
        if (raft_abstains(h->raft)) check_fail(&w->check, "liveness: node %d still abstains", h->id);
        if (raft_election(h->raft)->leader != leader->host.id)
            check_fail(&w->check, "liveness: node %d does not follow %d", h->id, leader->host.id);
    }
}

static void make_place(struct world *w, int32_t id) {
    struct raft_config c;
    struct host_hooks hooks = {.ctx = w,
                               .send = on_send,
                               .answer = on_answer,
                               .written = on_written,
                               .committed = on_committed,
                               .leader = on_leader,
                               .persisted = on_persisted,
                               .dies = on_dies};
    struct place *p = place_of(w, id);
    raft_config_init(&c);
    c.self = w->voters.v[id - 1];
    c.self.max_version = 1;
    if (!w->o.dynamic) random_bytes(&w->random, c.self.directory.b, 16);
    c.listener = "C";
    c.may_vote = true;
    c.auto_join = w->joins;
    c.seed = random_u64(&w->random);
    c.election_timeout_ms = w->election_timeout_ms;
    c.fetch_timeout_ms = w->fetch_timeout_ms;
    c.bootstrap = w->bootstrap[id - 1];
    for (int32_t i = 1; i <= w->o.nodes; i++) {
        if (i == id) continue;
        struct raft_peer *b = &w->bootstrap[id - 1][c.bootstrap_n++];
        *b = (struct raft_peer){.id = -1 - c.bootstrap_n, .port = 1};
        snprintf(b->host, sizeof b->host, "n%d", i);
    }
    struct voters first = w->voters;
    first.n = w->o.voters;
    struct voters *configured = NULL;
    if (!w->o.dynamic) {
        configured = xmalloc(sizeof *configured);
        *configured = first;
        c.voters = configured;
    }
    host_init(&p->host, &c, &hooks, w->o.dynamic ? &first : NULL);
    p->host.bug = w->o.bug;
    p->host.remembers = chance(w, 500);
    p->base_ms = between(w, 0, 1000000);
    p->rate = (int32_t)between(w, 900, 1100);
    schedule(w, happening(HAPPENS_START, id), between(w, 0, 500));
}

static void make_world(struct world *w) {
    w->loss = (int32_t)between(w, 0, 100);
    w->dies_voting = chance(w, 300) ? 300 : 20;
    w->old_voters = chance(w, 300) ? 700 : 0;
    w->dies_one_in = (uint64_t)between(w, 300, 20000);
    w->down_ms = chance(w, 500) ? 4000 : 60;
    w->election_timeout_ms = chance(w, 500) ? 1000 : 100;
    w->fetch_timeout_ms = chance(w, 500) ? 2000 : 700;
    if (w->o.rivals) {
        w->dies_voting = 300;
        w->old_voters = 1000;
        w->down_ms = 60;
        w->election_timeout_ms = 100;
        w->fetch_timeout_ms = 700; /* long enough, because a fetch may wait 500 */
    }
    w->joins = w->o.dynamic && chance(w, 500);
    w->appended_calm = -1;
    w->next_value = 1;
    w->voters.n = w->o.nodes;
    for (int32_t i = 0; i < w->o.nodes; i++) {
        struct voter *v = &w->voters.v[i];
        char host[16];
        *v = (struct voter){.id = i + 1, .max_version = w->o.dynamic};
        snprintf(host, sizeof host, "n%d", i + 1);
        voter_endpoints_add(&v->at, "C", host, (uint16_t)(i + 1));
        if (w->o.dynamic) random_bytes(&w->random, v->directory.b, 16);
    }
    for (int32_t id = 1; id <= w->o.nodes; id++) make_place(w, id);
    schedule(w, happening(HAPPENS_APPEND, 0), 1);
    schedule(w, happening(HAPPENS_FAULT, 0), 1500);
}

static void end_world(struct world *w) {
    for (size_t i = 0; i < w->list_n; i++) drop(w->list[i]);
    for (int32_t i = 0; i < w->o.nodes; i++) {
        free((struct voters *)w->places[i].host.config.voters);
        host_free(&w->places[i].host);
    }
    free(w->list);
    free(w->asked);
    check_free(&w->check);
    free(w);
}

struct world_options world_options_of(uint64_t seed) {
    struct random r;
    random_seed(&r, seed);
    struct world_options o = {.seed = seed, .chaos_ms = 40000, .heal_ms = 20000};
    o.dynamic = random_below(&r, 2);
    o.nodes = 3 + (int32_t)random_below(&r, WORLD_NODES - 2);
    o.voters = o.dynamic ? 1 + (int32_t)random_below(&r, (uint64_t)o.nodes) : o.nodes;
    if (!o.dynamic && o.nodes > 3 && random_below(&r, 3) == 0) o.voters = 3;
    o.rivals = random_below(&r, 8) == 0;
    return o;
}

void world_run(const struct world_options *o, struct world_result *result) {
    struct world *w = xcalloc(1, sizeof *w);
    *result = (struct world_result){0};
    w->o = *o;
    w->result = result;
    random_seed(&w->random, o->seed);
    check_init(&w->check);
    make_world(w);
    run_until(w, o->chaos_ms);
    w->calm = true;
    memset(w->cut, 0, sizeof w->cut);
    for (int32_t i = 0; i < o->nodes; i++) w->places[i].paused_ms = 0;
    for (int32_t i = 0; i < o->nodes && !w->check.found; i++) start(w, &w->places[i]);
    run_until(w, o->chaos_ms + o->heal_ms);
    if (!w->check.found) check_calm(w);
    result->found = w->check.found;
    memcpy(result->why, w->check.why, sizeof result->why);
    result->at_ms = w->now_ms;
    result->committed = w->check.truth_n;
    end_world(w);
}
