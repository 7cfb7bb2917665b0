/* What passing time causes in each state, and when to check again (the poll… methods of KafkaRaftClient).
 * Runs at the end of each step until nothing changes any more. */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "kafka/wire/kerr.h"

#include <string.h>

enum { FETCH_WAIT_MS = 500, OVERDUE_MS = 100, ROUNDS_MAX = 16 };

void raft_wake_at(struct raft *r, int64_t ms) {
    if (ms < r->due_ms) r->due_ms = ms;
}

/* ---- fetching ---- */

/* */
static struct raft_key fetcher_key(const struct raft *r) {
    return raft_knows_epoch(r) ? raft_self(r) : (struct raft_key){.id = RAFT_NO_NODE};
}

static struct raft_request fetch_request(const struct raft *r) {
    return (struct raft_request){.api = RAFT_FETCH,
                                 .epoch = r->election.epoch,
                                 .from = fetcher_key(r),
                                 .to = {.id = RAFT_NO_NODE},
                                 .last = raft_log_end(r),
                                 .high_watermark = r->high_watermark,
                                 .max_wait_ms = FETCH_WAIT_MS,
                                 .max_bytes = r->o.fetch_max_bytes};
}

/* A fetch acknowledges everything before its offset, so all of that must be durable first. */
static bool may_fetch(const struct raft *r) { return !raft_is_counted(r) || r->flushed == r->end; }

static void send_fetch(struct raft *r, const struct raft_peer *to) {
    if (!may_fetch(r)) return;
    struct raft_request q = fetch_request(r);
    if (!raft_send(r, to, &q)) return;
    r->fetch_offset = r->end;
    r->fetch_is_named = q.from.id >= 0;
}

static void fetch_from_any(struct raft *r) {
    const struct raft_peer *to = raft_ready_bootstrap(r);
    if (to) send_fetch(r, to);
}

static bool leader_peer(const struct raft *r, struct raft_peer *to) {
    const struct voter_endpoint *e = voter_endpoint_of(&r->leader_at, r->o.listener);
    if (!e) return false;
    *to = (struct raft_peer){.id = r->election.leader, .port = e->port};
    memcpy(to->host, e->host, sizeof to->host);
    return true;
}

static void fetch_from_leader(struct raft *r, const struct raft_peer *to) {
    if (!r->in_snapshot) {
        send_fetch(r, to);
        return;
    }
    struct raft_request q = {.api = RAFT_FETCH_SNAPSHOT,
                             .epoch = r->election.epoch,
                             .from = fetcher_key(r),
                             .to = {.id = RAFT_NO_NODE},
                             .snapshot = r->snapshot,
                             .position = r->snapshot_bytes,
                             .max_bytes = r->o.snapshot_max_bytes};
    raft_send(r, to, &q);
}

/* Fetches from the leader, or from any other node when the leader does not answer. */
static void fetch_from_best(struct raft *r) {
    struct raft_peer to;
    if (!leader_peer(r, &to)) {
        fetch_from_any(r);
    } else if (raft_connection_is_lost(r, to.id)) {
        raft_forget_connection(r, to.id);
        fetch_from_any(r);
    } else if (raft_connection_backs_off(r, to.id)) {
        fetch_from_any(r);
    } else if (!raft_any_in_flight(r)) {
        fetch_from_leader(r, &to);
    }
}

/* ---- follower ---- */

static bool must_update_voter(const struct raft *r) { /* */
    if (voter_history_version(&r->history) < 1) return !r->has_updated;
    const struct voter *v = voters_find_key(voter_history_last(&r->history), raft_self(r));
    return v && !voter_equal(v, &r->o.self);
}

static bool send_to_leader(struct raft *r, struct raft_request *q) {
    struct raft_peer to;
    q->epoch = r->election.epoch;
    q->to.id = RAFT_NO_NODE;
    return leader_peer(r, &to) && raft_send(r, &to, q);
}

