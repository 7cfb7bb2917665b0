/* The answer to a StreamsGroupHeartbeat: the member's tasks, the owner of each partition, and the group's
 * status. All of it is copied into the request's arena: what the state holds does not outlive the step. */
#include <stdlib.h>

#include "base/assert.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/assignors/target_job.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/streams/streams_result.h"
#include "node/coordinator/group/streams/streams_step.h"

enum { FIRST_VERSION_WITH_MISSING_TAGS = 1 };

void streams_add_status(struct streams_step *st, enum streams_status code, const char *detail) {
    ASSERT(st->statuses_n < STREAMS_STATUSES_MAX);
    if (!detail) st->s->out_of_memory = true;
    st->statuses[st->statuses_n++] = (struct streams_group_heartbeat_response_status){
        .status_code = (int8_t)code, .status_detail = kstr_of(detail ? detail : "")};
}

static struct streams_heartbeat_result *result(struct streams_step *st) {
    struct streams_heartbeat_result *r = arena_calloc(st->e->arena, 1, sizeof *r);
    if (r) streams_group_heartbeat_response_init(&r->response);
    return r;
}

static int32_t *numbers(struct streams_step *st, const struct task_list *l, int32_t at, int32_t n) {
    int32_t *out = step_array(st->s, st->e, n, sizeof *out);
    for (int32_t i = 0; out && i < n; i++) out[i] = l->list[at + i].partition;
    return out;
}

static struct streams_group_heartbeat_response_task_ids *task_ids(struct streams_step *st,
                                                                  const struct task_list *l, int32_t *n) {
    struct streams_group_heartbeat_response_task_ids *out =
        step_array(st->s, st->e, task_list_subtopologies(l), sizeof *out);
    *n = 0;
    for (int32_t at = 0; out && at < l->n; at += out[(*n)++].partitions_n) {
        out[*n].subtopology_id = step_copy(st->s, st->e, l->list[at].subtopology);
        out[*n].partitions_n = task_list_run(l, at);
        out[*n].partitions = numbers(st, l, at, out[*n].partitions_n);
    }
    return out;
}

/* The member lacks some of the tasks that it was given: the answer that had them was lost. The reference
 * would not repeat it before the next change, and until then no member would work on those tasks. */
static bool lacks_some(const struct streams_step *st) {
    for (int role = 0; st->owned_known && role < TASK_ROLES; role++) {
        const struct task_list *given = &st->now.assigned.of[role];
        for (int32_t i = 0; i < given->n; i++)
            if (!task_list_find(&st->owned.of[role], given->list[i].subtopology, given->list[i].partition))
                return true;
    }
    return false;
}

static void answer_tasks(struct streams_step *st, struct streams_group_heartbeat_response *r) {
    const struct tasks *t = &st->now.assigned;
    bool changed = !tasks_equal(t, &st->old.assigned, true);
    if (st->q->member_epoch != EPOCH_JOIN && !changed && !lacks_some(st)) return;
    r->active_tasks = task_ids(st, &t->of[TASK_ACTIVE], &r->active_tasks_n);
    r->standby_tasks = task_ids(st, &t->of[TASK_STANDBY], &r->standby_tasks_n);
    r->warmup_tasks = task_ids(st, &t->of[TASK_WARMUP], &r->warmup_tasks_n);
}

/* A topic that a subtopology reads, with the partitions that n of its tasks come to. */
static void add_partitions(struct streams_step *st, struct kstr topic, const struct task_list *l, int32_t at,
                           int32_t n, struct streams_group_heartbeat_response_topic_partition *out,
                           int32_t *out_n) {
    const struct topic *t =
        st->s->image ? image_topic_by_name(st->s->image, topic.s, (size_t)topic.len) : NULL;
    while (t && n && l->list[at + n - 1].partition >= t->partitions_n) n--;
    if (!t || !n) return;

    out[*out_n].topic = step_copy(st->s, st->e, topic);
    out[*out_n].partitions = numbers(st, l, at, n);
    out[(*out_n)++].partitions_n = n;
}

static struct streams_group_heartbeat_response_topic_partition *topic_partitions(struct streams_step *st,
                                                                                 const struct task_list *l,
                                                                                 int32_t *n) {
    int32_t all = 0;
    *n = 0;
    for (int32_t at = 0; at < l->n; at += task_list_run(l, at)) {
        const struct configured_subtopology *s = configured_find(st->g->configured, l->list[at].subtopology);
        if (s) all += s->from->source_topics_n + s->from->repartition_source_topics_n;
    }
    struct streams_group_heartbeat_response_topic_partition *out = step_array(st->s, st->e, all, sizeof *out);
    for (int32_t at = 0, run; out && at < l->n; at += run) {
        const struct configured_subtopology *s = configured_find(st->g->configured, l->list[at].subtopology);
        run = task_list_run(l, at);
        for (int32_t i = 0; s && i < s->from->source_topics_n; i++)
            add_partitions(st, s->from->source_topics[i], l, at, run, out, n);
        for (int32_t i = 0; s && i < s->from->repartition_source_topics_n; i++)
            add_partitions(st, s->from->repartition_source_topics[i].name, l, at, run, out, n);
    }
    return out;
}

static void add_endpoint(struct streams_step *st, const struct streams_member *m,
                         struct streams_group_heartbeat_response *r) {
    if (!m->has_endpoint) return;
    struct streams_group_heartbeat_response_endpoint_to_partitions *o =
        &r->partitions_by_user_endpoint[r->partitions_by_user_endpoint_n++];
    o->user_endpoint.host = step_copy(st->s, st->e, m->host);
    o->user_endpoint.port = m->port;
    o->active_partitions = topic_partitions(st, &m->assigned.of[TASK_ACTIVE], &o->active_partitions_n);
    o->standby_partitions = topic_partitions(st, &m->assigned.of[TASK_STANDBY], &o->standby_partitions_n);
}

