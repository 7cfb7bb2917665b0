/* See target_job.h. Between its start and its end the worker owns the job, except for `is_void`. */
#include "node/coordinator/group/assignors/target_job.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/own.h"

enum {
    PAIRS_PER_ITEM = 20, /* an assignor's work for so many pairs of member and unit counts as one item */
    ASK_AGAIN_MS = 500,
};

bool target_needs_job(const struct group_shard *s, const struct modern *m, size_t units) {
    size_t items = m->members.count + units + m->members.count * units / PAIRS_PER_ITEM;

    /* A group that this step makes is in the shard only when its records are replayed, as another one. */
    return items > s->large_group && s->image && modern_find(s, m->id, m->kind->type) == m;
}

int32_t target_job_interval(int32_t usual_ms) { return usual_ms < ASK_AGAIN_MS ? usual_ms : ASK_AGAIN_MS; }

/* ---- a job's life ---- */

static void free_job(struct shard_job *job) {
    struct target_job *j = (struct target_job *)job;
    kstr_disown(&j->j.group);
    image_unref(j->image);
    arena_free(&j->arena);
    free(j);
}

static void run_job(struct shard_job *job) {
    struct target_job *j = (struct target_job *)job;
    j->failed = j->failed || !j->assign(j);
}

/* NULL: it was deleted, and another may have its id. */
static struct modern *group_of(const struct group_shard *s, const struct target_job *j) {
    struct modern *m = modern_find(s, j->j.group, j->kind);
    return m && m->life == j->life ? m : NULL;
}

static void end_job(struct group_shard *s, struct group_job *job) {
    struct target_job *j = (struct target_job *)job;
    struct modern *m = group_of(s, j);

    if (j->failed)
        LOG_ERROR("group", "%.*s: the group is too large to be assigned", KSTR_ARG(job->group));
    else if (m && !j->is_void && m->assignment_epoch < j->epoch)
        j->write(s, m, j);
    free_job(&job->job);
}

void *target_job_create(const struct group_shard *s, const struct modern *m, int32_t epoch, size_t size) {
    struct target_job *j = xcalloc(1, size);
    j->j = (struct group_job){.job = {.run = run_job, .drop = free_job}, .done = end_job};
    j->j.group = kstr_own(m->id);
    j->kind = m->kind->type;
    j->life = m->life;
    j->epoch = epoch;
    j->image = image_ref(s->image);
    arena_init(&j->arena, SIZE_MAX);
    return j;
}

void target_job_start(struct group_shard *s, struct target_job *j) {
    ASSERT(j->assign && j->write);
    group_job_start(s, &j->j);
    s->unconfirmed_job = j;
}

void target_job_confirm(struct group_shard *s) {
    struct target_job *j = s->unconfirmed_job;
    if (!j) return;

    const struct modern *m = group_of(s, j);
    j->is_void = !m || m->epoch < j->epoch;
    s->unconfirmed_job = NULL;
}

/* ---- copies ---- */

void *target_job_copy(struct target_job *j, const void *bytes, size_t len) {
    void *copy = arena_memdup(&j->arena, bytes, len);
    j->failed |= !copy;
    return copy;
}

struct kstr target_job_copy_text(struct target_job *j, struct kstr text) {
    if (text.len >= 0) text.s = target_job_copy(j, text.s, (size_t)text.len);
    return text;
}

const struct assigned *target_job_copy_assigned(struct target_job *j, const struct assigned *partitions) {
    struct assigned_builder b = assigned_begin(&j->arena);
    assigned_add_all(&b, partitions);
    const struct assigned *copy = assigned_finish(&b, false);
    j->failed |= b.failed;
    return copy;
}

static struct names copy_names(struct target_job *j, const struct names *names) {
    struct kstr *list = target_job_copy(j, names->list, (size_t)names->n * sizeof *list);
    for (int32_t i = 0; list && i < names->n; i++) list[i] = target_job_copy_text(j, list[i]);
    return (struct names){.list = list, .n = names->n};
}

/* An expression may match very many topics, so all of its members share one copy. copies: the address of an
 * original list → its copy. */
static struct names copy_matched(struct target_job *j, const struct names *matched, struct hashmap *copies) {
    if (!matched->n) return *matched;
    struct names *copy = hashmap_get(copies, &matched->list, sizeof matched->list);
    if (copy) return *copy;

    struct names made = copy_names(j, matched);
    copy = target_job_copy(j, &made, sizeof made);
    if (copy) hashmap_put(copies, &matched->list, sizeof matched->list, copy);
    return made;
}

struct target_member *target_job_copy_members(struct target_job *j, const struct target_member *members,
                                              int32_t n) {
    struct target_member *list = target_job_copy(j, members, (size_t)n * sizeof *list);
    struct hashmap copies;
    hashmap_init(&copies, j->life); /* any seed does: clients do not choose addresses */

    for (int32_t i = 0; !j->failed && i < n; i++) {
        const struct target_member *from = &members[i];
        bool like_before = i && names_equal(&from->topics, &from[-1].topics);
        list[i].id = target_job_copy_text(j, from->id);
        list[i].instance_id = target_job_copy_text(j, from->instance_id);
        list[i].topics = like_before ? list[i - 1].topics : copy_names(j, &from->topics);
        list[i].matched = copy_matched(j, &from->matched, &copies);
        list[i].current = target_job_copy_assigned(j, from->current);
    }
    hashmap_free(&copies);
    return list;
}
