/* DescribeGroups, ListGroups and DeleteGroups, for the groups in this shard. Source:
 * GroupMetadataManager.describeGroups, listGroups; GroupCoordinatorShard.deleteGroups. */
#include "api/delete_groups.h"
#include "api/describe_groups.h"
#include "api/list_groups.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/match.h"
#include "base/split.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/state.h"
#include "node/coordinator/group/uncommitted.h"

/* Before this version of DescribeGroups, a group that does not exist is reported as "Dead", without an
 * error. */
enum { NOT_FOUND_VERSION = 6 };

static const char *state_name(const struct group_view *g) {
    if (g->modern) return g->modern->kind->state(g->modern);
    return classic_state_names[g->classic->state];
}

/* As step_copy. Null becomes empty. */
static struct kbytes copy_bytes(struct group_shard *s, const struct group_event *e, struct kbytes a) {
    if (a.len <= 0) return (struct kbytes){0};
    struct kstr copy = step_copy(s, e, (struct kstr){(const char *)a.p, a.len});
    return (struct kbytes){(const uint8_t *)copy.s, copy.len};
}

/* ---- describe ---- */

static bool describe_classic(struct group_shard *s, const struct group_event *e, const struct classic *c,
                             struct describe_groups_response_described_group *r) {
    bool stable = c->state == CLASSIC_STABLE;
    r->group_state = kstr_of(classic_state_names[c->state]);
    r->protocol_type = step_copy(s, e, kstr_null(c->protocol_type) ? KSTR("") : c->protocol_type);
    if (stable && !kstr_null(c->protocol)) r->protocol_data = step_copy(s, e, c->protocol);
    r->members = arena_calloc(e->arena, (size_t)c->members_n, sizeof *r->members);
    for (const struct classic_member *m = c->members; m && r->members; m = m->next)
        r->members[r->members_n++] = (struct describe_groups_response_described_group_member){
            .member_id = step_copy(s, e, m->id),
            .group_instance_id = step_copy(s, e, m->instance_id),
            .client_id = step_copy(s, e, m->client_id),
            .client_host = step_copy(s, e, m->client_host),
            .member_metadata =
                stable ? copy_bytes(s, e, classic_metadata(m, c->protocol)) : (struct kbytes){0},
            .member_assignment = copy_bytes(s, e, m->assignment),
        };
    ASSERT(!r->members || r->members_n == c->members_n);
    return r->members;
}

static bool describe_missing(const struct group_event *e, const struct group_view *g, struct kstr id,
                             struct describe_groups_response_described_group *r) {
    r->group_state = KSTR("Dead");
    if (e->version < NOT_FOUND_VERSION) return true;
    char *message = arena_printf(
        e->arena, g->type ? "Group %.*s is not a classic group." : "Group %.*s not found.", KSTR_ARG(id));
    r->error_code = KERR_GROUP_ID_NOT_FOUND;
    r->error_message = kstr_of(message);
    return message;
}

void describe_step(struct group_shard *s, const struct group_event *e) {
    const struct kstr *id = e->request;
    struct group_view g = group_view_open(s, group_find(s, *id));
    struct describe_groups_response_described_group *r = arena_alloc(e->arena, sizeof *r);
    if (r) {
        describe_groups_response_described_group_init(r);
        r->group_id = *id;
        /* Most of a classic group's state is never written: the coordinator that has it reports it from
         * memory. */
        if (!(g.classic ? describe_classic(s, e, g.classic, r) : describe_missing(e, &g, *id, r))) r = NULL;
    }
    group_view_close(&g);
    step_is_read(s);
    step_answer(s, r);
}

/* ---- list ---- */

/* The name of a state as filters have it. */
static const char *filter_name(const struct group_view *g) {
    const char *name = state_name(g);
    return strcmp(name, "NotReady") ? name : "not_ready";
}

