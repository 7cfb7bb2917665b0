/* The transitions between states. The order in each transition: requests that wait in the
 * old state are answered; the new state is set; what must survive a crash is persisted; the owner
 * is notified of the leader; earlier requests are forgotten. (QuorumState and the transitions of
 * KafkaRaftClient) */
#include "node/cluster/raft/state.h"

#include "base/assert.h"

void raft_persist(struct raft *r) {
    struct raft_action *a = raft_do(r, RAFT_DO_PERSIST);
    a->election = r->election;
}

static void announce(struct raft *r, int32_t leader) {
    struct raft_action *a = raft_do(r, RAFT_DO_LEADER);
    a->election = r->election;
    a->election.leader = leader;
    a->end = r->state == RAFT_LEADER ? r->epoch_start : RAFT_NO_OFFSET;
}

/* The allowed transitions. Any other one is a bug. */
static const uint8_t legal[][6] = {
    /*                      Unattached Prospective Candidate Leader Follower Resigned */
    [RAFT_UNATTACHED] = {1, 1, 0, 0, 1, 0}, [RAFT_PROSPECTIVE] = {1, 1, 1, 0, 1, 0},
    [RAFT_CANDIDATE] = {1, 1, 0, 1, 1, 0},  [RAFT_LEADER] = {1, 0, 0, 0, 1, 1},
    [RAFT_FOLLOWER] = {1, 1, 0, 0, 1, 0},   [RAFT_RESIGNED] = {1, 0, 0, 0, 1, 0},
};

static void enter(struct raft *r, enum raft_state to) {
    ASSERT(legal[r->state][to]);
    if (r->state == RAFT_LEADER) raft_end_leading(r);
    r->high_watermark = r->committed;
    r->in_snapshot = r->fresh = false;
    r->state = to;
    if (to != RAFT_FOLLOWER && to != RAFT_PROSPECTIVE) r->leader_at.n = 0;
}

static void set_epoch(struct raft *r, int32_t epoch, int32_t leader) {
    ASSERT(epoch >= r->election.epoch);
    if (epoch > r->election.epoch) {
        r->election.voted = RAFT_NO_NODE;
        r->election.voted_directory = (struct uuid){{0}};
    }
    r->election.epoch = epoch;
    r->election.leader = leader;
}

static void open_ballots(struct raft *r) {
    const struct voters *voters = voter_history_last(&r->history);
    r->ballots_n = voters->n;
    for (int32_t i = 0; i < voters->n; i++) {
        bool own = voters->v[i].id == r->o.self.id;
        r->ballots[i] =
            (struct ballot){voter_key(&voters->v[i]), own ? BALLOT_GRANTED : BALLOT_OPEN}; /* */
    }
}

static int32_t ballots(const struct raft *r, enum ballot_state state) {
    int32_t n = 0;
    for (int32_t i = 0; i < r->ballots_n; i++) n += r->ballots[i].state == state;
    return n;
}

bool raft_election_is_lost(const struct raft *r) {
    return ballots(r, BALLOT_REJECTED) > r->ballots_n - raft_majority(r->ballots_n);
}

void raft_count_votes(struct raft *r) {
    if (ballots(r, BALLOT_GRANTED) < raft_majority(r->ballots_n)) return;
    if (r->state == RAFT_PROSPECTIVE)
        raft_become_candidate(r);
    else
        raft_become_leader(r);
}

void raft_become_unattached(struct raft *r, int32_t epoch, int32_t leader) {
    ASSERT(epoch > r->election.epoch || (epoch == r->election.epoch && r->state == RAFT_PROSPECTIVE));
    bool keeps = r->state == RAFT_CANDIDATE || r->state == RAFT_UNATTACHED || r->state == RAFT_RESIGNED ||
                 (r->state == RAFT_PROSPECTIVE && !raft_election_is_lost(r)); /* */
    enter(r, RAFT_UNATTACHED);
    r->leader_at.n = 0;
    set_epoch(r, epoch, leader);
    if (!raft_may_stand(r))
        r->election_ms = RAFT_NEVER;
    else if (!keeps || r->election_ms == RAFT_NEVER)
        r->election_ms = raft_random_election_ms(r);
    raft_persist(r);
    announce(r, leader);
    raft_forget_connections(r);
}

void raft_become_prospective(struct raft *r) {
    ASSERT(raft_may_stand(r));
    enter(r, RAFT_PROSPECTIVE);
    r->election_ms = raft_random_election_ms(r);
    open_ballots(r);
    raft_forget_connections(r);
    raft_count_votes(r);
}

