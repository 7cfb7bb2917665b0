/* Answers one partition of a follower's fetch: is the follower entitled to it, does its log match ours
 * (KIP-101), which records are next. Called by node/server/partitions/fetch/follower_fetch.c, with the log's
 * lock held. A fetch that matches is recorded as the follower's progress (leader.c) before its records are
 * read. */
#include "node/replica/serve.h"

#include <stdatomic.h>

#include "base/err.h"
#include "kafka/wire/kerr.h"
#include "node/replica/compare.h"
#include "node/replica/internal.h"
#include "node/replica/role.h"
#include "node/replica/unclean.h"
#include "node/storage/repair/damage.h"

static int16_t error_of(int err) {
    switch (err) {
    case 0: return KERR_NONE;
    case OE_RANGE: return KERR_OFFSET_OUT_OF_RANGE;
    case OE_NOT_LEADER: return KERR_NOT_LEADER_OR_FOLLOWER;
    case OE_LIMIT:
    case OE_NOMEM: return KERR_UNKNOWN_SERVER_ERROR;
    default: return KERR_KAFKA_STORAGE_ERROR;
    }
}

/* A broker that knows the epoch but is not in our assignment may have newer metadata than we do. */
static int16_t check_follower(const struct replica *p, const struct serve_request *q) {
    int err = leading_knows(p, &q->from);
    if (!err) return KERR_NONE;
    if (err == OE_NOTFOUND && q->leader_epoch >= 0) return KERR_UNKNOWN_LEADER_EPOCH;
    return KERR_NOT_LEADER_OR_FOLLOWER;
}

static int16_t check_divergence(const struct replica *p, const struct serve_request *q,
                                struct serve_answer *a) {
    if (q->last_epoch < 0) return KERR_NONE;

    struct fetched_end fetched = {q->from.offset, q->last_epoch, q->last_tag};
    return error_of(replica_find_divergence(p, &fetched, &a->diverging_epoch, &a->diverging_end));
}

/* The follower stores an epoch's tag before its first batch. One that is at the log start may have another
 * tag for its last epoch. */
static int add_history(const struct replica *p, const struct serve_request *q, struct serve_answer *a) {
    bool has_news = q->last_epoch < log_latest_epoch(p->log) || q->from.offset == a->log_start;
    if (!has_news || !q->arena) return 0;

    struct log_history history;
    int err = log_get_history(p->log, q->last_epoch, q->arena, &history);
    if (!err) a->history = history.bytes;
    return err;
}

static bool is_throttled(const struct replica *p) {
    return atomic_load_explicit(&p->throttled, memory_order_relaxed) & THROTTLED_AS_LEADER;
}

/* It is throttled, and the rate is used up: it gets nothing this time. */
static bool is_held_back(const struct replica *p, const struct serve_request *q) {
    return is_throttled(p) && pace_wait_ms(&p->all->sent, q->from.now_ms) &&
           !leading_has_in_sync(p, q->from.id);
}

/* The bytes of a follower in sync count toward the rate, too, though it is never held back. */
static void charge_throttle(struct replica *p, const struct serve_request *q, uint32_t bytes) {
    if (!bytes || !is_throttled(p)) return;

    if (leading_has_in_sync(p, q->from.id))
        pace_take_freely(&p->all->sent, bytes, q->from.now_ms);
    else
        pace_take(&p->all->sent, bytes, q->from.now_ms);
}

static void report_offsets(const struct log *log, struct serve_answer *a) {
    a->high_watermark = log_high_watermark(log);
    a->last_stable = log_last_stable_offset(log);
    a->log_start = log_start_offset(log);
}

/* Tells the follower to cut its log there, whatever its epochs are: it has none above the partition's. */
static int16_t order_cut(const struct replica *p, int64_t offset, struct serve_answer *a) {
    a->diverging_epoch = p->leader_epoch;
    a->diverging_end = offset;
    return KERR_NONE;
}

/* The follower has records at this offset, and wants to see ours. It gets those that are on this disk,
 * and it always gets an answer. */
