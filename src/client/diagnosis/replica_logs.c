/* See replica_logs.h. */
#include "client/diagnosis/replica_logs.h"

#include "api/describe_topic_partitions.h"
#include "api/inspect_replica.h"
#include "api/list_offsets.h"
#include "base/err.h"
#include "base/id_list.h"
#include "client/admin/brokers.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { DEBUGGING_REPLICA = -2 };     /* ListOffsets: any replica answers, not only the leader */
enum { LATEST = -1, EARLIEST = -2 }; /* its timestamps */

typedef struct metadata_response_metadata_response_partition partition_metadata;

/* ---- one replica ---- */

static bool ask_offset(struct admin *a, const struct replica_logs *of, int32_t broker, int64_t timestamp,
                       int64_t *offset) {
    struct list_offsets_request_list_offsets_partition partition = {
        .partition_index = of->partition, .current_leader_epoch = -1, .timestamp = timestamp};
    struct list_offsets_request_list_offsets_topic topic = {of->topic, &partition, 1};
    struct list_offsets_request request = {.replica_id = DEBUGGING_REPLICA, .topics = &topic, .topics_n = 1};
    struct list_offsets_response response;
    if (admin_send_node(a, broker, 0, API_LIST_OFFSETS, &request, &response)) return false;
    if (response.topics_n != 1 || response.topics->partitions_n != 1) return false;

    *offset = response.topics->partitions->offset;
    return !response.topics->partitions->error_code && *offset >= 0;
}

static enum replica_reply ask_offsets(struct admin *a, const struct replica_logs *of, int32_t broker,
                                      struct log_summary *log) {
    int64_t start, end;
    if (!ask_offset(a, of, broker, EARLIEST, &start) || !ask_offset(a, of, broker, LATEST, &end))
        return REPLICA_SILENT;

    *log = (struct log_summary){.has_own_epochs = true,
                                .start_offset = start,
                                .end_offset = end,
                                .reached_offset = end,
                                .size_bytes = INT64_MAX, /* no log that lacks records is preferred to it */
                                .latest_epoch = -1};
    return REPLICA_OFFSETS_ONLY;
}

/* Leaves *log as it is unless the broker has answered. */
static enum replica_reply ask_replica(struct admin *a, struct replica_logs *of, int32_t broker,
                                      struct log_summary *log) {
    struct inspect_replica_request request = {.topic = of->topic, .partition_index = of->partition};
    struct inspect_replica_response response;
    struct log_summary reported;

    int err = admin_send_node(a, broker, 0, API_INSPECT_REPLICA, &request, &response);
    if (err == OE_UNSUPPORTED || (!err && response.error_code == KERR_CLUSTER_AUTHORIZATION_FAILED))
        return ask_offsets(a, of, broker, log);
    if (err || response.error_code || !log_summary_from_response(&reported, &response)) return REPLICA_SILENT;

    *log = reported;
    of->controller_ranks |= response.controller_ranks;
    return REPLICA_REPORTED;
}

/* ---- the partition ---- */

/* *found NULL: there is no such partition. */
static int find_partition(struct admin *a, const struct replica_logs *of, struct metadata_response *meta,
                          const partition_metadata **found) {
    char *name = (char *)(uintptr_t)admin_cstr(a, of->topic);
    *found = NULL;
    if (admin_metadata(a, &name, 1, meta)) return ADMIN_FAILED;

    for (int32_t i = 0; meta->topics_n == 1 && i < meta->topics->partitions_n; i++)
        if (meta->topics->partitions[i].partition_index == of->partition)
            *found = &meta->topics->partitions[i];
    return 0;
}

/* Metadata does not list eligible replicas (KIP-966). A cluster that lacks this request has none. */
static void mark_eligible(struct admin *a, struct replica_logs *of) {
    struct describe_topic_partitions_request request = {
        .topics = &(struct describe_topic_partitions_request_topic_request){of->topic},
        .topics_n = 1,
        .response_partition_limit = 1,
        .cursor = &(struct describe_topic_partitions_request_cursor){of->topic, of->partition}};
    struct describe_topic_partitions_response response;
    if (admin_send(a, API_DESCRIBE_TOPIC_PARTITIONS, &request, &response)) return;
    if (response.topics_n != 1 || response.topics->partitions_n < 1) return;

    typeof(response.topics->partitions) p = response.topics->partitions;
    for (struct log_summary *log = of->logs; log < of->logs + of->n; log++)
        log->was_eligible |=
            id_list_has(p->eligible_leader_replicas, p->eligible_leader_replicas_n, log->broker) ||
            id_list_has(p->last_known_elr, p->last_known_elr_n, log->broker);
}

int replica_logs_ask(struct admin *a, struct kstr topic, int32_t partition, struct replica_logs *out) {
    struct metadata_response meta;
    const partition_metadata *p;
    *out = (struct replica_logs){topic, partition, .leader = -1};
    if (find_partition(a, out, &meta, &p)) return ADMIN_FAILED;
    if (!p) return 0;

    out->leader = p->leader_id < 0 ? -1 : p->leader_id;
    out->leader_epoch = p->leader_epoch;
    if (out->leader >= 0 && p->replica_nodes_n > 1) return 0;

    out->replies = arena_calloc(&a->arena, (size_t)p->replica_nodes_n + 1, sizeof *out->replies);
    out->logs = arena_calloc(&a->arena, (size_t)p->replica_nodes_n + 1, sizeof *out->logs);
    if (!out->replies || !out->logs) return admin_fail(a, "too many partitions");

    for (; out->n < p->replica_nodes_n; out->n++) {
        int32_t broker = p->replica_nodes[out->n];
        struct log_summary *log = &out->logs[out->n];
        log->state = SUMMARY_UNAVAILABLE;
        out->replies[out->n] =
            broker_is_listed(&meta, broker) ? ask_replica(a, out, broker, log) : REPLICA_DOWN;
        log->broker = broker;
        log->was_eligible = id_list_has(p->isr_nodes, p->isr_nodes_n, broker);
    }
    if (out->leader < 0) mark_eligible(a, out);
    return 0;
}

int replica_logs_ask_leader(struct admin *a, const struct replica_logs *of, int32_t *leader) {
    struct metadata_response meta;
    const partition_metadata *p;
    int status = find_partition(a, of, &meta, &p);
    *leader = p && p->leader_id >= 0 ? p->leader_id : -1;
    return status;
}

int replica_logs_accept_loss(struct admin *a, const struct replica_logs *of, int32_t broker) {
    struct inspect_replica_request request = {.topic = of->topic,
                                              .partition_index = of->partition,
                                              .accept_loss = true,
                                              .leader_epoch = of->leader_epoch};
    struct inspect_replica_response response;
    if (admin_done(a, admin_send_node(a, broker, 0, API_INSPECT_REPLICA, &request, &response)))
        return ADMIN_FAILED;

    int16_t code = response.error_code;
    const char *name = arena_printf(&a->arena, "%.*s:%d", of->topic.len, of->topic.s, of->partition);
    if (code == KERR_ELECTION_NOT_NEEDED || code == KERR_FENCED_LEADER_EPOCH ||
        code == KERR_UNKNOWN_LEADER_EPOCH)
        return REPLICA_LOGS_OUTDATED;
    if (code == KERR_DUPLICATE_RESOURCE)
        return admin_fail(
            a, "%s: its folder is back on broker %d. Restart that broker, so that it reads the folder", name,
            broker);
    return code ? admin_reject(a, name, code, KSTR_NULL) : 0;
}
