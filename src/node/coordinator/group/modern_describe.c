/* ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe of one group. They share one response
 * struct, of which each fills its own fields. Source: GroupMetadataManager.consumerGroupDescribe and its
 * siblings, asDescribedGroup of the three kinds.
 *
 * Everything is copied into the request's arena. If that is full, the step fails as a whole. */

#include "api/streams_group_describe.h"
#include "base/sort.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/consumer/consumer.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/share/share_group.h"
#include "node/coordinator/group/streams/streams.h"
#include "node/coordinator/group/uncommitted.h"

struct describing {
    struct group_shard *s;
    const struct group_event *e;
};

static struct kstr copied(struct describing *d, struct kstr a) { return step_copy(d->s, d->e, a); }
static void *array(struct describing *d, int32_t n, size_t size) { return step_array(d->s, d->e, n, size); }

/* ---- consumer and share groups ---- */

/* The partitions of a topic that are in either set; a topic that is gone is left out. */
static void add_topic(struct describing *d, struct group_describe_response_assignment *out,
                      const struct assigned_topic *a, const struct assigned_topic *b) {
    const struct topic *t = d->s->image ? image_topic_by_id(d->s->image, a ? &a->id : &b->id) : NULL;
    if (!t) return;

    struct group_describe_response_topic_partitions *o = &out->topic_partitions[out->topic_partitions_n++];
    o->topic_id = t->id;
    o->topic_name = copied(d, (struct kstr){t->name, t->name_len});
    o->partitions = array(d, (a ? a->n : 0) + (b ? b->n : 0), sizeof *o->partitions);
    if (!o->partitions) return;

    for (int32_t i = 0; a && i < a->n; i++) o->partitions[o->partitions_n++] = a->partitions[i];
    for (int32_t i = 0; b && i < b->n; i++) o->partitions[o->partitions_n++] = b->partitions[i];
}

static void describe_partitions(struct describing *d, struct group_describe_response_assignment *out,
                                const struct assigned *a, const struct assigned *b) {
    out->topic_partitions = array(d, assigned_topics(a) + assigned_topics(b), sizeof *out->topic_partitions);
    if (!out->topic_partitions) return;

    for (int32_t i = 0; i < assigned_topics(a); i++)
        add_topic(d, out, &a->topics[i], assigned_topic(b, &a->topics[i].id));
    for (int32_t i = 0; i < assigned_topics(b); i++)
        if (!assigned_topic(a, &b->topics[i].id)) add_topic(d, out, NULL, &b->topics[i]);
}

static void describe_subscription(struct describing *d, const struct names *topics,
                                  struct group_describe_response_member *out) {
    out->subscribed_topic_names = array(d, topics->n, sizeof *out->subscribed_topic_names);
    for (int32_t i = 0; out->subscribed_topic_names && i < topics->n; i++)
        out->subscribed_topic_names[out->subscribed_topic_names_n++] = copied(d, topics->list[i]);
}

static void describe_consumer_member(struct describing *d, const struct modern *g,
                                     const struct consumer_member *m,
                                     struct group_describe_response_member *out) {
    const struct target *target = modern_target(g, m->m.id);
    out->instance_id = copied(d, m->m.instance_id);
    out->member_type = m->classic ? 0 : 1;
    out->subscribed_topic_regex = copied(d, m->regex);
    describe_subscription(d, &m->m.topics, out);
    describe_partitions(d, &out->assignment, m->assigned, m->revoking);
    describe_partitions(d, &out->target_assignment, target ? target->partitions : NULL, NULL);
}

static void describe_share_member(struct describing *d, const struct share_member *m,
                                  struct group_describe_response_member *out) {
    describe_subscription(d, &m->m.topics, out);
    describe_partitions(d, &out->assignment, m->assigned, NULL);
}

/* ---- streams groups: the topology ---- */

static struct kstr *sorted_copy(struct describing *d, const struct kstr *names, int32_t n) {
    struct kstr *out = array(d, n, sizeof *out);
    for (int32_t i = 0; out && i < n; i++) out[i] = copied(d, names[i]);
    if (out) sort_values(out, n);
    return out;
}

/* configured NULL: with the partitions that the application said. */
static struct group_describe_response_topic_info *describe_topics(
    struct describing *d, const struct streams_group_topology_value_topic_info *from,
    const struct configured_topic *configured, int32_t n) {
    struct group_describe_response_topic_info *out = array(d, n, sizeof *out);
    for (int32_t i = 0; out && i < n; i++) {
        out[i].name = copied(d, from[i].name);
        out[i].partitions = configured ? configured[i].partitions : from[i].partitions;
        out[i].replication_factor = from[i].replication_factor;
        out[i].topic_configs = array(d, from[i].topic_configs_n, sizeof *out[i].topic_configs);
        for (int32_t k = 0; out[i].topic_configs && k < from[i].topic_configs_n; k++) {
            out[i].topic_configs[k].key = copied(d, from[i].topic_configs[k].key);
            out[i].topic_configs[k].value = copied(d, from[i].topic_configs[k].value);
            out[i].topic_configs_n++;
        }
    }
    if (out) sort_by(out, n, name);
    return out;
}

