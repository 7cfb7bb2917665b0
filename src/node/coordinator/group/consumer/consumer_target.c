/* The target assignment of a consumer group: what each member should have at the group's epoch. Source:
 * TargetAssignmentBuilder, GroupMetadataManager.maybeUpdateTargetAssignment. */
#include "base/assert.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/assignors/target_job.h"
#include "node/coordinator/group/consumer/consumer_step.h"

static struct target_member target_member_of(const struct consumer_step *st,
                                             const struct consumer_member *m) {
    const struct target *t = modern_target(&st->c->m, m->m.id);
    const struct resolved *r = consumer_has_regex(m) ? consumer_resolved(st->c, m->regex) : NULL;
    struct target_member out = {.id = m->m.id,
                                .instance_id = m->m.instance_id,
                                .topics = m->m.topics,
                                .matched = r ? r->topics : (struct names){0},
                                .current = t ? t->partitions : NULL};
    /* A static member that returns may have had another id. */
    if (m == &st->now && consumer_static_member(st->c, m->m.instance_id))
        out.current = consumer_target(st->c, m->m.id, m->m.instance_id);
    return out;
}

/* The group's members with the changed one, without the one that it takes the place of. NULL: no memory. */
static struct target_member *members_of(struct consumer_step *st, int32_t *n) {
    const struct consumer_member *replaced = consumer_static_member(st->c, st->now.m.instance_id);
    struct target_member *list = arena_calloc(&st->s->scratch, st->c->m.members.count + 1, sizeof *list);
    *n = 0;
    if (!list) return NULL;
    hashmap_each (const struct consumer_member, m, &st->c->m.members)
        if (m != replaced && !kstr_equal(m->m.id, st->now.m.id)) list[(*n)++] = target_member_of(st, m);
    ASSERT((size_t)*n <= st->c->m.members.count); /* there is room for one more */
    list[(*n)++] = target_member_of(st, &st->now);
    target_sort_members(list, *n);
    return list;
}

static void write_target(struct group_shard *s, const struct consumer *c, const struct assign_input *in,
                         int32_t epoch) {
    target_write(s, &c->m, in, epoch);
}

static bool assign(const struct image *image, struct assign_input *in, const struct target_member *members,
                   int32_t n, bool range) {
    int64_t all = 0, given = 0;
    if (!target_input(image, in, members, n) || !(range ? assign_range(in) : assign_uniform(in)))
        return false;
    for (int32_t t = 0; t < in->topics_n; t++) all += in->topics[t].partitions_n;
    for (int32_t m = 0; m < in->members_n; m++)
        given += in->members[m].result ? in->members[m].result->partitions_n : 0;
    ASSERT(given == all); /* each partition is one member's */
    return true;
}

/* ---- on a worker, for a large group ---- */

struct consumer_target_job {
    struct target_job j;
    struct target_member *members;
    int32_t members_n;
    bool range;
    struct assign_input in;
};

static bool assign_in_job(struct target_job *j) {
    struct consumer_target_job *job = (struct consumer_target_job *)j;
    return assign(j->image, &job->in, job->members, job->members_n, job->range);
}

/* Members may have gone meanwhile, or come back as static ones under another id. */
static void keep_present(const struct consumer *c, struct assign_input *in) {
    int32_t kept = 0;
    for (int32_t i = 0; i < in->members_n; i++) {
        struct assign_member m = in->members[i];
        const struct consumer_member *now = consumer_member(c, m.id);
        if (!now) now = consumer_static_member(c, m.instance_id);
        if (!now) continue;
        m.id = now->m.id;
        in->members[kept++] = m;
    }
    in->members_n = kept;
}

static void write_from_job(struct group_shard *s, struct modern *g, struct target_job *j) {
    struct assign_input *in = &((struct consumer_target_job *)j)->in;
    keep_present(consumer_of(g), in);
    write_target(s, consumer_of(g), in, j->epoch);
}

static void start_job(struct consumer_step *st, const struct target_member *members, int32_t n, bool range) {
    struct consumer_target_job *job = target_job_create(st->s, &st->c->m, st->epoch, sizeof *job);
    job->j.assign = assign_in_job;
    job->j.write = write_from_job;

    job->members = target_job_copy_members(&job->j, members, n);
    job->members_n = n;
    job->range = range;
    job->in = (struct assign_input){.arena = &job->j.arena, .homogeneous = consumer_step_homogeneous(st)};
    target_job_start(st->s, &job->j);
}

/* ---- a step ---- */

int32_t consumer_step_target(struct consumer_step *st, const struct assigned **target) {
    struct group_shard *s = st->s;
    struct consumer *c = st->c;
    ASSERT(!st->error && st->epoch >= c->m.epoch);
    *target = consumer_target(c, st->now.m.id, st->now.m.instance_id);
    if (c->m.assignment_epoch >= st->epoch) return c->m.assignment_epoch;
    bool large = target_needs_job(s, &c->m, c->m.topics.count);
    st->pending = large && group_job_runs(s, c->m.id);
    if (st->pending || !modern_may_assign(s, &c->m, "consumer.assignment.interval.ms",
                                          &s->config->consumer.assignment_interval))
        return c->m.assignment_epoch;
    int32_t n;
    bool range = kstr_is(consumer_assignor(s, c, &st->old, &st->now), "range");
    struct target_member *members = members_of(st, &n);
    if (large && members) {
        start_job(st, members, n, range);
        st->pending = true;
        return c->m.assignment_epoch;
    }
    struct assign_input in = {.arena = &s->scratch, .homogeneous = consumer_step_homogeneous(st)};
    if (!members || !assign(s->image, &in, members, n, range)) {
        consumer_fail(st, KERR_UNKNOWN_SERVER_ERROR, "The group is too large to be assigned.");
        return c->m.assignment_epoch;
    }
    write_target(s, c, &in, st->epoch);
    *target = target_result(&in, st->now.m.id);
    return st->epoch;
}
