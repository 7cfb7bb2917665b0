/* The voters change (KIP-853; ). Only one change is under way at a time. Adding a voter first
 * waits for that node's ApiVersions response. Then, like a removal, it waits until the VotersRecord is
 * committed. (AddVoterHandler, RemoveVoterHandler, UpdateVoterHandler,
 * LeaderState.maybeAppendUpgradedKRaftVersion) */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "kafka/record/control.h"
#include "kafka/wire/kerr.h"

#include <stdlib.h>
#include <string.h>

enum { CAUGHT_UP_MS = 3600000 };

static void answer(struct raft *r, uint64_t ticket, enum raft_api api, int16_t error, const char *why) {
    struct raft_response p = raft_response_of(r, api, error);
    p.message = why;
    raft_answer(r, ticket, &p);
}

static enum raft_api pending_api(const struct raft *r) {
    return r->pending.kind == PENDING_ADD ? RAFT_ADD_VOTER : RAFT_REMOVE_VOTER;
}

void raft_end_pending(struct raft *r, int16_t error, const char *why) {
    if (r->pending.kind == PENDING_NONE) return;
    if (!r->pending.answered) answer(r, r->pending.ticket, pending_api(r), error, why);
    r->pending = (struct pending){0};
}

static void write_voters(struct raft *r, const struct voters *voters) {
    struct raft_control_value v = {CONTROL_KRAFT_VOTERS, .voters = voters};
    ASSERT(voter_history_version(&r->history) >= 1);
    raft_write_control(r, &v, 1);
}

/* 0, or the kerr that says why the voters cannot be changed now. */
static int16_t refuse_change(const struct raft *r, const char **why) {
    const struct voters_entry *entry = voter_history_entry(&r->history);
    if (r->pending.kind != PENDING_NONE) {
        *why = "The leader is still handling the previous change of voters";
        return KERR_REQUEST_TIMED_OUT;
    }
    if (r->high_watermark < 0) {
        *why = "The leader has not committed a record of its epoch yet";
        return KERR_REQUEST_TIMED_OUT;
    }
    if (voter_history_version(&r->history) < 1) {
        *why = "The voters cannot be changed because the feature kraft.version is 0";
        return KERR_UNSUPPORTED_VERSION;
    }
    if (!entry || entry->offset >= r->high_watermark) {
        *why = "The latest change of voters is not committed yet";
        return KERR_REQUEST_TIMED_OUT;
    }
    return 0;
}

static int16_t refuse_request(const struct raft *r, const struct raft_request *q, const char **why) {
    int16_t error = raft_refuse_leader_request(r, r->election.epoch);
    *why = NULL;
    if (error) return error;
    if (q->from.id < 0 || uuid_is_zero(&q->from.directory)) {
        *why = "The request did not include a valid voter";
        return KERR_INVALID_REQUEST;
    }
    if (q->api == RAFT_ADD_VOTER && (!q->at || !voter_endpoint_of(q->at, r->o.listener))) {
        *why = "The request did not include the endpoint of the controllers' listener";
        return KERR_INVALID_REQUEST;
    }
    return refuse_change(r, why);
}

/* ---- AddVoter ---- */

static bool ask_versions(struct raft *r, const struct voter *v) {
    const struct voter_endpoint *e = voter_endpoint_of(&v->at, r->o.listener);
    struct raft_request q = {.api = RAFT_API_VERSIONS, .epoch = -1, .from = raft_self(r), .to = voter_key(v)};
    struct raft_peer to = {.id = v->id, .port = e->port};
    memcpy(to.host, e->host, sizeof to.host);
    return v->id != r->o.self.id && raft_send(r, &to, &q);
}