/* Tells interactive queries which member reads what. */
static void answer_endpoints(struct streams_step *st, struct streams_group_heartbeat_response *r) {
    bool has_other_tasks = st->now.has_endpoint && !tasks_equal(&st->now.assigned, &st->old.assigned, true);
    if (has_other_tasks || !streams_same_endpoint(&st->old, &st->now)) st->g->endpoint_epoch++;

    if (!st->outside) r->endpoint_information_epoch = st->g->endpoint_epoch;
    if (st->g->endpoint_epoch == st->q->endpoint_information_epoch) return;
    r->partitions_by_user_endpoint =
        step_array(st->s, st->e, (int32_t)st->g->m.members.count + 1, sizeof *r->partitions_by_user_endpoint);
    r->partitions_by_user_endpoint_n = 0;
    if (!r->partitions_by_user_endpoint) return;

    hashmap_each (const struct streams_member, m, &st->g->m.members)
        if (m != st->replaced && !kstr_equal(m->m.id, st->now.m.id)) add_endpoint(st, m, r);
    add_endpoint(st, &st->now, r);
}

static void answer_missing(struct streams_step *st, struct streams_heartbeat_result *r) {
    const struct configured *c = st->g->configured;
    r->topics = step_array(st->s, st->e, c->missing_n, sizeof *r->topics);
    for (; r->topics && r->topics_n < c->missing_n; r->topics_n++) {
        const struct create_topics_request_creatable_topic *from = &c->missing[r->topics_n];
        struct create_topics_request_creatable_topic *to = &r->topics[r->topics_n];
        *to = *from;
        to->name = step_copy(st->s, st->e, from->name);
        to->configs = step_array(st->s, st->e, from->configs_n, sizeof *to->configs);
        for (int32_t i = 0; to->configs && i < from->configs_n; i++) {
            to->configs[i].name = step_copy(st->s, st->e, from->configs[i].name);
            to->configs[i].value = step_copy(st->s, st->e, from->configs[i].value);
        }
    }
}

static void answer_statuses(struct streams_step *st, struct streams_group_heartbeat_response *r) {
    const struct configured *c = st->g->configured;
    if (c->status != STREAMS_READY)
        streams_add_status(st, c->status, arena_strndup(st->e->arena, c->detail, strlen(c->detail)));
    if (st->g->shutdown_by.len >= 0)
        streams_add_status(st, STREAMS_SHUTDOWN_APPLICATION,
                           arena_printf(st->e->arena,
                                        "Streams group member %.*s encountered a fatal error and requested a "
                                        "shutdown for the entire application.",
                                        KSTR_ARG(st->g->shutdown_by)));

    const char *missing = streams_wanted_tags(st->s, st->g->m.id, &st->now, ", ");
    if (*missing && st->e->version >= FIRST_VERSION_WITH_MISSING_TAGS)
        streams_add_status(
            st, STREAMS_MISSING_CLIENT_TAGS,
            arena_printf(st->e->arena,
                         "Missing required client tags for rack-aware standby assignment: [%s]. Configure "
                         "them via 'client.tag.<tagKey>' in your Streams config.",
                         missing));

    r->status = step_array(st->s, st->e, st->statuses_n, sizeof *r->status);
    r->status_n = r->status ? st->statuses_n : 0;
    if (r->status_n) memcpy(r->status, st->statuses, (size_t)r->status_n * sizeof *r->status);
}

static void answer_settings(struct streams_step *st, struct streams_group_heartbeat_response *r) {
    const struct group_streams_config *broker = &st->s->config->streams;
    const char *lag = modern_setting_text(st->s, st->g->m.id, "streams.acceptable.recovery.lag");
    r->acceptable_recovery_lag = lag ? strtoll(lag, NULL, 10) : broker->acceptable_recovery_lag;
    r->task_offset_interval_ms =
        modern_setting(st->s, st->g->m.id, "streams.task.offset.interval.ms", &broker->task_offset_interval);
}

void streams_answer(struct streams_step *st) {
    struct streams_heartbeat_result *r = result(st);
    if (r) {
        r->response.member_id = step_copy(st->s, st->e, st->now.m.id);
        r->response.member_epoch = st->now.m.epoch;
        r->response.heartbeat_interval_ms = r->heartbeat_interval_ms = modern_setting(
            st->s, st->g->m.id, "streams.heartbeat.interval.ms", &st->s->config->streams.heartbeat_interval);
        if (st->pending) r->response.heartbeat_interval_ms = target_job_interval(r->heartbeat_interval_ms);
        answer_settings(st, &r->response);
        answer_tasks(st, &r->response);
        answer_endpoints(st, &r->response);
        answer_missing(st, r);
        answer_statuses(st, &r->response);
    }
    step_answer(st->s, r);
}

void streams_answer_error(struct streams_step *st) {
    struct streams_heartbeat_result *r = result(st);
    ASSERT(st->error);
    st->s->result->records_n = 0;
    if (r) {
        r->response.error_code = st->error;
        r->response.error_message = kstr_of(st->message);
    }
    step_answer(st->s, r);
}

void streams_answer_left(struct streams_step *st, struct kstr member) {
    struct streams_heartbeat_result *r = result(st);
    if (r) {
        r->response.member_id = step_copy(st->s, st->e, member);
        r->response.member_epoch = st->q->member_epoch;
    }
    step_answer(st->s, r);
}