void raft_become_candidate(struct raft *r) {
    ASSERT(raft_may_stand(r));
    if (r->election.epoch == INT32_MAX) { /* no higher epoch exists */
        raft_lose_pre_vote(r);
        return;
    }
    enter(r, RAFT_CANDIDATE);
    set_epoch(r, r->election.epoch + 1, RAFT_NO_NODE); /* */
    r->election.voted = r->o.self.id;
    r->election.voted_directory = r->o.self.directory;
    r->election_ms = raft_random_election_ms(r);
    open_ballots(r);
    raft_persist(r);
    announce(r, RAFT_NO_NODE);
    raft_forget_connections(r);
    raft_count_votes(r);
}

void raft_become_leader(struct raft *r) {
    ASSERT(ballots(r, BALLOT_GRANTED) >= raft_majority(r->ballots_n));
    ASSERT(r->log->last_epoch(r->log->ctx) < r->election.epoch); /* */
    enter(r, RAFT_LEADER);
    r->election.leader = r->o.self.id;
    r->election.voted = RAFT_NO_NODE; /* quorum-state names it as the leader instead */
    r->election.voted_directory = (struct uuid){{0}};
    r->leader_at = r->o.self.at;
    r->high_watermark = RAFT_NO_OFFSET; /* */
    r->epoch_start = r->end;
    raft_end_doubt(r);
    raft_persist(r);
    raft_forget_connections(r);
    announce(r, r->o.self.id);
    raft_lead(r);
}

static void raft_become_follower(struct raft *r, int32_t epoch, int32_t leader,
                                 const struct voter_endpoints *at) {
    ASSERT(leader >= 0 && leader != r->o.self.id && epoch >= r->election.epoch);
    const struct voter *v = voters_find(voter_history_last(&r->history), leader);
    if (!at || at->n == 0) at = v ? &v->at : NULL;
    if (!at || at->n == 0) { /* without an address it cannot fetch: ask others for the leader */
        if (epoch > r->election.epoch) raft_become_unattached(r, epoch, leader);
        return;
    }
    struct voter_endpoints copy = *at; /* `at` may point to r->leader_at */
    ASSERT(epoch > r->election.epoch || r->state != RAFT_LEADER);
    enter(r, RAFT_FOLLOWER);
    set_epoch(r, epoch, leader);
    r->leader_at = copy;
    r->fetch_ms = r->now_ms + r->o.fetch_timeout_ms;
    r->update_ms = r->now_ms + r->o.fetch_timeout_ms;
    r->has_fetched = r->has_updated = r->has_caught_up = false;
    raft_persist(r);
    announce(r, leader);
    raft_forget_connections(r);
}

void raft_become_resigned(struct raft *r) {
    r->ranks_n = raft_successors(r, r->ranks);
    r->unacked_n = r->ranks_n;
    for (int32_t i = 0; i < r->ranks_n; i++) r->unacked[i] = r->ranks[i];
    r->gone_n = 0;
    enter(r, RAFT_RESIGNED);
    r->leader_at = r->o.self.at;
    r->election_ms = raft_random_election_ms(r);
    announce(r, RAFT_NO_NODE);
    raft_forget_connections(r);
}

void raft_add_vote(struct raft *r, struct raft_key candidate) {
    ASSERT(r->state == RAFT_UNATTACHED || r->state == RAFT_PROSPECTIVE);
    ASSERT(r->election.voted == RAFT_NO_NODE && candidate.id != r->o.self.id); /* */
    r->election.voted = candidate.id;
    r->election.voted_directory = candidate.directory;
    if (raft_may_stand(r)) r->election_ms = raft_random_election_ms(r);
    if (r->state == RAFT_PROSPECTIVE) open_ballots(r);
    raft_persist(r);
}

void raft_lose_pre_vote(struct raft *r) {
    ASSERT(r->state == RAFT_PROSPECTIVE);
    int32_t leader = r->election.leader;
    if (leader >= 0 && r->leader_at.n > 0)
        raft_become_follower(r, r->election.epoch, leader, &r->leader_at);
    else
        raft_become_unattached(r, r->election.epoch, leader);
}

bool raft_learn(struct raft *r, int32_t epoch, int32_t leader, const struct voter_endpoints *at) {
    if (leader >= 0 && leader == r->o.self.id) return r->state == RAFT_LEADER && epoch <= r->election.epoch;
    bool known = r->election.leader >= 0;
    if (epoch == r->election.epoch && leader >= 0 && known && leader != r->election.leader) return false;
    if (epoch > r->election.epoch) {
        if (leader >= 0)
            raft_become_follower(r, epoch, leader, at);
        else
            raft_become_unattached(r, epoch, RAFT_NO_NODE);
    } else if (epoch == r->election.epoch && leader >= 0 && (!known || (at && at->n > r->leader_at.n))) {
        raft_become_follower(r, epoch, leader, at);
    }
    return true;
}
