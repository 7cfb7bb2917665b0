/* Consumer groups: who is in them, what they read, and how far behind they are. */
#include "client/admin/groups/batch.h"
#include "services/rest/routes.h"
#include "services/rest/v2/peers.h"
#include "services/rest/v3/v3.h"

typedef struct list_groups_response_listed_group listed;

static const char *path_of(struct web_request *q, struct kstr group) {
    return v3_path(q, "consumer-groups/%S", &group);
}

/* "PreparingRebalance" -> "PREPARING_REBALANCE" */
static const char *state_name(struct web_request *q, struct kstr state) {
    char *text = arena_alloc(&q->admin.arena, 2 * (size_t)(state.len > 0 ? state.len : 0) + 1), *to = text;
    for (int32_t i = 0; to && i < state.len; i++) {
        bool is_upper = state.s[i] >= 'A' && state.s[i] <= 'Z';
        if (is_upper && i) *to++ = '_';
        *to++ = (char)(state.s[i] >= 'a' && state.s[i] <= 'z' ? state.s[i] - 32 : state.s[i]);
    }
    if (to) *to = 0;
    return text && *text ? text : "UNKNOWN";
}

static void add_group(struct web_request *q, struct kstr id, const struct group_view *g,
                      int32_t coordinator) {
    const char *path = path_of(q, g->name);
    v3_open(q, "KafkaConsumerGroup", id, path, v3_path(q, "consumer-group=%R", &g->name));
    json_str(&q->json, "consumer_group_id", g->name);
    json_bool(&q->json, "is_simple", kstr_is(g->type, "classic") && !g->members_n && !g->assignor.len);
    json_str(&q->json, "partition_assignor", g->assignor.len > 0 ? g->assignor : KSTR(""));
    json_text(&q->json, "state", state_name(q, g->state));
    json_text(&q->json, "type", state_name(q, g->type));
    json_bool(&q->json, "is_mixed_consumer_group", false);
    if (coordinator >= 0) v3_related(q, "coordinator", id, v3_path(q, "brokers/%d", coordinator));
    v3_related(q, "consumers", id, v3_path(q, "%s/consumers", path));
    v3_related(q, "lag_summary", id, v3_path(q, "%s/lag-summary", path));
    json_close(&q->json, '}');
}

/* The group that the route names. */
static bool find(struct web_request *q, struct kstr *id, struct group_view *g) {
    bool missing;
    if (!v3_cluster(q, id) || group_ask(&q->admin, q->args[1].s, g, &missing)) return false;
    if (missing) web_refuse(q, 404, 404, "there is no group %s", q->args[1].s);
    return !missing;
}

struct groups_answer {
    struct web_request *q;
    struct kstr cluster_id;
};

static bool visit_group(void *context, const struct group_visit *visit) {
    const struct groups_answer *answer = context;
    if (!visit->status) add_group(answer->q, answer->cluster_id, &visit->view, visit->coordinator);
    return answer->q->status == 200;
}

void v3_groups(struct web_request *q) {
    struct groups_answer answer = {q};
    listed *v;
    int32_t n, kept = 0;
    if (!v3_cluster(q, &answer.cluster_id) || group_ask_list(&q->admin, &v, &n)) return;
    for (int32_t i = 0; i < n; i++)
        if (!kstr_is(v[i].group_type, "share") && !kstr_is(v[i].group_type, "streams") &&
            !kstr_is(v[i].group_id, WEB_PEERS_GROUP))
            v[kept++] = v[i];

    v3_open_list(q, "KafkaConsumerGroupList", answer.cluster_id, "consumer-groups");
    groups_walk(&q->admin, v, kept, GROUP_MEMBERS, visit_group, &answer);
    if (q->status == 200) v3_close_list(q);
}

void v3_one_group(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    if (find(q, &id, &g)) add_group(q, id, &g, client_coordinator(q->admin.client));
}

/* ---- members ---- */

