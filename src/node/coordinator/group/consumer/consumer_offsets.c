/* Which members of a consumer group may commit and fetch offsets. Source: ConsumerGroup.validateOffsetCommit,
 * validateOffsetFetch. */
#include "kafka/wire/kerr.h"
#include "node/coordinator/group/consumer/consumer.h"

static int16_t stale(const struct consumer_member *m) {
    return m->classic ? KERR_ILLEGAL_GENERATION : KERR_STALE_MEMBER_EPOCH;
}

static bool has_owned_since(const struct consumer_member *m, int32_t epoch, const struct uuid *topic,
                            int32_t partition) {
    const int32_t *since = assigned_get(m->assigned, topic, partition);
    if (!since) since = assigned_get(m->revoking, topic, partition);
    return since && epoch >= *since;
}

int16_t consumer_may_commit(const struct consumer *c, const struct modern_committer *by,
                            const struct offset_commit_request *q) {
    if (by->epoch < 0 && !c->m.members.count) return KERR_NONE; /* an administrator, or no membership */
    if (by->transactional && by->epoch == -1 && !by->member.len && by->instance.len < 0) return KERR_NONE;
    const struct consumer_member *m = consumer_member(c, by->member);
    if (!m) return KERR_UNKNOWN_MEMBER_ID;
    if (!by->transactional && !m->classic && by->version < COMMIT_EPOCH_VERSION)
        return KERR_UNSUPPORTED_VERSION;
    if (by->epoch == m->m.epoch) return KERR_NONE;
    if (by->epoch > m->m.epoch) return stale(m);

    /* A member that is behind may commit for the partitions that it had in that epoch already. */
    for (int32_t t = 0; t < q->topics_n; t++)
        for (int32_t i = 0; i < q->topics[t].partitions_n; i++)
            if (!has_owned_since(m, by->epoch, &q->topics[t].topic_id,
                                 q->topics[t].partitions[i].partition_index))
                return stale(m);
    return KERR_NONE;
}

int16_t consumer_may_fetch(const struct consumer *c, struct kstr member, int32_t epoch) {
    if (member.len < 0 && epoch < 0) return KERR_NONE;
    const struct consumer_member *m = consumer_member(c, member);
    if (!m) return KERR_UNKNOWN_MEMBER_ID;
    return epoch == m->m.epoch ? KERR_NONE : stale(m);
}
