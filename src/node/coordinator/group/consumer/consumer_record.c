/* Writes the records of consumer groups, in version 0. Source: GroupCoordinatorRecordHelpers. */
#include "node/coordinator/group/consumer/consumer.h"
#include "node/coordinator/group/record.h"
#include "records/group.h"

static struct consumer_group_member_metadata_value_classic_member_metadata *classic_part(
    struct group_shard *s, const struct consumer_member *m) {
    struct consumer_group_member_metadata_value_classic_member_metadata *v = step_scratch(s, 1, sizeof *v);
    if (v) v->supported_protocols = step_scratch(s, m->protocols.n, sizeof *v->supported_protocols);
    if (!v || !v->supported_protocols) return NULL;

    v->session_timeout_ms = m->classic_session_ms;
    for (; v->supported_protocols_n < m->protocols.n; v->supported_protocols_n++) {
        const struct protocol *p = &m->protocols.list[v->supported_protocols_n];
        v->supported_protocols[v->supported_protocols_n].name = p->name;
        v->supported_protocols[v->supported_protocols_n].metadata = p->metadata;
    }
    return v;
}

void record_consumer_member(struct group_shard *s, struct kstr group, const struct consumer_member *m) {
    struct consumer_group_member_metadata_value v = {
        .instance_id = m->m.instance_id,
        .rack_id = m->m.rack,
        .client_id = m->m.client_id,
        .client_host = m->m.client_host,
        .subscribed_topic_names = m->m.topics.list,
        .subscribed_topic_names_n = m->m.topics.n,
        .subscribed_topic_regex = m->regex,
        .rebalance_timeout_ms = m->rebalance_timeout_ms,
        .server_assignor = m->assignor,
        .classic_member_metadata = m->classic ? classic_part(s, m) : NULL,
    };
    RECORD_ADD(s, GROUP_CONSUMER_GROUP_MEMBER_METADATA, group, m->m.id, consumer_group_member_metadata_value,
               &v, 0);
}

void record_consumer_epoch(struct group_shard *s, struct kstr group, int32_t epoch, int64_t hash) {
    struct consumer_group_metadata_value v = {.epoch = epoch, .metadata_hash = hash};
    RECORD_ADD(s, GROUP_CONSUMER_GROUP_METADATA, group, KSTR_NULL, consumer_group_metadata_value, &v, 0);
}

static struct consumer_group_current_member_assignment_value_topic_partitions *current_part(
    struct group_shard *s, const struct assigned *a) {
    struct consumer_group_current_member_assignment_value_topic_partitions *v =
        step_scratch(s, assigned_topics(a), sizeof *v);
    for (int32_t i = 0; v && i < assigned_topics(a); i++) {
        v[i].topic_id = a->topics[i].id;
        v[i].partitions = a->topics[i].partitions;
        v[i].assignment_epochs = a->topics[i].epochs;
        v[i].partitions_n = v[i].assignment_epochs_n = a->topics[i].n;
    }
    return v;
}

void record_consumer_current(struct group_shard *s, struct kstr group, const struct consumer_member *m) {
    struct consumer_group_current_member_assignment_value v = {
        .member_epoch = m->m.epoch,
        .previous_member_epoch = m->m.previous_epoch,
        .state = (int8_t)m->m.state,
        .assigned_partitions = current_part(s, m->assigned),
        .assigned_partitions_n = assigned_topics(m->assigned),
        .partitions_pending_revocation = current_part(s, m->revoking),
        .partitions_pending_revocation_n = assigned_topics(m->revoking),
    };
    if (s->out_of_memory) return;
    RECORD_ADD(s, GROUP_CONSUMER_GROUP_CURRENT_MEMBER_ASSIGNMENT, group, m->m.id,
               consumer_group_current_member_assignment_value, &v, 0);
}

void record_consumer_regex(struct group_shard *s, struct kstr group, const struct resolved *r) {
    struct consumer_group_regular_expression_value v = {
        .topics = r->topics.list, .topics_n = r->topics.n, .version = r->version, .timestamp = r->ms};
    RECORD_ADD(s, GROUP_CONSUMER_GROUP_REGULAR_EXPRESSION, group, r->regex,
               consumer_group_regular_expression_value, &v, 0);
}

/* The group's own record comes last: Apache Kafka refuses to drop a group that still has something. */
void record_consumer_gone(struct group_shard *s, const struct consumer *c, struct kstr leaving,
                          struct kstr joining) {
    modern_record_members_gone(s, &c->m, leaving, joining);
    hashmap_each (const struct resolved, resolved, &c->resolved)
        record_tombstone(s, GROUP_CONSUMER_GROUP_REGULAR_EXPRESSION, c->m.id, resolved->regex);
    record_tombstone(s, GROUP_CONSUMER_GROUP_PARTITION_METADATA, c->m.id, KSTR_NULL);
    record_tombstone(s, GROUP_CONSUMER_GROUP_METADATA, c->m.id, KSTR_NULL);
}

void record_consumer_all(struct group_shard *s, const struct consumer *c) {
    hashmap_each (const struct consumer_member, m, &c->m.members) record_consumer_member(s, c->m.id, m);
    record_consumer_epoch(s, c->m.id, c->m.epoch, c->m.metadata_hash);

    hashmap_each (const struct modern_member, m, &c->m.members) {
        const struct target *t = modern_target(&c->m, m->id);
        modern_record_target(s, &c->m, m->id, t ? t->partitions : NULL);
    }
    modern_record_target_epoch(s, &c->m, c->m.assignment_epoch, c->m.assignment_ms);

    hashmap_each (const struct consumer_member, m, &c->m.members) record_consumer_current(s, c->m.id, m);
}
