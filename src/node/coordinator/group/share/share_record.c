/* Writes the records of share groups, in version 0. Source: GroupCoordinatorRecordHelpers. */
#include "node/cluster/image/image.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/share/share_group.h"
#include "records/group.h"

void record_share_member(struct group_shard *s, struct kstr group, const struct share_member *m) {
    struct share_group_member_metadata_value v = {
        .rack_id = m->m.rack,
        .client_id = m->m.client_id,
        .client_host = m->m.client_host,
        .subscribed_topic_names = m->m.topics.list,
        .subscribed_topic_names_n = m->m.topics.n,
    };
    RECORD_ADD(s, GROUP_SHARE_GROUP_MEMBER_METADATA, group, m->m.id, share_group_member_metadata_value, &v,
               0);
}

void record_share_epoch(struct group_shard *s, struct kstr group, int32_t epoch, int64_t hash) {
    struct share_group_metadata_value v = {.epoch = epoch, .metadata_hash = hash};
    RECORD_ADD(s, GROUP_SHARE_GROUP_METADATA, group, KSTR_NULL, share_group_metadata_value, &v, 0);
}

void record_share_current(struct group_shard *s, struct kstr group, const struct share_member *m) {
    struct share_group_current_member_assignment_value v = {
        .member_epoch = m->m.epoch,
        .previous_member_epoch = m->m.previous_epoch,
        .state = (int8_t)m->m.state,
        .assigned_partitions_n = assigned_topics(m->assigned),
    };
    v.assigned_partitions = step_scratch(s, v.assigned_partitions_n, sizeof *v.assigned_partitions);
    if (!v.assigned_partitions) return;

    for (int32_t i = 0; i < v.assigned_partitions_n; i++) {
        v.assigned_partitions[i].topic_id = m->assigned->topics[i].id;
        v.assigned_partitions[i].partitions = m->assigned->topics[i].partitions;
        v.assigned_partitions[i].partitions_n = m->assigned->topics[i].n;
    }
    RECORD_ADD(s, GROUP_SHARE_GROUP_CURRENT_MEMBER_ASSIGNMENT, group, m->m.id,
               share_group_current_member_assignment_value, &v, 0);
}

static bool find_name(const struct share_topics *t, const struct uuid *id, struct kstr *name) {
    for (int32_t i = 0; i < t->n; i++) {
        if (!uuid_equal(&t->topics[i].id, id)) continue;
        *name = t->topics[i].name;
        return true;
    }
    return false;
}

static struct kstr name_of(const struct group_shard *s, const struct share_group *old,
                           const struct uuid *id) {
    struct kstr name = KSTR("<UNKNOWN>");
    const struct topic *t = s->image ? image_topic_by_id(s->image, id) : NULL;
    if (t) return (struct kstr){t->name, t->name_len};
    if (old && !find_name(&old->initialized, id, &name) && !find_name(&old->initializing, id, &name))
        find_name(&old->deleting, id, &name);
    return name;
}

static struct share_group_state_partition_metadata_value_topic_partitions_info *infos(
    struct group_shard *s, const struct share_group *old, const struct assigned *a) {
    struct share_group_state_partition_metadata_value_topic_partitions_info *v =
        step_scratch(s, assigned_topics(a), sizeof *v);
    for (int32_t i = 0; v && i < assigned_topics(a); i++) {
        v[i].topic_id = a->topics[i].id;
        v[i].topic_name = name_of(s, old, &a->topics[i].id);
        v[i].partitions = a->topics[i].partitions;
        v[i].partitions_n = a->topics[i].n;
    }
    return v;
}

void record_share_states(struct group_shard *s, const struct share_group *old, struct kstr group,
                         const struct assigned *initializing, const struct assigned *initialized,
                         const struct uuid *deleting, int32_t deleting_n) {
    struct share_group_state_partition_metadata_value v = {
        .initializing_topics = infos(s, old, initializing),
        .initializing_topics_n = assigned_topics(initializing),
        .initialized_topics = infos(s, old, initialized),
        .initialized_topics_n = assigned_topics(initialized),
        .deleting_topics = step_scratch(s, deleting_n, sizeof *v.deleting_topics),
        .deleting_topics_n = deleting_n,
    };
    if (s->out_of_memory) return;
    for (int32_t i = 0; i < deleting_n; i++) {
        v.deleting_topics[i].topic_id = deleting[i];
        v.deleting_topics[i].topic_name = name_of(s, old, &deleting[i]);
    }
    RECORD_ADD(s, GROUP_SHARE_GROUP_STATE_PARTITION_METADATA, group, KSTR_NULL,
               share_group_state_partition_metadata_value, &v, 0);
}