static void add_member(struct web_request *q, struct kstr id, const struct group_view *g,
                       const struct group_member *m) {
    const char *path = v3_path(q, "%s/consumers/%S", path_of(q, g->name), &m->id);
    v3_open(q, "KafkaConsumer", id, path, v3_path(q, "consumer-group=%R/consumer=%R", &g->name, &m->id));
    json_str(&q->json, "consumer_group_id", g->name);
    json_str(&q->json, "consumer_id", m->id);
    json_str(&q->json, "instance_id", m->instance);
    json_str(&q->json, "client_id", m->client);
    v3_related(q, "assignments", id, v3_path(q, "%s/assignments", path));
    json_close(&q->json, '}');
}

void v3_members(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    if (!find(q, &id, &g)) return;
    v3_open_list(q, "KafkaConsumerList", id, v3_path(q, "%s/consumers", path_of(q, g.name)));
    for (int32_t i = 0; i < g.members_n; i++) add_member(q, id, &g, &g.members[i]);
    v3_close_list(q);
}

/* The member that the route names, as its index; -1: the answer is an error now. */
static int32_t find_member(struct web_request *q, struct kstr *id, struct group_view *g) {
    if (!find(q, id, g)) return -1;
    for (int32_t i = 0; i < g->members_n; i++)
        if (kstr_equal(g->members[i].id, q->args[2])) return i;
    web_refuse(q, 404, 404, "%s has no consumer %s", q->args[1].s, q->args[2].s);
    return -1;
}

void v3_one_member(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    int32_t i = find_member(q, &id, &g);
    if (i >= 0) add_member(q, id, &g, &g.members[i]);
}

static void add_assignment(struct web_request *q, struct kstr id, const struct group_view *g,
                           const struct group_partition *p) {
    const struct kstr *member = &g->members[p->member].id;
    v3_open(q, "KafkaConsumerAssignment", id,
            v3_path(q, "%s/consumers/%S/assignments/%S/partitions/%d", path_of(q, g->name), member, &p->topic,
                    p->partition),
            v3_path(q, "consumer-group=%R/consumer=%R/assignment=topic=%R/partition=%d", &g->name, member,
                    &p->topic, p->partition));
    json_str(&q->json, "consumer_group_id", g->name);
    json_str(&q->json, "consumer_id", *member);
    json_str(&q->json, "topic_name", p->topic);
    json_int(&q->json, "partition_id", p->partition);
    v3_related(q, "partition", id, v3_path(q, "topics/%S/partitions/%d", &p->topic, p->partition));
    v3_related(q, "lag", id,
               v3_path(q, "%s/lags/%S/partitions/%d", path_of(q, g->name), &p->topic, p->partition));
    json_close(&q->json, '}');
}

void v3_assignments(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    int32_t member = find_member(q, &id, &g);
    if (member < 0) return;
    group_sort(&g);
    v3_open_list(q, "KafkaConsumerAssignmentList", id,
                 v3_path(q, "%s/consumers/%S/assignments", path_of(q, g.name), &q->args[2]));
    for (int32_t i = 0; i < g.partitions_n; i++)
        if (g.partitions[i].member == member) add_assignment(q, id, &g, &g.partitions[i]);
    v3_close_list(q);
}

/* The partition that the route names, from this argument on. */
static const struct group_partition *find_partition(struct web_request *q, const struct group_view *g,
                                                    int arg) {
    int64_t n;
    bool is_number = !number_parse(q->args[arg + 1], 0, INT32_MAX, &n);
    for (int32_t i = 0; is_number && i < g->partitions_n; i++)
        if (g->partitions[i].partition == n && kstr_equal(g->partitions[i].topic, q->args[arg]))
            return &g->partitions[i];
    web_refuse(q, 404, 404, "%s does not read partition %s of %s", q->args[1].s, q->args[arg + 1].s,
               q->args[arg].s);
    return NULL;
}

void v3_one_assignment(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    int32_t member = find_member(q, &id, &g);
    const struct group_partition *p = member < 0 ? NULL : find_partition(q, &g, 3);
    if (p && p->member == member)
        add_assignment(q, id, &g, p);
    else if (p)
        web_refuse(q, 404, 404, "another consumer has this partition");
}

/* ---- lags ---- */

static bool find_lags(struct web_request *q, struct kstr *id, struct group_view *g) {
    return find(q, id, g) && !group_ask_committed(&q->admin, g) && !group_ask_ends(&q->admin, g);
}