static int16_t serve_comparison(struct replica *p, const struct serve_request *q, struct serve_answer *a) {
    /* A follower adopts no high watermark while it compares, and a session reports each value once. */
    a->high_watermark = a->last_stable = -1;
    if (!check_divergence(p, q, a) && a->diverging_epoch >= 0) return KERR_NONE;

    a->log_start = log_local_start_offset(p->log);
    int64_t end = log_end_offset(p->log);
    int64_t offset = q->from.offset > a->log_start ? q->from.offset : a->log_start;
    if (offset >= end) return order_cut(p, end, a);

    a->more = true;
    return error_of(replica_read(p, offset, q->max_bytes, end, q->min_one, NULL, &a->slice));
}

static int read_records(struct replica *p, const struct serve_request *q, struct serve_answer *a) {
    int64_t offset = q->from.offset, end = log_end_offset(p->log);
    if (q->caller_verifies) {
        int err = log_read_verified(p->log, offset, q->max_bytes, end, q->min_one, NULL, &a->slice);
        a->unverified = err == OE_UNVERIFIED || (err == OE_AGAIN && this_thread.hurries);
        if (!err || a->unverified) return 0;
    }
    return replica_read(p, offset, q->max_bytes, end, q->min_one, NULL, &a->slice);
}

static int16_t serve_partition(struct replica *p, const struct serve_request *q, struct serve_answer *a) {
    struct log *log = p->log;
    int16_t error = replica_check_leader(p, q->leader_epoch < 0 ? -1 : q->leader_epoch);
    if (!error) error = check_follower(p, q);
    if (!error) error = error_of(replica_open(p, q->wall_ms));
    if (error) return error;

    /* The fetch offset counts as progress only if the follower's log is a prefix of ours. */
    report_offsets(log, a);
    int64_t cut_to = p->mirror ? leading_pending_cut(p, q->from.id, q->from.offset) : -1;
    if (cut_to >= 0) return order_cut(p, cut_to, a);
    if (q->from.log_start == FOLLOWER_COMPARES) return serve_comparison(p, q, a);
    error = check_divergence(p, q, a);
    if (error || a->diverging_epoch >= 0) return error;
    int64_t end = log_end_offset(log), offset = q->from.offset;
    if (offset > end || offset < a->log_start) return KERR_OFFSET_OUT_OF_RANGE;
    if (offset < log_local_start_offset(log)) return KERR_OFFSET_MOVED_TO_TIERED_STORAGE; /* start_over.c */

    /* A copy of the whole log would confirm whatever it lacks. */
    if (offset == a->log_start && replica_has_unchecked_keys(p) && offset < log_check_end(log))
        return KERR_NOT_LEADER_OR_FOLLOWER;

    if (!q->heard || !leading_remembers(p, &q->from)) {
        leading_heard(p, &q->from);
        report_offsets(log, a); /* this fetch may have moved the high watermark */
    }

    a->more = offset < end;
    if (!a->more || is_held_back(p, q)) return KERR_NONE;

    /* After a crash the high watermark may be below what was purged. */
    a->tells_purges = offset < a->high_watermark || offset < p->purges.end;
    a->purges = p->purges;

    /* R-404 can make a follower cut committed records while it is counted on. No cleaner has overtaken it. */
    bool was_mirror = p->mirror || era_of(p->leader_epoch);
    if (a->tells_purges && was_mirror && leading_counts_on(p, q->from.id)) a->purges.end = 0;

    int err = q->max_bytes || q->min_one ? add_history(p, q, a) : 0;
    return error_of(err ? err : read_records(p, q, a));
}

void serve_follower(struct replica *p, const struct serve_request *q, struct serve_answer *a) {
    *a = (struct serve_answer){.diverging_epoch = -1, .diverging_end = -1};
    a->error = serve_partition(p, q, a);
    charge_throttle(p, q, a->slice.len);
    if (p->unclean_epoch) unclean_judge_fetch(p, q, a);

    if (a->error && a->error != KERR_OFFSET_MOVED_TO_TIERED_STORAGE) {
        a->high_watermark = a->last_stable = a->log_start = a->diverging_epoch = -1;
        a->more = false;
    }
}
