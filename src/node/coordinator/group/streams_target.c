/* The target assignment of a streams group: the tasks that each member should have at the group's epoch.
 * While topics are missing or wrong, no member gets any. Source: streams.TargetAssignmentBuilder. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/streams.h"
#include "node/coordinator/group/task_assignor.h"

static int by_id(const void *a, const void *b) {
    return kstr_compare(((const struct task_member *)a)->id, ((const struct task_member *)b)->id);
}

static void add(const struct streams_assigning *a, struct task_assign *in, const struct streams_member *m) {
    const struct streams_target *t = streams_target(a->g, m->m.id);
    in->members[in->members_n++] =
        (struct task_member){.id = m->m.id, .process = m->process, .before = t ? &t->tasks : NULL};
}

static bool collect(const struct streams_assigning *a, struct task_assign *in) {
    in->members = arena_calloc(in->arena, a->g->m.members.count + 1, sizeof *in->members);
    if (!in->members) return false;
    hashmap_each (const struct streams_member, m, &a->g->m.members)
        if (!a->now || !kstr_equal(m->m.id, a->now->m.id)) add(a, in, m);
    ASSERT((size_t)in->members_n <= a->g->m.members.count); /* there is room for one more */
    if (a->now) add(a, in, a->now);
    if (in->members_n) qsort(in->members, (size_t)in->members_n, sizeof *in->members, by_id);
    return true;
}

bool streams_assign(const struct streams_assigning *a, struct tasks *mine) {
    struct group_shard *s = a->s;
    struct task_assign in = {.arena = &s->scratch,
                             .subtopologies = a->configured->subtopologies,
                             .subtopologies_n = a->configured->subtopologies_n,
                             .standbys = a->standbys};
    int32_t changed = 0;
    int64_t all = 0, given = 0;
    ASSERT(a->epoch > a->g->m.assignment_epoch); /* it never goes back */
    *mine = (struct tasks){0};
    if (!collect(a, &in)) return false;
    bool ready = a->configured->status == STREAMS_READY && in.members_n;
    if (ready && !task_assign_sticky(&in)) return false;
    for (int32_t i = 0; ready && i < in.subtopologies_n; i++) all += in.subtopologies[i].tasks_n;
    for (int32_t i = 0; i < in.members_n; i++) {
        const struct task_member *m = &in.members[i];
        given += m->after.of[TASK_ACTIVE].n;
        if (a->now && kstr_equal(m->id, a->now->m.id)) *mine = m->after;
        if (m->before && tasks_equal(m->before, &m->after, false)) continue;
        record_streams_target(s, a->g->m.id, m->id, &m->after);
        changed++;
    }
    ASSERT(given == all); /* each task is one member's */
    record_streams_target_epoch(s, a->g->m.id, a->epoch, s->now.wall);
    LOG_INFO(
        "group",
        "%.*s: target assignment of epoch %d: %d members, %d subtopologies, %d members get different tasks",
        KSTR_ARG(a->g->m.id), a->epoch, in.members_n, in.subtopologies_n, changed);
    return true;
}
