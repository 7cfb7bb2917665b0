/* Why each group of this coordinator is behind (kafka/wire/cause.h), from the lags that scrape_groups has
 * gathered. A group has no sample if it seems to keep up while the lag of some partition is not known. */
#include <stdlib.h>

#include "api/describe_causes.h"
#include "base/mem.h"
#include "kafka/wire/cause.h"
#include "node/cluster/image/image.h"
#include "node/replica/next_record.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/coordination/lags.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/storage/log.h"

enum { GROUPS_A_PIECE = 64 };

typedef struct describe_causes_response_progress progress;
typedef struct describe_causes_response_topic topic_progress;
typedef struct describe_causes_response_partition partition_progress;

struct read_partition {
    struct partition_facts facts;
    int32_t member; /* from 1; 0: none */
};
typedef VEC(struct read_partition) partition_list;

static int by_name(const void *a, const void *b) {
    return kstr_compare(((const topic_progress *)a)->name, ((const topic_progress *)b)->name);
}

static int by_number(const void *x, const void *y) {
    const partition_progress *a = x, *b = y;
    return (a->partition > b->partition) - (a->partition < b->partition);
}

static struct replica *replica_of(const struct scrape *s, struct kstr topic, int32_t partition) {
    return replicas_get(s->node->partitions->replicas, topic.s, (size_t)topic.len, partition);
}

/* If this node cannot see the record, it counts as a marker: a group must not be called stuck for one. */
static void look_at_next(struct scrape *s, struct kstr topic, const struct lag *lag,
                         struct partition_facts *facts) {
    struct replica *p = replica_of(s, topic, lag->partition);
    struct next_record next = {.is_marker = true};
    if (p && p->log && !replica_recovers(p) && scrape_lock(s, p->log)) {
        if (!p->deleted && log_is_open(p->log)) next_record_find(p, lag->committed, &next);
        log_unlock(p->log);
        next_record_read(&next);
    }
    if (p) replica_unref(p);

    facts->is_marker = next.is_marker;
    facts->is_rest_aborted = next.is_rest_aborted;
    facts->in_transaction = next.in_transaction;
}

/* The offsets of the topic at place `t` of the lags. The coordinator has sorted topics and partitions. */
static void add_committed(struct scrape *s, int t, const progress *g, const struct group_facts *facts,
                          partition_list *partitions) {
    const struct group_lags *l = s->lags;
    topic_progress *of = bsearch(&(topic_progress){.name = l->topics.at[t].topic}, g->topics,
                                 (size_t)g->topics_n, sizeof *of, by_name);
    if (!of || !of->partitions_n) return;

    for (const struct lag *lag = l->at + (t ? l->topics.at[t - 1].end : 0);
         lag != l->at + l->topics.at[t].end; lag++) {
        const partition_progress *at =
            bsearch(&(partition_progress){.partition = lag->partition}, of->partitions,
                    (size_t)of->partitions_n, sizeof *at, by_number);
        if (!at) continue;
        struct partition_facts p = {.records = lag->records,
                                    .age_ms = lag->seconds < 0 ? -1 : (int64_t)(lag->seconds * 1000),
                                    .still_ms = at->still_ms,
                                    .subscribed = of->subscribed,
                                    .from_outside = at->from_outside,
                                    .was_unsubscribed = of->was_unsubscribed,
                                    .deleted = at->offset == lag->committed ? lag->deleted : 0};

        /* This reads from the disk, so it is not done for each backlog of an abandoned group. */
        enum lag_cause cause = lag_cause_of(facts, &p);
        if (cause == CAUSE_STUCK || cause == CAUSE_CRASHING || (cause && p.records == 1))
            look_at_next(s, of->name, lag, &p);
        vec_push(partitions, ((struct read_partition){p, at->member}));
    }
}

/* Progress in a backlog excuses only the other partitions of the same member. */
static void judge_committed(partition_list *partitions, const struct group_facts *facts,
                            struct lag_verdict *v) {
    int64_t *still_ms = xcalloc((size_t)facts->members + 1, sizeof *still_ms); /* by member */
    for (int32_t i = 0; i <= facts->members; i++) still_ms[i] = INT64_MAX;

    vec_each (p, partitions)
        if (p->facts.age_ms >= facts->patience_ms && p->facts.still_ms < still_ms[p->member])
            still_ms[p->member] = p->facts.still_ms;

    vec_each (p, partitions) {
        p->facts.other_still_ms = still_ms[p->member];
        p->facts.has_other_backlog = p->facts.other_still_ms < p->facts.still_ms;
        lag_verdict_add(v, facts, &p->facts);
    }
    free(still_ms);
}

/* For a group without offsets, one partition with records decides. */
static void add_subscribed(struct scrape *s, struct kstr topic, const struct group_facts *facts,
                           struct lag_verdict *v) {
    const struct topic *t = image_topic_by_name(s->image, topic.s, (size_t)topic.len);
    for (int32_t i = 0; t && i < t->partitions_n && !v->records; i++) {
        struct measure_lags_response_lag found = {.records = -1};
        struct replica *p = replica_of(s, topic, i);
        if (p) lag_in_replica(p, 0, &s->memory->lag_times, &s->patience_ms, &found);
        if (p) replica_unref(p);
        lag_verdict_add(v, facts,
                        &(struct partition_facts){
                            .records = found.records, .age_ms = -1, .still_ms = -1, .subscribed = true});
    }
}

/* s->lag_topic is at the group's first topic, if it has any, and is moved past its last. */
static void add_cause(struct scrape *s, struct kstr name, progress *g) {
    const struct group_lags *l = s->lags;
    int first = s->lag_topic;
    if (first < l->topics.n && kstr_equal(l->topics.at[first].group, name))
        s->lag_topic = group_lags_next_group(l, first);
    if (!g) return;

    struct group_facts facts = group_facts_of(g);
    facts.has_offsets = g->topics_n && g->topics->partitions_n;
    partition_list partitions = {0};
    struct lag_verdict v = lag_verdict_begin(&facts);
    for (int t = first; t < s->lag_topic; t++) add_committed(s, t, g, &facts, &partitions);
    judge_committed(&partitions, &facts, &v);
    vec_free(&partitions);

    for (int32_t i = 0; !facts.has_offsets && i < g->topics_n; i++)
        add_subscribed(s, g->topics[i].name, &facts, &v);
    const struct metric_label labels[] = {{"group", name}, {"cause", kstr_of(lag_cause_names[v.cause])}, {0}};
    if (v.cause || !v.unknown) metric_int(&s->out, METRIC_GROUP_LAG_CAUSE, labels, 1);
}

/* The lag of share groups is not among those that were gathered. */
bool scrape_causes(struct scrape *s) {
    const struct group_lags *l = s->lags;
    if (!s->at) {
        metric_head(&s->out, s->family ? METRIC_GROUP_REBALANCES : METRIC_GROUP_LAG_CAUSE);
        s->lag_topic = 0;
    }
    for (int n = 0; n < GROUPS_A_PIECE && s->at < (size_t)l->groups_n; n++, s->at++) {
        progress *g = l->progress[s->at];
        const struct metric_label labels[] = {{"group", l->groups[s->at].group_id}, {0}};
        if (!s->family)
            add_cause(s, labels->value, kstr_is(l->groups[s->at].group_type, "share") ? NULL : g);
        else if (g)
            metric_int(&s->out, METRIC_GROUP_REBALANCES, labels, g->rebalances);
    }
    if (s->at < (size_t)l->groups_n) return true;
    s->at = 0;
    return !s->family++;
}
