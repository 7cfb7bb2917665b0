/* A node that cannot vouch for its log or its vote. It abstains: it neither votes nor
 * stands for election. There are two ways out.
 *
 *   1. The others elect a leader without it, and it catches up. That ends the doubt.
 *   2. The others cannot, because too many abstain. Then it waits until every other voter has asked it for
 *      a vote or for records in its own epoch (the *roll call*). Such requests say where the sender's log
 *      ends. Whatever was committed with this node's help is in a second log, too, unless that is damaged as
 *      well. So it takes part again, but only for a log that is as new as all of these, and as its own was.
 *
 * Why one epoch: a leader asks for nothing in its own epoch. So every leader that has counted an
 * acknowledgement which this node has since lost belongs to an earlier epoch, and nobody follows it any more.
 *
 * A node that has forgotten its epoch could follow a deposed leader, and help it to commit. So it fetches
 * without its name, which counts for nothing, until every other voter has reported an epoch to it. */
#include "node/cluster/raft/state.h"

#include "base/vec.h"

static struct witness *find_witness(const struct raft *r, int32_t id) {
    for (int32_t i = 0; i < r->witnesses.n; i++)
        if (r->witnesses.at[i].id == id) return &r->witnesses.at[i];
    return NULL;
}

static struct witness *witness_of(struct raft *r, int32_t id) {
    if (!find_witness(r, id)) vec_push(&r->witnesses, (struct witness){.id = id, .asked_in = -1});
    return find_witness(r, id);
}

static bool has_answered(const struct raft *r, int32_t id) {
    const struct witness *w = find_witness(r, id);
    return id == r->o.self.id || (w && w->has_answered);
}

/* ---- what it may do ---- */

static bool is_empty(struct raft_end end) { return end.offset == 0; }

/* A new node takes part in founding a cluster. */
static bool may_found(const struct raft *r, struct raft_end candidate) {
    return r->o.doubt.kind == RAFT_DOUBT_NEW && r->end == 0 && is_empty(candidate);
}

static bool is_newest_known(const struct raft *r, struct raft_end candidate) {
    if (!r->o.doubt.is_accepted && raft_end_compare(candidate, r->o.doubt.reached) < 0) return false;
    for (int32_t i = 0; i < r->witnesses.n; i++)
        if (raft_end_compare(candidate, r->witnesses.at[i].end) < 0) return false;
    return true;
}

bool raft_doubt_allows_vote(const struct raft *r, const struct raft_request *q) {
    if (r->o.doubt.kind == RAFT_DOUBT_NONE || may_found(r, q->last)) return true;

    /* Up to the epoch of the roll call, it may have given a vote that it has forgotten. */
    bool is_later = q->pre_vote || q->epoch > r->roll_call_epoch;
    return r->roll_call_epoch >= 0 && is_later && is_newest_known(r, q->last);
}

bool raft_doubt_allows_standing(const struct raft *r) {
    if (r->o.doubt.kind == RAFT_DOUBT_NONE) return true;
    if (r->state == RAFT_PROSPECTIVE || r->state == RAFT_CANDIDATE) return true; /* it was allowed then */

    struct raft_end own = raft_log_end(r);
    if (own.offset < r->o.doubt.voters.end && !r->o.doubt.is_accepted) return false;
    return may_found(r, own) || (r->roll_call_epoch >= 0 && is_newest_known(r, own));
}

bool raft_knows_epoch(const struct raft *r) {
    if (r->o.doubt.kind != RAFT_DOUBT_ALL || r->roll_call_epoch >= 0) return true;

    const struct voters *voters = voter_history_last(&r->history);
    for (int32_t i = 0; i < voters->n; i++)
        if (!has_answered(r, voters->v[i].id)) return false;
    return true;
}

const struct raft_doubt *raft_doubt(const struct raft *r) { return &r->o.doubt; }

bool raft_abstains(const struct raft *r) {
    if (r->o.doubt.kind != RAFT_DOUBT_NEW) return r->o.doubt.kind != RAFT_DOUBT_NONE;

    bool cluster_exists = r->end > 0;
    for (int32_t i = 0; i < r->witnesses.n; i++) cluster_exists |= !is_empty(r->witnesses.at[i].end);
    return cluster_exists;
}

