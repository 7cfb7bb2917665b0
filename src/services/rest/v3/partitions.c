/* Partitions, their replicas and offsets, and moves in progress. */

#include "api/list_partition_reassignments.h"
#include "base/sort.h"
#include "client/admin/offsets.h"
#include "kafka/wire/kerr.h"
#include "services/rest/routes.h"
#include "services/rest/v3/v3.h"

typedef struct metadata_response_metadata_response_partition partition;
typedef struct metadata_response_metadata_response_topic topic;
typedef struct list_partition_reassignments_response_ongoing_partition_reassignment reassignment;

/* What the route names: /v3/clusters/{cluster}/topics/{topic}/partitions/{partition}. */
struct place {
    struct kstr cluster;
    struct metadata_response metadata;
    const topic *topic;
    const partition *partition;
};

static const char *path_of(struct web_request *q, struct kstr name, int32_t n) {
    return v3_path(q, "topics/%S/partitions/%d", &name, n);
}

static bool find_topic(struct web_request *q, struct place *p) {
    if (!v3_cluster(q, &p->cluster) || !v3_metadata(q, q->args[1], &p->metadata)) return false;
    p->topic = &p->metadata.topics[0];
    return true;
}

static bool find_partition(struct web_request *q, struct place *p) {
    int64_t n;
    if (!find_topic(q, p)) return false;
    bool is_number = !number_parse(q->args[2], 0, INT32_MAX, &n);
    for (int32_t i = 0; is_number && i < p->topic->partitions_n; i++) {
        p->partition = &p->topic->partitions[i];
        if (p->partition->partition_index == n) return true;
    }
    web_refuse(q, 404, 404, "%s has no partition %s", q->args[1].s, q->args[2].s);
    return false;
}

void v3_sort_partitions(topic *t) { sort_by(t->partitions, t->partitions_n, partition_index); }

static void add_place(struct web_request *q, struct kstr topic_name, int32_t n) {
    json_str(&q->json, "topic_name", topic_name);
    json_int(&q->json, "partition_id", n);
}

static void add_partition(struct web_request *q, struct kstr id, struct kstr name, const partition *p) {
    const char *path = path_of(q, name, p->partition_index);
    v3_open(q, "KafkaPartition", id, path, v3_path(q, "topic=%R/partition=%d", &name, p->partition_index));
    add_place(q, name, p->partition_index);
    if (p->leader_id >= 0) v3_related(q, "leader", id, v3_path(q, "%s/replicas/%d", path, p->leader_id));
    v3_related(q, "replicas", id, v3_path(q, "%s/replicas", path));
    v3_related(q, "reassignment", id, v3_path(q, "%s/reassignment", path));
    json_close(&q->json, '}');
}

void v3_partitions(struct web_request *q) {
    struct place p;
    if (!find_topic(q, &p)) return;
    struct kstr name = p.topic->name;
    v3_sort_partitions(p.metadata.topics);
    v3_open_list(q, "KafkaPartitionList", p.cluster, v3_path(q, "topics/%S/partitions", &name));
    for (int32_t i = 0; i < p.topic->partitions_n; i++)
        add_partition(q, p.cluster, name, &p.topic->partitions[i]);
    v3_close_list(q);
}

void v3_one_partition(struct web_request *q) {
    struct place p;
    if (find_partition(q, &p)) add_partition(q, p.cluster, p.topic->name, p.partition);
}

bool v3_offsets(struct web_request *q, struct kstr name, const partition *p, int64_t *first, int64_t *next) {
    struct offset_at start = {name, p->partition_index, p->leader_id, OFFSET_EARLIEST, 0, 0}, end = start;
    end.timestamp = OFFSET_LATEST;
    if (offsets_ask(&q->admin, &start, 1, false) || offsets_ask(&q->admin, &end, 1, false)) return false;
    if (start.error || end.error)
        web_refuse_kafka(q, "offsets", start.error ? start.error : end.error, KSTR_NULL);
    *first = start.offset;
    *next = end.offset;
    return !start.error && !end.error;
}

void v3_partition_offset(struct web_request *q) {
    struct place p;
    if (!find_partition(q, &p)) return;
    struct kstr name = p.topic->name;
    int32_t n = p.partition->partition_index;
    int64_t first, next;
    if (!v3_offsets(q, name, p.partition, &first, &next)) return;
    v3_open(q, "KafkaPartitionWithOffsets", p.cluster, v3_path(q, "%s/offset", path_of(q, name, n)),
            v3_path(q, "topic=%R/partition=%d/offset", &name, n));
    add_place(q, name, n);
    json_int(&q->json, "earliest_offset", first);
    json_int(&q->json, "latest_offset", next);
    json_close(&q->json, '}');
}

/* ---- replicas ---- */

static void add_replica(struct web_request *q, struct kstr id, struct kstr name, const partition *p,
                        int32_t broker) {
    bool in_sync = false;
    for (int32_t i = 0; i < p->isr_nodes_n; i++) in_sync |= p->isr_nodes[i] == broker;
    v3_open(q, "KafkaReplica", id, v3_path(q, "%s/replicas/%d", path_of(q, name, p->partition_index), broker),
            v3_path(q, "topic=%R/partition=%d/replica=%d", &name, p->partition_index, broker));
    add_place(q, name, p->partition_index);
    json_int(&q->json, "broker_id", broker);
    json_bool(&q->json, "is_leader", p->leader_id == broker);
    json_bool(&q->json, "is_in_sync", in_sync);
    v3_related(q, "broker", id, v3_path(q, "brokers/%d", broker));
    json_close(&q->json, '}');
}

