/* The groups that this node coordinates: how many there are, and how far they are behind. All of it is
 * gathered first (node/server/coordination/lags.h), because each family's samples stand together. */
#include <stdio.h>

#include "node/server/coordination/lags.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"

enum { LAGS_A_PIECE = 64 };

/* Kinds of groups and their states, as ListGroups has them; of a kind the states that it may be in. */
enum { CLASSIC, CONSUMER, SHARE, STREAMS, KINDS, STATES = 6 };
static const char *const kinds[KINDS] = {"classic", "consumer", "share", "streams"};
static const char *const states[KINDS][STATES] = {
    [CLASSIC] = {"PreparingRebalance", "CompletingRebalance", "Stable", "Empty", "Dead"},
    [CONSUMER] = {"Empty", "Assigning", "Reconciling", "Stable", "Dead"},
    [SHARE] = {"Empty", "Stable", "Dead"},
    [STREAMS] = {"Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"},
};

/* ---- numbers of groups ---- */

static int64_t count(const struct group_lags *l, int kind, const char *state) { /* state NULL: any */
    int64_t n = 0;
    for (int32_t i = 0; i < l->all_groups_n; i++)
        n += kstr_is(l->groups[i].group_type, kinds[kind]) &&
             (!state || kstr_is(l->groups[i].group_state, state));
    return n;
}

static void add_states(struct scrape *s, enum metric_id id, int kind) {
    metric_head(&s->out, id);
    for (int i = 0; i < STATES && states[kind][i]; i++) {
        const struct metric_label labels[] = {{"state", kstr_of(states[kind][i])}, {0}};
        metric_int(&s->out, id, labels, count(s->lags, kind, states[kind][i]));
    }
}

static void add_counts(struct scrape *s) {
    static const enum metric_id of_classic[] = {METRIC_GROUPS_PREPARING, METRIC_GROUPS_COMPLETING,
                                                METRIC_GROUPS_STABLE, METRIC_GROUPS_EMPTY,
                                                METRIC_GROUPS_DEAD};
    const struct group_lags *l = s->lags;
    metric_one(&s->out, METRIC_GROUPS, (double)count(l, CLASSIC, NULL));
    for (size_t i = 0; i < sizeof of_classic / sizeof *of_classic; i++)
        metric_one(&s->out, of_classic[i], (double)count(l, CLASSIC, states[CLASSIC][i]));

    int64_t offsets = 0;
    for (int32_t i = 0; i < l->all_groups_n; i++) offsets += l->groups[i].offsets_n;
    metric_one(&s->out, METRIC_GROUP_OFFSETS, (double)offsets);
    metric_one(&s->out, METRIC_GROUP_LAG_OMITTED, l->all_groups_n - l->groups_n);
    metric_one(&s->out, METRIC_GROUP_LAG_COMPLETE, !l->incomplete);

    metric_head(&s->out, METRIC_GROUP_COUNT);
    for (int k = 0; k < KINDS; k++) {
        const struct metric_label labels[] = {{"protocol", kstr_of(kinds[k])}, {0}};
        metric_int(&s->out, METRIC_GROUP_COUNT, labels, count(l, k, NULL));
    }
    add_states(s, METRIC_CONSUMER_GROUP_COUNT, CONSUMER);
    add_states(s, METRIC_SHARE_GROUP_COUNT, SHARE);
    add_states(s, METRIC_STREAMS_GROUP_COUNT, STREAMS);
}

/* ---- lags ---- */

enum what { COMMITTED, RECORDS, SECONDS, MEMBERS };
enum labels { OURS, EXPORTER, LAG_EXPORTER };

struct lag_family {
    enum metric_id id;
    enum what what;
    enum labels labels;
    /* Adds the sample that s->at stands for, if it is known, and moves s->at on. False: there was no more. */
    bool (*add)(struct scrape *s, const struct lag_family *f);
};

/* topic may be null; then partition is -1, which stands for none. A negative value is not known. */
static void add_sample(struct scrape *s, const struct lag_family *f, struct kstr group, struct kstr topic,
                       int32_t partition, int64_t whole, double seconds) {
    struct metric_label labels[5] = {{0}}, *next = labels;
    char number[16];
    snprintf(number, sizeof number, "%d", partition);
    if (f->labels == LAG_EXPORTER)
        *next++ = (struct metric_label){"cluster_name", kstr_of(s->node->cluster_id)};
    *next++ = (struct metric_label){f->labels == EXPORTER ? "consumergroup" : "group", group};
    if (topic.len >= 0) *next++ = (struct metric_label){"topic", topic};
    if (partition >= 0) *next = (struct metric_label){"partition", kstr_of(number)};
    if (f->what == SECONDS && seconds >= 0) metric_sample(&s->out, f->id, labels, seconds);
    if (f->what != SECONDS && whole >= 0) metric_int(&s->out, f->id, labels, whole);
}

static int64_t whole_of(const struct lag *lag, const struct lag_family *f) {
    return f->what == COMMITTED ? lag->committed : lag->records;
}

static int first_of(const struct group_lags *l, int topic) { return topic ? l->topics.at[topic - 1].end : 0; }

