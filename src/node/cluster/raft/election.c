/* Vote, BeginQuorumEpoch and EndQuorumEpoch, both sides; what all responses share; a
 * leader that is gone. */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "kafka/wire/kerr.h"

enum { ELECTION_STEPS = 20 }; /* parts of the election timeout: one is enough to collect durable votes */

int16_t raft_refuse_leader_request(const struct raft *r, int32_t epoch) {
    if (epoch < r->election.epoch) return KERR_FENCED_LEADER_EPOCH;
    if (epoch > r->election.epoch) return KERR_UNKNOWN_LEADER_EPOCH;
    return r->state == RAFT_LEADER ? 0 : KERR_NOT_LEADER_OR_FOLLOWER;
}

static int16_t refuse_voter_request(const struct raft *r, const struct raft_request *q) {
    if (q->epoch < r->election.epoch) return KERR_FENCED_LEADER_EPOCH;
    return q->from.id < 0 ? KERR_INVALID_REQUEST : 0;
}

/* Is the request meant for this node in this directory? */
static bool is_for_us(const struct raft *r, struct raft_key to) {
    return to.id < 0 || (to.id == r->o.self.id && raft_key_matches(to, raft_self(r)));
}

static void answer_error(struct raft *r, uint64_t ticket, enum raft_api api, int16_t error) {
    struct raft_response p = raft_response_of(r, api, error);
    raft_answer(r, ticket, &p);
}

/* ---- Vote ---- */

/* Unattached or Prospective. */
static bool would_vote(const struct raft *r, const struct raft_request *q, bool new_enough) {
    if (q->pre_vote) return new_enough;
    if (r->election.voted != RAFT_NO_NODE)
        return raft_key_matches((struct raft_key){r->election.voted, r->election.voted_directory}, q->from);
    return r->election.leader < 0 && new_enough;
}

static bool grants(const struct raft *r, const struct raft_request *q) {
    bool new_enough = raft_end_compare(q->last, raft_log_end(r)) >= 0; /* */
    if (!raft_doubt_allows_vote(r, q)) return false;
    if (r->o.self.id < 0 || (q->from.id == r->o.self.id && !q->pre_vote)) return false;
    switch (r->state) {
    case RAFT_UNATTACHED:
    case RAFT_PROSPECTIVE: return would_vote(r, q, new_enough);
    case RAFT_CANDIDATE:
    case RAFT_RESIGNED: return q->pre_vote && new_enough;
    case RAFT_FOLLOWER: return q->pre_vote && new_enough && (!r->has_fetched || r->now_ms >= r->fetch_ms);
    case RAFT_LEADER: return false;
    }
    return false;
}

static bool is_illegal_vote(const struct raft_request *q) {
    return q->last.offset < 0 || q->last.epoch < 0 ||
           (q->pre_vote ? q->last.epoch > q->epoch : q->last.epoch >= q->epoch);
}

void raft_on_vote(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    int16_t error = is_illegal_vote(q) ? KERR_INVALID_REQUEST : refuse_voter_request(r, q);
    if (!error && q->epoch > r->election.epoch) raft_become_unattached(r, q->epoch, RAFT_NO_NODE); /* */
    if (!error && !is_for_us(r, q->to)) error = KERR_INVALID_VOTER_KEY;
    if (!error) raft_doubt_hear_request(r, q);
    bool granted = !error && grants(r, q);
    if (granted && !q->pre_vote && r->election.voted == RAFT_NO_NODE) {
        if (q->last.offset == 0) raft_end_doubt(r); /* it helps to found the cluster */
        raft_add_vote(r, q->from);
    }
    ASSERT(!granted || q->pre_vote || r->election.voted == q->from.id);
    struct raft_response p = raft_response_of(r, RAFT_VOTE, error);
    p.granted = granted;
    raft_answer(r, ticket, &p);
}

int raft_on_common_response(struct raft *r, const struct raft_response *p) {
    if (p->epoch < r->election.epoch || p->error == KERR_UNKNOWN_LEADER_EPOCH) return 1;
    if (p->epoch > r->election.epoch || p->error == KERR_FENCED_LEADER_EPOCH ||
        p->error == KERR_NOT_LEADER_OR_FOLLOWER)
        return raft_learn(r, p->epoch, p->leader, p->leader_at);
    bool homeless =
        r->state == RAFT_UNATTACHED && p->leader_at; /* the leader was known, but not where it is */
    if (p->leader >= 0 && (r->election.leader < 0 || homeless)) {
        if (!raft_learn(r, p->epoch, p->leader, p->leader_at)) return 0;
        return p->error ? 1 : -1;
    }
    bool refused = p->error == KERR_BROKER_NOT_AVAILABLE || p->error == KERR_INVALID_REQUEST ||
                   p->error == KERR_INVALID_VOTER_KEY;
    return refused ? 0 : -1;
}

