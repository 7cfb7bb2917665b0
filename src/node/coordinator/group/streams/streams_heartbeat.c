/* StreamsGroupHeartbeat: a member joins with its topology, reports its tasks, and learns its new tasks and
 * what is wrong with the group. Source: GroupCoordinatorService.streamsGroupHeartbeat,
 * GroupMetadataManager.streamsGroupHeartbeat.
 *
 *   1. The member's description of itself; a change begins a new group epoch.
 *   2. The topology: the first one counts, and others must be equal (or older, which the response says).
 *   3. The topics: which are missing, wrong, or to be created (topology_configure).
 *   4. The target assignment, if the group epoch is ahead of it. The first one waits for
 *      streams.initial.rebalance.delay.ms, so that members that start together are assigned together.
 *   5. The member's way to its target (streams_reconcile).
 *
 * The timer of that delay belongs to the group. It is stored for a member without id, which cannot exist. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/streams/streams_step.h"

enum { MESSAGE_MAX = 1024 };

void streams_fail(struct streams_step *st, int16_t error, const char *format, ...) {
    char text[MESSAGE_MAX];
    va_list args;
    ASSERT(error && !st->error);
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    st->error = error;
    st->message = text[0] ? arena_strndup(st->e->arena, text, strlen(text)) : NULL;
}

void streams_fail_inside(struct streams_step *st) { streams_fail(st, KERR_UNKNOWN_SERVER_ERROR, "%s", ""); }

/* ---- the group ---- */

static void open_group(struct streams_step *st) {
    struct kstr id = st->q->group_id;
    struct group *g = group_existing(st->s, id);
    int32_t max = st->s->config->streams.max_size;
    bool joins = st->q->member_epoch == EPOCH_JOIN;
    if (g && g->type == GROUP_KIND_STREAMS) {
        st->g = streams_of(g->modern);
    } else if (g && !(joins && g->classic && g->classic->state == CLASSIC_EMPTY)) {
        streams_fail(st, KERR_GROUP_ID_NOT_FOUND, "Group %.*s is not a streams group.", KSTR_ARG(id));
    } else if (!joins) {
        streams_fail(st, KERR_GROUP_ID_NOT_FOUND, "Streams group %.*s not found.", KSTR_ARG(id));
    } else {
        if (g) LOG_INFO("group", "%.*s: an empty classic group becomes a streams group", KSTR_ARG(id));
        if (g) record_group_tombstone(st->s, id);
        st->g = streams_create(st->s, id);
        st->outside = true;
    }
    if (st->error) return;
    st->epoch = st->g->m.epoch;
    if (!joins || st->g->m.members.count < (size_t)max) return;

    struct kstr member = st->q->member_id;
    if (!streams_member(st->g, member) && !streams_static_member(st->g, st->q->instance_id, member))
        streams_fail(st, KERR_GROUP_MAX_SIZE_REACHED,
                     "The streams group has reached its maximum capacity of %d members.", max);
}

/* ---- the member ---- */

static bool has_only_assigned(const struct streams_step *st, const struct tasks *assigned) {
    if (!st->owned_known) return false;
    for (int r = 0; r < TASK_ROLES; r++)
        for (int32_t i = 0; i < st->owned.of[r].n; i++)
            if (!task_list_find(&assigned->of[r], st->owned.of[r].list[i].subtopology,
                                st->owned.of[r].list[i].partition))
                return false;
    return true;
}

/* A member may be one epoch behind, when the answer that moved it got lost. */
static void check_epoch(struct streams_step *st, const struct streams_member *m) {
    int32_t epoch = st->q->member_epoch;
    if (epoch == EPOCH_JOIN || epoch == m->m.epoch) return;
    if (epoch < m->m.epoch && epoch == m->m.previous_epoch && has_only_assigned(st, &m->assigned)) return;
    LOG_INFO("group", "%.*s: member %.*s is fenced: it is at epoch %d, the coordinator knows it at %d",
             KSTR_ARG(st->g->m.id), KSTR_ARG(m->m.id), epoch, m->m.epoch);
    streams_fail(
        st, KERR_FENCED_MEMBER_EPOCH,
        "The streams group member has a %s member epoch (%d) than the one known by the group coordinator "
        "(%d). The member must abandon all its partitions and rejoin.",
        epoch > m->m.epoch ? "greater" : "smaller", epoch, m->m.epoch);
}