static bool add_partition(struct scrape *s, const struct lag_family *f) {
    const struct group_lags *l = s->lags;
    if (s->at == (size_t)l->n) return false;
    while (s->at >= (size_t)l->topics.at[s->lag_topic].end) s->lag_topic++;
    const struct lag *lag = &l->at[s->at++];
    const struct lag_topic *of = &l->topics.at[s->lag_topic];
    add_sample(s, f, of->group, of->topic, lag->partition, whole_of(lag, f), lag->seconds);
    return true;
}

/* If the lag of one of a topic's partitions is not known, the topic's sum is left out: it would be too
 * small. */
static bool add_sum(struct scrape *s, const struct lag_family *f) {
    const struct group_lags *l = s->lags;
    if (s->at == (size_t)l->topics.n) return false;
    int at = first_of(l, (int)s->at);
    const struct lag_topic *of = &l->topics.at[s->at++];
    int64_t sum = at < of->end ? 0 : -1;
    for (; at < of->end && sum >= 0; at++)
        if (whole_of(&l->at[at], f) < 0 || __builtin_add_overflow(sum, whole_of(&l->at[at], f), &sum))
            sum = -1;
    add_sample(s, f, of->group, of->topic, -1, sum, -1);
    return true;
}

static bool add_most(struct scrape *s, const struct lag_family *f) {
    const struct group_lags *l = s->lags;
    if (s->at == (size_t)l->topics.n) return false;
    struct kstr group = l->topics.at[s->at].group;
    int at = first_of(l, (int)s->at);
    int64_t records = -1;
    double seconds = -1;
    bool is_counted = true, is_timed = true;
    for (s->at = group_lags_next_group(l, s->at); at < first_of(l, s->at); at++) {
        is_counted &= l->at[at].records >= 0;
        is_timed &= l->at[at].seconds >= 0;
        if (l->at[at].records > records) records = l->at[at].records;
        if (l->at[at].seconds > seconds) seconds = l->at[at].seconds;
    }

    /* The partition that is not known may be the one that is furthest behind. */
    if (!is_timed && seconds <= 0) seconds = -1;
    if (is_counted) add_sample(s, f, group, KSTR_NULL, -1, records, seconds);
    return true;
}

static bool add_members(struct scrape *s, const struct lag_family *f) {
    const struct group_lags *l = s->lags;
    if (s->at == (size_t)l->groups_n) return false;
    add_sample(s, f, l->groups[s->at].group_id, KSTR_NULL, -1,
               l->progress[s->at] ? l->progress[s->at]->members : -1, -1);
    s->at++;
    return true;
}

/* Those of kafka-lag-exporter come last, because they are left out with the aliases. */
static const struct lag_family families[] = {
    {METRIC_EXPORTER_GROUP_OFFSET_SUM, COMMITTED, EXPORTER, add_sum},
    {METRIC_EXPORTER_GROUP_LAG_SUM, RECORDS, EXPORTER, add_sum},
    {METRIC_GROUP_LAG, RECORDS, OURS, add_partition},
    {METRIC_GROUP_LAG_SECONDS, SECONDS, OURS, add_partition},
    {METRIC_GROUP_OFFSET, COMMITTED, OURS, add_partition},
    {METRIC_EXPORTER_GROUP_OFFSET, COMMITTED, EXPORTER, add_partition},
    {METRIC_EXPORTER_GROUP_LAG, RECORDS, EXPORTER, add_partition},
    {METRIC_EXPORTER_GROUP_MEMBERS, MEMBERS, EXPORTER, add_members},
    {METRIC_LAG_EXPORTER_OFFSET, COMMITTED, LAG_EXPORTER, add_partition},
    {METRIC_LAG_EXPORTER_LAG, RECORDS, LAG_EXPORTER, add_partition},
    {METRIC_LAG_EXPORTER_SECONDS, SECONDS, LAG_EXPORTER, add_partition},
    {METRIC_LAG_EXPORTER_MAX_LAG, RECORDS, LAG_EXPORTER, add_most},
    {METRIC_LAG_EXPORTER_MAX_SECONDS, SECONDS, LAG_EXPORTER, add_most},
};
enum { FAMILIES = sizeof families / sizeof *families };

bool scrape_groups(struct scrape *s) {
    const struct lag_family *f = &families[s->family];
    if (!s->lags) {
        const struct lags_options o = {.image = s->image,
                                       .times = &s->memory->lag_times,
                                       .lock_timeout_ms = s->lock_timeout_ms,
                                       .progress = true};
        s->lags = group_lags_gather(s->node, &o);
        s->missing += s->lags->locked;
        add_counts(s);
    }
    if (f->labels == LAG_EXPORTER && !s->options.aliases) return false;
    if (s->at == 0) {
        metric_head(&s->out, f->id);
        s->lag_topic = 0;
    }
    int n = 0;
    while (n < LAGS_A_PIECE && f->add(s, f)) n++;
    if (n == LAGS_A_PIECE) return true;
    s->at = 0;
    return ++s->family < FAMILIES;
}