static bool update_voter(struct raft *r) {
    struct raft_request q = {.api = RAFT_UPDATE_VOTER,
                             .from = raft_self(r),
                             .at = &r->o.self.at,
                             .min_version = r->o.self.min_version,
                             .max_version = r->o.self.max_version};
    return send_to_leader(r, &q);
}

/* An observer asks to become a voter. */
static bool join(struct raft *r) {
    const struct voter *old = voters_find(voter_history_last(&r->history), r->o.self.id);
    struct raft_request q = {.api = RAFT_ADD_VOTER, .from = raft_self(r), .at = &r->o.self.at};
    if (old) q = (struct raft_request){.api = RAFT_REMOVE_VOTER, .from = voter_key(old)};
    return send_to_leader(r, &q);
}

/* While the leader's answer is overdue, a voter takes a step now and then. Only if it has a time to keep can
 * its driver see that it is late itself. */
static void watch_leader(struct raft *r) {
    int64_t answer_ms = r->fetch_ms - r->o.fetch_timeout_ms + FETCH_WAIT_MS;
    raft_wake_at(r, (answer_ms > r->now_ms ? answer_ms : r->now_ms) + OVERDUE_MS);
    raft_wake_at(r, r->fetch_ms);
}

static bool poll_follower(struct raft *r) {
    bool voter = raft_is_voter(r), stands = raft_may_stand(r), update = r->now_ms >= r->update_ms;
    if (stands && r->now_ms >= r->fetch_ms) { /* */
        raft_become_prospective(r);
        return true;
    }
    bool sent = false, asks = voter ? must_update_voter(r)
                                    : r->o.may_vote && r->o.auto_join && r->o.self.id >= 0 &&
                                          voter_history_version(&r->history) >= 1;
    asks &= raft_knows_epoch(r); /* UpdateVoter counts for check-quorum */
    if (update && asks) sent = voter ? update_voter(r) : join(r);
    if (update && (sent || !asks)) r->update_ms = r->now_ms + r->o.fetch_timeout_ms;
    if (!sent) fetch_from_best(r);
    if (stands) watch_leader(r);
    if (asks) raft_wake_at(r, r->update_ms > r->now_ms ? r->update_ms : r->now_ms + r->o.retry_backoff_ms);
    return false;
}

/* ---- elections ---- */

static bool poll_unattached(struct raft *r) {
    /* What a node with a doubt hears may change whether it can stand. */
    if (!raft_may_stand(r))
        r->election_ms = RAFT_NEVER;
    else if (r->election_ms == RAFT_NEVER)
        r->election_ms = raft_random_election_ms(r);

    if (r->now_ms >= r->election_ms) {
        raft_become_prospective(r);
        return true;
    }
    fetch_from_any(r);
    raft_wake_at(r, r->election_ms);
    return false;
}

static void ask_for_votes(struct raft *r) {
    if (raft_election_is_lost(r)) return;
    for (int32_t i = 0; i < r->ballots_n; i++) {
        if (r->ballots[i].state != BALLOT_OPEN) continue;
        struct raft_request q = {.api = RAFT_VOTE,
                                 .epoch = r->election.epoch,
                                 .from = raft_self(r),
                                 .to = r->ballots[i].voter,
                                 .last = raft_log_end(r),
                                 .pre_vote = r->state == RAFT_PROSPECTIVE};
        raft_send_to_voter(r, q.to.id, &q);
    }
}

static bool poll_nominee(struct raft *r) {
    if (!r->stopping && r->now_ms >= r->election_ms) {
        if (r->state == RAFT_CANDIDATE)
            raft_become_prospective(r); /* */
        else
            raft_lose_pre_vote(r);
        return true;
    }
    ask_for_votes(r);
    if (!r->stopping) raft_wake_at(r, r->election_ms);
    return false;
}

