/* A partition is judged by the first of these that holds:
 *   1. no record waits                                                     none
 *   2. nobody reads: no members, and no recent commit from outside         gone
 *   3. the members do not subscribe to the topic                           unsubscribed
 *   4. the group has no offsets, though it has had time to commit          never-committed
 *   5. the next record is younger than the patience                        none
 *   6. the group is rebalancing                                            rebalancing
 *   7. it is not known when the offset moved                               behind
 *   8. the offset has stayed for the patience, while there were members    stuck
 *   9. the group has rebalanced again and again                            rebalancing
 *  10. otherwise                                                           slow
 *
 * A record that crashes its consumer causes rebalances, too. That is why 8 comes before 9. */
#include "kafka/wire/cause.h"

enum { MANY_REBALANCES = 3 };

const char *const lag_cause_names[LAG_CAUSES] = {
    "none", "unsubscribed", "behind", "slow", "never-committed", "gone", "stuck", "rebalancing"};

/* Consumers commit the offset after their last record, so the marker that follows it stays in their lag. */
static bool waits(const struct partition_facts *p) { return p->records > p->is_marker; }

enum lag_cause lag_cause_of(const struct group_facts *g, const struct partition_facts *p) {
    bool is_read_outside = p->from_outside && p->still_ms < g->patience_ms;
    bool had_time = g->awake_ms < 0 || g->awake_ms >= g->patience_ms;
    if (!waits(p)) return CAUSE_NONE;
    if (!g->members && !is_read_outside) return CAUSE_GONE;
    if (g->members && !p->subscribed) return CAUSE_UNSUBSCRIBED;
    if (!g->has_offsets) return had_time ? CAUSE_NEVER_COMMITTED : CAUSE_NONE;
    if (p->age_ms >= 0 && p->age_ms < g->patience_ms) return CAUSE_NONE;
    if (g->rebalancing) return CAUSE_REBALANCING;
    if (p->still_ms < 0) return CAUSE_BEHIND;
    if (p->still_ms >= g->patience_ms && had_time) return CAUSE_STUCK;
    if (p->age_ms < 0) return CAUSE_NONE;
    return g->recent_rebalances >= MANY_REBALANCES ? CAUSE_REBALANCING : CAUSE_SLOW;
}

struct lag_verdict lag_verdict_begin(const struct group_facts *g) {
    return (struct lag_verdict){.cause = g->rebalancing ? CAUSE_REBALANCING : CAUSE_NONE, .worst = -1};
}

void lag_verdict_add(struct lag_verdict *v, const struct group_facts *g, const struct partition_facts *p) {
    enum lag_cause cause = lag_cause_of(g, p);
    int32_t index = v->added++;
    v->unknown += p->records < 0;
    if (p->records > 0 && __builtin_add_overflow(v->records, p->records, &v->records)) v->records = INT64_MAX;
    if (cause > v->cause) v->cause = cause;
    if (!waits(p)) return;
    if (cause != CAUSE_UNSUBSCRIBED && (!v->age_ms || p->age_ms > v->age_ms)) v->age_ms = p->age_ms;
    if (v->worst >= 0 &&
        (cause < v->worst_cause || (cause == v->worst_cause && p->age_ms <= v->worst_age_ms)))
        return;
    v->worst = index;
    v->worst_cause = cause;
    v->worst_age_ms = p->age_ms;
}
