#include "node/coordinator/group/progress_members.h"

#include "base/sort.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/classic/embedded.h"
#include "node/coordinator/group/consumer/consumer.h"
#include "node/coordinator/group/share/share_group.h"
#include "node/coordinator/group/streams/streams.h"

enum { ASSIGNMENT_MEMORY = 16 << 20 };

typedef struct describe_causes_response_progress progress;
typedef struct describe_causes_response_topic topic_progress;
typedef struct describe_causes_response_partition partition_progress;

static void set_member(progress *r, struct kstr topic, const int32_t *partitions, int32_t n, int32_t member) {
    topic_progress *t = sorted_find(r->topics, r->topics_n, name, topic);

    for (int32_t i = 0; t && t->partitions_n && i < n; i++) {
        partition_progress *p = sorted_find(t->partitions, t->partitions_n, partition, partitions[i]);
        if (p) p->member = member;
    }
}

/* The group's leader wrote the assignments, so they may be malformed. */
static void number_classic(const struct classic *c, progress *r) {
    struct arena memory;
    int32_t member = 1;
    arena_init(&memory, ASSIGNMENT_MEMORY);

    for (const struct classic_member *m = c->members; m; m = m->next, member++) {
        struct consumer_protocol_assignment assignment;
        if (!embedded_assignment(&memory, m->assignment, &assignment)) {
            r->knows_assignment &= m->assignment.len <= 0;
            continue;
        }

        for (int32_t i = 0; i < assignment.assigned_partitions_n; i++) {
            const struct consumer_protocol_assignment_topic_partition *t = &assignment.assigned_partitions[i];
            set_member(r, t->topic, t->partitions, t->partitions_n, member);
        }
    }
    arena_free(&memory);
}

static void number_assigned(const struct image *image, const struct assigned *all, int32_t member,
                            progress *r) {
    for (int32_t i = 0; image && i < assigned_topics(all); i++) {
        const struct assigned_topic *assigned = &all->topics[i];
        const struct topic *t = image_topic_by_id(image, &assigned->id);
        if (t) set_member(r, (struct kstr){t->name, t->name_len}, assigned->partitions, assigned->n, member);
    }
}

static void number_streams(const struct configured *topology, const struct streams_member *m, int32_t member,
                           progress *r) {
    r->knows_assignment &= topology && topology->known;
    for (int32_t i = 0; topology && topology->known && i < m->assigned.of[TASK_ACTIVE].n; i++) {
        const struct task *task = &m->assigned.of[TASK_ACTIVE].list[i];
        const struct configured_subtopology *part = configured_find(topology, task->subtopology);
        if (!part) continue;

        for (int32_t k = 0; k < part->from->source_topics_n; k++)
            set_member(r, part->from->source_topics[k], &task->partition, 1, member);
        for (int32_t k = 0; k < part->from->repartition_source_topics_n; k++)
            set_member(r, part->from->repartition_source_topics[k].name, &task->partition, 1, member);
    }
}

void progress_number_members(const struct group_shard *s, const struct group *g, progress *r) {
    sort_by(r->topics, r->topics_n, name);
    for (topic_progress *t = r->topics; t != r->topics + r->topics_n; t++)
        sort_by(t->partitions, t->partitions_n, partition);

    r->knows_assignment = r->members && !r->rebalancing;
    if (g->classic) {
        r->knows_assignment &= classic_uses_consumer_protocol(g->classic);
        if (classic_uses_consumer_protocol(g->classic)) number_classic(g->classic, r);
        return;
    }

    const struct hashmap_entry *entry;
    int32_t member = 1;
    for (size_t i = 0; (entry = hashmap_next(&g->modern->members, &i)); member++) {
        if (g->type == GROUP_KIND_CONSUMER)
            number_assigned(s->image, ((const struct consumer_member *)entry->value)->assigned, member, r);
        if (g->type == GROUP_KIND_SHARE)
            number_assigned(s->image, ((const struct share_member *)entry->value)->assigned, member, r);
        if (g->type == GROUP_KIND_STREAMS)
            number_streams(streams_of(g->modern)->configured, entry->value, member, r);
    }
}
