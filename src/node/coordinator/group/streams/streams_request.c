/* What a StreamsGroupHeartbeat says, checked and in the forms of the group. Source:
 * GroupCoordinatorService.throwIfStreamsGroupHeartbeatRequestIsInvalid, StreamsTopology. */

#include "base/sort.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/streams/streams_step.h"

enum { OFFSETS_MAX_BYTES = 1 << 20 }; /* ours: the coordinator keeps them for each member */

/* ---- is it well formed? ---- */

static const char *unsupported(const struct streams_group_heartbeat_request *q) {
    for (int32_t i = 0; q->topology && i < q->topology->subtopologies_n; i++)
        if (q->topology->subtopologies[i].source_topic_regex_n)
            return "Regular expressions for source topics are not supported yet.";
    return NULL;
}

static const char *invalid_join(const struct streams_group_heartbeat_request *q) {
    if (q->rebalance_timeout_ms == -1) return "RebalanceTimeoutMs must be provided in first request.";
    if (q->active_tasks_n) return "ActiveTasks must be empty when (re-)joining."; /* and not null */
    if (q->standby_tasks_n) return "StandbyTasks must be empty when (re-)joining.";
    if (q->warmup_tasks_n) return "WarmupTasks must be empty when (re-)joining.";
    return q->topology ? NULL : "Topology must be non-null when (re-)joining.";
}

static const char *invalid_tasks(const struct streams_group_heartbeat_request *q) {
    int given = (q->active_tasks_n >= 0) + (q->standby_tasks_n >= 0) + (q->warmup_tasks_n >= 0);
    if (given && given < 3) return "If one task-type is non-null, all must be non-null.";
    if (q->member_epoch != EPOCH_JOIN && q->topology)
        return "Topology can only be provided when (re-)joining.";
    return NULL;
}

static void check_changelogs(struct streams_step *st) {
    for (int32_t i = 0; i < st->q->topology->subtopologies_n; i++) {
        const struct streams_group_heartbeat_request_subtopology *t = &st->q->topology->subtopologies[i];
        for (int32_t k = 0; k < t->state_changelog_topics_n; k++) {
            if (!t->state_changelog_topics[k].partitions) continue;
            streams_fail(st, KERR_STREAMS_INVALID_TOPOLOGY,
                         "Changelog topic %.*s must have an undefined partition count, but it is set to %d.",
                         KSTR_ARG(t->state_changelog_topics[k].name),
                         t->state_changelog_topics[k].partitions);
            return;
        }
    }
}

void streams_check_request(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    const char *wrong = unsupported(q);
    if (!wrong && kstr_is_blank(q->member_id)) wrong = "MemberId can't be empty.";
    if (!wrong && kstr_is_blank(q->group_id)) wrong = "GroupId can't be empty.";
    if (!wrong && kstr_is_blank(q->instance_id)) wrong = "InstanceId can't be empty.";
    if (!wrong && kstr_is_blank(q->rack_id)) wrong = "RackId can't be empty.";
    if (!wrong && q->member_epoch == EPOCH_JOIN) {
        wrong = invalid_join(q);
        if (!wrong) check_changelogs(st);
        if (st->error) return;
    } else if (!wrong && q->member_epoch == EPOCH_LEAVE_STATIC && kstr_null(q->instance_id)) {
        wrong = "InstanceId can't be null.";
    } else if (!wrong && q->member_epoch < EPOCH_LEAVE_STATIC) {
        streams_fail(st, KERR_INVALID_REQUEST, "MemberEpoch is %d, but must be greater than or equal to -2.",
                     q->member_epoch);
        return;
    }
    if (!wrong) wrong = invalid_tasks(q);
    if (wrong) streams_fail(st, KERR_INVALID_REQUEST, "%s", wrong);
}

/* ---- the member ---- */

static struct task_list read_tasks(struct streams_step *st,
                                   const struct streams_group_heartbeat_request_task_ids *ids, int32_t n) {
    int32_t all = 0;
    for (int32_t i = 0; i < n; i++) all += ids[i].partitions_n;
    struct task_list l = task_list_room(&st->s->scratch, all);
    if (!l.list) st->s->out_of_memory = true;
    for (int32_t i = 0; l.list && i < n; i++)
        for (int32_t k = 0; k < ids[i].partitions_n; k++)
            l.list[l.n++] =
                (struct task){.subtopology = ids[i].subtopology_id, .partition = ids[i].partitions[k]};
    task_list_sort(&l);
    return l;
}

void streams_read_owned(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    st->owned_known = q->active_tasks_n >= 0 && q->standby_tasks_n >= 0 && q->warmup_tasks_n >= 0;
    st->owned.of[TASK_ACTIVE] = read_tasks(st, q->active_tasks, q->active_tasks_n);
    st->owned.of[TASK_STANDBY] = read_tasks(st, q->standby_tasks, q->standby_tasks_n);
    st->owned.of[TASK_WARMUP] = read_tasks(st, q->warmup_tasks, q->warmup_tasks_n);
}

