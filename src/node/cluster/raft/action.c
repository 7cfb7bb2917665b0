/* Builds the list of actions of a step, with its answers and control batches. Actions point into the arena,
 * which lasts until the next step, or to memory that the core owns. */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "kafka/record/control.h"
#include "kafka/wire/writer.h"
#include "records/control.h"

enum { CONTROL_LIMIT = 1 << 20 };

struct raft_action *raft_do(struct raft *r, enum raft_action_kind kind) {
    vec_push(&r->actions, (struct raft_action){.kind = kind});
    return &r->actions.at[r->actions.n - 1];
}

struct raft_response raft_response_of(const struct raft *r, enum raft_api api, int16_t error) {
    return (struct raft_response){.api = api,
                                  .error = error,
                                  .epoch = r->election.epoch,
                                  .leader = r->election.leader,
                                  .leader_at = r->leader_at.n > 0 ? &r->leader_at : NULL,
                                  .high_watermark = RAFT_NO_OFFSET,
                                  .log_start = RAFT_NO_OFFSET,
                                  .diverging = {RAFT_NO_OFFSET, -1},
                                  .snapshot = {RAFT_NO_OFFSET, -1},
                                  .read_offset = RAFT_NO_OFFSET};
}

void raft_answer(struct raft *r, uint64_t ticket, const struct raft_response *p) {
    struct raft_action *a = raft_do(r, RAFT_DO_ANSWER);
    a->ticket = ticket;
    a->response = *p;
    if (p->leader_at) { /* a copy, because the rest of the step may change it */
        a->response.leader_at = arena_memdup(&r->arena, p->leader_at, sizeof *p->leader_at);
        ASSERT(a->response.leader_at);
    }
}

static int encode_leader_change(const struct raft *r, struct writer *w) {
    struct leader_change_message_voter voters[VOTERS_MAX], granting[VOTERS_MAX];
    struct leader_change_message change = {
        .leader_id = r->o.self.id, .voters = voters, .granting_voters = granting};
    const struct voters *all = voter_history_last(&r->history);
    for (int32_t i = 0; i < all->n; i++)
        voters[change.voters_n++] = (struct leader_change_message_voter){.voter_id = all->v[i].id};
    for (int32_t i = 0; i < r->ballots_n; i++)
        if (r->ballots[i].state == BALLOT_GRANTED)
            granting[change.granting_voters_n++] =
                (struct leader_change_message_voter){.voter_id = r->ballots[i].voter.id};
    return leader_change_message_encode(&change, w, 0);
}

static int encode(const struct raft *r, const struct raft_control_value *v, struct writer *w) {
    struct kraft_version_record version = {.kraft_version = v->version};
    switch (v->type) {
    case CONTROL_LEADER_CHANGE: return encode_leader_change(r, w);
    case CONTROL_KRAFT_VERSION: return kraft_version_record_encode(&version, w, 0);
    default: ASSERT(v->type == CONTROL_KRAFT_VOTERS); return voters_encode(v->voters, w);
    }
}

void raft_write_control(struct raft *r, const struct raft_control_value *v, int32_t n) {
    ASSERT(r->state == RAFT_LEADER && n > 0 && n <= RAFT_CONTROL_MAX);
    struct raft_action *a = raft_do(r, RAFT_DO_WRITE_CONTROL);
    a->end = r->end;
    a->epoch = r->election.epoch;
    for (int32_t i = 0; i < n; i++) {
        struct writer w;
        writer_init(&w, CONTROL_LIMIT);
        int err = encode(r, &v[i], &w);
        size_t len = writer_len(&w);
        const uint8_t *value = err ? NULL : arena_memdup(&r->arena, w.buf, len);
        writer_free(&w);
        ASSERT(value); /* VOTERS_MAX bounds its size */
        a->controls[a->controls_n++] = (struct raft_control){v[i].type, value, len};
    }
    for (int32_t i = 0; i < n; i++, r->end++) {
        if (v[i].type == CONTROL_KRAFT_VOTERS) voter_history_add_voters(&r->history, r->end, v[i].voters);
        if (v[i].type == CONTROL_KRAFT_VERSION) voter_history_add_version(&r->history, r->end, v[i].version);
    }
    raft_leader_appended(r);
}
