/* See raft.h. This file has the events, the life of the core, and its readers. A step handles an event, then
 * whatever is due by now (poll.c). Between steps all invariants of raft_check hold:
 *
 *   1. committed ≤ log end; the high watermark equals committed, or a new leader has none yet; flushed ≤ log
 *      end; the view's log ends where the core expects, unless an append has yet to be reported.
 *   2. Candidate: has voted for itself, and there is no leader. Leader, Resigned: quorum-state names this
 *      node as the leader. Follower: another node leads, and its address is known. Prospective: keeps what it
 *      knew.
 *   3. A leader's high watermark is above its epoch's start, or none.
 *   4. Only a leader has replicas, waiting fetches, a pending change. */
#include "node/cluster/raft/raft.h"

#include "base/assert.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/raft/state.h"

#include <stdlib.h>

enum { ACTION_MEMORY = 256 << 20 };

void raft_config_init(struct raft_config *c) {
    *c = (struct raft_config){.self = {.id = RAFT_NO_NODE, .max_version = KRAFT_VERSION_MAX},
                              .election_timeout_ms = 1000,
                              .fetch_timeout_ms = 2000,
                              .backoff_max_ms = 1000,
                              .request_timeout_ms = 2000,
                              .retry_backoff_ms = 20,
                              .fetch_max_bytes = 1 << 20,
                              .snapshot_max_bytes = 1 << 20};
}

/* ---- small things ---- */

struct raft_key raft_self(const struct raft *r) {
    return voter_key(&r->o.self);
}
int32_t raft_majority(int32_t n) { return n / 2 + 1; }

bool raft_is_voter(const struct raft *r) {
    return r->o.self.id >= 0 && voters_find_key(voter_history_last(&r->history), raft_self(r));
}

bool raft_may_stand(const struct raft *r) {
    const struct voters_entry *e = voter_history_entry(&r->history);
    if (!r->o.may_vote) return false; /* without the controller role it cannot lead */
    if (!raft_doubt_allows_standing(r)) return false;
    if (raft_is_voter(r)) return true;
    if (!e || r->o.self.id < 0 || r->history.voters.n < 2 || e->offset < r->committed) return false;
    return voters_find_key(r->history.voters.at[r->history.voters.n - 2].voters, raft_self(r)) !=
           NULL; /* */
}

bool raft_is_counted(const struct raft *r) { return r->o.may_vote || raft_is_voter(r); }

bool raft_is_only_voter(const struct raft *r) {
    return voter_history_last(&r->history)->n == 1 && raft_is_voter(r);
}

int64_t raft_random_election_ms(struct raft *r) { /* */
    int32_t t = r->o.election_timeout_ms;
    return r->now_ms + (t > 0 ? t + (int64_t)random_below(&r->random, (uint64_t)t) : 0);
}

struct raft_end raft_log_end(const struct raft *r) {
    ASSERT(r->log->end(r->log->ctx) == r->end); /* otherwise last_epoch would belong to another offset */
    return (struct raft_end){r->end, r->log->last_epoch(r->log->ctx)};
}

struct raft_end raft_end_of_epoch(const struct raft *r, int32_t epoch) {
    struct raft_end end = raft_log_end(r), oldest;
    if (epoch >= end.epoch) return end;
    end = r->log->epoch_end(r->log->ctx, epoch);
    if (end.epoch == epoch && r->log->oldest_snapshot(r->log->ctx, &oldest) && end.offset == oldest.offset)
        return oldest; /* the record before the log start has the snapshot's epoch */
    return end;
}

enum raft_state raft_state(const struct raft *r) { return r->state; }
const struct raft_election *raft_election(const struct raft *r) { return &r->election; }
int64_t raft_high_watermark(const struct raft *r) { return r->high_watermark; }
bool raft_is_current(const struct raft *r) { return r->current; }
bool raft_can_append(const struct raft *r) { return r->state == RAFT_LEADER && !r->resign && !r->stopping; }
const struct voter_history *voter_history(const struct raft *r) { return &r->history; }
const struct voter_endpoints *raft_leader_at(const struct raft *r) { return &r->leader_at; }

/* A node that has led stays until another node leads, if another can lead, because its vote may be needed
 * (R-36). */
