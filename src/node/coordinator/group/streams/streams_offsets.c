/* Which members of a streams group may commit and fetch offsets. Source: StreamsGroup.validateOffsetCommit,
 * validateOffsetFetch, createAssignmentEpochValidator. */
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/streams/streams.h"

static bool has_owned_since(const struct streams *g, const struct streams_member *m, int32_t epoch,
                            struct kstr topic, int32_t partition) {
    const struct streams_group_topology_value_subtopology *of = topology_reader(g->topology, topic);
    if (!of) return false;

    const struct task *t = task_list_find(&m->assigned.of[TASK_ACTIVE], of->subtopology_id, partition);
    if (!t) t = task_list_find(&m->revoking.of[TASK_ACTIVE], of->subtopology_id, partition);
    return t && epoch >= t->epoch;
}

int16_t streams_may_commit(const struct streams *g, const struct modern_committer *by,
                           const struct offset_commit_request *q) {
    if (by->epoch < 0 && !g->m.members.count) return KERR_NONE; /* an administrator, or no membership */
    if (by->transactional && by->epoch == -1 && !by->member.len && by->instance.len < 0) return KERR_NONE;
    const struct streams_member *m = streams_member(g, by->member);
    if (!m) return KERR_UNKNOWN_MEMBER_ID;
    if (!by->transactional && by->version < COMMIT_EPOCH_VERSION) return KERR_UNSUPPORTED_VERSION;
    if (by->epoch == m->m.epoch) return KERR_NONE;
    if (by->epoch > m->m.epoch || !g->topology) return KERR_STALE_MEMBER_EPOCH;

    /* A member that is behind may commit for the tasks that it had in that epoch already. */
    for (int32_t t = 0; t < q->topics_n; t++)
        for (int32_t i = 0; i < q->topics[t].partitions_n; i++)
            if (!has_owned_since(g, m, by->epoch, q->topics[t].name,
                                 q->topics[t].partitions[i].partition_index))
                return KERR_STALE_MEMBER_EPOCH;
    return KERR_NONE;
}

int16_t streams_may_fetch(const struct streams *g, struct kstr member, int32_t epoch) {
    if (member.len < 0 && epoch < 0) return KERR_NONE;
    const struct streams_member *m = streams_member(g, member);
    if (!m) return KERR_UNKNOWN_MEMBER_ID;
    return epoch == m->m.epoch ? KERR_NONE : KERR_STALE_MEMBER_EPOCH;
}
