/* Two requests to each broker give the offsets of all its groups. Only a group that has not reached the ends
 * of the last survey is examined on its own, for its lag in time and its cause. If there are many such
 * groups, they take turns. */
#include <stdlib.h>

#include "api/list_groups.h"
#include "api/offset_fetch.h"
#include "base/io/clock.h"
#include "client/admin/lag.h"
#include "kafka/wire/kerr.h"
#include "services/alerts/alert.h"
#include "services/alerts/survey.h"
#include "client/admin/sort.h"

enum { BY_NAME = 9, GROUPS_A_REQUEST = 500, EXAMINED_MAX = 50, EXAMINING_MS = 5000 };

typedef struct list_groups_response_listed_group listed;
typedef struct offset_fetch_response_offset_fetch_response_topics committed;

struct gathering {
    struct surveyor *s;
    struct admin *a;
    struct survey *out;
    int cap; /* of out->readers */
};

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

static bool is_chosen(const struct group_choice *choice, const listed *l) {
    struct kstr name = l->group_id;
    if (name.len <= 0 || name.len > LABEL_MAX || memchr(name.s, 0, (size_t)name.len) ||
        kstr_is(l->group_type, "share"))
        return false;
    bool chosen = choice->all || !kstr_is(l->group_state, "Empty");
    for (int i = 0; !chosen && i < choice->also_n; i++) chosen = kstr_is(name, choice->also[i]);
    return chosen;
}

static void ask_broker(struct gathering *g, int32_t node, const struct group_choice *choice) {
    struct list_groups_request q;
    struct list_groups_response r;
    int32_t n = 0;
    list_groups_request_init(&q);
    if (!survey_ask(g->s, g->a, node, API_LIST_GROUPS, 0, &q, &r) || r.error_code) {
        g->out->has_all_groups = false;
        return;
    }
    for (int32_t i = 0; i < r.groups_n; i++)
        if (is_chosen(choice, &r.groups[i])) r.groups[n++] = r.groups[i];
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
    lag.verdict = lag_verdict_begin(&lag.facts);
    for (int32_t i = 0; i < n; i++) lag_verdict_add(&lag.verdict, &lag.facts, &lag.partitions[i]);
    r->empty |= !lag.partitions[0].subscribed; /* the offsets are left over from another time */
    r->lag_ms = lag.verdict.age_ms;
    if (lag.verdict.cause != CAUSE_NONE && lag.verdict.cause != CAUSE_BEHIND)
        r->cause = lag_sentence(a, &lag);
}

static void examine_some(struct gathering *g) {
    struct seen_reader *v = g->out->readers;
    int n = g->out->readers_n, examined = 0;
    int64_t end = clock_mono_ms() + EXAMINING_MS;
    const char *known =
        NULL; /* the group of `lag`; a group's readers are neighbours, and share the pointer */
    struct group_lag lag;
    bool missing = true;
    for (int i = 0; i < n; i++, g->s->turn++) {
        struct seen_reader *r = &v[g->s->turn % (unsigned)n];
        if (!r->topic || r->lag_ms >= 0) continue;
        if (r->group != known) {
            if (examined++ == EXAMINED_MAX || clock_mono_ms() > end || (g->s->end && atomic_load(g->s->end)))
                break;
            known = r->group;
            if (lag_ask(g->a, known, &lag, &missing)) missing = true;
        }
        if (!missing) explain(g->a, lag, r);
    }
}

void survey_groups(struct surveyor *s, struct admin *a, const struct group_choice *choice,
                   struct survey *out) {
    struct gathering g = {s, a, out};
    out->has_all_groups = true;
    for (int i = 0; i < out->topics_n; i++) /* a coordinator that is away lists no groups */
        if (!strcmp(out->topics[i].name, "__consumer_offsets") && out->topics[i].written < 0)
            out->has_all_groups = false;
    for (int i = 0; i < out->brokers_n; i++)
        if (out->brokers[i].up) ask_broker(&g, out->brokers[i].id, choice);
    examine_some(&g);
}
