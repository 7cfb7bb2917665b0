/* A partition is judged by the first of these that holds:
 *   1. its leader does not answer                                          unknown
 *   2. the offset points to deleted records                                lost
 *   3. no record waits                                                     none
 *   4. the offset has stayed through several restarts of members           crashing
 *   5. the members do not subscribe to the topic                           unsubscribed
 *   6. nobody reads: no members, and no recent commit from outside         gone
 *   7. the group has no offsets, though it has had time to commit          never-committed
 *   8. the next record is younger than the patience                        none
 *   9. the group is rebalancing                                            rebalancing
 *  10. it is not known when the offset moved                               behind
 *  11. the offset has stayed for the patience, while there were members    stuck
 *  12. the group has rebalanced again and again                            rebalancing
 *  13. otherwise                                                           slow
 *
 * Consumers work off what they have fetched of one partition before they turn to the next. So 4 and 11 do not
 * hold while the partition's consumer makes progress in the backlog of another one. */
#include "kafka/wire/cause.h"

#include "api/describe_causes.h"

enum {
    MANY_REBALANCES = 3,
    RESTART_PATIENCES = 20, /* for all restarts: Kubernetes waits up to five minutes before each */
};

const char *const lag_cause_names[LAG_CAUSES] = {"none",        "unsubscribed",    "unknown", "behind",
                                                 "slow",        "never-committed", "gone",    "stuck",
                                                 "rebalancing", "crashing",        "lost"};

static int64_t add_capped(int64_t a, int64_t b) { return b > INT64_MAX - a ? INT64_MAX : a + b; }

/* ---- a group ---- */

struct group_facts group_facts_of(const struct describe_causes_response_progress *p) {
    return (struct group_facts){.members = p->members,
                                .recent_rebalances = p->recent_rebalances,
                                .rebalancing = p->rebalancing,
                                .awake_ms = p->awake_ms,
                                .patience_ms = p->patience_ms,
                                .rebalanced_ms = p->rebalanced_ms,
                                .left_ms = p->left_ms,
                                .timed_out = p->timed_out,
                                .keeps_restarting = p->restarts_ms >= 0 &&
                                                    p->restarts_ms / RESTART_PATIENCES < p->patience_ms,
                                .restarts_ms = p->restarts_ms};
}

bool group_churns(const struct group_facts *g) {
    return g->recent_rebalances >= CHURN_REBALANCES && g->rebalanced_ms < g->patience_ms;
}

/* ---- a partition ---- */

/* Consumers commit the offset after their last record, so the marker that follows it stays in their lag. */
static bool waits(const struct partition_facts *p) {
    return p->records > p->is_marker && !p->is_rest_aborted;
}

/* For that reason a single deleted offset is no loss: nobody can tell any more whether it was a marker. */
static int64_t without_marker(int64_t offsets) { return offsets > 1 ? offsets : 0; }

static bool is_read(const struct group_facts *g, const struct partition_facts *p) {
    return g->members || (p->from_outside && p->still_ms < g->patience_ms);
}

/* What the members subscribe to is known only once they have rebalanced. */
bool lag_is_unsubscribed(const struct group_facts *g, const struct partition_facts *p) {
    return g->members && !g->rebalancing ? !p->subscribed : p->was_unsubscribed;
}

int64_t lag_lost_ahead(const struct group_facts *g, const struct partition_facts *p) {
    if (g->members && lag_is_unsubscribed(g, p)) return 0;

    /* A consumer that is at work may have fetched them in time, and only not have committed yet. */
    bool is_at_work = is_read(g, p) && p->still_ms >= 0 && p->still_ms < g->patience_ms;
    return is_at_work && !p->was_missed ? 0 : without_marker(p->deleted);
}

int64_t lag_lost(const struct group_facts *g, const struct partition_facts *p) {
    return add_capped(lag_lost_ahead(g, p), without_marker(p->passed));
}

