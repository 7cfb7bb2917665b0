/* The follower's side of Fetch and FetchSnapshot. Records are
 * appended, and flushed if this node may vote; only then does it ask for more. */
#include "node/cluster/raft/state.h"

#include "base/assert.h"
#include "kafka/wire/kerr.h"

void raft_reset_fetch_time(struct raft *r) {
    ASSERT(r->state == RAFT_FOLLOWER);
    r->fetch_ms = r->now_ms + r->o.fetch_timeout_ms;
    r->has_fetched = true;
}

static void adopt_high_watermark(struct raft *r, int64_t leaders) {
    int64_t offset = leaders < r->end ? leaders : r->end;
    if (leaders >= 0 && leaders <= r->end) r->current = true;
    if (offset <= r->high_watermark || offset < 0) return; /* */
    r->high_watermark = r->committed = offset;
    raft_do(r, RAFT_DO_COMMITTED)->end = offset;
}

/* Until a fetch names this node, the leader may keep counting records that this node had before it lost
 * them. */
static void follow_high_watermark(struct raft *r, int64_t leaders) {
    r->has_caught_up = r->fetch_is_named && leaders >= 0 && leaders <= r->end;
    adopt_high_watermark(r, leaders);
}

/* Nothing below this offset may be truncated: it is committed, or in a snapshot. */
static int64_t floor_of(const struct raft *r) {
    int64_t start = r->log->start(r->log->ctx);
    return r->high_watermark > start ? r->high_watermark : start;
}

static int64_t truncation_offset(const struct raft *r, struct raft_end leaders) { /* */
    struct raft_end own = raft_end_of_epoch(r, leaders.epoch);
    if (leaders.epoch == 0) own = (struct raft_end){r->end, 0};
    return own.epoch == leaders.epoch && leaders.offset < own.offset ? leaders.offset : own.offset;
}

static bool truncate(struct raft *r, struct raft_end leaders) {
    int64_t to = leaders.offset < 0 ? -1 : truncation_offset(r, leaders);
    if (to < floor_of(r) || leaders.offset < floor_of(r)) return false; /* */
    ASSERT(to <= r->end && to >= r->committed);
    if (to == r->end) return true;
    raft_do(r, RAFT_DO_TRUNCATE)->end = to;
    r->cut = true;
    r->end = to;
    if (r->flushed > to) r->flushed = to;
    voter_history_truncate(&r->history, to); /* */
    return true;
}

static bool begin_snapshot(struct raft *r, struct raft_end id) {
    if (id.offset < 0 || id.epoch < 0 || id.offset < floor_of(r)) return false;
    r->in_snapshot = r->log->snapshot_size(r->log->ctx, id) < 0;
    r->snapshot = id;
    r->snapshot_bytes = 0;
    return true;
}

static void append(struct raft *r, const struct raft_response *p) {
    struct raft_action *a = raft_do(r, RAFT_DO_APPEND);
    a->end = r->end;
    a->epoch = r->election.epoch;
    a->bytes = p->bytes;
    a->len = p->len;
    r->leader_high_watermark = p->high_watermark;
    r->busy = true;
}

/* The node that was asked did not answer. False, here and below: it is asked again after a pause, unless its
 * answer has changed this node's state. */
static bool fail(struct raft *r, int32_t from, int16_t error) {
    if (error == KERR_BROKER_NOT_AVAILABLE) raft_is_gone(r, from);
    return false;
}

bool raft_on_fetch_response(struct raft *r, int32_t from, const struct raft_response *p) {
    int64_t asked = r->fetch_offset;
    if (p->top_error) return fail(r, from, p->top_error);
    int done = raft_on_common_response(r, p);
    if (p->leader < 0 && p->epoch <= r->election.epoch) raft_hears_of_no_leader(r);
    if (done >= 0) return false;
    if (r->state != RAFT_FOLLOWER || p->error) return false;
    if (asked != r->end) return true; /* not for the current log end; ask again */
    if (p->diverging.epoch >= 0) {
        if (!truncate(r, p->diverging)) return false;
    } else if (p->snapshot.epoch >= 0 || p->snapshot.offset >= 0) {
        if (!begin_snapshot(r, p->snapshot)) return false;
    } else if (p->len > 0) {
        append(r, p);
    } else {
        follow_high_watermark(r, p->high_watermark);
    }
    raft_reset_fetch_time(r);
    return true;
}

static void take_changes(struct raft *r, const struct raft_event *e) {
    for (int32_t i = 0; i < e->changes_n; i++) {
        const struct raft_change *c = &e->changes[i];
        if (c->voters)
            voter_history_add_voters(&r->history, c->offset, c->voters);
        else
            voter_history_add_version(&r->history, c->offset, c->version);
    }
}

void raft_follower_appended(struct raft *r, const struct raft_event *e) {
    ASSERT(r->busy && r->state == RAFT_FOLLOWER && e->end >= r->end);
    bool grew = e->end > r->end;
    r->busy = false;
    r->end = e->end;
    take_changes(r, e);
    follow_high_watermark(r, r->leader_high_watermark);
    if (!raft_is_counted(r))
        r->flushed = r->end; /* observers do not flush: nobody counts on their log */
    else if (grew)
        raft_do(r, RAFT_DO_FLUSH)->end = r->end;
}

bool raft_on_fetch_snapshot_response(struct raft *r, int32_t from, const struct raft_response *p) {
    if (p->top_error) return fail(r, from, p->top_error);
    if (raft_on_common_response(r, p) >= 0) return false;
    if (r->state != RAFT_FOLLOWER) return false;
    if (p->error == KERR_SNAPSHOT_NOT_FOUND || p->snapshot.offset < 0 || p->snapshot.epoch < 0) { /* */
        r->in_snapshot = false;
        raft_reset_fetch_time(r);
        return true;
    }
    if (p->error || !r->in_snapshot || raft_end_compare(p->snapshot, r->snapshot) != 0 ||
        p->position != r->snapshot_bytes || (int64_t)p->len > p->size - p->position)
        return false;
    struct raft_action *a = raft_do(r, RAFT_DO_PIECE);
    a->id = r->snapshot;
    a->position = p->position;
    a->bytes = p->bytes;
    a->len = p->len;
    r->snapshot_bytes += (int64_t)p->len;
    if (r->snapshot_bytes == p->size) {
        raft_do(r, RAFT_DO_INSTALL)->id = r->snapshot;
        r->busy = true;
    }
    raft_reset_fetch_time(r);
    return true;
}

void raft_installed(struct raft *r, const struct raft_event *e) {
    ASSERT(r->busy && r->in_snapshot);
    r->busy = r->in_snapshot = false;
    if (e->id.offset < 0) return; /* the snapshot was damaged: fetch it again from the beginning */
    ASSERT(raft_end_compare(e->id, r->snapshot) == 0 && e->id.offset >= r->committed);
    voter_history_clear(&r->history);
    take_changes(r, e);
    r->end = r->flushed = e->id.offset; /* */
    adopt_high_watermark(r, e->id.offset);
}