static bool is_listed(const struct group_view *g, const struct list_groups_request *q) {
    bool state = q->states_filter_n <= 0, type = q->types_filter_n <= 0;
    if (g->type == GROUP_KIND_NONE) return false;
    for (int32_t i = 0; i < q->states_filter_n && !state; i++)
        state = kstr_is_ignoring_case(kstr_trim(q->states_filter[i]), filter_name(g));
    for (int32_t i = 0; i < q->types_filter_n && !type; i++)
        type = kstr_is_ignoring_case(q->types_filter[i], group_kind_names[g->type]);
    return state && type;
}

static struct kstr protocol_type_of(const struct group_view *g) {
    if (g->modern) return kstr_of(g->modern->kind->protocol_type);
    return kstr_null(g->classic->protocol_type) ? KSTR("") : g->classic->protocol_type;
}

void list_step(struct group_shard *s, const struct group_event *e) {
    struct list_groups_response *r = step_array(s, e, 1, sizeof *r);
    if (r) r->groups = step_array(s, e, (int32_t)s->groups.count, sizeof *r->groups);
    step_is_read(s);
    step_answer(s, r);
    if (!r || !r->groups) return;

    hashmap_each (const struct group, g, &s->groups) {
        struct group_view v = group_view_open(s, g);
        if (is_listed(&v, e->request))
            r->groups[r->groups_n++] = (struct list_groups_response_listed_group){
                .group_id = step_copy(s, e, g->id),
                .protocol_type = step_copy(s, e, protocol_type_of(&v)),
                .group_state = kstr_of(state_name(&v)),
                .group_type = kstr_of(group_kind_names[v.type]),
            };
        group_view_close(&v);
    }
}

static int64_t active_until_ms(const struct group *g) {
    const struct offsets *o = &g->offsets;
    int64_t span_ms, until_ms;
    if (!group_is_empty(g)) return INT64_MAX;

    /* A client may choose the time of its commit. */
    if (__builtin_sub_overflow(o->last_commit_ms, o->first_commit_ms, &span_ms)) return 0;
    return __builtin_add_overflow(o->last_commit_ms, span_ms, &until_ms) ? 0 : until_ms;
}

void activity_step(struct group_shard *s, const struct group_event *e) {
    struct group_activities *r = step_array(s, e, 1, sizeof *r);
    if (r) r->groups = step_array(s, e, (int32_t)s->groups.count, sizeof *r->groups);
    step_is_read(s);
    step_answer(s, r);
    if (!r || !r->groups) return;

    hashmap_each (const struct group, g, &s->groups) {
        struct group_view v = group_view_open(s, g);
        if (v.type != GROUP_KIND_NONE) {
            struct group_activity *to = &r->groups[r->groups_n++];
            *to = (struct group_activity){step_copy(s, e, g->id), kstr_of(group_kind_names[v.type]),
                                          kstr_of(state_name(&v)), .active_until_ms = active_until_ms(g)};
            hashmap_each (const struct topic_offsets, t, &g->offsets.topics)
                to->offsets_n += (int32_t)t->partitions.count;
        }
        group_view_close(&v);
    }
}

/* ---- delete ---- */

void group_delete_records(struct group_shard *s, struct group *g) {
    ASSERT(group_is_empty(g));
    if (g->modern)
        g->modern->kind->delete_records(s, g->modern);
    else
        record_group_tombstone(s, g->id);
}

static int16_t may_delete(const struct group *g) {
    if (!g) return KERR_GROUP_ID_NOT_FOUND;
    return group_is_empty(g) ? KERR_NONE : KERR_NON_EMPTY_GROUP;
}

void delete_step(struct group_shard *s, const struct group_event *e) {
    const struct kstr *id = e->request;
    struct group *g = group_existing(s, *id);
    struct delete_groups_response_deletable_group_result *r = arena_calloc(e->arena, 1, sizeof *r);
    if (r) {
        r->group_id = *id;
        r->error_message = KSTR_NULL;
        r->error_code = may_delete(g);
        if (!r->error_code) {
            LOG_INFO("group", "%.*s: deleted", KSTR_ARG(*id));
            offset_delete_all(s, g);
            group_delete_records(s, g);
        }
    }
    step_answer(s, r);
}
