/* Three requests to each broker give the offsets of all its groups, and its recent events. A group is
 * examined on its own, for its lag in time and its cause, only if there is a reason: it has not reached the
 * ends of the last survey, it has rebalanced often, or somebody has fetched outside the range of one of its
 * topics. If there are many such groups, they take turns. Each urgency has turns of its own, so that
 * abandoned groups do not keep the others waiting. */
#include <stdlib.h>

#include "api/describe_causes.h"
#include "api/list_groups.h"
#include "api/offset_fetch.h"
#include "base/io/clock.h"
#include "client/admin/sort.h"
#include "kafka/wire/event.h"
#include "kafka/wire/kerr.h"
#include "services/alerts/alert.h"
#include "services/alerts/survey.h"
#include "client/diagnosis/lag.h"

enum { BY_NAME = 9, GROUPS_A_REQUEST = 500, EXAMINED_MAX = 50, EXAMINING_MS = 5000 };

typedef struct list_groups_response_listed_group listed;
typedef struct offset_fetch_response_offset_fetch_response_topics committed;

enum urgency { IN_TROUBLE, WITH_MEMBERS, ABANDONED, URGENCIES };

struct gathering {
    struct surveyor *s;
    struct admin *a;
    struct survey *out;
    const struct group_choice *choice;
    int cap; /* of out->readers */
    /* name → int, in the arena: how many events there are */
    struct hashmap rebalanced;   /* groups, lately */
    struct hashmap out_of_range; /* topics */
};

/* ---- events ---- */

static void count_event(struct gathering *g, struct hashmap *counts, struct kstr name) {
    int *count = hashmap_get(counts, name.s, (size_t)name.len);
    if (!count) count = arena_calloc(&g->a->arena, 1, sizeof *count);
    if (count && ++*count == 1) hashmap_put(counts, name.s, (size_t)name.len, count);
}

static bool has_events(const struct hashmap *counts, const char *name) {
    return hashmap_get(counts, name, strlen(name));
}

static bool fits_a_label(struct kstr name) {
    return name.len > 0 && name.len <= LABEL_MAX && !memchr(name.s, 0, (size_t)name.len);
}

static void ask_events(struct gathering *g, int32_t node) {
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.chapters = 1 << EVENTS_GROUP | 1 << EVENTS_REFUSAL;
    if (!survey_ask(g->s, g->a, node, API_DESCRIBE_CAUSES, 0, &q, &r)) return;

    for (int32_t i = 0; i < r.events_n; i++) {
        const struct describe_causes_response_event *e = &r.events[i];
        if (!fits_a_label(e->resource)) continue;
        if (kstr_is(e->cause, kerr_name(KERR_OFFSET_OUT_OF_RANGE)))
            count_event(g, &g->out_of_range, e->resource);
        if (e->chapter == EVENTS_GROUP && e->last_ms > r.now_ms - EVENT_RECENT_MS)
            count_event(g, &g->rebalanced, e->resource);
    }
}

/* ---- offsets ---- */

/* NULL: there is no memory for it. */
static struct seen_reader *add_reader(struct gathering *g, struct seen_reader r) {
    struct survey *out = g->out;
    if (out->readers_n == g->cap) {
        struct seen_reader *more = arena_calloc(&g->a->arena, 2 * (size_t)g->cap + 64, sizeof *more);
        out->has_all_groups &= more != NULL;
        if (!more) return NULL;
        if (g->cap) memcpy(more, out->readers, sizeof *more * (size_t)g->cap);
        out->readers = more;
        g->cap = 2 * g->cap + 64;
    }
    out->readers[out->readers_n] = r;
    return &out->readers[out->readers_n++];
}

static void add_topic(struct gathering *g, struct seen_reader r, const committed *t) {
    const struct topic_past *past = hashmap_get(&g->s->topics, t->name.s, (size_t)t->name.len);
    if (!past) return; /* it has been deleted, or is hidden */
    r.topic = past->name;
    r.internal = past->internal;
    r.positions = arena_calloc(&g->a->arena, (size_t)t->partitions_n + 1, sizeof *r.positions);
    bool is_known = r.positions != NULL;
    for (int32_t i = 0; is_known && i < t->partitions_n; i++) {
        int32_t index = t->partitions[i].partition_index;
        int64_t offset = t->partitions[i].committed_offset;
        if (offset < 0 || index < 0 || index >= past->partitions.n) continue;
        const struct partition_past *p = &past->partitions.at[index];
        is_known = p->end >= 0;
        r.positions[r.positions_n++] = (struct seen_position){index, offset, p->end};
        if (offset >= p->end) continue;
        r.lag = p->end - offset < INT64_MAX - r.lag ? r.lag + (p->end - offset) : INT64_MAX;
        if (p->end_before < 0 || offset < p->end_before) r.lag_ms = -1;
    }
    r.is_suspect = r.lag_ms < 0 || has_events(&g->out_of_range, r.topic);
    if (is_known) sort_by(r.positions, r.positions_n, partition);
    add_reader(g, is_known ? r : (struct seen_reader){r.group});
}