void v3_replicas(struct web_request *q) {
    struct place p;
    if (!find_partition(q, &p)) return;
    struct kstr name = p.topic->name;
    v3_open_list(q, "KafkaReplicaList", p.cluster,
                 v3_path(q, "%s/replicas", path_of(q, name, p.partition->partition_index)));
    for (int32_t i = 0; i < p.partition->replica_nodes_n; i++)
        add_replica(q, p.cluster, name, p.partition, p.partition->replica_nodes[i]);
    v3_close_list(q);
}

void v3_one_replica(struct web_request *q) {
    struct place p;
    int64_t broker;
    if (!find_partition(q, &p)) return;
    bool is_number = !number_parse(q->args[3], 0, INT32_MAX, &broker);
    for (int32_t i = 0; is_number && i < p.partition->replica_nodes_n; i++)
        if (p.partition->replica_nodes[i] == broker) {
            add_replica(q, p.cluster, p.topic->name, p.partition, (int32_t)broker);
            return;
        }
    web_refuse(q, 404, 404, "broker %s has no replica of this partition", q->args[3].s);
}

/* All replicas that a broker has. */
void v3_broker_replicas(struct web_request *q) {
    struct metadata_response r;
    struct kstr id;
    int64_t broker;
    if (!v3_cluster(q, &id)) return;
    if (number_parse(q->args[1], 0, INT32_MAX, &broker)) {
        web_refuse(q, 404, 404, "%s is not a broker", q->args[1].s);
        return;
    }
    if (!v3_metadata(q, KSTR_NULL, &r)) return;
    v3_open_list(q, "KafkaReplicaList", id, v3_path(q, "brokers/%d/partition-replicas", (int)broker));
    for (int32_t t = 0; t < r.topics_n; t++)
        for (int32_t i = 0; i < r.topics[t].partitions_n; i++) {
            const partition *p = &r.topics[t].partitions[i];
            for (int32_t k = 0; k < p->replica_nodes_n; k++)
                if (p->replica_nodes[k] == broker) add_replica(q, id, r.topics[t].name, p, (int32_t)broker);
        }
    v3_close_list(q);
}

/* ---- moves ---- */

static bool ask_moves(struct web_request *q, const struct place *p,
                      struct list_partition_reassignments_response *r) {
    struct list_partition_reassignments_request_list_partition_reassignments_topics t;
    struct list_partition_reassignments_request l;
    list_partition_reassignments_request_init(&l);
    list_partition_reassignments_request_list_partition_reassignments_topics_init(&t);
    if (p->topic) {
        t.name = p->topic->name;
        t.partition_indexes_n = p->topic->partitions_n;
        t.partition_indexes = arena_calloc(&q->admin.arena, (size_t)t.partition_indexes_n + 1, 4);
        for (int32_t i = 0; t.partition_indexes && i < t.partition_indexes_n; i++)
            t.partition_indexes[i] = p->topic->partitions[i].partition_index;
        l.topics = &t;
        l.topics_n = 1;
    }
    if (!web_call_any(q, API_LIST_PARTITION_REASSIGNMENTS, &l, r)) return false;
    if (r->error_code) web_refuse_kafka(q, "reassignments", r->error_code, r->error_message);
    return !r->error_code;
}

static void add_move(struct web_request *q, struct kstr id, struct kstr name, const reassignment *m) {
    const char *path = path_of(q, name, m->partition_index);
    v3_open(q, "KafkaReassignment", id, v3_path(q, "%s/reassignment", path),
            v3_path(q, "topic=%R/partition=%d/reassignment", &name, m->partition_index));
    add_place(q, name, m->partition_index);
    json_ints(&q->json, "adding_replicas", m->adding_replicas, m->adding_replicas_n);
    json_ints(&q->json, "removing_replicas", m->removing_replicas, m->removing_replicas_n);
    v3_related(q, "replicas", id, v3_path(q, "%s/replicas", path));
    json_close(&q->json, '}');
}

static void list_moves(struct web_request *q, const struct place *p, const char *path) {
    struct list_partition_reassignments_response r;
    if (!ask_moves(q, p, &r)) return;
    v3_open_list(q, "KafkaReassignmentList", p->cluster, path);
    for (int32_t t = 0; t < r.topics_n; t++)
        for (int32_t i = 0; i < r.topics[t].partitions_n; i++)
            add_move(q, p->cluster, r.topics[t].name, &r.topics[t].partitions[i]);
    v3_close_list(q);
}

void v3_all_moves(struct web_request *q) {
    struct place p = {0};
    if (v3_cluster(q, &p.cluster)) list_moves(q, &p, "topics/-/partitions/-/reassignment");
}

void v3_topic_moves(struct web_request *q) {
    struct place p;
    if (find_topic(q, &p))
        list_moves(q, &p, v3_path(q, "topics/%S/partitions/-/reassignment", &p.topic->name));
}

void v3_one_move(struct web_request *q) {
    struct list_partition_reassignments_response r;
    struct place p;
    if (!find_partition(q, &p) || !ask_moves(q, &p, &r)) return;
    for (int32_t i = 0; r.topics_n == 1 && i < r.topics[0].partitions_n; i++)
        if (r.topics[0].partitions[i].partition_index == p.partition->partition_index) {
            add_move(q, p.cluster, r.topics[0].name, &r.topics[0].partitions[i]);
            return;
        }
    web_refuse(q, 404, 404, "this partition is not being moved");
}
