#include "client/admin/groups/shares.h"

#include "base/err.h"
#include "client/admin/groups/answers.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

/* Shorter names for generated types. */
#define ASKED_GROUP struct describe_share_group_offsets_request_describe_share_group_offsets_request_group
#define ALTER_TOPIC struct alter_share_group_offsets_request_alter_share_group_offsets_request_topic
#define ALTER_PARTITION struct alter_share_group_offsets_request_alter_share_group_offsets_request_partition
#define DESCRIBED_TOPIC                                                                                      \
    struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic

int share_ask_offsets(struct admin *a, const char *group, struct describe_share_group_offsets_response *r) {
    struct describe_share_group_offsets_request q;
    ASKED_GROUP one = {.group_id = kstr_of(group), .topics_n = -1};
    describe_share_group_offsets_request_init(&q);
    q.groups = &one;
    q.groups_n = 1;
    return admin_send_coordinator(a, group, API_DESCRIBE_SHARE_GROUP_OFFSETS, &q, r);
}

int64_t share_position(const SHARE_DESCRIBED_PARTITION *partition) {
    return partition->start_offset < 0 ? partition->begun_at : partition->start_offset;
}

int share_keep_starts(
    struct admin *a, struct group_view *g, bool wants_beginnings,
    const struct describe_share_group_offsets_response_describe_share_group_offsets_response_group *r) {
    for (int32_t t = 0; t < r->topics_n; t++) {
        const DESCRIBED_TOPIC *topic = &r->topics[t];
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            struct group_partition *p =
                group_partition(a, g, topic->topic_name, topic->partitions[i].partition_index);
            if (!p) return OE_LIMIT;
            if (topic->partitions[i].error_code) {
                g->start_error = topic->partitions[i].error_code;
                continue;
            }
            p->committed =
                wants_beginnings ? share_position(&topic->partitions[i]) : topic->partitions[i].start_offset;
            p->unacknowledged = topic->partitions[i].lag;
        }
    }
    return 0;
}

static int ask_starts(struct admin *a, struct group_view *g, bool wants_beginnings) {
    struct describe_share_group_offsets_response r;
    int status = admin_done(a, share_ask_offsets(a, g->name.s, &r));
    if (status) return status;
    if (r.groups_n != 1)
        return admin_fail(a, "%s: the broker's response does not include the group", g->name.s);
    if (r.groups->error_code)
        return admin_reject(a, g->name.s, r.groups->error_code, r.groups->error_message);
    if (share_keep_starts(a, g, wants_beginnings, r.groups))
        return admin_fail(a, "%s: the group is too large", g->name.s);
    return 0;
}

int share_ask_starts(struct admin *a, struct group_view *g) { return ask_starts(a, g, false); }

int share_ask_positions(struct admin *a, struct group_view *g) { return ask_starts(a, g, true); }

static int fill_alter(struct admin *a, const struct group_view *g, const int64_t *to,
                      struct alter_share_group_offsets_request *q) {
    alter_share_group_offsets_request_init(q);
    q->group_id = g->name;
    q->topics = arena_calloc(&a->arena, (size_t)g->partitions_n + 1, sizeof *q->topics);
    ALTER_PARTITION *asked = arena_calloc(&a->arena, (size_t)g->partitions_n + 1, sizeof *asked);
    if (!q->topics || !asked) return OE_LIMIT;

    ALTER_TOPIC *t = NULL;
    for (int32_t i = 0; i < g->partitions_n; i++, asked++) {
        if (!t || !kstr_equal(t->topic_name, g->partitions[i].topic)) {
            t = &q->topics[q->topics_n++];
            *t = (ALTER_TOPIC){.topic_name = g->partitions[i].topic, .partitions = asked};
        }
        asked->partition_index = g->partitions[i].partition;
        asked->start_offset = to[i];
        t->partitions_n++;
    }
    return 0;
}

int share_alter_offsets(struct admin *a, const struct group_view *g, const int64_t *to,
                        struct alter_share_group_offsets_response *r) {
    struct alter_share_group_offsets_request q;
    int err = fill_alter(a, g, to, &q);
    if (err) return err;
    return admin_send_coordinator(a, g->name.s, API_ALTER_SHARE_GROUP_OFFSETS, &q, r);
}

int share_set_starts(struct admin *a, const struct group_view *g, const int64_t *to) {
    struct alter_share_group_offsets_response r;
    const char *name = g->name.s;
    int status = admin_done(a, share_alter_offsets(a, g, to, &r));
    if (status) return status;
    if (r.error_code == KERR_NON_EMPTY_GROUP)
        return admin_fail(a, "%s has active members; stop them first", name);
    if (r.error_code) return admin_reject(a, name, r.error_code, r.error_message);
    for (int32_t t = 0; t < r.responses_n; t++)
        for (int32_t i = 0; i < r.responses[t].partitions_n; i++)
            if (r.responses[t].partitions[i].error_code)
                return admin_reject(a, admin_cstr(a, r.responses[t].topic_name),
                                    r.responses[t].partitions[i].error_code,
                                    r.responses[t].partitions[i].error_message);
    return 0;
}

int share_forget_offsets(struct admin *a, const char *group, const struct kstr *topics, int32_t n,
                         struct delete_share_group_offsets_response *r) {
    struct delete_share_group_offsets_request q;
    delete_share_group_offsets_request_init(&q);
    q.group_id = kstr_of(group);
    q.topics = arena_calloc(&a->arena, (size_t)n + 1, sizeof *q.topics);
    if (!q.topics) return OE_LIMIT;
    for (; q.topics_n < n; q.topics_n++) q.topics[q.topics_n].topic_name = topics[q.topics_n];
    return admin_send_coordinator(a, group, API_DELETE_SHARE_GROUP_OFFSETS, &q, r);
}
