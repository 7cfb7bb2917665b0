/* Static members of streams groups. One that leaves with epoch -2 keeps its tasks until its session ends. If
 * a member joins with its instance id before that, it takes them over, and the others notice nothing. Source:
 * GroupMetadataManager.getOrMaybeCreateStaticStreamsGroupMember. */
#include "base/assert.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/streams/streams_step.h"

const struct streams_member *streams_find_static(struct streams_step *st) {
    const struct streams_group_heartbeat_request *q = st->q;
    const struct streams_member *m = streams_static_member(st->g, q->instance_id, q->member_id);
    if (m && kstr_equal(m->m.id, q->member_id)) return m;

    if (m)
        streams_fail(st, KERR_FENCED_INSTANCE_ID,
                     "Static member %.*s with instance id %.*s was fenced by member %.*s.",
                     KSTR_ARG(q->member_id), KSTR_ARG(q->instance_id), KSTR_ARG(m->m.id));
    else
        streams_fail(st, KERR_UNKNOWN_MEMBER_ID, "Instance id %.*s is unknown.", KSTR_ARG(q->instance_id));
    return NULL;
}

void streams_replace_static(struct streams_step *st, const struct streams_member *away) {
    const struct streams_group_heartbeat_request *q = st->q;
    struct kstr group = st->g->m.id;
    ASSERT(q->member_epoch == EPOCH_JOIN);
    if (away->m.epoch != EPOCH_LEAVE_STATIC) {
        streams_fail(st, KERR_UNRELEASED_INSTANCE_ID,
                     "Static member %.*s with instance id %.*s cannot join the group because the instance id "
                     "is owned by %.*s member.",
                     KSTR_ARG(q->member_id), KSTR_ARG(q->instance_id), KSTR_ARG(away->m.id));
        return;
    }

    st->replaced = away;
    st->now = *away;
    st->now.m.id = q->member_id;
    st->now.m.epoch = st->now.m.previous_epoch = EPOCH_JOIN;
    st->old = st->now;

    const struct streams_target *target = streams_target(st->g, away->m.id);
    modern_record_member_gone(st->s, &st->g->m, away->m.id);
    record_streams_member(st->s, group, &st->now);
    record_streams_target(st->s, group, q->member_id, target ? &target->tasks : &(struct tasks){0});
    record_streams_current(st->s, group, &st->now);

    /* Without a new target some tasks would be nobody's: a worker is assigning them to the former member id,
     * or they belonged to another member that had the new id. */
    const struct streams_member *namesake = streams_member(st->g, q->member_id);
    if (group_job_runs(st->s, group) || (namesake && namesake != away)) st->bump = true;

    LOG_INFO("group", "%.*s: member %.*s replaces %.*s as instance %.*s", KSTR_ARG(group),
             KSTR_ARG(q->member_id), KSTR_ARG(away->m.id), KSTR_ARG(q->instance_id));
    story_returned(st->s, group,
                   (struct story_member){q->member_id, st->e->client_id, st->e->client_host, q->instance_id});
}

void streams_pause_static(struct streams_step *st, const struct streams_member *m) {
    struct streams_member paused = *m;
    paused.m.epoch = EPOCH_LEAVE_STATIC;
    paused.revoking = (struct tasks){0};

    /* Its successor may commit for these tasks in any of its epochs. */
    struct task_list *active = &paused.assigned.of[TASK_ACTIVE];
    active->list = step_scratch(st->s, active->n, sizeof *active->list);
    if (!active->list) return;
    for (int32_t i = 0; i < active->n; i++) {
        active->list[i] = m->assigned.of[TASK_ACTIVE].list[i];
        active->list[i].epoch = 0;
    }
    record_streams_current(st->s, st->g->m.id, &paused);
}