/* The member that the request comes from. NULL: the step has failed. */
static const struct streams_member *find_known_member(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    if (!kstr_null(q->instance_id)) return streams_find_static(st);

    const struct streams_member *m = streams_member(st->g, q->member_id);
    if (!m)
        streams_fail(st, KERR_UNKNOWN_MEMBER_ID, "Member %.*s is not a member of group %.*s.",
                     KSTR_ARG(q->member_id), KSTR_ARG(q->group_id));
    return m;
}

static void find_member(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    bool joins = q->member_epoch == EPOCH_JOIN;
    streams_read_owned(st);

    const struct streams_member *holder = streams_static_member(st->g, q->instance_id, q->member_id);
    if (joins && holder) {
        streams_replace_static(st, holder);
        return;
    }

    const struct streams_member *m = joins ? streams_member(st->g, q->member_id) : find_known_member(st);
    if (st->error) return;

    struct streams_member fresh = streams_member_new(q->member_id);
    st->old = st->now = m ? *m : fresh;
    check_epoch(st, &st->old);
    if (joins)
        LOG_INFO("group", "%.*s: member %.*s joins with the streams protocol", KSTR_ARG(q->group_id),
                 KSTR_ARG(q->member_id));
    if (!st->error && !m)
        story_came(st->s, q->group_id,
                   (struct story_member){q->member_id, st->e->client_id, st->e->client_host, q->instance_id});
}

static bool matters_to_assignor(const struct streams_member *a, const struct streams_member *b) {
    return a->topology_epoch != b->topology_epoch || !kstr_equal(a->m.rack, b->m.rack) ||
           !kstr_equal(a->process, b->process) || !streams_pairs_equal(&a->tags, &b->tags);
}

static void read_member(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    struct streams_member *m = &st->now;
    if (q->instance_id.len >= 0) m->m.instance_id = q->instance_id;
    if (q->rack_id.len >= 0) m->m.rack = q->rack_id;
    if (q->rebalance_timeout_ms != -1) m->rebalance_timeout_ms = q->rebalance_timeout_ms;
    if (q->topology) m->topology_epoch = q->topology->epoch;
    if (q->process_id.len >= 0) m->process = q->process_id;
    if (q->member_epoch == EPOCH_JOIN) m->has_endpoint = false;
    if (q->user_endpoint) {
        m->has_endpoint = true;
        m->host = q->user_endpoint->host;
        m->port = q->user_endpoint->port;
    }
    m->m.client_id = st->e->client_id.len < 0 ? KSTR("") : st->e->client_id;
    m->m.client_host = st->e->client_host;
    if (q->client_tags_n >= 0) streams_read_tags(st);
    if (st->error || streams_member_equal(&st->old, m)) return;
    record_streams_member(st->s, st->g->m.id, m);

    bool is_new = !st->replaced && !streams_member(st->g, m->m.id);
    if (is_new || kstr_null(q->instance_id) || matters_to_assignor(&st->old, m)) st->bump = true;
}

/* ---- the topology ---- */

static void find_topology(struct streams_step *st) {
    st->topology = st->g->topology;
    struct topology *t = st->q->topology ? streams_read_topology(st) : NULL;
    if (st->error) return;
    if (t && !st->topology) {
        LOG_INFO("group", "%.*s: using the topology of member %.*s, epoch %d", KSTR_ARG(st->g->m.id),
                 KSTR_ARG(st->now.m.id), t->v.epoch);
        record_streams_topology(st->s, st->g->m.id, &t->v);
        st->topology = st->fresh = t;
        return;
    }
    if (!st->topology) {
        streams_fail_inside(st);
    } else if (t && st->topology->v.epoch <= t->v.epoch && !topology_equal(st->topology, t)) {
        streams_fail(st, KERR_INVALID_REQUEST, "Topology updates are not supported yet.");
    } else if (st->now.topology_epoch < st->topology->v.epoch) {
        streams_add_status(
            st, STREAMS_STALE_TOPOLOGY,
            arena_printf(st->e->arena,
                         "The member's topology epoch %d is behind the group's topology epoch %d.",
                         st->now.topology_epoch, st->topology->v.epoch));
    }
    topology_free(t);
}