static void describe_subtopology(struct describing *d,
                                 const struct streams_group_topology_value_subtopology *from,
                                 const struct configured_subtopology *c,
                                 struct group_describe_response_subtopology *out) {
    out->subtopology_id = copied(d, from->subtopology_id);
    out->source_topics = sorted_copy(d, from->source_topics, from->source_topics_n);
    out->source_topics_n = from->source_topics_n;
    out->repartition_sink_topics =
        sorted_copy(d, from->repartition_sink_topics, from->repartition_sink_topics_n);
    out->repartition_sink_topics_n = from->repartition_sink_topics_n;
    out->repartition_source_topics = describe_topics(
        d, from->repartition_source_topics, c ? c->repartition : NULL, from->repartition_source_topics_n);
    out->repartition_source_topics_n = from->repartition_source_topics_n;
    out->state_changelog_topics = describe_topics(d, from->state_changelog_topics, c ? c->changelog : NULL,
                                                  from->state_changelog_topics_n);
    out->state_changelog_topics_n = from->state_changelog_topics_n;
}

/* While topics are missing or wrong, the topology is described as the members have sent it. */
static struct group_describe_response_topology *describe_topology(struct describing *d, struct kstr id,
                                                                  const struct streams *g) {
    const struct topology *t = g->topology;
    /* `g` is the group as it is committed. Only the current one knows the topics that there are. */
    const struct streams *now = (const struct streams *)modern_find(d->s, id, GROUP_KIND_STREAMS);
    const struct configured *c = now ? now->configured : NULL;
    bool ready = c && c->status == STREAMS_READY && c->topology->v.epoch == t->v.epoch;
    if (ready) t = c->topology;
    struct group_describe_response_topology *out = array(d, 1, sizeof *out);
    if (!out) return NULL;
    out->epoch = t->v.epoch;
    out->subtopologies = array(d, t->v.subtopologies_n, sizeof *out->subtopologies);
    for (int32_t i = 0; out->subtopologies && i < t->v.subtopologies_n; i++, out->subtopologies_n++)
        describe_subtopology(d, t->sorted[i], ready ? &c->subtopologies[i] : NULL, &out->subtopologies[i]);
    return out;
}

/* ---- streams groups: members ---- */

static struct group_describe_response_task_ids *task_ids(struct describing *d, const struct task_list *l,
                                                         int32_t *n) {
    struct group_describe_response_task_ids *out = array(d, task_list_subtopologies(l), sizeof *out);
    *n = 0;
    for (int32_t at = 0; out && at < l->n; at += out[(*n)++].partitions_n) {
        int32_t run = task_list_run(l, at);
        out[*n].subtopology_id = copied(d, l->list[at].subtopology);
        out[*n].partitions_n = run;
        out[*n].partitions = array(d, run, sizeof *out[*n].partitions);
        for (int32_t i = 0; out[*n].partitions && i < run; i++)
            out[*n].partitions[i] = l->list[at + i].partition;
    }
    return out;
}

static void describe_tasks(struct describing *d, const struct tasks *t,
                           struct group_describe_response_assignment *out) {
    out->active_tasks = task_ids(d, &t->of[TASK_ACTIVE], &out->active_tasks_n);
    out->standby_tasks = task_ids(d, &t->of[TASK_STANDBY], &out->standby_tasks_n);
    out->warmup_tasks = task_ids(d, &t->of[TASK_WARMUP], &out->warmup_tasks_n);
}

static struct group_describe_response_task_offset *describe_offsets(struct describing *d,
                                                                    struct task_offsets offsets, int32_t *n) {
    struct group_describe_response_task_offset *out = array(d, offsets.n, sizeof *out);
    for (*n = 0; out && *n < offsets.n; ++*n) {
        const struct task_offset *one = &offsets.list[*n];
        out[*n] = (struct group_describe_response_task_offset){.subtopology_id = copied(d, one->subtopology),
                                                               .partition = one->partition,
                                                               .offset = one->offset};
    }
    return out;
}

