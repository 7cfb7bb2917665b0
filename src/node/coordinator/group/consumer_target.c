/* The target assignment: what each member should have at the group's epoch. That of a large group takes
 * longer than others can wait: a worker computes it, and its members ask again meanwhile. Source:
 * TargetAssignmentBuilder, GroupMetadataManager.maybeUpdateTargetAssignment. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/consumer_step.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/target.h"

enum {
    PAIRS_PER_ITEM = 20
}; /* an assignor's work for so many pairs of member and topic counts as one item */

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

static int by_id(const void *a, const void *b) {
    return kstr_compare(((const struct target_member *)a)->id, ((const struct target_member *)b)->id);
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
    qsort(list, (size_t)*n, sizeof *list, by_id);
    return list;
}

/* Writes what differs, as the target of the epoch. */
static void write_target(struct group_shard *s, const struct consumer *c, const struct assign_input *in,
                         int32_t epoch) {
    int32_t changed = 0;
    ASSERT(epoch > c->m.assignment_epoch); /* it never goes back */
    for (int32_t m = 0; m < in->members_n; m++) {
        const struct target *before = modern_target(&c->m, in->members[m].id);
        if (before && assigned_equal(before->partitions, in->members[m].result, false)) continue;
        record_consumer_target(s, c->m.id, in->members[m].id, in->members[m].result);
        changed++;
    }
    record_consumer_target_epoch(s, c->m.id, epoch, s->now.wall);
    LOG_INFO(
        "group",
        "%.*s: target assignment of epoch %d: %d members, %d topics, %d members get different partitions",
        KSTR_ARG(c->m.id), epoch, in->members_n, in->topics_n, changed);
}

static const struct assigned *result_of(const struct assign_input *in, struct kstr member) {
    for (int32_t m = 0; m < in->members_n; m++)
        if (kstr_equal(in->members[m].id, member)) return in->members[m].result;
    return NULL;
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

struct target_job {
    struct group_job j;
    struct image *image; /* a reference */
    uint64_t life;       /* of the group */
    int32_t epoch, n;
    struct target_member *members; /* in the arena, as all that they point to */
    struct assign_input in;
    bool range, ok;
    struct arena arena;
};

static void free_job(struct target_job *j) {
    kstr_disown(&j->j.group);
    image_unref(j->image);
    arena_free(&j->arena);
    free(j);
}

static void run(struct shard_job *job) {
    struct target_job *j = (struct target_job *)job;
    j->ok = assign(j->image, &j->in, j->members, j->n, j->range);
}

static void drop(struct shard_job *job) { free_job((struct target_job *)job); }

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

static void done(struct group_shard *s, struct group_job *job) {
    struct target_job *j = (struct target_job *)job;
    const struct consumer *c = consumer_find(s, job->group);
    if (!j->ok) LOG_ERROR("group", "%.*s: the group is too large to be assigned", KSTR_ARG(job->group));
    if (j->ok && c && c->life == j->life && c->m.assignment_epoch < j->epoch && j->epoch <= c->m.epoch) {
        keep_present(c, &j->in);
        write_target(s, c, &j->in, j->epoch);
    }
    free_job(j);
}

static struct kstr copy_text(struct arena *a, struct kstr text, bool *ok) {
    if (text.len <= 0) return text;
    struct kstr copy = {.s = arena_memdup(a, text.s, (size_t)text.len), .len = text.len};
    *ok &= copy.s != NULL;
    return copy;
}

static struct names copy_names(struct arena *a, const struct names *names, bool *ok) {
    struct names copy = {.list = arena_alloc(a, (size_t)names->n * sizeof *copy.list + 1), .n = names->n};
    *ok &= copy.list != NULL;
    for (int32_t i = 0; *ok && i < names->n; i++) copy.list[i] = copy_text(a, names->list[i], ok);
    return copy;
}

/* An expression may match very many topics, so all of its members share one copy. copies: the address of an
 * original list → its copy. */
static struct names copy_matched(struct arena *a, const struct names *matched, struct hashmap *copies,
                                 bool *ok) {
    if (!matched->n) return *matched;
    struct names *copy = hashmap_get(copies, &matched->list, sizeof matched->list);
    if (copy) return *copy;
    struct names made = copy_names(a, matched, ok);
    copy = arena_memdup(a, &made, sizeof made);
    if (copy) hashmap_put(copies, &matched->list, sizeof matched->list, copy);
    return made;
}

static bool copy_members(struct target_job *j, const struct target_member *members, uint64_t seed) {
    struct hashmap copies;
    bool ok = true;
    hashmap_init(&copies, seed);
    j->members = arena_calloc(&j->arena, (size_t)j->n + 1, sizeof *j->members);
    for (int32_t i = 0; j->members && ok && i < j->n; i++) {
        const struct target_member *from = &members[i];
        bool shared = i && names_equal(&from->topics, &from[-1].topics);
        struct assigned_builder b = assigned_begin(&j->arena);
        assigned_add_all(&b, from->current);
        j->members[i] = (struct target_member){
            .id = copy_text(&j->arena, from->id, &ok),
            .instance_id = copy_text(&j->arena, from->instance_id, &ok),
            .topics = shared ? j->members[i - 1].topics : copy_names(&j->arena, &from->topics, &ok),
            .matched = copy_matched(&j->arena, &from->matched, &copies, &ok),
            .current = assigned_finish(&b, false),
        };
        ok &= !b.failed;
    }
    hashmap_free(&copies);
    return j->members && ok;
}

static void start_job(struct consumer_step *st, const struct target_member *members, int32_t n, bool range) {
    ASSERT(!st->outside && st->s->image);
    struct target_job *j = xcalloc(1, sizeof *j);
    j->j =
        (struct group_job){.job = {.run = run, .drop = drop}, .group = kstr_own(st->c->m.id), .done = done};
    j->image = image_ref(st->s->image);
    j->life = st->c->life;
    j->epoch = st->epoch;
    j->range = range;
    j->n = n;
    arena_init(&j->arena, SIZE_MAX);
    j->in = (struct assign_input){.arena = &j->arena, .homogeneous = consumer_step_homogeneous(st)};
    if (copy_members(j, members, st->s->seed))
        group_job_start(st->s, &j->j);
    else
        free_job(j);
}

/* ---- a step ---- */

/* A group that this step makes is in the shard only when its records are replayed, as another one. */
static bool is_large(const struct consumer_step *st) {
    const struct modern *m = &st->c->m;
    size_t items = m->members.count + m->topics.count + m->members.count * m->topics.count / PAIRS_PER_ITEM;
    return !st->outside && st->s->image && items > st->s->large_group;
}

int32_t consumer_step_target(struct consumer_step *st, const struct assigned **target) {
    struct group_shard *s = st->s;
    struct consumer *c = st->c;
    ASSERT(!st->error && st->epoch >= c->m.epoch);
    *target = consumer_target(c, st->now.m.id, st->now.m.instance_id);
    if (c->m.assignment_epoch >= st->epoch) return c->m.assignment_epoch;
    bool large = is_large(st);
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
    *target = result_of(&in, st->now.m.id);
    return st->epoch;
}
