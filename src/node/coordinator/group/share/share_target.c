/* The target assignment of a share group: the partitions that each member should have at the group's epoch.
 * Only those whose state is initialized are given out. Source: TargetAssignmentBuilder. */
#include "node/coordinator/group/assignors/target_job.h"
#include "node/coordinator/group/share/share_group.h"

/* All that the assignor needs, and its result. */
struct share_input {
    struct target_member *members;
    int32_t members_n;
    const struct assigned *assignable;
    struct assign_input in;
};

struct share_target_job {
    struct target_job j;
    struct share_input input;
};

static void add_member(struct share_input *input, const struct modern *g, const struct modern_member *m) {
    const struct target *t = modern_target(g, m->id);
    input->members[input->members_n++] = (struct target_member){
        .id = m->id, .instance_id = KSTR_NULL, .topics = m->topics, .current = t ? t->partitions : NULL};
}

static bool collect_input(const struct share_assigning *a, struct share_input *input) {
    const struct modern *g = &a->g->m;
    *input = (struct share_input){.assignable = a->g->initialized.partitions, .in.arena = &a->s->scratch};
    input->members = arena_calloc(&a->s->scratch, g->members.count + 1, sizeof *input->members);
    if (!input->members) return false;

    hashmap_each (const struct modern_member, m, &g->members)
        if (!kstr_equal(m->id, a->now->id)) add_member(input, g, m);
    add_member(input, g, a->now);
    target_sort_members(input->members, input->members_n);

    input->in.homogeneous = subscriptions_shared_by(a->topics, (size_t)input->members_n);
    return true;
}

static bool assign(const struct image *image, struct share_input *input) {
    return target_input(image, &input->in, input->members, input->members_n) &&
           assign_simple(&input->in, input->assignable);
}

/* ---- on a worker, for a large group ---- */

static bool assign_in_job(struct target_job *job) {
    return assign(job->image, &((struct share_target_job *)job)->input);
}

static void write_from_job(struct group_shard *s, struct modern *g, struct target_job *job) {
    struct assign_input *in = &((struct share_target_job *)job)->input.in;
    int32_t kept = 0;
    for (int32_t i = 0; i < in->members_n; i++)
        if (modern_member(g, in->members[i].id)) in->members[kept++] = in->members[i];
    in->members_n = kept;

    target_write(s, g, in, job->epoch);
}

static void start_job(const struct share_assigning *a, const struct share_input *input) {
    struct share_target_job *job = target_job_create(a->s, &a->g->m, a->epoch, sizeof *job);
    job->j.assign = assign_in_job;
    job->j.write = write_from_job;

    job->input = *input;
    job->input.in.arena = &job->j.arena;
    job->input.members = target_job_copy_members(&job->j, input->members, input->members_n);
    job->input.assignable = target_job_copy_assigned(&job->j, input->assignable);
    target_job_start(a->s, &job->j);
}

/* ---- a step ---- */

enum target_outcome share_assign(const struct share_assigning *a, const struct assigned **mine) {
    const struct modern *g = &a->g->m;
    if (group_job_runs(a->s, g->id)) return TARGET_PENDING;

    struct share_input input;
    if (!collect_input(a, &input)) return TARGET_FAILED;

    size_t partitions = input.assignable ? (size_t)input.assignable->partitions_n : 0;
    if (target_needs_job(a->s, g, a->topics->count + partitions)) {
        start_job(a, &input);
        return TARGET_PENDING;
    }

    if (!assign(a->s->image, &input)) return TARGET_FAILED;
    target_write(a->s, g, &input.in, a->epoch);
    *mine = target_result(&input.in, a->now->id);
    return TARGET_WRITTEN;
}