bool raft_stopped(const struct raft *r) {
    int32_t voters = voter_history_last(&r->history)->n;
    bool other = r->election.leader >= 0 && r->election.leader != r->o.self.id;
    bool none = r->state == RAFT_RESIGNED && voters - r->gone_n < raft_majority(voters);
    return r->stopping && (!r->hands_over || r->now_ms >= r->stop_ms || !raft_is_voter(r) ||
                           raft_is_only_voter(r) || other || none);
}

int64_t raft_due_ms(const struct raft *r) { return r->due_ms; }

/* ---- invariants ---- */

static void check_state(const struct raft *r) {
    const struct raft_election *e = &r->election;
    switch (r->state) {
    case RAFT_UNATTACHED: ASSERT(e->leader != r->o.self.id || e->leader < 0); break;
    case RAFT_PROSPECTIVE: ASSERT(r->ballots_n > 0); break;
    case RAFT_CANDIDATE: ASSERT(e->voted == r->o.self.id && e->leader < 0 && e->epoch > 0); break;
    case RAFT_LEADER:
    case RAFT_RESIGNED: ASSERT(e->leader == r->o.self.id && e->leader >= 0 && e->epoch > 0); break;
    case RAFT_FOLLOWER:
        ASSERT(e->leader >= 0 && e->leader != r->o.self.id);
        ASSERT(r->leader_at.n > 0);
        break;
    }
}

static void check_leader(const struct raft *r) {
    bool leads = r->state == RAFT_LEADER;
    ASSERT(leads == (r->replicas.n > 0));
    ASSERT(leads || (r->waiters.n == 0 && r->pending.kind == PENDING_NONE && !r->volatile_voters));
    ASSERT(leads || (r->observers.known.n == 0 && r->observers.parked.n == 0 && r->observers.ready.n == 0));
    if (!leads) return;
    int32_t voters = 0;
    for (int32_t i = 0; i < r->replicas.n; i++) {
        ASSERT(r->replicas.at[i].end <= r->end);
        voters += r->replicas.at[i].voter;
    }
    ASSERT(voters == voter_history_last(&r->history)->n);
    ASSERT(r->high_watermark < 0 || r->high_watermark > r->epoch_start);
    ASSERT(r->epoch_start <= r->end);
    ASSERT(r->pending.offset < r->end);
}

void raft_check(const struct raft *r, const struct raft_log *log) {
    ASSERT(r->election.epoch >= 0);
    ASSERT(r->committed <= r->end);
    ASSERT(r->high_watermark == r->committed || (r->state == RAFT_LEADER && r->high_watermark < 0));
    ASSERT(r->flushed <= r->end && r->flushed >= 0);
    ASSERT(r->in_snapshot <= (r->state == RAFT_FOLLOWER));
    if (log) {
        ASSERT(log->end(log->ctx) == r->end && log->start(log->ctx) <= r->end);
        ASSERT(log->last_epoch(log->ctx) <= r->election.epoch);
    }
    check_state(r);
    check_leader(r);
}

/* ---- life ---- */

/* Finds the state to start in. Persists nothing unless the log has a later epoch than the
 * file. */
static void first_state(struct raft *r, const struct raft_election *saved) {
    int32_t log_epoch = r->log->last_epoch(r->log->ctx);
    const struct voters *voters = voter_history_last(&r->history);
    const struct voter *leader = saved->leader >= 0 ? voters_find(voters, saved->leader) : NULL;
    bool alone = raft_is_only_voter(r) && raft_may_stand(r);
    r->election = *saved;
    r->state = RAFT_UNATTACHED;
    r->fresh = true;
    r->election_ms = raft_may_stand(r) ? raft_random_election_ms(r) : RAFT_NEVER;
    if (saved->epoch < log_epoch) {
        r->election = (struct raft_election){log_epoch, RAFT_NO_NODE, RAFT_NO_NODE, {{0}}};
        raft_persist(r);
    } else if (alone) {
        r->election.leader = RAFT_NO_NODE; /* because it begins a new epoch at once */
    } else if (saved->leader >= 0 && saved->leader == r->o.self.id) {
        r->state = RAFT_RESIGNED;
        r->leader_at = r->o.self.at;
        for (int32_t i = 0; i < voters->n; i++)
            if (voters->v[i].id != r->o.self.id) r->unacked[r->unacked_n++] = voter_key(&voters->v[i]);
    } else if (leader && leader->at.n > 0) {
        r->state = RAFT_FOLLOWER;
        r->leader_at = leader->at;
        r->fetch_ms = r->update_ms = r->now_ms + r->o.fetch_timeout_ms;
    }
    bool stood = saved->leader < 0 && saved->voted >= 0 && saved->voted == r->o.self.id;
    if (alone || (stood && raft_may_stand(r))) r->election_ms = r->now_ms; /* */
    if (r->state == RAFT_RESIGNED) r->election_ms = raft_random_election_ms(r);
}