void raft_on_add_voter(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    const char *why;
    int16_t error = refuse_request(r, q, &why);
    const struct voters *voters = voter_history_last(&r->history);
    if (!error && voters_find(voters, q->from.id)) {
        error = KERR_DUPLICATE_VOTER;
        why = "The voter id is already part of the set of voters";
    } else if (!error && voters->n == VOTERS_MAX) {
        error = KERR_INVALID_REQUEST;
        why = "There are too many voters";
    }
    if (!error) {
        r->pending =
            (struct pending){.kind = PENDING_ADD,
                             .ticket = ticket,
                             .ack_when_committed = q->ack_when_committed,
                             .voter = {.id = q->from.id, .directory = q->from.directory, .at = *q->at},
                             .offset = RAFT_NO_OFFSET,
                             .due_ms = r->now_ms + r->o.request_timeout_ms};
        if (!ask_versions(r, &r->pending.voter))
            raft_end_pending(r, KERR_REQUEST_TIMED_OUT, "The new voter is not ready to receive requests");
        return;
    }
    answer(r, ticket, RAFT_ADD_VOTER, error, why);
}

static bool is_caught_up(struct raft *r, struct raft_key key) { /* */
    const struct replica *p = raft_observer(r, key, false);
    return p && p->caught_up_ms >= 0 && p->fetched_ms > r->now_ms - CAUGHT_UP_MS;
}

static void add_voter(struct raft *r, const struct raft_response *p) {
    struct voters voters = *voter_history_last(&r->history);
    r->pending.voter.min_version = p->min_version;
    r->pending.voter.max_version = p->max_version;
    bool added = voters_add(&voters, &r->pending.voter);
    ASSERT(added);
    r->pending.offset = r->end;
    if (!r->pending.ack_when_committed) {
        answer(r, r->pending.ticket, RAFT_ADD_VOTER, 0, NULL);
        r->pending.answered = true;
    }
    write_voters(r, &voters);
}

bool raft_on_api_versions_response(struct raft *r, int32_t from, const struct raft_response *p) {
    if (r->state != RAFT_LEADER || r->pending.kind != PENDING_ADD || r->pending.offset >= 0 ||
        r->pending.voter.id != from)
        return true;
    int16_t version = voter_history_version(&r->history);
    if (p->top_error || p->error) {
        raft_end_pending(r, KERR_REQUEST_TIMED_OUT, "No controller answers at the address of the new voter");
        return false;
    }
    if (p->min_version < 0 || p->min_version > version || p->max_version < version) {
        raft_end_pending(r, KERR_INVALID_REQUEST,
                         "At its address is no controller that supports the kraft.version in force");
    } else if (!is_caught_up(r, voter_key(&r->pending.voter))) {
        raft_end_pending(r, KERR_REQUEST_TIMED_OUT, "The new voter is lagging behind");
    } else {
        add_voter(r, p);
    }
    return true;
}

/* ---- RemoveVoter ---- */

void raft_on_remove_voter(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    const char *why;
    struct voters voters = *voter_history_last(&r->history);
    int16_t error = refuse_request(r, q, &why);
    if (!error && !voters_remove(&voters, q->from)) {
        error = KERR_VOTER_NOT_FOUND;
        why = "Cannot remove this voter from the set of voters";
    }
    if (error) {
        answer(r, ticket, RAFT_REMOVE_VOTER, error, why);
        return;
    }
    r->pending = (struct pending){.kind = PENDING_REMOVE,
                                  .ticket = ticket,
                                  .offset = r->end,
                                  .due_ms = r->now_ms + r->o.request_timeout_ms};
    write_voters(r, &voters);
}

void raft_pending_committed(struct raft *r) {
    if (r->pending.kind == PENDING_NONE || r->pending.offset < 0 || r->high_watermark <= r->pending.offset)
        return;
    raft_end_pending(r, 0, NULL);
}

/* ---- UpdateVoter ---- */

static int16_t update_in_memory(struct raft *r, const struct voter *v) {
    if (!r->volatile_voters) return KERR_REQUEST_TIMED_OUT;
    return voters_update(r->volatile_voters, v, true) ? 0 : KERR_VOTER_NOT_FOUND;
}

static int16_t update_in_log(struct raft *r, const struct voter *v) {
    const struct voters_entry *entry = voter_history_entry(&r->history);
    if (!entry || entry->offset >= r->high_watermark) return KERR_REQUEST_TIMED_OUT;
    struct voters voters = *entry->voters;
    if (!voters_update(&voters, v, false)) return KERR_VOTER_NOT_FOUND;
    write_voters(r, &voters);
    return 0;
}