/* This API has no value for a lag that is not known. false: an error answer is set. */
static bool require_lags(struct web_request *q, const struct group_partition *partitions, int32_t n) {
    for (int32_t i = 0; i < n; i++) {
        const struct group_partition *p = &partitions[i];
        if (p->committed < 0 || p->end >= 0) continue;
        web_refuse(q, 503, 0, "the lag is not known: %.*s:%d has no leader that answers", p->topic.len,
                   p->topic.s, p->partition);
        return false;
    }
    return true;
}

static int64_t lag_of(const struct group_partition *p) {
    return p->committed < 0 || p->end < p->committed ? 0 : p->end - p->committed;
}

static struct group_member member_of(const struct group_view *g, const struct group_partition *p) {
    return p->member >= 0 ? g->members[p->member]
                          : (struct group_member){.id = KSTR(""), .instance = KSTR_NULL, .client = KSTR("")};
}

static void add_lag(struct web_request *q, struct kstr id, const struct group_view *g,
                    const struct group_partition *p) {
    struct group_member m = member_of(g, p);
    v3_open(q, "KafkaConsumerLag", id,
            v3_path(q, "%s/lags/%S/partitions/%d", path_of(q, g->name), &p->topic, p->partition),
            v3_path(q, "consumer-group=%R/lag=%R/partition=%d", &g->name, &p->topic, p->partition));
    json_str(&q->json, "consumer_group_id", g->name);
    json_str(&q->json, "topic_name", p->topic);
    json_int(&q->json, "partition_id", p->partition);
    json_str(&q->json, "consumer_id", m.id);
    json_str(&q->json, "instance_id", m.instance);
    json_str(&q->json, "client_id", m.client);
    json_int(&q->json, "current_offset", p->committed < 0 ? 0 : p->committed);
    json_int(&q->json, "log_end_offset", p->end);
    json_int(&q->json, "lag", lag_of(p));
    json_close(&q->json, '}');
}

void v3_lags(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    if (!find_lags(q, &id, &g) || !require_lags(q, g.partitions, g.partitions_n)) return;
    v3_open_list(q, "KafkaConsumerLagList", id, v3_path(q, "%s/lags", path_of(q, g.name)));
    for (int32_t i = 0; i < g.partitions_n; i++) add_lag(q, id, &g, &g.partitions[i]);
    v3_close_list(q);
}

void v3_one_lag(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    const struct group_partition *p = find_lags(q, &id, &g) ? find_partition(q, &g, 2) : NULL;
    if (p && require_lags(q, p, 1)) add_lag(q, id, &g, p);
}

void v3_lag_summary(struct web_request *q) {
    struct group_view g;
    struct kstr id;
    const struct group_partition *most = NULL;
    int64_t total = 0;
    if (!find_lags(q, &id, &g) || !require_lags(q, g.partitions, g.partitions_n)) return;
    for (int32_t i = 0; i < g.partitions_n; i++) {
        total += lag_of(&g.partitions[i]);
        if (!most || lag_of(&g.partitions[i]) > lag_of(most)) most = &g.partitions[i];
    }
    if (!most) {
        web_refuse(q, 404, 404, "%s has read nothing yet", q->args[1].s);
        return;
    }
    struct group_member m = member_of(&g, most);
    const char *path = path_of(q, g.name);
    v3_open(q, "KafkaConsumerGroupLagSummary", id, v3_path(q, "%s/lag-summary", path),
            v3_path(q, "consumer-group=%R/lag-summary", &g.name));
    json_str(&q->json, "consumer_group_id", g.name);
    json_str(&q->json, "max_lag_consumer_id", m.id);
    json_str(&q->json, "max_lag_instance_id", m.instance);
    json_str(&q->json, "max_lag_client_id", m.client);
    json_str(&q->json, "max_lag_topic_name", most->topic);
    json_int(&q->json, "max_lag_partition_id", most->partition);
    json_int(&q->json, "max_lag", lag_of(most));
    json_int(&q->json, "total_lag", total);
    v3_related(q, "max_lag_consumer", id, v3_path(q, "%s/consumers/%S", path, &m.id));
    v3_related(q, "max_lag_partition", id,
               v3_path(q, "topics/%S/partitions/%d", &most->topic, most->partition));
    json_close(&q->json, '}');
}
