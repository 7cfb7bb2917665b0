/* What the coordinator knows of a group's progress, for DescribeCauses and /metrics: when its offsets moved,
 * and whom its rebalance waits for. kafka/wire/cause.h judges it. */
#include "api/describe_causes.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/progress_members.h"
#include "node/coordinator/group/state.h"
#include "node/coordinator/group/uncommitted.h"

enum { AWAITED_MAX = 8 };

static int64_t since(const struct group_shard *s, int64_t ms) {
    return ms >= s->now.wall ? 0 : ms < 0 ? s->now.wall : s->now.wall - ms;
}

/* Of a time in a group's story; -1: it has not happened. */
static int64_t since_event(const struct group_shard *s, int64_t ms) { return ms ? since(s, ms) : -1; }

static void await(struct group_shard *s, const struct group_event *e,
                  struct describe_causes_response_progress *r, struct story_member m) {
    if (r->awaited_n < AWAITED_MAX)
        r->awaited[r->awaited_n++] = (struct describe_causes_response_member){
            .id = step_copy(s, e, m.id),
            .client = m.client.len < 0 ? KSTR("") : step_copy(s, e, m.client),
            .host = step_copy(s, e, m.host)};
}

static void add_classic(struct group_shard *s, const struct group_event *e, const struct classic *c,
                        struct describe_causes_response_progress *r) {
    r->members = c->members_n;
    r->rebalancing = c->state == CLASSIC_PREPARING || c->state == CLASSIC_COMPLETING;
    for (const struct classic_member *m = c->members; m && r->rebalancing; m = m->next)
        if (c->state == CLASSIC_PREPARING ? !m->join : m == c->leader) await(s, e, r, STORY_MEMBER(m));
}

/* A member that waits for partitions of others is not the one that holds things up. */
static void add_modern(struct group_shard *s, const struct group_event *e, const struct modern *g,
                       struct describe_causes_response_progress *r) {
    struct hashmap_entry *entry;
    r->members = (int32_t)g->members.count;
    r->rebalancing = modern_is_rebalancing(g);
    for (size_t i = 0; r->rebalancing && (entry = hashmap_next(&g->members, &i));) {
        const struct modern_member *m = entry->value;
        if (m->state != MEMBER_UNRELEASED && !member_reconciled(m, g->assignment_epoch))
            await(s, e, r, STORY_MEMBER(m));
    }
}

static bool add_jumps(const struct group_shard *s, const struct group_event *e, const struct committed *c,
                      struct describe_causes_response_partition *p) {
    for (const struct jump *jump = c->jumps; jump != c->jumps + JUMPS; jump++) {
        int64_t ago_ms = since(s, jump->commit_ms);
        bool is_told = p->jumps_n && p->jumps[0].first_offset == jump->from;
        if (!jump->records || is_told || ago_ms / LOSS_PATIENCES >= s->config->patience_ms) continue;

        if (!p->jumps) p->jumps = arena_calloc(e->arena, JUMPS, sizeof *p->jumps);
        if (!p->jumps) return false;
        p->jumps[p->jumps_n++] = (struct describe_causes_response_jump){
            .first_offset = jump->from, .end_offset = jump->from + jump->records, .ago_ms = ago_ms};
    }
    return true;
}

static bool add_topic(struct group_shard *s, const struct group_event *e, const struct group *g,
                      const struct topic_offsets *of, struct describe_causes_response_topic *t) {
    struct hashmap_entry *entry;
    t->name = step_copy(s, e, of->name);
    t->subscribed = story_is_subscribed(g, of->name);
    t->was_unsubscribed = of->was_unsubscribed;
    t->partitions = arena_calloc(e->arena, of->partitions.count + 1, sizeof *t->partitions);
    for (size_t i = 0; t->partitions && (entry = hashmap_next(&of->partitions, &i));) {
        const struct committed *c = entry->value;
        t->partitions[t->partitions_n++] = (struct describe_causes_response_partition){
            .partition = c->partition,
            .offset = c->offset,
            .still_ms = since(s, c->moved_ms),
            .committed_ms = since(s, c->commit_ms),
            .from_outside = c->has_advanced && c->moved_ms > g->story.left_ms};
        if (!add_jumps(s, e, c, &t->partitions[t->partitions_n - 1])) return false;
    }
    return t->partitions;
}

/* The topics with offsets; for a group without any, those that it subscribes to. */
static bool add_topics(struct group_shard *s, const struct group_event *e, const struct group *g,
                       struct describe_causes_response_progress *r) {
    const struct hashmap *topics = &g->offsets.topics;
    struct hashmap_entry *entry;
    bool has_offsets = topics->count > 0;
    if (!has_offsets && g->type != GROUP_KIND_SHARE)
        topics = g->modern ? &g->modern->topics : &g->classic->topics;
    r->topics = arena_calloc(e->arena, topics->count + 1, sizeof *r->topics);
    for (size_t i = 0; r->topics && (entry = hashmap_next(topics, &i));) {
        struct describe_causes_response_topic *t = &r->topics[r->topics_n++];
        if (has_offsets && !add_topic(s, e, g, entry->value, t)) return false;
        if (has_offsets) continue;
        t->name = step_copy(s, e, (struct kstr){entry->key, (int32_t)entry->key_len});
        t->subscribed = true;
    }
    return r->topics;
}

static bool describe(struct group_shard *s, const struct group_event *e, struct group *g,
                     struct describe_causes_response_progress *r) {
    r->patience_ms = s->config->patience_ms;
    r->awake_ms = since(s, g->story.awake_ms);
    r->left_ms = since_event(s, g->story.left_ms);
    r->timed_out = g->story.timed_out;
    r->restarts_ms = since_event(s, g->story.restarted_ms[CRASH_RESTARTS - 1]);
    r->rebalanced_ms = since_event(s, g->story.began_ms[0]);
    r->rebalances = g->story.rebalances;
    for (int i = 0; i < REBALANCES_COUNTED && i < r->rebalances; i++)
        r->recent_rebalances += since(s, g->story.began_ms[i]) < RECENT_PATIENCES * r->patience_ms;
    r->awaited = arena_calloc(e->arena, AWAITED_MAX, sizeof *r->awaited);
    if (!r->awaited) return false;
    if (g->classic)
        add_classic(s, e, g->classic, r);
    else
        add_modern(s, e, g->modern, r);
    uncommitted_turn_back(g);
    bool fits = add_topics(s, e, g, r);
    uncommitted_turn_forth(g);

    if (fits) progress_number_members(s, g, r);
    return fits;
}

void progress_step(struct group_shard *s, const struct group_event *e) {
    struct group *g = group_existing(s, *(const struct kstr *)e->request);
    struct describe_causes_response_progress *r = arena_calloc(e->arena, 1, sizeof *r);
    if (r && !g) r->error_code = KERR_GROUP_ID_NOT_FOUND;
    step_is_read(s);
    step_answer(s, r && (!g || describe(s, e, g, r)) ? r : NULL);
}
