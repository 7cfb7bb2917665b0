/* One topic: its partitions with all that the console shows of them. */
#include <stdio.h>

#include "base/sort.h"
#include "client/admin/access/hidden.h"
#include "client/admin/brokers.h"
#include "client/admin/offsets.h"
#include "client/admin/tiers.h"
#include "services/console/routes.h"
#include "services/rest/v3/v3.h"

enum { TIMEOUT_MS = 3000 };

typedef struct metadata_response_metadata_response_partition partition;

/* Offsets are texts, because JavaScript's numbers end at 2^53; null: no broker reports it. */
static void add_offset(struct web_request *q, const char *name, const struct offset_at *v) {
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)v->offset);
    json_text(&q->json, name, v->error ? NULL : text);
}

/* First or next offsets, in the order of the metadata. NULL: an error answer is set. */
static struct offset_at *ask_offsets(struct web_request *q, const struct metadata_response *m,
                                     int64_t timestamp) {
    int n;
    struct offset_at *v = offsets_of_topics(&q->admin, m, timestamp, &n);
    if (!v) web_refuse(q, 507, 0, "too many partitions");
    return v && !offsets_try(&q->admin, v, n) ? v : NULL;
}

/* Adds the sizes that a node reports for the leader replicas. */
static void add_sizes(struct web_request *q, int32_t node, const struct metadata_response *m,
                      int64_t *sizes) {
    struct describe_log_dirs_response r;
    const partition *of = m->topics[0].partitions;
    int32_t n = m->topics[0].partitions_n;
    broker_logs_wanted t = {m->topics[0].name, arena_calloc(&q->admin.arena, (size_t)n + 1, sizeof(int32_t)),
                            0};
    for (int32_t i = 0; t.partitions && i < n; i++)
        if (of[i].leader_id == node) t.partitions[t.partitions_n++] = of[i].partition_index;
    if (!t.partitions_n || broker_try_logs(&q->admin, node, &t, 1, TIMEOUT_MS, &r)) return;
    for (int32_t i = 0; i < r.results_n; i++)
        for (int32_t k = 0; k < r.results[i].topics_n; k++)
            for (int32_t p = 0; p < r.results[i].topics[k].partitions_n; p++) {
                int32_t index = r.results[i].topics[k].partitions[p].partition_index;
                if (index >= 0 && index < n)
                    sizes[index] = r.results[i].topics[k].partitions[p].partition_size;
            }
}

/* Only a tiered partition gets the member. Its figures are its leader's; -1: not known. */
static void add_tier(struct json *j, const struct cluster_tiers *tiers, struct kstr topic, int32_t index) {
    int32_t count;
    const struct tier_replica *replicas = tiers_of(tiers, topic, index, &count);
    if (!count) return;

    const struct describe_tiers_response_partition *first = &replicas->reported;
    json_open_member(j, "tier", '{');
    json_int(j, "remote_size", first->leads ? first->remote_bytes : -1);
    json_int(j, "waiting_size", first->leads ? first->copy_lag_bytes : -1);
    json_int(j, "waiting_ms", first->leads ? first->copy_lag_ms : -1);

    json_open_member(j, "problems", '[');
    for (int32_t i = 0; i < count; i++)
        if (replicas[i].reported.problem.len >= 0) json_str(j, NULL, replicas[i].reported.problem);
    json_close(j, ']');
    json_close(j, '}');
}

void api_partitions(struct web_request *q) {
    struct metadata_response m;
    struct json *j = &q->json;
    if (!v3_metadata(q, q->args[0], &m)) return;
    partition *p = m.topics[0].partitions;
    int32_t n = m.topics[0].partitions_n;
    sort_by(p, n, partition_index);
    int64_t *sizes = arena_calloc(&q->admin.arena, (size_t)n + 1, sizeof *sizes);
    const struct offset_at *first = ask_offsets(q, &m, OFFSET_EARLIEST);
    const struct offset_at *last = first ? ask_offsets(q, &m, OFFSET_LATEST) : NULL;
    if (!sizes || !last) return;
    for (int32_t i = 0; i < n; i++) sizes[i] = -1;
    bool sees_sizes = !hidden_on_cluster(&q->admin, ACL_DESCRIBE);
    for (int32_t i = 0; sees_sizes && i < m.brokers_n; i++) add_sizes(q, m.brokers[i].node_id, &m, sizes);

    struct cluster_tiers tiers;
    if (admin_done(&q->admin, tiers_ask(&q->admin, &m.topics[0].name, 1, &tiers))) return;

    char topic_id[UUID_TEXT];
    uuid_format(&m.topics[0].topic_id, topic_id);

    json_open(j, '[');
    for (int32_t i = 0; i < n; i++) {
        json_open(j, '{');
        json_int(j, "partition", p[i].partition_index);
        json_text(j, "topic_id", topic_id);
        json_int(j, "leader", p[i].leader_id);
        json_ints(j, "replicas", p[i].replica_nodes, p[i].replica_nodes_n);
        json_ints(j, "in_sync", p[i].isr_nodes, p[i].isr_nodes_n);
        add_offset(q, "start", &first[i]);
        add_offset(q, "end", &last[i]);
        json_int(j, "size", sizes[i]);
        add_tier(j, &tiers, m.topics[0].name, p[i].partition_index);
        json_close(j, '}');
    }
    json_close(j, ']');
}