/* ---- the topics ---- */

static void configure(struct streams_step *st) {
    struct configured *c;
    const char *message;
    int16_t error = topology_configure(st->topology, st->s->image, &c, &message);
    if (error) {
        streams_fail(st, error, "%s", message ? message : "");
        configured_free(c);
        return;
    }
    LOG_INFO("group", "%.*s: topology of epoch %d: %s", KSTR_ARG(st->g->m.id), st->topology->v.epoch,
             c->status == STREAMS_READY ? "all topics exist" : c->detail);
    configured_free(st->g->configured);
    st->g->configured = c;
}

/* *hash: of the topics' metadata, as it is now known. */
static void check_topics(struct streams_step *st, int64_t *hash) {
    struct streams *g = st->g;
    bool is_new = !g->topology || !g->configured;
    *hash = g->m.metadata_hash;
    if (!is_new && !modern_metadata_expired(st->s, &g->m)) return;
    struct hashmap topics;
    hashmap_init(&topics, st->s->seed);
    topology_subscriptions(&topics, st->topology, 1);
    *hash = metadata_hash(st->s, &topics);
    hashmap_free_with_values(&topics);
    if (*hash != g->m.metadata_hash) st->bump = true;
    if (is_new || *hash != g->m.metadata_hash) configure(st);
}

static void check_owned(struct streams_step *st, const struct streams_group_heartbeat_request_task_ids *ids,
                        int32_t n) {
    for (int32_t i = 0; i < n && !st->error; i++) {
        const struct configured_subtopology *sub = configured_find(st->g->configured, ids[i].subtopology_id);
        if (!sub)
            streams_fail(st, KERR_INVALID_REQUEST, "Subtopology %.*s does not exist in the topology.",
                         KSTR_ARG(ids[i].subtopology_id));
        for (int32_t k = 0; !st->error && k < ids[i].partitions_n; k++)
            if (ids[i].partitions[k] < 0 || ids[i].partitions[k] >= sub->tasks_n)
                streams_fail(
                    st, KERR_INVALID_REQUEST,
                    "Task %d for subtopology %.*s is invalid. Number of tasks for this subtopology: %d",
                    ids[i].partitions[k], KSTR_ARG(ids[i].subtopology_id), sub->tasks_n);
    }
}

static void check_all_owned(struct streams_step *st) {
    check_owned(st, st->q->active_tasks, st->q->active_tasks_n);
    if (!st->error) check_owned(st, st->q->standby_tasks, st->q->standby_tasks_n);
    if (!st->error) check_owned(st, st->q->warmup_tasks, st->q->warmup_tasks_n);
}

static void settle_epoch(struct streams_step *st, int64_t hash) {
    struct streams *g = st->g;
    struct streams_pairs config = streams_config(st->s, g->m.id);
    ASSERT(!st->error && g->configured && st->epoch == g->m.epoch);
    int32_t validated = g->configured->status == STREAMS_READY ? st->topology->v.epoch : -1;
    if (validated != g->validated_epoch || !streams_pairs_equal(&config, &g->config)) st->bump = true;
    if (st->bump) {
        st->epoch++;
        record_streams_epoch(
            st->s, g,
            &(struct streams_epoch){
                .epoch = st->epoch, .validated_epoch = validated, .metadata_hash = hash, .config = &config});
        group_count(st->s, GROUP_COUNT_STREAMS, 1);
        LOG_INFO("group", "%.*s: epoch %d", KSTR_ARG(g->m.id), st->epoch);
    }
    modern_metadata_checked(st->s, &g->m, st->epoch);
}

/* ---- the assignment ---- */

/* The first assignment waits for others to join. */
static bool streams_delayed(struct group_shard *s, struct kstr group) {
    return modern_timer_is_set(s, group, KSTR(""), MEMBER_JOIN);
}

