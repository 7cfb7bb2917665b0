/* What must hold between the parts of a shard after each step. Code that breaks one of these rules loses
 * offsets, or lets a group come apart: a partition that two members read, or none; a member that never
 * expires; a rebalance that never ends; memory that nothing frees. It looks at everything, which is too much
 * work for a coordinator with many groups: simulations and tests ask. */
#include "base/assert.h"
#include "node/coordinator/group/consumer/consumer.h"
#include "node/coordinator/group/share/share_group.h"
#include "node/coordinator/group/streams/streams.h"
#include "node/coordinator/group/uncommitted.h"

static void check_classic(const struct classic *c) {
    classic_check(c);
    bool serves = c->state == CLASSIC_COMPLETING || c->state == CLASSIC_STABLE;
    for (const struct classic_member *m = c->members; m; m = m->next) {
        ASSERT(m->join || m->sync || heap_has(&m->session.node));     /* or it is never found dead */
        ASSERT(!serves || classic_metadata(m, c->protocol).len >= 0); /* or it cannot take part */
    }
    ASSERT(c->state != CLASSIC_PREPARING || heap_has(&c->join_timer.node)); /* or members wait forever */
    ASSERT(!serves || !c->pending_sync || heap_has(&c->sync_timer.node));   /* likewise */
    ASSERT(c->state != CLASSIC_STABLE || c->assigned || c->previous == CLASSIC_DEAD); /* or it was loaded */
    ASSERT(!c->replaced || c->unwritten);
}

/* How often members name each topic. */
static void check_subscriptions(const struct modern *m) {
    int64_t named = 0, counted = 0;
    hashmap_each (const struct modern_member, member, &m->members) {
        const struct names *topics = &member->topics;
        named += topics->n;
        for (int32_t k = 0; k < topics->n; k++) ASSERT(modern_subscribed(m, topics->list[k]));
    }
    hashmap_each (const struct subscription, t, &m->topics) {
        ASSERT(t->by_name >= 0 && t->by_regex >= 0 && t->by_name + t->by_regex > 0);
        counted += t->by_name;
    }
    ASSERT(named == counted || m->kind->type == GROUP_KIND_STREAMS); /* whose topology names them */
}

/* Which share partitions have a state at the share coordinator. */
static void check_states(const struct share_group *g) {
    const struct share_topics *all[] = {&g->initializing, &g->initialized, &g->deleting};
    for (int i = 0; i < 3; i++) {
        ASSERT(g->has_states || !all[i]->n); /* or the next coordinator initializes them again */
        ASSERT(assigned_topics(all[i]->partitions) <= all[i]->n); /* each has its name */
    }
}

static void check_modern(struct group_shard *s, const struct modern *m) {
    struct hashmap_entry *e;
    ASSERT(m->assignment_epoch <= m->epoch); /* or the next change would not be assigned */
    hashmap_each (const struct modern_member, member, &m->members) {
        ASSERT(modern_member(m, member->id) == member);
        ASSERT(member->epoch <= m->epoch); /* or its commits would fence those of later epochs */
        ASSERT(modern_timer_is_set(s, m->id, member->id, MEMBER_SESSION)); /* or it keeps its partitions */
    }
    for (size_t i = 0; (e = hashmap_next(&m->targets, &i));)
        ASSERT(hashmap_get(&m->members, e->key, e->key_len)); /* or others do not get these partitions */
    check_subscriptions(m);
    if (m->kind->type == GROUP_KIND_CONSUMER) consumer_check((const struct consumer *)m);
    if (m->kind->type == GROUP_KIND_STREAMS) streams_check((const struct streams *)m);
    if (m->kind->type == GROUP_KIND_SHARE) check_states((const struct share_group *)m);
}

static void check_group(struct group_shard *s, const struct group *g) {
    ASSERT(group_find(s, g->id) == g);
    ASSERT(!g->classic == (g->type != GROUP_KIND_CLASSIC));
    ASSERT(!g->modern == (g->type == GROUP_KIND_CLASSIC || g->type == GROUP_KIND_NONE));
    /* Or it is never freed. */
    ASSERT(g->type != GROUP_KIND_NONE || g->changes.newest || !offsets_is_empty(&g->offsets));
    if (g->classic) {
        ASSERT(g->classic->group == g);
        check_classic(g->classic);
    }
    if (g->modern) {
        ASSERT(g->modern->kind->type == g->type && kstr_equal(g->modern->id, g->id));
        check_modern(s, g->modern);
    }
}

void group_shard_check(struct group_shard *s) {
    int64_t committed = 0, open = 0;
    ASSERT(!s->result);
    hashmap_each (const struct group, g, &s->groups) {
        check_group(s, g);
        committed += offsets_check(&g->offsets, &s->pending, g->id, &open);
    }
    ASSERT(committed == s->offsets_n);
    ASSERT(open == pending_offsets_count(&s->pending)); /* or the end of a transaction finds no group */
    ASSERT(heap_has(&s->expire_timer.node));            /* or nothing expires */
    uncommitted_check(s);
}
