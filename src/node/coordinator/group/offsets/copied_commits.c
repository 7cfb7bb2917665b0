/* Decides which of a link's commits replace those that a group has here. The decision and the write are one
 * step, so no member can join, and no failover can end the mirror, in between.
 *
 * Groups may read a mirror and commit, so a commit here may be the group's own:
 *
 *     the commit here                                the source's commit
 *     is missing, or is what the link wrote last     is written
 *     moved after the source's did                   is left out: the group has moved over
 *     moved before                                   is written, also if it is lower
 *
 * A driver that has just begun does not know when the source's commit moved. Then a commit here stays only if
 * it is further, and if the group has had members here since the link was created.
 *
 * A promotion writes beside the driver, whose request may be late. So it first gives the link a new commit
 * fence, and what was read at the source under an earlier one is refused.
 *
 * A commit that the source has deleted goes only if it is what the link wrote last, and the group has had no
 * members here. So cleaning up the source after a move harms no group that has moved. A commit from before
 * the link, which a reversal has left, goes too.
 *
 * A rewind brings commits back to the cut. After a reversal that is not enough: what the group made of the
 * records may have been cut from another topic, so it must read them again. A commit from before the reversal
 * goes back to the source's. A rewind deletes none: the link may never have been allowed to copy it, and
 * nobody would be notified. That is left to the verb (links/stranded_positions.c).
 *
 * If the source has created the topic again, the old topic's commits are deleted, as they were there. Only a
 * group that has members here keeps one, at the start of the new topic. */
#include "node/coordinator/group/offsets/copied_commits.h"

#include "kafka/wire/kerr.h"
#include "node/cluster/image/links.h"
#include "node/coordinator/group/classic/classic.h"
#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/offsets/added_partitions.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/state.h"

typedef struct mirror_commits_request_commit copied_commit;

static int16_t check_fence(const struct group_shard *s, const struct group_copied_commits *q) {
    if (!s->image) return KERR_COORDINATOR_LOAD_IN_PROGRESS;

    struct uuid fence = image_link_commit_fence(s->image, q->link);
    return q->are_limits || uuid_equal(&fence, &q->commit_fence) ? KERR_NONE : KERR_INVALID_UPDATE_VERSION;
}

static bool has_members(const struct group *g) {
    if (g->classic) return g->classic->state != CLASSIC_EMPTY;
    return g->modern && g->modern->members.count;
}

static int16_t check_group(const struct group_copied_commits *q, const struct group *g) {
    if (!g) return KERR_NONE;
    if (g->type == GROUP_KIND_SHARE) return KERR_GROUP_ID_NOT_FOUND;

    /* Its members may be dead, or die before they notice the cut. Their successors would skip records. */
    if (q->are_limits) return KERR_NONE;

    return has_members(g) ? KERR_NON_EMPTY_GROUP : KERR_NONE;
}

static int16_t check_topic(const struct group_shard *s, const struct group_copied_commits *q,
                           const struct topic *topic) {
    if (!topic) return KERR_UNKNOWN_TOPIC_ID;

    struct mirror_config mirror = image_mirror(s->image, topic);
    enum mirror_state wanted = q->are_limits ? MIRROR_REWINDING : MIRROR_FOLLOWING;
    return mirror.state == wanted && uuid_equal(&mirror.link_id, &q->link_id) ? KERR_NONE
                                                                              : KERR_POLICY_VIOLATION;
}

/* Java's consumer ignores metadata with an epoch below that of its commit, and would get no records. */
static int16_t check_partition(const struct topic *topic, const copied_commit *commit) {
    const struct partition *partition = topic_partition(topic, commit->partition_index);
    if (!partition) return KERR_UNKNOWN_TOPIC_OR_PARTITION;
    return commit->leader_epoch > partition->leader_epoch ? KERR_UNKNOWN_LEADER_EPOCH : KERR_NONE;
}

static bool has_had_members(const struct group *g, int64_t since_ms) {
    const struct classic *c = g->classic;
    return !c || (c->protocol_type.len > 0 && (c->state_since_ms < 0 || c->state_since_ms >= since_ms));
}

static bool is_replaced(const struct group_shard *s, const struct group_copied_commits *q,
                        const struct group *g, const struct committed *here, const copied_commit *commit) {
    if (!here) return true;

    /* An unchanged commit is written again before it can expire, for as long as the source has it. */
    if (here->offset == commit->offset)
        return here->leader_epoch != commit->leader_epoch || !kstr_equal(here->metadata, commit->metadata) ||
               group_elapsed(s->now, here->commit_ms, s->config->offsets.retention_ms / 2);

    if (here->offset == commit->previous_offset || here->moved_ms < q->link_created_ms) return true;

    /* A promotion writes beside the driver, and may have seen a later end of the mirror. */
    if (commit->is_held_back && here->offset > commit->offset) return false;
    if (commit->age_ms >= 0) return s->now.wall - here->moved_ms >= commit->age_ms;
    return here->offset < commit->offset || !has_had_members(g, q->link_created_ms);
}