static void copy_config(struct raft *r, const struct raft_config *c) {
    r->o = *c;
    r->o.voters = NULL; /* they are in the history */
    r->o.listener = xstrdup(c->listener ? c->listener : "");
    ASSERT(c->bootstrap_n <= RAFT_BOOTSTRAP_MAX);
    r->bootstrap = xcalloc((size_t)c->bootstrap_n + 1, sizeof *r->bootstrap);
    for (int32_t i = 0; i < c->bootstrap_n; i++) {
        ASSERT(c->bootstrap[i].id < RAFT_NO_NODE);
        r->bootstrap[i] = c->bootstrap[i];
    }
}

struct raft *raft_new(const struct raft_config *c, const struct raft_election *saved,
                      struct voter_history *history, int64_t committed, const struct raft_log *log,
                      int64_t now_ms) {
    struct raft *r = xcalloc(1, sizeof *r);
    ASSERT(c->election_timeout_ms >= 0 && c->fetch_timeout_ms > 0 && c->request_timeout_ms > 0);
    copy_config(r, c);
    r->history = *history;
    *history = (struct voter_history){0};
    if (c->voters && c->voters->n > 0) *r->history.configured = *c->voters;
    r->now_ms = now_ms;
    r->log = log;
    r->end = r->flushed = log->end(log->ctx);
    ASSERT(committed <= r->end);
    r->high_watermark = r->committed = committed;
    r->due_ms = now_ms;
    r->requested_version = -1;
    r->roll_call_epoch = -1;
    r->roll_call_ms = now_ms + 2 * ((int64_t)c->fetch_timeout_ms + c->election_timeout_ms);
    random_seed(&r->random, c->seed);
    arena_init(&r->arena, ACTION_MEMORY);
    first_state(r, saved);
    r->log = NULL;
    return r;
}

void raft_free(struct raft *r) {
    if (!r) return;
    voter_history_free(&r->history);
    arena_free(&r->arena);
    free((char *)r->o.listener);
    free(r->bootstrap);
    vec_free(&r->actions);
    vec_free(&r->replicas);
    raft_forget_observers(r);
    free(r->volatile_voters);
    vec_free(&r->waiters);
    vec_free(&r->witnesses);
    vec_free(&r->connections);
    free(r);
}

/* ---- events ---- */

static void on_request(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    switch (q->api) {
    case RAFT_VOTE: raft_on_vote(r, ticket, q); break;
    case RAFT_BEGIN_EPOCH: raft_on_begin_epoch(r, ticket, q); break;
    case RAFT_END_EPOCH: raft_on_end_epoch(r, ticket, q); break;
    case RAFT_FETCH: raft_on_fetch(r, ticket, q); break;
    case RAFT_FETCH_SNAPSHOT: raft_on_fetch_snapshot(r, ticket, q); break;
    case RAFT_UPDATE_VOTER: raft_on_update_voter(r, ticket, q); break;
    case RAFT_ADD_VOTER: raft_on_add_voter(r, ticket, q); break;
    case RAFT_REMOVE_VOTER: raft_on_remove_voter(r, ticket, q); break;
    case RAFT_API_VERSIONS: ASSERT(!"asked of the server, not of the core");
    }
}

static bool handle_response(struct raft *r, int32_t from, enum raft_api api, const struct raft_response *p) {
    switch (api) {
    case RAFT_VOTE: return raft_on_vote_response(r, from, p);
    case RAFT_BEGIN_EPOCH: return raft_on_begin_epoch_response(r, from, p);
    case RAFT_END_EPOCH: return raft_on_end_epoch_response(r, from, p);
    case RAFT_FETCH: return raft_on_fetch_response(r, from, p);
    case RAFT_FETCH_SNAPSHOT: return raft_on_fetch_snapshot_response(r, from, p);
    case RAFT_UPDATE_VOTER: return raft_on_update_voter_response(r, p);
    case RAFT_ADD_VOTER:
    case RAFT_REMOVE_VOTER: return raft_on_change_voter_response(r, p);
    case RAFT_API_VERSIONS: return raft_on_api_versions_response(r, from, p);
    }
    return false;
}