static int by_name(const void *x, const void *y) {
    return kstr_compare(((const listed *)x)->group_id, ((const listed *)y)->group_id);
}

/* v: sorted by name. */
static void ask_offsets(struct gathering *g, int32_t node, const listed *v, int32_t n) {
    struct offset_fetch_request q;
    struct offset_fetch_response r;
    offset_fetch_request_init(&q);
    q.groups = arena_calloc(&g->a->arena, (size_t)n, sizeof *q.groups);
    for (; q.groups && q.groups_n < n; q.groups_n++) {
        offset_fetch_request_offset_fetch_request_group_init(&q.groups[q.groups_n]);
        q.groups[q.groups_n].group_id = v[q.groups_n].group_id;
        q.groups[q.groups_n].topics_n = -1; /* all */
    }
    if (!q.groups || !survey_ask(g->s, g->a, node, API_OFFSET_FETCH, BY_NAME, &q, &r) || r.groups_n != n) {
        g->out->has_all_groups = false;
        return;
    }
    for (int32_t i = 0; i < n; i++) {
        const listed *l =
            bsearch(&(listed){.group_id = r.groups[i].group_id}, v, (size_t)n, sizeof *v, by_name);
        if (!l) continue;
        struct seen_reader reader = {admin_cstr(g->a, l->group_id),
                                     .empty = kstr_is(l->group_state, "Empty")};
        if (r.groups[i].error_code) add_reader(g, reader);
        for (int32_t t = 0; !r.groups[i].error_code && t < r.groups[i].topics_n; t++)
            add_topic(g, reader, &r.groups[i].topics[t]);
    }
}

static void ask_broker(struct gathering *g, int32_t node) {
    struct list_groups_request q;
    struct list_groups_response r;
    int32_t n = 0;
    list_groups_request_init(&q);
    if (!survey_ask(g->s, g->a, node, API_LIST_GROUPS, 0, &q, &r) || r.error_code) {
        g->out->has_all_groups = false;
        return;
    }
    for (int32_t i = 0; i < r.groups_n; i++)
        if (fits_a_label(r.groups[i].group_id) && !kstr_is(r.groups[i].group_type, "share"))
            r.groups[n++] = r.groups[i];
    if (n) qsort(r.groups, (size_t)n, sizeof *r.groups, by_name);
    for (int32_t i = 0; i < n; i += GROUPS_A_REQUEST)
        ask_offsets(g, node, r.groups + i, n - i < GROUPS_A_REQUEST ? n - i : GROUPS_A_REQUEST);
}

/* ---- one group ---- */

/* The verdict is for the reader's topic alone, so that its sentence names no other. */
static void explain(struct admin *a, struct group_lag lag, struct seen_reader *r) {
    int32_t first = 0, n = 0;
    while (first < lag.view.partitions_n && !kstr_is(lag.view.partitions[first].topic, r->topic)) first++;
    while (first + n < lag.view.partitions_n && kstr_is(lag.view.partitions[first + n].topic, r->topic)) n++;
    if (!n) return;
    lag.view.partitions += first;
    lag.view.partitions_n = n;
    lag.partitions += first;

    /* Churn has a rule of its own, and must not hide what the partitions show. */
    lag.facts.rebalanced_ms = INT64_MAX;
    lag.verdict = lag_verdict_begin(&lag.facts);
    for (int32_t i = 0; i < n; i++) {
        lag_verdict_add(&lag.verdict, &lag.facts, &lag.partitions[i]);
        r->lost_ahead += lag_lost_ahead(&lag.facts, &lag.partitions[i]);
    }
    if (lag.verdict.unreachable) return;

    r->is_suspect = false;
    r->empty |= !lag.facts.members || lag_is_unsubscribed(&lag.facts, lag.partitions);
    r->lag = lag.verdict.records;
    r->lag_ms = lag.verdict.age_ms;
    r->verdict = lag.verdict.cause;
    r->facts = lag.facts;
    r->lost = lag.verdict.lost;
    if (r->verdict != CAUSE_NONE && r->verdict != CAUSE_BEHIND) r->cause = lag_sentence(a, &lag);
    if (r->verdict != CAUSE_STUCK && r->verdict != CAUSE_CRASHING) return;

    /* It has not been stuck for longer than the record and the members have been there. */
    const struct group_partition *at = &lag.view.partitions[lag.verdict.worst];
    const struct partition_facts *facts = &lag.partitions[lag.verdict.worst];
    r->stalled = (struct seen_position){at->partition, at->committed, at->end};
    r->stalled_partitions = lag.verdict.stalled;
    r->stalled_ms = facts->still_ms < facts->age_ms ? facts->still_ms : facts->age_ms;
    if (lag.facts.awake_ms < r->stalled_ms) r->stalled_ms = lag.facts.awake_ms;
}

