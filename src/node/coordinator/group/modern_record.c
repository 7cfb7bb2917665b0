/* Writes and replays the records that consumer, share and streams groups have in common: target assignments,
 * and the tombstones of members. Source: GroupCoordinatorRecordHelpers.
 *
 * Each kind has record types of its own for them, but the values have the same fields. So the codec of
 * consumer groups serves all kinds. */
#include "base/err.h"
#include "kafka/wire/reader.h"
#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/offsets/added_partitions.h"
#include "node/coordinator/group/record.h"
#include "records/group.h"

#define SAME_SIZE(kind, value)                                                                               \
    _Static_assert(sizeof(struct kind##_group_##value) == sizeof(struct consumer_group_##value),             \
                   "this record differs between the kinds now, and needs code for each")
SAME_SIZE(share, target_assignment_member_value);
SAME_SIZE(share, target_assignment_member_value_topic_partition);
SAME_SIZE(share, target_assignment_metadata_value);
SAME_SIZE(streams, target_assignment_metadata_value);

/* ---- the target assignment ---- */

void modern_record_target(struct group_shard *s, const struct modern *m, struct kstr member,
                          const struct assigned *target) {
    struct consumer_group_target_assignment_member_value v = {.topic_partitions_n = assigned_topics(target)};
    v.topic_partitions = step_scratch(s, v.topic_partitions_n, sizeof *v.topic_partitions);
    if (!v.topic_partitions) return;

    for (int32_t i = 0; i < v.topic_partitions_n; i++) {
        v.topic_partitions[i].topic_id = target->topics[i].id;
        v.topic_partitions[i].partitions = target->topics[i].partitions;
        v.topic_partitions[i].partitions_n = target->topics[i].n;
    }
    RECORD_ADD(s, m->kind->records.target, m->id, member, consumer_group_target_assignment_member_value, &v,
               0);
}

int modern_replay_target(struct group_shard *s, struct modern *m, struct kstr member, struct reader *value) {
    if (!value) {
        modern_target_drop(m, member);
        return 0;
    }

    struct consumer_group_target_assignment_member_value v;
    if (consumer_group_target_assignment_member_value_decode(&v, value, read_i16(value), &s->decoding))
        return OE_CORRUPT;

    struct assigned_builder builder = assigned_begin(&s->decoding);
    for (int32_t i = 0; i < v.topic_partitions_n; i++)
        assigned_add_topic(&builder, &v.topic_partitions[i].topic_id, v.topic_partitions[i].partitions,
                           v.topic_partitions[i].partitions_n, NULL, 0);
    struct assigned *target = assigned_finish(&builder, true);
    if (builder.failed) return OE_NOMEM;

    modern_target_set(m, member, target);
    return 0;
}

void modern_record_target_epoch(struct group_shard *s, const struct modern *m, int32_t epoch, int64_t ms) {
    struct consumer_group_target_assignment_metadata_value v = {.assignment_epoch = epoch,
                                                                .assignment_timestamp = ms};
    RECORD_ADD(s, m->kind->records.target_epoch, m->id, KSTR_NULL,
               consumer_group_target_assignment_metadata_value, &v, 0);
}

int modern_replay_target_epoch(struct group_shard *s, struct modern *m, struct reader *value) {
    struct consumer_group_target_assignment_metadata_value v = {.assignment_epoch = -1};
    if (value &&
        consumer_group_target_assignment_metadata_value_decode(&v, value, read_i16(value), &s->decoding))
        return OE_CORRUPT;

    m->assignment_epoch = v.assignment_epoch;
    m->assignment_ms = v.assignment_timestamp;
    return 0;
}

/* ---- tombstones ---- */

void modern_record_if_emptied(struct group_shard *s, const struct modern *m, int32_t gone) {
    if (m->members.count != (size_t)gone) return;
    modern_record_target_epoch(s, m, m->epoch + 1, 0);

    struct group *g = group_find(s, m->id);
    if (g) added_forget_uncommitted(g);
}

void modern_record_member_gone(struct group_shard *s, const struct modern *m, struct kstr member) {
    record_tombstone(s, m->kind->records.current, m->id, member);
    record_tombstone(s, m->kind->records.target, m->id, member);
    record_tombstone(s, m->kind->records.member, m->id, member);
}

static void record_tombstone_of_each(struct group_shard *s, const struct modern *m, int16_t type,
                                     struct kstr leaving, struct kstr joining) {
    hashmap_each (const struct modern_member, member, &m->members) {
        bool is_renamed = leaving.len >= 0 && kstr_equal(member->id, leaving);
        record_tombstone(s, type, m->id, is_renamed ? joining : member->id);
    }
}

/* Apache Kafka replays them one by one, and refuses to drop a member that still has an assignment. */
void modern_record_members_gone(struct group_shard *s, const struct modern *m, struct kstr leaving,
                                struct kstr joining) {
    record_tombstone_of_each(s, m, m->kind->records.current, leaving, joining);
    record_tombstone_of_each(s, m, m->kind->records.target, leaving, joining);
    record_tombstone(s, m->kind->records.target_epoch, m->id, KSTR_NULL);
    record_tombstone_of_each(s, m, m->kind->records.member, leaving, joining);
}