/* Has the offset stayed for that long, although its consumer had nothing older to work on? */
static bool has_stalled_for(const struct partition_facts *p, int64_t ms) {
    bool waits_its_turn = p->has_other_backlog && p->other_still_ms < ms && !p->in_transaction;
    return p->still_ms >= ms && !waits_its_turn;
}

static bool is_crashing(const struct group_facts *g, const struct partition_facts *p) {
    if (lag_is_unsubscribed(g, p)) return false;

    int64_t ms = g->restarts_ms > g->patience_ms ? g->restarts_ms : g->patience_ms;
    return g->keeps_restarting && !p->in_transaction && p->age_ms >= ms && has_stalled_for(p, ms);
}

static enum lag_cause present_cause(const struct group_facts *g, const struct partition_facts *p) {
    bool had_time = g->awake_ms < 0 || g->awake_ms >= g->patience_ms;

    if (p->is_unreachable) return CAUSE_UNKNOWN;
    if (lag_lost_ahead(g, p)) return CAUSE_LOST;
    if (!waits(p)) return CAUSE_NONE;
    if (is_crashing(g, p)) return CAUSE_CRASHING;
    if (g->members && lag_is_unsubscribed(g, p)) return CAUSE_UNSUBSCRIBED;
    if (!is_read(g, p)) return CAUSE_GONE;
    if (!g->has_offsets) return had_time ? CAUSE_NEVER_COMMITTED : CAUSE_NONE;
    if (p->age_ms >= 0 && p->age_ms < g->patience_ms) return CAUSE_NONE;
    if (g->rebalancing) return CAUSE_REBALANCING;
    if (p->still_ms < 0) return CAUSE_BEHIND;
    if (had_time && has_stalled_for(p, g->patience_ms)) return CAUSE_STUCK;
    if (p->age_ms < 0) return CAUSE_NONE;
    return g->recent_rebalances >= MANY_REBALANCES ? CAUSE_REBALANCING : CAUSE_SLOW;
}

enum lag_cause lag_cause_of(const struct group_facts *g, const struct partition_facts *p) {
    enum lag_cause cause = present_cause(g, p);
    return cause <= CAUSE_SLOW && lag_lost(g, p) ? CAUSE_LOST : cause;
}

/* ---- the verdict ---- */

/* The order of enum lag_cause, with room after `slow` for a loss that the group has moved past. */
static int rank_of(enum lag_cause cause) { return 2 * (int)cause; }

struct lag_verdict lag_verdict_begin(const struct group_facts *g) {
    enum lag_cause cause = g->rebalancing || group_churns(g) ? CAUSE_REBALANCING : CAUSE_NONE;
    return (struct lag_verdict){.cause = cause, .rank = rank_of(cause), .worst = -1};
}

void lag_verdict_add(struct lag_verdict *v, const struct group_facts *g, const struct partition_facts *p) {
    enum lag_cause cause = lag_cause_of(g, p);
    int rank = cause == present_cause(g, p) ? rank_of(cause) : rank_of(CAUSE_SLOW) + 1;
    int32_t index = v->added++;

    v->unknown += p->records < 0;
    v->unreachable += p->is_unreachable;
    v->stalled += cause == CAUSE_STUCK || cause == CAUSE_CRASHING;
    v->lost = add_capped(v->lost, lag_lost(g, p));
    if (p->records > 0) v->records = add_capped(v->records, p->records);
    if (waits(p) && cause != CAUSE_UNSUBSCRIBED && (!v->age_ms || p->age_ms > v->age_ms))
        v->age_ms = p->age_ms;

    if (rank > v->rank) {
        v->rank = rank;
        v->cause = cause;
    }

    bool is_worse =
        v->worst < 0 || rank > v->worst_rank || (rank == v->worst_rank && p->age_ms > v->worst_age_ms);
    if (!is_worse || (cause == CAUSE_NONE && !waits(p))) return;
    v->worst = index;
    v->worst_rank = rank;
    v->worst_age_ms = p->age_ms;
}