static void copy_commit(struct group_shard *s, const struct group_copied_commits *q, const struct group *g,
                        const struct topic *topic, const copied_commit *commit) {
    struct kstr name = {topic->name, topic->name_len};
    const struct committed *here = g ? offsets_get(&g->offsets, name, commit->partition_index) : NULL;

    if (commit->offset < 0) {
        if (!here) return;

        bool is_copy = here->offset == commit->previous_offset && !has_had_members(g, q->link_created_ms);
        if (is_copy || here->moved_ms < q->link_created_ms)
            record_offset_tombstone(s, q->group_id, name, commit->partition_index);
        return;
    }
    if (!is_replaced(s, q, g, here, commit)) return;

    record_offset(s, q->group_id, name,
                  &(struct committed){.offset = commit->offset,
                                      .commit_ms = s->now.wall,
                                      .expire_ms = -1,
                                      .partition = commit->partition_index,
                                      .leader_epoch = commit->leader_epoch,
                                      .topic_id = topic->id,
                                      .metadata = commit->metadata,
                                      .first_added = added_first_known(g, topic)});
}

static const copied_commit *find_at_source(const struct group_copied_commits *q, const copied_commit *limit) {
    for (int32_t i = 0; q->at_source && i < q->at_source->commits_n; i++) {
        const copied_commit *commit = &q->at_source->commits[i];
        if (commit->partition_index == limit->partition_index &&
            uuid_equal(&commit->topic_id, &limit->topic_id))
            return commit->offset >= 0 ? commit : NULL;
    }
    return NULL;
}

static void limit_commit(struct group_shard *s, const struct group_copied_commits *q, const struct group *g,
                         const struct topic *topic, const copied_commit *limit) {
    struct kstr name = {topic->name, topic->name_len};
    const struct committed *here = g ? offsets_get(&g->offsets, name, limit->partition_index) : NULL;
    if (!here) return;

    if (limit->is_new_topic && !has_members(g)) {
        record_offset_tombstone(s, q->group_id, name, limit->partition_index);
        return;
    }

    /* One from before the link keeps its time. Otherwise it would look newer than the source's, and stay. */
    bool is_former = here->moved_ms < q->link_created_ms;
    struct committed limited = {.offset = limit->offset,
                                .commit_ms = is_former ? here->moved_ms : s->now.wall,
                                .expire_ms = -1,
                                .partition = limit->partition_index,
                                .leader_epoch = limit->leader_epoch,
                                .topic_id = topic->id,
                                .metadata = here->metadata,
                                .first_added = added_first_known(g, topic)};

    const copied_commit *at_source = is_former ? find_at_source(q, limit) : NULL;
    if (at_source && at_source->offset < limited.offset) {
        limited.offset = at_source->offset;
        limited.metadata = at_source->metadata;
    }
    if (limited.offset < here->offset) record_offset(s, q->group_id, name, &limited);
}

void copy_commits_step(struct group_shard *s, const struct group_event *e) {
    const struct group_copied_commits *q = e->request;
    const struct group *g = group_existing(s, q->group_id);
    int16_t *result = arena_calloc(e->arena, 1, sizeof *result);

    int16_t refusal = check_fence(s, q);
    if (!refusal) refusal = check_group(q, g);
    if (refusal || !result) {
        step_fail(s, refusal ? refusal : KERR_UNKNOWN_SERVER_ERROR);
        return;
    }

    const struct topic *topic = NULL;
    int16_t topic_error = KERR_NONE;
    for (int32_t i = 0; i < q->commits_n; i++) {
        const copied_commit *commit = &q->commits[i];
        if (!topic || !uuid_equal(&topic->id, &commit->topic_id)) {
            topic = image_topic_by_id(s->image, &commit->topic_id);
            topic_error = check_topic(s, q, topic);
        }

        int16_t error = topic_error ? topic_error : check_partition(topic, commit);
        if (error)
            *result = error;
        else if (q->are_limits)
            limit_commit(s, q, g, topic, commit);
        else
            copy_commit(s, q, g, topic, commit);
    }

    group_count(s, GROUP_COUNT_COMMITTED, s->result->records_n);
    step_answer(s, result);
}

void link_use_step(struct group_shard *s, const struct group_event *e) {
    const struct group_link_question *q = e->request;
    const struct group *g = group_existing(s, q->group_id);
    struct group_link_use *use = arena_calloc(e->arena, 1, sizeof *use);
    if (!use || !s->image) {
        step_fail(s, use ? KERR_COORDINATOR_LOAD_IN_PROGRESS : KERR_UNKNOWN_SERVER_ERROR);
        return;
    }

    static const struct hashmap none;
    hashmap_each (const struct topic_offsets, offsets, g ? &g->offsets.topics : &none) {
        const struct topic *topic = image_topic_by_name(s->image, offsets->name.s, (size_t)offsets->name.len);
        if (!topic) continue;

        struct mirror_config mirror = image_mirror(s->image, topic);
        bool is_mirror = mirror.state != MIRROR_NONE && uuid_equal(&mirror.link_id, &q->link_id);
        use->reads_mirrors |= is_mirror;
        use->reads_others |= !is_mirror;
    }

    step_is_read(s);
    step_answer(s, use);
}