static void delay_first(struct streams_step *st) {
    int32_t delay = modern_setting(st->s, st->g->m.id, "streams.initial.rebalance.delay.ms",
                                   &st->s->config->streams.initial_delay);
    if (!st->g->m.members.count && delay > 0)
        modern_timer_set_if_absent(st->s, st->g->m.id, KSTR(""), MEMBER_JOIN, delay);
}

static bool too_soon(const struct group_shard *s, const struct streams *g) {
    return !modern_may_assign(s, &g->m, "streams.assignment.interval.ms",
                              &s->config->streams.assignment_interval);
}

/* Returns the epoch that *target is for. */
static int32_t find_target(struct streams_step *st, struct tasks *target) {
    struct streams *g = st->g;
    const struct streams_target *last = streams_target(g, st->replaced ? st->replaced->m.id : st->now.m.id);
    *target = (struct tasks){0};
    if (streams_delayed(st->s, g->m.id)) {
        streams_add_status(st, STREAMS_ASSIGNMENT_DELAYED,
                           "Assignment delayed due to the configured initial rebalance delay.");
        return g->m.assignment_epoch;
    }
    if (last) *target = last->tasks;
    if (g->m.assignment_epoch >= st->epoch) return g->m.assignment_epoch;
    if (too_soon(st->s, g)) {
        streams_add_status(st, STREAMS_ASSIGNMENT_DELAYED,
                           "Assignment delayed due to the configured assignment interval.");
        return g->m.assignment_epoch;
    }
    const struct streams_assigning a = {.s = st->s,
                                        .g = g,
                                        .now = &st->now,
                                        .offsets = st->progress.offsets,
                                        .replaced = st->replaced,
                                        .configured = g->configured,
                                        .epoch = st->epoch,
                                        .standbys = streams_standbys(st->s, g->m.id)};
    enum target_outcome outcome = streams_assign(&a, target);
    if (outcome == TARGET_FAILED) streams_fail_inside(st);
    st->pending = outcome == TARGET_PENDING;
    return outcome == TARGET_WRITTEN ? st->epoch : g->m.assignment_epoch;
}

static void reconcile(struct streams_step *st) {
    struct tasks target;
    ASSERT(!st->error && kstr_equal(st->old.m.id, st->now.m.id));
    struct streams_reconciling r = {.s = st->s, .g = st->g, .m = &st->now, .target = &target};
    r.target_epoch = find_target(st, &target);
    if (st->error) return;
    r.owned = st->owned_known ? &st->owned : NULL;
    int16_t error = streams_reconcile(&r);
    if (error == KERR_FENCED_MEMBER_EPOCH)
        streams_fail(
            st, error,
            "The streams group member is in a unknown state. The member must abandon all its tasks and "
            "rejoin.");
    else if (error)
        streams_fail_inside(st);
}

/* ---- the steps ---- */

static void ask_shutdown(struct streams *g, struct kstr member) {
    if (g->shutdown_by.len >= 0) return;
    LOG_INFO("group", "%.*s: member %.*s wants the application to shut down", KSTR_ARG(g->m.id),
             KSTR_ARG(member));
    g->shutdown_by = kstr_own(member);
}

static void change(struct streams_step *st) {
    int64_t hash;
    open_group(st);
    if (!st->error) find_member(st);
    if (!st->error) read_member(st);
    if (!st->error) find_topology(st);
    if (!st->error) check_topics(st, &hash);
    if (!st->error && st->g->configured->status == STREAMS_READY) check_all_owned(st);
    if (!st->error) streams_read_progress(st);
    if (st->error) return;
    settle_epoch(st, hash);
    delay_first(st);
    reconcile(st);
}

static void beat(struct streams_step *st) {
    change(st);
    if (st->error) return;
    modern_timer_set(st->s, st->g->m.id, st->now.m.id, MEMBER_SESSION, streams_session_ms(st->s, st->g->m.id),
                     0);
    if (st->q->shutdown_application) ask_shutdown(st->g, st->now.m.id);
    if (st->q->task_offsets_n >= 0 || st->q->task_end_offsets_n >= 0)
        streams_keep_progress(st->g, &st->progress);
    streams_answer(st);
}