static void on_response(struct raft *r, const struct raft_event *e) {
    const struct connection *c = raft_expected(r, e->ticket);
    if (!c) return; /* */
    int32_t from = c->id;
    enum raft_api api = c->api;
    bool well = handle_response(r, from, api, e->response);
    if (api == RAFT_FETCH) raft_doubt_hear_response(r, from, e->response);

    /* A node of another cluster will stay in it, so ask it as rarely as a node that does not answer. */
    bool other = e->response->top_error == KERR_INCONSISTENT_CLUSTER_ID;
    raft_responded(r, e->ticket, well ? 0 : other ? r->o.request_timeout_ms : r->o.retry_backoff_ms);
}

static void on_appended(struct raft *r, const struct raft_event *e) {
    if (r->busy) {
        raft_follower_appended(r, e);
        return;
    }
    ASSERT(raft_can_append(r) && e->end >= r->end && e->changes_n == 0);
    if (e->end == r->end) return;
    r->end = e->end;
    raft_leader_appended(r);
}

static void on_flushed(struct raft *r, int64_t end) {
    ASSERT(end <= r->end);
    if (end <= r->flushed) return;
    r->flushed = end;
    if (r->state == RAFT_LEADER) raft_leader_flushed(r);
}

static void on_event(struct raft *r, const struct raft_event *e) {
    ASSERT(!r->busy || e->kind == RAFT_ON_APPENDED || e->kind == RAFT_ON_INSTALLED);
    switch (e->kind) {
    case RAFT_ON_TICK: break;
    case RAFT_ON_REQUEST: on_request(r, e->ticket, e->request); break;
    case RAFT_ON_RESPONSE: on_response(r, e); break;
    case RAFT_ON_APPENDED: on_appended(r, e); break;
    case RAFT_ON_FLUSHED: on_flushed(r, e->end); break;
    case RAFT_ON_INSTALLED: raft_installed(r, e); break;
    case RAFT_ON_TRIMMED: voter_history_forget(&r->history, e->end - 1); break;
    case RAFT_ON_RESIGN: r->resign |= r->state == RAFT_LEADER && e->epoch == r->election.epoch; break;
    case RAFT_ON_UPGRADE: raft_upgrade(r, e->version); break;
    case RAFT_ON_STOP:
        r->stopping = true;
        r->stop_ms = e->end;
        r->leave_ms = r->now_ms + r->o.election_timeout_ms;
        r->hands_over = r->state == RAFT_LEADER || r->state == RAFT_RESIGNED;
        break;
    case RAFT_ON_QUIT:
        raft_end_pending(r, KERR_NOT_LEADER_OR_FOLLOWER, NULL);
        raft_refuse_waiters(r, KERR_NOT_LEADER_OR_FOLLOWER);
        break;
    }
}

/* */
static void excuse_peers(struct raft *r, int64_t ms) {
    if (r->state == RAFT_FOLLOWER) r->fetch_ms += ms;
    if (r->state == RAFT_LEADER) r->check_ms += ms;
    vec_each (c, &r->connections)
        if (c->state == CONNECTION_WAITING) c->over_ms += ms;
}

const struct raft_actions *raft_step(struct raft *r, const struct raft_event *e, const struct raft_log *log,
                                     int64_t now_ms) {
    ASSERT(now_ms >= r->now_ms);
    if (r->started) {
        r->actions.n = 0;
        arena_reset(&r->arena);
    }
    r->started = true; /* the first step also returns the actions of raft_new */
    r->now_ms = now_ms;
    r->log = log;
    r->cut = false;
    bool changed = e->kind == RAFT_ON_APPENDED || e->kind == RAFT_ON_INSTALLED;
    raft_check(r, changed ? NULL : log);
    excuse_peers(r, e->stalled_ms);
    on_event(r, e);
    raft_poll(r);
    raft_check(r, NULL); /* NULL: the log lags behind until the actions are carried out */
    r->log = NULL;
    return &r->actions;
}
