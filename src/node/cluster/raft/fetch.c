/* The leader's side of Fetch and FetchSnapshot. A voter's fetch without
 * news waits until the log grows, the high watermark moves, its time is over, or the node no longer leads; an
 * observer's waits in observers.c. A follower's progress is recorded when its request arrives, not when it is
 * answered. */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "base/vec.h"
#include "kafka/wire/kerr.h"

static int64_t log_start(const struct raft *r) { return r->log->start(r->log->ctx); }

static bool is_zero(struct raft_end e) { return e.offset == 0 && e.epoch == 0; }

/* Must this follower take a snapshot first? */
static bool needs_snapshot(const struct raft *r, struct raft_end at, struct raft_end *id) {
    struct raft_end oldest, newest;
    int64_t start = log_start(r);
    if (!r->log->newest_snapshot(r->log->ctx, &newest)) return false;
    bool any = r->log->oldest_snapshot(r->log->ctx, &oldest);
    ASSERT(any);
    bool from_zero = at.offset == 0 && !is_zero(newest);
    bool gone =
        at.offset < start || (at.offset == start && at.epoch != oldest.epoch) || at.epoch < oldest.epoch;
    if (!from_zero && ((start == 0 && at.offset == 0) || !gone)) return false;
    *id = newest;
    return true;
}

/* Says in the answer how to continue from this place. True: the follower's log agrees with ours up to it. */
static bool look_up(const struct raft *r, const struct raft_request *q, struct raft_response *p) {
    struct raft_end at = q->last;
    if (q->is_forked) { /* */
        ASSERT(at.epoch > 0);
        p->diverging = raft_end_of_epoch(r, at.epoch - 1);
        if (p->diverging.epoch == at.epoch) p->diverging.epoch--; /* it has begun before the log start */
        return false;
    }
    if (needs_snapshot(r, at, &p->snapshot)) return false;
    if (!(log_start(r) == 0 && at.offset == 0)) {
        struct raft_end end = raft_end_of_epoch(r, at.epoch);
        if (end.epoch != at.epoch || end.offset < at.offset) { /* */
            ASSERT(!is_zero(at));
            p->diverging = end;
            return false;
        }
    }
    if (at.offset < r->end) p->read_offset = at.offset;
    return true;
}

static struct raft_response leader_response(const struct raft *r, int16_t error) {
    struct raft_response p = raft_response_of(r, RAFT_FETCH, error);
    p.log_start = log_start(r);
    if (!error) p.high_watermark = r->high_watermark;
    return p;
}

static int16_t check_fetch(const struct raft *r, const struct raft_request *q) {
    if (q->max_wait_ms < 0 || q->last.offset < 0 || q->last.epoch < 0 || q->last.epoch > q->epoch)
        return KERR_INVALID_REQUEST;
    int16_t error = raft_refuse_leader_request(r, q->epoch);
    if (!error && q->from.id >= 0 && q->from.id == r->o.self.id) error = KERR_UNKNOWN_SERVER_ERROR;
    return error;
}

/* False: the fetch must be answered now. */
static bool make_wait(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    struct waiter w = {.ticket = ticket,
                       .from = q->from,
                       .offset = q->last.offset,
                       .due_ms = r->now_ms + q->max_wait_ms,
                       .high_watermark = q->high_watermark,
                       .max_bytes = q->max_bytes};
    if (q->max_wait_ms == 0) return false;
    if (!raft_voter(r, q->from)) return raft_park_observer(r, &w);

    bool has_news = w.offset < r->end || w.high_watermark < r->high_watermark;
    if (has_news || r->waiters.n >= RAFT_WAITERS_MAX) return false;
    vec_push(&r->waiters, w);
    return true;
}

void raft_on_fetch(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    struct raft_response p = leader_response(r, check_fetch(r, q));
    if (p.error != KERR_INVALID_REQUEST) raft_doubt_hear_request(r, q);
    if (!p.error && look_up(r, q, &p)) {
        raft_fetched(r, q->from, q->last.offset);
        p.high_watermark = r->high_watermark; /* it may have moved since the request came */
        p.max_bytes = q->max_bytes;
        if (make_wait(r, ticket, q)) return;
    }
    raft_answer(r, ticket, &p);
}

void raft_answer_waiter(struct raft *r, const struct waiter *w, int16_t error) {
    struct raft_response p = leader_response(r, error);
    if (!error) {
        if (w->offset < r->end) p.read_offset = w->offset; /* still right: a leader's log only grows */
        p.max_bytes = w->max_bytes;
    }
    raft_answer(r, w->ticket, &p);
}

static void answer_waiter(struct raft *r, int32_t i) {
    raft_answer_waiter(r, &r->waiters.at[i], 0);
    vec_swap_remove(&r->waiters, i);
}

void raft_answer_waiters(struct raft *r, bool all) {
    for (int32_t i = r->waiters.n; i-- > 0;)
        if (all || r->waiters.at[i].offset < r->end) answer_waiter(r, i);
}

void raft_expire_waiters(struct raft *r) {
    for (int32_t i = r->waiters.n; i-- > 0;) {
        if (r->now_ms >= r->waiters.at[i].due_ms)
            answer_waiter(r, i);
        else
            raft_wake_at(r, r->waiters.at[i].due_ms);
    }
}

void raft_refuse_waiters(struct raft *r, int16_t error) {
    vec_each (w, &r->waiters) raft_answer_waiter(r, w, error);
    vec_free(&r->waiters);
    raft_refuse_observers(r, error);
}

void raft_on_fetch_snapshot(struct raft *r, uint64_t ticket, const struct raft_request *q) {
    int16_t error = raft_refuse_leader_request(r, q->epoch);
    int64_t size = error || is_zero(q->snapshot) ? -1 : r->log->snapshot_size(r->log->ctx, q->snapshot);
    if (!error && q->from.id >= 0 && q->from.id == r->o.self.id) error = KERR_UNKNOWN_SERVER_ERROR;
    if (!error && size < 0) error = KERR_SNAPSHOT_NOT_FOUND;
    if (!error && (q->position < 0 || q->position >= size)) error = KERR_POSITION_OUT_OF_RANGE;
    struct raft_response p = raft_response_of(r, RAFT_FETCH_SNAPSHOT, error);
    if (!error) {
        if (q->from.id >= 0) raft_count_for_quorum(r, q->from); /* */
        p.snapshot = q->snapshot;
        p.size = size;
        p.position = p.read_offset = q->position;
        p.max_bytes = q->max_bytes;
    }
    raft_answer(r, ticket, &p);
}