static bool poll_resigned(struct raft *r) {
    bool ends = !r->stopping && r->election.epoch < INT32_MAX;
    if (ends && r->now_ms >= r->election_ms) { /* */
        raft_become_unattached(r, r->election.epoch + 1, RAFT_NO_NODE);
        return true;
    }
    for (int32_t i = 0; i < r->unacked_n; i++) {
        struct raft_request q = {.api = RAFT_END_EPOCH,
                                 .epoch = r->election.epoch,
                                 .from = raft_self(r),
                                 .to = {.id = RAFT_NO_NODE},
                                 .ranks = r->ranks,
                                 .ranks_n = r->ranks_n,
                                 .at = &r->o.self.at};
        raft_send_to_voter(r, r->unacked[i].id, &q);
    }
    if (ends) raft_wake_at(r, r->election_ms);
    return false;
}

/* ---- leader ---- */

static void begin_epochs(struct raft *r) { /* */
    int64_t period = r->o.fetch_timeout_ms / 2;
    for (int32_t i = 0; i < r->replicas.n; i++) {
        const struct replica *p = &r->replicas.at[i];
        bool silent = p->fetched_ms < 0 || r->now_ms - p->fetched_ms >= period;
        if (!p->voter || p->key.id == r->o.self.id || !silent) continue;
        struct raft_request q = {.api = RAFT_BEGIN_EPOCH,
                                 .epoch = r->election.epoch,
                                 .from = raft_self(r),
                                 .to = p->key,
                                 .at = &r->o.self.at};
        raft_send_to_voter(r, p->key.id, &q);
    }
    r->begin_ms = r->now_ms + period;
}

/* Before this node stops, another voter must have its whole log and be able to lead. */
static bool may_leave(const struct raft *r) {
    bool found = raft_is_only_voter(r) || r->now_ms >= r->leave_ms;
    for (int32_t i = 0; i < r->replicas.n && !found; i++) {
        const struct replica *p = &r->replicas.at[i];
        found = p->voter && p->key.id != r->o.self.id && p->end == r->end;
    }
    return found;
}

static bool poll_leader(struct raft *r) {
    bool alone = raft_is_only_voter(r);
    bool leaves = r->stopping && may_leave(r);
    if (leaves || r->resign || (!alone && r->now_ms >= r->check_ms)) { /* */
        raft_become_resigned(r);
        return true;
    }
    raft_expire_waiters(r);
    raft_poll_observers(r);
    if (r->pending.kind != PENDING_NONE && r->now_ms >= r->pending.due_ms)
        raft_end_pending(r, KERR_REQUEST_TIMED_OUT, NULL);
    if (r->pending.kind != PENDING_NONE) raft_wake_at(r, r->pending.due_ms);
    if (r->stopping) raft_wake_at(r, r->leave_ms);
    if (alone) return false;
    if (r->now_ms >= r->begin_ms) begin_epochs(r);
    raft_wake_at(r, r->begin_ms);
    raft_wake_at(r, r->check_ms);
    return false;
}

static bool poll_state(struct raft *r) {
    raft_poll_doubt(r);
    switch (r->state) {
    case RAFT_UNATTACHED: return !r->stopping && poll_unattached(r);
    case RAFT_PROSPECTIVE:
    case RAFT_CANDIDATE: return poll_nominee(r);
    case RAFT_LEADER: return poll_leader(r);
    case RAFT_FOLLOWER: return !r->stopping && poll_follower(r);
    case RAFT_RESIGNED: return poll_resigned(r);
    }
    return false;
}

void raft_poll(struct raft *r) {
    bool more = !r->cut; /* after a TRUNCATE, requests must wait until the driver has carried it out */
    if (r->cut) r->due_ms = r->now_ms;
    for (int32_t i = 0; more; i++) {
        ASSERT(i < ROUNDS_MAX);
        r->due_ms = r->stopping && r->now_ms < r->stop_ms ? r->stop_ms : RAFT_NEVER;
        more = !r->busy && !raft_stopped(r) && poll_state(r);
    }
}