/* Leaves *out as it is if the request has no such list. */
static void read_offsets(struct streams_step *st,
                         const struct streams_group_heartbeat_request_task_offset *in, int32_t n,
                         struct task_offsets *out) {
    size_t bytes = 0;
    for (int32_t i = 0; i < n; i++) bytes += sizeof *out->list + (size_t)in[i].subtopology_id.len;
    if (bytes > OFFSETS_MAX_BYTES) streams_fail(st, KERR_INVALID_REQUEST, "Too many task offsets: %d.", n);
    if (n < 0 || st->error) return;

    *out = (struct task_offsets){.list = step_scratch(st->s, n, sizeof *out->list)};
    for (int32_t i = 0; out->list && i < n; i++)
        out->list[out->n++] = (struct task_offset){in[i].subtopology_id, in[i].partition, in[i].offset};

    const struct task_offset *twice = task_offsets_sort(out);
    if (twice)
        streams_fail(st, KERR_INVALID_REQUEST,
                     "Task offsets contain a duplicate entry for subtopology %.*s and partition %d.",
                     KSTR_ARG(twice->subtopology), twice->partition);
}

void streams_read_progress(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    st->progress = streams_progress(st->g, q->member_id);
    read_offsets(st, q->task_offsets, q->task_offsets_n, &st->progress.offsets);
    if (!st->error) read_offsets(st, q->task_end_offsets, q->task_end_offsets_n, &st->progress.end_offsets);
}

void streams_read_tags(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    struct streams_pairs tags = {
        .list = arena_calloc(&st->s->scratch, (size_t)q->client_tags_n, sizeof *tags.list)};
    if (!tags.list) {
        st->s->out_of_memory = true;
        return;
    }
    for (; tags.n < q->client_tags_n; tags.n++)
        tags.list[tags.n] = (struct streams_pair){q->client_tags[tags.n].key, q->client_tags[tags.n].value};
    sort_by(tags.list, tags.n, key);
    for (int32_t i = 1; i < tags.n; i++)
        if (kstr_equal(tags.list[i].key, tags.list[i - 1].key)) {
            streams_fail_inside(st);
            return;
        }
    st->now.tags = tags;
}

/* ---- the topology ---- */

static struct streams_group_topology_value_topic_info *read_infos(
    struct streams_step *st, const struct streams_group_heartbeat_request_topic_info *from, int32_t n) {
    struct arena *a = &st->s->scratch;
    struct streams_group_topology_value_topic_info *to = arena_calloc(a, (size_t)n, sizeof *to);
    for (int32_t i = 0; to && i < n; i++) {
        to[i].name = from[i].name;
        to[i].partitions = from[i].partitions;
        to[i].replication_factor = from[i].replication_factor;
        to[i].topic_configs = arena_calloc(a, (size_t)from[i].topic_configs_n, sizeof *to[i].topic_configs);
        if (!to[i].topic_configs) return NULL;
        for (int32_t k = 0; k < from[i].topic_configs_n; k++) {
            to[i].topic_configs[k].key = from[i].topic_configs[k].key;
            to[i].topic_configs[k].value = from[i].topic_configs[k].value;
        }
        to[i].topic_configs_n = from[i].topic_configs_n;
    }
    return to;
}

static bool read_subtopology(struct streams_step *st,
                             const struct streams_group_heartbeat_request_subtopology *from,
                             struct streams_group_topology_value_subtopology *to) {
    *to = (struct streams_group_topology_value_subtopology){
        .subtopology_id = from->subtopology_id,
        .source_topics = from->source_topics,
        .source_topics_n = from->source_topics_n,
        .repartition_sink_topics = from->repartition_sink_topics,
        .repartition_sink_topics_n = from->repartition_sink_topics_n,
        .state_changelog_topics =
            read_infos(st, from->state_changelog_topics, from->state_changelog_topics_n),
        .state_changelog_topics_n = from->state_changelog_topics_n,
        .repartition_source_topics =
            read_infos(st, from->repartition_source_topics, from->repartition_source_topics_n),
        .repartition_source_topics_n = from->repartition_source_topics_n,
        .copartition_groups =
            arena_calloc(&st->s->scratch, (size_t)from->copartition_groups_n, sizeof *to->copartition_groups),
        .copartition_groups_n = from->copartition_groups_n,
    };
    for (int32_t i = 0; to->copartition_groups && i < from->copartition_groups_n; i++)
        to->copartition_groups[i] = (struct streams_group_topology_value_copartition_group){
            .source_topics = from->copartition_groups[i].source_topics,
            .source_topics_n = from->copartition_groups[i].source_topics_n,
            .source_topic_regex = from->copartition_groups[i].source_topic_regex,
            .source_topic_regex_n = from->copartition_groups[i].source_topic_regex_n,
            .repartition_source_topics = from->copartition_groups[i].repartition_source_topics,
            .repartition_source_topics_n = from->copartition_groups[i].repartition_source_topics_n,
        };
    return to->state_changelog_topics && to->repartition_source_topics && to->copartition_groups;
}

struct topology *streams_read_topology(struct streams_step *st) {
    const struct streams_group_heartbeat_request_topology *from = st->q->topology;
    struct streams_group_topology_value v = {.epoch = from->epoch, .subtopologies_n = from->subtopologies_n};
    v.subtopologies = arena_calloc(&st->s->scratch, (size_t)v.subtopologies_n, sizeof *v.subtopologies);
    bool ok = v.subtopologies && from->epoch >= 0;
    for (int32_t i = 0; ok && i < v.subtopologies_n; i++)
        ok = read_subtopology(st, &from->subtopologies[i], &v.subtopologies[i]);
    struct topology *t = ok ? topology_own(&v) : NULL;
    for (int32_t i = 1; t && ok && i < t->v.subtopologies_n; i++)
        ok = !kstr_equal(t->sorted[i]->subtopology_id, t->sorted[i - 1]->subtopology_id);
    if (t && ok) return t;
    topology_free(t);
    streams_fail_inside(st);
    return NULL;
}