/* A member is gone: the group gets a new epoch. */
static void fence(struct group_shard *s, const struct streams *g, struct kstr member) {
    modern_record_member_gone(s, &g->m, member);
    record_streams_epoch(s, g,
                         &(struct streams_epoch){.epoch = g->m.epoch + 1,
                                                 .validated_epoch = g->validated_epoch,
                                                 .metadata_hash = g->m.metadata_hash,
                                                 .config = &g->config});
    modern_record_if_emptied(s, &g->m, 1);
    LOG_INFO("group", "%.*s: epoch %d (a member is gone)", KSTR_ARG(g->m.id), g->m.epoch + 1);
}

static void leave(struct streams_step *st) {
    struct kstr id = st->q->group_id;
    struct group *g = group_existing(st->s, id);
    if (!g || g->type != GROUP_KIND_STREAMS) {
        streams_fail(st, KERR_GROUP_ID_NOT_FOUND,
                     g ? "Group %.*s is not a streams group." : "Group %.*s not found.", KSTR_ARG(id));
        return;
    }
    st->g = streams_of(g->modern);
    if (st->q->shutdown_application) ask_shutdown(st->g, st->q->member_id);
    const struct streams_member *m = find_known_member(st);
    if (!m) return;

    bool for_a_while = st->q->member_epoch == EPOCH_LEAVE_STATIC;
    LOG_INFO("group", "%.*s: member %.*s left%s", KSTR_ARG(id), KSTR_ARG(m->m.id),
             for_a_while ? " for a while" : "");
    story_left(st->s, id, STORY_MEMBER(&m->m), for_a_while ? EXIT_PAUSED : EXIT_LEFT, m->rebalance_timeout_ms,
               KSTR_NULL);
    if (for_a_while)
        streams_pause_static(st, m);
    else
        fence(st->s, st->g, m->m.id);
    streams_answer_left(st, m->m.id);
}

void streams_heartbeat_step(struct group_shard *s, const struct group_event *e) {
    struct streams_step st = {.s = s, .e = e, .q = e->request};
    streams_check_request(&st);
    if (!st.error && st.q->member_epoch < EPOCH_JOIN)
        leave(&st);
    else if (!st.error)
        beat(&st);
    if (st.error) streams_answer_error(&st);
    if (st.outside) streams_free(st.g);
    topology_free(st.fresh);
}

/* ---- timers ---- */

/* Returns the number of standbys that the group's last epoch used. */
static int32_t recorded_standbys(const struct streams *g) {
    for (int32_t i = 0; i < g->config.n; i++)
        if (kstr_is(g->config.list[i].key, "num.standby.replicas"))
            return (int32_t)strtol(g->config.list[i].value.s, NULL, 10);
    return 0;
}

/* The delay is over: assigns tasks to the members that have joined by now. */
static void assign_delayed(struct group_shard *s, struct streams *g) {
    struct tasks nobodys;
    if (!g->m.members.count || g->m.epoch <= g->m.assignment_epoch || !g->configured) return;
    if (too_soon(s, g)) return;
    const struct streams_assigning a = {
        .s = s, .g = g, .configured = g->configured, .epoch = g->m.epoch, .standbys = recorded_standbys(g)};
    if (streams_assign(&a, &nobodys) == TARGET_FAILED) s->out_of_memory = true;
}

void streams_due(struct group_shard *s, struct modern *m, struct kstr member, enum member_timer which,
                 int32_t epoch) {
    if (!member.len) {
        assign_delayed(s, streams_of(m));
        return;
    }
    const struct streams_member *gone = streams_member(streams_of(m), member);
    if (!gone || (which == MEMBER_REBALANCE && gone->m.epoch != epoch)) return;
    LOG_INFO("group", "%.*s: member %.*s is fenced at epoch %d: %s", KSTR_ARG(m->id), KSTR_ARG(member),
             gone->m.epoch,
             which == MEMBER_SESSION ? "its session expired"
                                     : "it has not given up its tasks within its rebalance timeout");
    story_left(s, m->id, STORY_MEMBER(&gone->m), which == MEMBER_SESSION ? EXIT_SESSION : EXIT_NOT_REVOKED,
               which == MEMBER_SESSION ? streams_session_ms(s, m->id) : gone->rebalance_timeout_ms,
               KSTR_NULL);
    fence(s, streams_of(m), member);
}