static void describe_streams_member(struct describing *d, const struct streams *g,
                                    const struct streams_member *m,
                                    struct group_describe_response_member *out) {
    const struct streams_target *target = streams_target(g, m->m.id);
    out->instance_id = copied(d, m->m.instance_id);
    out->topology_epoch = m->topology_epoch;
    out->process_id = copied(d, m->process);
    if (m->has_endpoint) out->user_endpoint = array(d, 1, sizeof *out->user_endpoint);
    if (out->user_endpoint) {
        out->user_endpoint->host = copied(d, m->host);
        out->user_endpoint->port = m->port;
    }
    out->client_tags = array(d, m->tags.n, sizeof *out->client_tags);
    for (; out->client_tags && out->client_tags_n < m->tags.n; out->client_tags_n++) {
        out->client_tags[out->client_tags_n].key = copied(d, m->tags.list[out->client_tags_n].key);
        out->client_tags[out->client_tags_n].value = copied(d, m->tags.list[out->client_tags_n].value);
    }

    struct streams_progress progress = streams_progress(g, m->m.id);
    out->task_offsets = describe_offsets(d, progress.offsets, &out->task_offsets_n);
    out->task_end_offsets = describe_offsets(d, progress.end_offsets, &out->task_end_offsets_n);
    describe_tasks(d, &m->assigned, &out->assignment);
    if (target) describe_tasks(d, &target->tasks, &out->target_assignment);
}

/* ---- all kinds ---- */

static void describe_member(struct describing *d, const struct modern *g, const struct modern_member *m,
                            struct group_describe_response_member *out) {
    group_describe_response_member_init(out);
    out->member_id = copied(d, m->id);
    out->member_epoch = m->epoch;
    out->rack_id = copied(d, m->rack);
    out->client_id = copied(d, m->client_id);
    out->client_host = copied(d, m->client_host);

    if (g->kind->type == GROUP_KIND_CONSUMER)
        describe_consumer_member(d, g, (const struct consumer_member *)m, out);
    else if (g->kind->type == GROUP_KIND_SHARE)
        describe_share_member(d, (const struct share_member *)m, out);
    else
        describe_streams_member(d, (const struct streams *)g, (const struct streams_member *)m, out);
}

static void describe_group(struct describing *d, const struct modern *g,
                           struct group_describe_response_described_group *r) {
    if (g->kind->type == GROUP_KIND_CONSUMER) {
        r->assignor_name = consumer_view_assignor(d->s, (const struct consumer *)g);
    } else if (g->kind->type == GROUP_KIND_SHARE) {
        r->assignor_name = KSTR("simple");
    } else if (((const struct streams *)g)->topology) {
        r->topology = describe_topology(d, r->group_id, (const struct streams *)g);
    } else {
        r->error_code = KERR_UNKNOWN_SERVER_ERROR; /* a log that has lost the topology */
        return;
    }

    r->group_state = kstr_of(g->kind->state(g));
    r->group_epoch = g->epoch;
    r->assignment_epoch = g->assignment_epoch;
    r->members = array(d, (int32_t)g->members.count, sizeof *r->members);
    if (!r->members) return;
    hashmap_each (const struct modern_member, m, &g->members)
        describe_member(d, g, m, &r->members[r->members_n++]);
}

static void describe_missing(struct describing *d, const struct group_view *v, enum group_kind wanted,
                             struct group_describe_response_described_group *r) {
    struct kstr id = r->group_id;
    r->error_code = id.len ? KERR_GROUP_ID_NOT_FOUND : KERR_INVALID_GROUP_ID;
    if (!id.len) return;

    struct arena *a = d->e->arena;
    r->error_message = kstr_of(
        v->type ? arena_printf(a, "Group %.*s is not a %s group.", KSTR_ARG(id), group_kind_names[wanted])
                : arena_printf(a, "Group %.*s not found.", KSTR_ARG(id)));
}

void modern_describe_step(struct group_shard *s, const struct group_event *e) {
    static const enum group_kind kinds[] = {[GROUP_API_CONSUMER_DESCRIBE] = GROUP_KIND_CONSUMER,
                                            [GROUP_API_SHARE_DESCRIBE] = GROUP_KIND_SHARE,
                                            [GROUP_API_STREAMS_DESCRIBE] = GROUP_KIND_STREAMS};
    const struct kstr *id = e->request;
    struct describing d = {s, e};
    struct group_describe_response_described_group *r = array(&d, 1, sizeof *r);
    step_is_read(s);
    step_answer(s, r);
    if (!r) return;

    group_describe_response_described_group_init(r);
    r->group_id = *id;
    struct group_view v = group_view_open(s, group_find(s, *id));
    if (v.type == kinds[e->api])
        describe_group(&d, v.modern, r);
    else
        describe_missing(&d, &v, kinds[e->api], r);
    group_view_close(&v);
}
