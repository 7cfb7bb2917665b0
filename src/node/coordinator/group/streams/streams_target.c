/* The target assignment of a streams group: the tasks that each member should have at the group's epoch.
 * While topics are missing or wrong, no member gets any. Source: streams.TargetAssignmentBuilder. */

#include "base/assert.h"
#include "base/log.h"
#include "base/sort.h"
#include "node/coordinator/group/assignors/target_job.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/streams/streams.h"
#include "node/coordinator/group/streams/task_assignor.h"

static void add(const struct streams_assigning *a, struct task_assign *in, const struct streams_member *m) {
    struct task_offsets offsets = m == a->now ? a->offsets : streams_progress(a->g, m->m.id).offsets;
    in->members[in->members_n++] = (struct task_member){
        .id = m->m.id, .process = m->process, .before = &m->assigned, .offsets = offsets};
}

static bool collect(const struct streams_assigning *a, struct task_assign *in) {
    in->members = arena_calloc(in->arena, a->g->m.members.count + 1, sizeof *in->members);
    if (!in->members) return false;
    hashmap_each (const struct streams_member, m, &a->g->m.members)
        if (m != a->replaced && (!a->now || !kstr_equal(m->m.id, a->now->m.id))) add(a, in, m);
    ASSERT((size_t)in->members_n <= a->g->m.members.count); /* there is room for one more */
    if (a->now) add(a, in, a->now);
    sort_by(in->members, in->members_n, id);
    return true;
}

static int64_t count_tasks(const struct task_assign *in) {
    int64_t all = 0;
    for (int32_t i = 0; i < in->subtopologies_n; i++) all += in->subtopologies[i].tasks_n;
    return all;
}

static bool assign(struct task_assign *in) {
    if (!task_assign_sticky(in)) return false;

    int64_t given = 0;
    for (int32_t i = 0; i < in->members_n; i++) given += in->members[i].after.of[TASK_ACTIVE].n;
    ASSERT(given == count_tasks(in)); /* each task is one member's */
    return true;
}

/* Writes what differs, as the target of the epoch. */
static void write_target(struct group_shard *s, const struct streams *g, const struct task_assign *in,
                         int32_t epoch) {
    ASSERT(epoch > g->m.assignment_epoch); /* it never goes back */

    int32_t changed = 0;
    for (int32_t i = 0; i < in->members_n; i++) {
        const struct task_member *m = &in->members[i];
        const struct streams_target *before = streams_target(g, m->id);
        if (before && tasks_equal(&before->tasks, &m->after, false)) continue;
        record_streams_target(s, g->m.id, m->id, &m->after);
        changed++;
    }
    modern_record_target_epoch(s, &g->m, epoch, s->now.wall);
    LOG_INFO(
        "group",
        "%.*s: target assignment of epoch %d: %d members, %d subtopologies, %d members get different tasks",
        KSTR_ARG(g->m.id), epoch, in->members_n, in->subtopologies_n, changed);
}

/* ---- on a worker, for a large group ---- */

struct streams_target_job {
    struct target_job j;
    struct task_assign in;
};

static bool assign_in_job(struct target_job *job) { return assign(&((struct streams_target_job *)job)->in); }

static void write_from_job(struct group_shard *s, struct modern *g, struct target_job *job) {
    struct task_assign *in = &((struct streams_target_job *)job)->in;
    int32_t kept = 0;
    for (int32_t i = 0; i < in->members_n; i++)
        if (modern_member(g, in->members[i].id)) in->members[kept++] = in->members[i];
    in->members_n = kept;

    write_target(s, streams_of(g), in, job->epoch);
}

static const struct tasks *copy_tasks(struct target_job *job, const struct tasks *tasks) {
    struct tasks *copy = target_job_copy(job, tasks, sizeof *copy);
    for (int role = 0; copy && role < TASK_ROLES; role++) {
        struct task_list *l = &copy->of[role];
        l->list = target_job_copy(job, l->list, (size_t)l->n * sizeof *l->list);
        for (int32_t i = 0; l->list && i < l->n; i++)
            l->list[i].subtopology = target_job_copy_text(job, l->list[i].subtopology);
    }
    return copy;
}

static void copy_offsets(struct target_job *job, struct task_offsets *offsets) {
    offsets->list = target_job_copy(job, offsets->list, (size_t)offsets->n * sizeof *offsets->list);
    for (int32_t i = 0; offsets->list && i < offsets->n; i++)
        offsets->list[i].subtopology = target_job_copy_text(job, offsets->list[i].subtopology);
}

/* Replaces all that `in` borrows from the group. */
static void copy_input(struct target_job *job, struct task_assign *in) {
    in->arena = &job->arena;
    in->members = target_job_copy(job, in->members, (size_t)in->members_n * sizeof *in->members);
    for (int32_t i = 0; in->members && i < in->members_n; i++) {
        struct task_member *m = &in->members[i];
        m->id = target_job_copy_text(job, m->id);
        m->process = target_job_copy_text(job, m->process);
        m->before = copy_tasks(job, m->before);
        copy_offsets(job, &m->offsets);
    }

    /* The assignor does not look at their topics. */
    struct configured_subtopology *list =
        target_job_copy(job, in->subtopologies, (size_t)in->subtopologies_n * sizeof *list);
    for (int32_t i = 0; list && i < in->subtopologies_n; i++)
        list[i] = (struct configured_subtopology){.id = target_job_copy_text(job, list[i].id),
                                                  .tasks_n = list[i].tasks_n,
                                                  .stateful = list[i].stateful};
    in->subtopologies = list;
}

static void start_job(const struct streams_assigning *a, const struct task_assign *in) {
    struct streams_target_job *job = target_job_create(a->s, &a->g->m, a->epoch, sizeof *job);
    job->j.assign = assign_in_job;
    job->j.write = write_from_job;
    job->in = *in;
    copy_input(&job->j, &job->in);
    target_job_start(a->s, &job->j);
}

/* ---- a step ---- */

enum target_outcome streams_assign(const struct streams_assigning *a, struct tasks *mine) {
    struct group_shard *s = a->s;
    if (group_job_runs(s, a->g->m.id)) return TARGET_PENDING;

    struct task_assign in = {.arena = &s->scratch,
                             .subtopologies = a->configured->subtopologies,
                             .subtopologies_n = a->configured->subtopologies_n,
                             .standbys = a->standbys};
    if (!collect(a, &in)) return TARGET_FAILED;

    bool ready = a->configured->status == STREAMS_READY && in.members_n;
    if (ready && target_needs_job(s, &a->g->m, (size_t)(count_tasks(&in) * (1 + in.standbys)))) {
        start_job(a, &in);
        return TARGET_PENDING;
    }

    if (ready && !assign(&in)) return TARGET_FAILED;
    write_target(s, a->g, &in, a->epoch);
    for (int32_t i = 0; a->now && i < in.members_n; i++)
        if (kstr_equal(in.members[i].id, a->now->m.id)) *mine = in.members[i].after;
    return TARGET_WRITTEN;
}