/* ---- taking turns ---- */

struct budget {
    int groups;
    int64_t end_ms; /* monotonic */
};

/* The first survey may be the only one, as for `ottla cluster health`, so only time limits it. */
static struct budget new_budget(const struct gathering *g) {
    return (struct budget){g->s->surveys > 1 ? EXAMINED_MAX : INT32_MAX, clock_mono_ms() + EXAMINING_MS};
}

static bool spend(const struct gathering *g, struct budget *b) {
    return b->groups-- > 0 && clock_mono_ms() <= b->end_ms && !(g->s->end && atomic_load(g->s->end));
}

static enum urgency urgency_of(const struct gathering *g, const struct seen_reader *r) {
    if (has_events(&g->rebalanced, r->group)) return IN_TROUBLE;
    for (int i = 0; i < g->choice->also_n; i++)
        if (!strcmp(r->group, g->choice->also[i])) return IN_TROUBLE;
    return r->empty && !g->choice->all ? ABANDONED : WITH_MEMBERS;
}

/* Of the `n` readers from `turn` on. */
static int count_suspect_groups(const struct gathering *g, enum urgency urgency, unsigned turn, int n) {
    const char *last = NULL;
    int groups = 0;

    for (; n > 0; n--, turn++) {
        const struct seen_reader *r = &g->out->readers[turn % (unsigned)g->out->readers_n];
        if (!r->is_suspect || r->group == last || urgency_of(g, r) != urgency) continue;
        last = r->group;
        groups++;
    }
    return groups;
}

static void examine_readers(struct gathering *g, enum urgency urgency) {
    struct budget budget = new_budget(g);
    unsigned *turn = &g->s->turns[urgency];
    struct group_lag lag;
    bool missing = true;

    /* The group of `lag`. A group's readers are neighbours, and share the pointer. */
    const char *known = NULL;
    for (int i = 0; i < g->out->readers_n; i++, ++*turn) {
        struct seen_reader *r = &g->out->readers[*turn % (unsigned)g->out->readers_n];
        if (!r->is_suspect || urgency_of(g, r) != urgency) continue;

        if (r->group != known) {
            if (!spend(g, &budget)) {
                g->out->skipped_groups += count_suspect_groups(g, urgency, *turn, g->out->readers_n - i);
                return;
            }

            known = r->group;
            if (lag_ask(g->a, known, &lag, &missing)) missing = true;
        }
        if (!missing) explain(g->a, lag, r);
    }
}

/* Apart from the readers, because such a group may never get as far as a commit. */
static void examine_churn(struct gathering *g) {
    struct survey *out = g->out;
    struct budget budget = new_budget(g);
    struct hashmap_entry *entry;
    out->churns = arena_calloc(&g->a->arena, g->rebalanced.count + 1, sizeof *out->churns);

    for (size_t i = 0; out->churns && (entry = hashmap_next(&g->rebalanced, &i));) {
        if (*(int *)entry->value < CHURN_REBALANCES) continue;

        const char *group = admin_cstr(g->a, (struct kstr){entry->key, (int32_t)entry->key_len});
        struct group_lag lag;
        bool missing;
        if (!spend(g, &budget) || lag_ask(g->a, group, &lag, &missing))
            out->churns[out->churns_n++] = (struct seen_churn){group, NULL};
        else if (!missing && group_churns(&lag.facts))
            out->churns[out->churns_n++] = (struct seen_churn){group, lag_churn_sentence(g->a, &lag)};
    }
}

void survey_groups(struct surveyor *s, struct admin *a, const struct group_choice *choice,
                   struct survey *out) {
    struct gathering g = {s, a, out, choice};
    hashmap_init(&g.rebalanced, s->topics.seed);
    hashmap_init(&g.out_of_range, s->topics.seed);

    out->has_all_groups = true;
    for (int i = 0; i < out->topics_n; i++) /* a coordinator that is away lists no groups */
        if (!strcmp(out->topics[i].name, "__consumer_offsets") && out->topics[i].written < 0)
            out->has_all_groups = false;

    for (int i = 0; i < out->brokers_n; i++)
        if (out->brokers[i].up) ask_events(&g, out->brokers[i].id);
    for (int i = 0; i < out->brokers_n; i++)
        if (out->brokers[i].up) ask_broker(&g, out->brokers[i].id);

    _Static_assert(URGENCIES == sizeof s->turns / sizeof *s->turns, "each urgency has its turn");
    for (enum urgency urgency = IN_TROUBLE; urgency < URGENCIES; urgency++) examine_readers(&g, urgency);
    examine_churn(&g);

    hashmap_free(&g.rebalanced);
    hashmap_free(&g.out_of_range);
}