bool raft_on_vote_response(struct raft *r, int32_t from, const struct raft_response *p) {
    if (p->top_error == KERR_UNSUPPORTED_VERSION && r->state == RAFT_PROSPECTIVE) { /* */
        raft_become_candidate(r);
        return true;
    }
    if (p->top_error) return false;
    int done = raft_on_common_response(r, p);
    if (done >= 0) return done;
    if (p->error) return false;
    if (r->state != RAFT_PROSPECTIVE && r->state != RAFT_CANDIDATE) return true;
    for (int32_t i = 0; i < r->ballots_n; i++) {
        struct ballot *b = &r->ballots[i];
        if (b->voter.id == from && b->state == BALLOT_OPEN)
            b->state = p->granted ? BALLOT_GRANTED : BALLOT_REJECTED;
    }
    if (p->granted)
        raft_count_votes(r);
    else if (r->state == RAFT_PROSPECTIVE && raft_election_is_lost(r))
        raft_lose_pre_vote(r);
    return true;
}

/* ---- BeginQuorumEpoch, EndQuorumEpoch ---- */

void raft_on_begin_epoch(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    int16_t error = refuse_voter_request(r, q);
    if (!error && !raft_learn(r, q->epoch, q->from.id, q->at)) error = KERR_INVALID_REQUEST;
    if (!error && !is_for_us(r, q->to)) error = KERR_INVALID_VOTER_KEY; /* */
    answer_error(r, ticket, RAFT_BEGIN_EPOCH, error);
}

bool raft_on_begin_epoch_response(struct raft *r, int32_t from, const struct raft_response *p) {
    if (p->top_error) return false;
    int done = raft_on_common_response(r, p);
    return done >= 0 ? done : !p->error;
}

/* How long this node waits before it stands for election. */
static int64_t end_back_off(const struct raft *r, const struct raft_request *q) {
    int32_t at = 0, max = r->o.backoff_max_ms;
    while (at < q->ranks_n && !raft_key_matches(q->ranks[at], raft_self(r))) at++;
    if (at == 0) return 0;
    if (at == q->ranks_n || q->ranks_n > 31) return max;
    int64_t ms = (int64_t)(max >> (q->ranks_n - 1)) << (at - 1);
    return ms < max ? ms : max;
}

void raft_on_end_epoch(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    int16_t error = refuse_voter_request(r, q);
    if (!error && !raft_learn(r, q->epoch, q->from.id, q->at)) error = KERR_INVALID_REQUEST;
    if (!error && r->state == RAFT_FOLLOWER && r->election.leader == q->from.id)
        r->fetch_ms = r->now_ms + end_back_off(r, q);
    answer_error(r, ticket, RAFT_END_EPOCH, error);
}

/* This voter knows that the epoch has ended, or cannot be notified. Once that is true of all voters, a new
 * leader is due soon, and a stopping node need not wait much longer. */
static void take_off(struct raft *r, int32_t id) {
    int64_t soon = r->now_ms + r->o.election_timeout_ms;
    for (int32_t i = r->unacked_n; i-- > 0;)
        if (r->unacked[i].id == id) r->unacked[i] = r->unacked[--r->unacked_n];
    if (r->stopping && r->unacked_n == 0 && soon < r->stop_ms) r->stop_ms = soon;
}

bool raft_on_end_epoch_response(struct raft *r, int32_t from, const struct raft_response *p) {
    if (p->top_error == KERR_BROKER_NOT_AVAILABLE && r->stopping && r->state == RAFT_RESIGNED) {
        take_off(r, from);
        r->gone_n++;
    }
    if (p->top_error) return false;
    int done = raft_on_common_response(r, p);
    if (done >= 0) return done;
    if (p->error) return false;
    take_off(r, from);
    return true;
}

/* ---- a leader that is gone ---- */

/* When this voter stands for election if all voters know that the leader `gone` is gone. The first voter
 * stands first, and each next one gives those before it time to win. */
static int64_t in_turn_ms(const struct raft *r, int32_t gone) {
    const struct voters *voters = voter_history_last(&r->history);
    int32_t place = 1;
    for (int32_t i = 0; i < voters->n && voters->v[i].id != r->o.self.id; i++)
        place += voters->v[i].id != gone;
    return r->now_ms + (int64_t)place * r->o.election_timeout_ms / ELECTION_STEPS;
}

void raft_is_gone(struct raft *r, int32_t peer) { /* */
    if (r->state != RAFT_FOLLOWER || peer != r->election.leader || !r->has_fetched) return;
    r->has_fetched = false; /* so that another candidate gets our pre-vote */
    int64_t at = in_turn_ms(r, peer);
    if (at < r->fetch_ms) r->fetch_ms = at;
}

void raft_hears_of_no_leader(struct raft *r) { /* */
    if (r->state != RAFT_UNATTACHED || !r->fresh || !raft_may_stand(r)) return;
    r->fresh = false;
    int64_t at = in_turn_ms(r, RAFT_NO_NODE);
    if (at < r->election_ms) r->election_ms = at;
}