static int16_t update_voter(struct raft *r, const struct raft_request *q) {
    int16_t error = raft_refuse_leader_request(r, q->epoch), version = voter_history_version(&r->history);
    if (error) return error;
    /* A leader learns its own address from its configuration only. */
    if (q->from.id < 0 || q->from.id == r->o.self.id || uuid_is_zero(&q->from.directory) || !q->at ||
        !voter_endpoint_of(q->at, r->o.listener) || q->min_version < 0 || q->max_version < q->min_version)
        return KERR_INVALID_REQUEST;
    if (r->pending.kind != PENDING_NONE || r->high_watermark < 0) return KERR_REQUEST_TIMED_OUT;
    if (version > q->max_version || version < q->min_version) return KERR_INVALID_REQUEST;
    struct voter v = {.id = q->from.id,
                      .directory = q->from.directory,
                      .at = *q->at,
                      .min_version = q->min_version,
                      .max_version = q->max_version};
    error = version >= 1 ? update_in_log(r, &v) : update_in_memory(r, &v);
    if (!error) raft_count_for_quorum(r, q->from);
    return error;
}

void raft_on_update_voter(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    answer(r, ticket, RAFT_UPDATE_VOTER, update_voter(r, q), NULL);
}

/* ---- responses to a follower ---- */

bool raft_on_update_voter_response(struct raft *r, const struct raft_response *p) {
    if (p->top_error && p->top_error != KERR_UNSUPPORTED_VERSION) return false;
    int done = p->top_error ? -1 : raft_on_common_response(r, p);
    if (done >= 0) return done;
    if (r->state != RAFT_FOLLOWER || (p->error && p->error != KERR_UNSUPPORTED_VERSION)) return false;
    r->has_updated = true;
    raft_reset_fetch_time(r);
    return true;
}

bool raft_on_change_voter_response(struct raft *r, const struct raft_response *p) {
    int16_t e = p->top_error ? p->top_error : p->error;
    if (r->state != RAFT_FOLLOWER) return true;
    if (e && e != KERR_REQUEST_TIMED_OUT && e != KERR_DUPLICATE_VOTER && e != KERR_VOTER_NOT_FOUND)
        return false;
    r->update_ms = r->now_ms + r->o.fetch_timeout_ms;
    return true;
}

/* ---- kraft.version ---- */

int16_t raft_can_upgrade(const struct raft *r, int16_t version, const char **why) {
    int16_t now = r->requested_version >= 0 ? r->requested_version : voter_history_version(&r->history);
    *why = NULL;
    if (r->state != RAFT_LEADER) return KERR_NOT_LEADER_OR_FOLLOWER;
    if (now == version) return 0;
    if (version < now || version > KRAFT_VERSION_MAX || !r->volatile_voters) {
        *why = "kraft.version cannot be changed to this level";
        return KERR_INVALID_UPDATE_VERSION;
    }
    for (int32_t i = 0; i < r->volatile_voters->n; i++) {
        const struct voter *v = &r->volatile_voters->v[i];
        if (v->min_version > version || v->max_version < version || uuid_is_zero(&v->directory)) {
            *why = "not all of the voters support this kraft.version";
            return KERR_INVALID_UPDATE_VERSION;
        }
    }
    return 0;
}

void raft_upgrade(struct raft *r, int16_t version) {
    const char *why;
    int16_t error = raft_can_upgrade(r, version, &why);
    ASSERT(error == 0);
    if (r->requested_version == version || voter_history_version(&r->history) == version) return;
    struct raft_control_value v[] = {{CONTROL_KRAFT_VERSION, .version = version},
                                     {CONTROL_KRAFT_VOTERS, .voters = r->volatile_voters}};
    r->requested_version = version;
    raft_write_control(r, v, 2);
    free(r->volatile_voters);
    r->volatile_voters = NULL;
}
