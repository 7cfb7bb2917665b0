/* Deletes a topic's records before given offsets. The caller names them, so that records which arrive after
 * its preview stay. The whole request is checked before anything is deleted. */
#include <stdio.h>

#include "api/delete_records.h"
#include "client/admin/offsets.h"
#include "client/admin/send.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"
#include "services/console/routes.h"
#include "services/rest/v3/v3.h"

enum { KEEP = -1, REPLICAS_MS = 10000, TIMEOUT_MS = REPLICAS_MS + 5000 };

/* The arrays are indexed by partition. */
struct purge {
    struct offset_at *ends;
    int64_t *before; /* or KEEP */
    int n;
    int32_t wanted, done; /* partitions */
};

/* false, here and below: an error answer is set. */
static bool read_partition(struct web_request *q, const struct jvalue *item, struct purge *purge) {
    struct kstr text = KSTR("");
    int64_t index = -1, before;
    if (item->kind == J_OBJECT && (!web_member_int(q, item, "partition", 0, purge->n - 1, &index) ||
                                   !web_member_text(q, item, "before", &text)))
        return false;

    if (index < 0 || item->len != 2 || purge->before[index] != KEEP ||
        number_parse(text, 0, INT64_MAX, &before)) {
        web_refuse(q, 400, 0, "name each partition once, like {\"partition\": 0, \"before\": \"100\"}");
        return false;
    }
    if (purge->ends[index].error) {
        web_refuse(q, 503, 0, "nothing was deleted: partition %d does not answer", (int)index);
        return false;
    }
    if (before > purge->ends[index].offset) {
        web_refuse(q, 409, 0, "nothing was deleted: partition %d ends at offset %lld", (int)index,
                   (long long)purge->ends[index].offset);
        return false;
    }

    purge->before[index] = before;
    purge->wanted++;
    return true;
}

static bool read_purge(struct web_request *q, const struct metadata_response *metadata, struct purge *purge) {
    const struct jvalue *body = web_body(q), *list = NULL;
    struct kstr previewed_id = KSTR_NULL;
    if (!body || !web_member_list(q, body, "partitions", &list) ||
        !web_member_text(q, body, "topic_id", &previewed_id))
        return false;
    bool has_id = previewed_id.len >= 0;

    /* Whoever adds a member such as "execute": false must not lose records because it is ignored. */
    if (!list || !list->len || body->len != (has_id ? 2 : 1)) {
        web_refuse(
            q, 400, 0,
            "give only an optional topic_id, and partitions like [{\"partition\": 0, \"before\": \"100\"}]");
        return false;
    }

    char id[UUID_TEXT];
    if (has_id && !kstr_is(previewed_id, uuid_format(&metadata->topics->topic_id, id))) {
        web_refuse(q, 409, 0, "nothing was deleted: a new topic has taken this name since the preview");
        return false;
    }

    purge->ends = offsets_of_topics(&q->admin, metadata, OFFSET_LATEST, &purge->n);
    purge->before = arena_calloc(&q->admin.arena, (size_t)purge->n + 1, sizeof *purge->before);
    if (!purge->ends || !purge->before) {
        web_refuse(q, 507, 0, "too many partitions");
        return false;
    }
    if (offsets_try(&q->admin, purge->ends, purge->n)) return false;

    for (int i = 0; i < purge->n; i++) purge->before[i] = KEEP;
    for (size_t i = 0; i < list->len; i++)
        if (!read_partition(q, &list->items[i], purge)) return false;
    return true;
}

/* Returns Kafka's error of a partition that has failed, or 0. */
static int16_t purge_at_leader(struct admin *a, int32_t leader, struct purge *purge) {
    struct delete_records_request_delete_records_topic topic = {.name = purge->ends->topic};
    topic.partitions = arena_calloc(&a->arena, (size_t)purge->wanted, sizeof *topic.partitions);
    if (!topic.partitions) return KERR_UNKNOWN_SERVER_ERROR;

    for (int i = 0; i < purge->n; i++)
        if (purge->before[i] != KEEP && purge->ends[i].leader == leader)
            topic.partitions[topic.partitions_n++] =
                (struct delete_records_request_delete_records_partition){i, purge->before[i]};
    if (!topic.partitions_n) return 0;

    struct delete_records_request request = {&topic, 1, REPLICAS_MS};
    struct delete_records_response answer;
    if (admin_send_node(a, leader, TIMEOUT_MS, API_DELETE_RECORDS, &request, &answer) || answer.topics_n != 1)
        return KERR_NETWORK_EXCEPTION;

    int16_t failure = 0;
    for (int32_t i = 0; i < answer.topics->partitions_n; i++) {
        int16_t code = answer.topics->partitions[i].error_code;
        if (code) failure = code;
        purge->done += !code;
    }
    return failure;
}

void api_purge(struct web_request *q) {
    struct metadata_response metadata;
    struct purge purge = {0};
    if (!v3_metadata(q, q->args[0], &metadata)) return;

    const char *holds = internal_topic_holds(q->args[0].s, q->args[0].len);
    if (holds) {
        web_refuse(q, 409, 0, "%s cannot be purged: it holds %s", q->args[0].s, holds);
        return;
    }

    v3_sort_partitions(metadata.topics);
    if (!read_purge(q, &metadata, &purge)) return;

    /* The error for a partition whose leader is not among the brokers. */
    int16_t failure = KERR_LEADER_NOT_AVAILABLE;
    for (int32_t i = 0; i < metadata.brokers_n; i++) {
        int16_t code = purge_at_leader(&q->admin, metadata.brokers[i].node_id, &purge);
        if (code) failure = code;
    }
    if (purge.done == purge.wanted) {
        q->status = 204;
        return;
    }

    char progress[80];
    struct kstr why = KSTR_NULL;
    snprintf(progress, sizeof progress, "%d of %d partitions have confirmed the purge", purge.done,
             purge.wanted);
    if (failure == KERR_POLICY_VIOLATION)
        why = KSTR("the topic must be writable, and its cleanup.policy must include delete");
    web_refuse_kafka(q, progress, failure, why);
}