/* ---- what it hears ---- */

struct raft_voter_ids raft_voter_ids_of(const struct voter_history *h) {
    const struct voters_entry *entry = voter_history_entry(h);
    const struct voters *voters = voter_history_last(h);
    struct raft_voter_ids all = {.end = entry ? entry->offset + 1 : 0, .n = voters->n};
    for (int32_t i = 0; i < voters->n; i++) all.ids[i] = voters->v[i].id;
    return all;
}

static bool is_among(const struct raft_voter_ids *voters, int32_t id) {
    for (int32_t i = 0; i < voters->n; i++)
        if (voters->ids[i] == id) return true;
    return false;
}

static bool have_all_asked(const struct raft *r, const struct raft_voter_ids *voters) {
    for (int32_t i = 0; i < voters->n; i++) {
        const struct witness *w = find_witness(r, voters->ids[i]);
        if (voters->ids[i] != r->o.self.id && (!w || w->asked_in != r->election.epoch)) return false;
    }
    return true;
}

void raft_doubt_hear_request(struct raft *r, const struct raft_request *q) {
    if (r->o.doubt.kind == RAFT_DOUBT_NONE || q->from.id == r->o.self.id) return;

    /* What is left of the log may name former voters, or none. */
    bool has_lost_voters = r->end < r->o.doubt.voters.end;
    struct raft_voter_ids voters = has_lost_voters ? r->o.doubt.voters : raft_voter_ids_of(&r->history);
    if (!is_among(&voters, q->from.id)) return;

    struct witness *w = witness_of(r, q->from.id);
    w->asked_in = q->epoch;
    w->end = q->last;
    if (r->roll_call_epoch < 0 && have_all_asked(r, &voters)) r->roll_call_epoch = r->election.epoch;
}

void raft_doubt_hear_response(struct raft *r, int32_t from, const struct raft_response *p) {
    if (r->o.doubt.kind != RAFT_DOUBT_ALL || p->top_error || p->epoch < 0) return;

    /* It has forgotten that it led, so it has dropped the answer. Its epoch is over. */
    bool has_led = p->leader >= 0 && p->leader == r->o.self.id && p->epoch < INT32_MAX;
    int32_t epoch = has_led ? p->epoch + 1 : p->epoch;
    if (epoch > r->election.epoch) raft_become_unattached(r, epoch, RAFT_NO_NODE);
    if (from >= 0) witness_of(r, from)->has_answered = true;
}

/* ---- its end ---- */

void raft_end_doubt(struct raft *r) {
    r->o.doubt = (struct raft_doubt){.kind = RAFT_DOUBT_NONE};
    vec_free(&r->witnesses);
}

/* A Fetch of epoch 0 acknowledges nothing, and every version of Kafka answers it with its epoch. */
static void ask_for_epochs(struct raft *r) {
    const struct voters *voters = voter_history_last(&r->history);
    struct raft_request q = {.api = RAFT_FETCH,
                             .from = {.id = RAFT_NO_NODE},
                             .to = {.id = RAFT_NO_NODE},
                             .high_watermark = RAFT_NO_OFFSET,
                             .max_bytes = 1};
    for (int32_t i = 0; i < voters->n; i++) {
        int32_t id = voters->v[i].id;
        if (!has_answered(r, id) && raft_send_to_voter(r, id, &q))
            raft_expected(r, r->last_ticket)->is_aside = true;
    }
}

void raft_poll_doubt(struct raft *r) {
    if (r->o.doubt.kind == RAFT_DOUBT_NONE || r->stopping) return;

    bool knows_epoch = raft_knows_epoch(r);
    if (knows_epoch && r->state == RAFT_FOLLOWER && r->has_caught_up && r->flushed == r->end) {
        raft_end_doubt(r);
        raft_persist(r);
        return;
    }
    if (!knows_epoch) ask_for_epochs(r);

    /* An operator has decided that those who have not been heard by then are not waited for. */
    if (r->o.doubt.is_accepted && r->roll_call_epoch < 0) {
        if (r->now_ms >= r->roll_call_ms)
            r->roll_call_epoch = r->election.epoch;
        else
            raft_wake_at(r, r->roll_call_ms);
    }
}
