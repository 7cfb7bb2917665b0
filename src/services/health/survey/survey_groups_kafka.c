/* The groups of Apache Kafka, and of older nodes. OffsetFetch gives the offsets of many groups at once, but a
 * lag in time and a cause take several requests for each. So a group is examined only if it has not reached
 * the ends of the last survey. If there are many such groups, they take turns. Each urgency has turns of its
 * own, so that abandoned groups do not keep the others waiting. */
#include <stdlib.h>

#include "api/offset_fetch.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "services/health/survey/survey_groups.h"

enum { BY_NAME = 9, GROUPS_A_REQUEST = 500, EXAMINED_MAX = 50, EXAMINING_MS = 5000 };

typedef struct list_groups_response_listed_group listed;
typedef struct offset_fetch_response_offset_fetch_response_topics committed;

enum urgency { IN_TROUBLE, WITH_MEMBERS, ABANDONED, URGENCIES };

/* ---- offsets ---- */

static void add_topic(struct group_survey *g, struct seen_reader r, const committed *t) {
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
    r.is_suspect = r.lag_ms < 0;
    if (is_known) sort_by(r.positions, r.positions_n, partition);
    group_survey_add(g, is_known ? r : (struct seen_reader){r.group});
}

/* v: sorted by name. */
static void ask_offsets(struct group_survey *g, int32_t node, const listed *v, int32_t n) {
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
        const listed *l = sorted_find(v, n, group_id, r.groups[i].group_id);
        if (!l) continue;
        struct seen_reader reader = {label_of_name(&g->a->arena, l->group_id),
                                     .empty = kstr_is(l->group_state, "Empty")};
        if (r.groups[i].error_code) group_survey_add(g, reader);
        for (int32_t t = 0; !r.groups[i].error_code && t < r.groups[i].topics_n; t++)
            add_topic(g, reader, &r.groups[i].topics[t]);
    }
}

void group_survey_ask_offsets(struct group_survey *g, int32_t node, listed *groups, int32_t n) {
    int32_t kept = 0;
    for (int32_t i = 0; i < n; i++)
        if (kstr_is(groups[i].group_type, "share"))
            group_survey_add(g, (struct seen_reader){label_of_name(&g->a->arena, groups[i].group_id)});
        else
            groups[kept++] = groups[i];

    sort_by(groups, kept, group_id);
    for (int32_t i = 0; i < kept; i += GROUPS_A_REQUEST)
        ask_offsets(g, node, groups + i, kept - i < GROUPS_A_REQUEST ? kept - i : GROUPS_A_REQUEST);
}

/* ---- taking turns ---- */

struct budget {
    int groups;
    int64_t end_ms; /* monotonic */
};

/* The first survey may be the only one, as for `ottla cluster health`, so only time limits it. */
static struct budget new_budget(const struct group_survey *g) {
    return (struct budget){g->s->surveys > 1 ? EXAMINED_MAX : INT32_MAX, clock_mono_ms() + EXAMINING_MS};
}

static bool spend(const struct group_survey *g, struct budget *b) {
    return b->groups-- > 0 && clock_mono_ms() <= b->end_ms && !(g->s->end && atomic_load(g->s->end));
}

static enum urgency urgency_of(const struct group_survey *g, const struct seen_reader *r) {
    for (int i = 0; i < g->choice->also_n; i++)
        if (!strcmp(r->group, g->choice->also[i])) return IN_TROUBLE;
    return r->empty && !g->choice->all ? ABANDONED : WITH_MEMBERS;
}

/* Counts the suspect groups with this urgency among the `n` readers from `turn` on. */
static int count_suspect_groups(const struct group_survey *g, enum urgency urgency, unsigned turn, int n) {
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

static void examine_readers(struct group_survey *g, enum urgency urgency) {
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
        if (missing) continue;

        int32_t first = 0;
        while (first < lag.view.partitions_n && !kstr_is(lag.view.partitions[first].topic, r->topic)) first++;
        if (first < lag.view.partitions_n) group_survey_explain(g, lag, first, r);
    }
}

void group_survey_examine_suspects(struct group_survey *g) {
    _Static_assert(URGENCIES == sizeof g->s->turns / sizeof *g->s->turns, "each urgency has its turn");
    for (enum urgency urgency = IN_TROUBLE; urgency < URGENCIES; urgency++) examine_readers(g, urgency);
}
