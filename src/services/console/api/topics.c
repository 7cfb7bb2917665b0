/* The list of topics with what REST v3 does not tell: how large they are, and how well. */

#include "base/hashmap.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "client/admin/access/hidden.h"
#include "client/admin/brokers.h"
#include "client/admin/read_only.h"
#include "client/admin/tiers.h"
#include "kafka/security/own_names.h"
#include "services/console/routes.h"

enum { TIMEOUT_MS = 3000 };

typedef struct metadata_response_metadata_response_topic topic;

/* Adds the sizes of one node's logs: of all replicas, so that the sum is what the disks hold. false: the
 * node does not answer, or the user may not ask it. */
static bool add_sizes(struct web_request *q, int32_t node, const struct hashmap *places) {
    struct describe_log_dirs_response r;
    if (broker_try_logs(&q->admin, node, NULL, -1, TIMEOUT_MS, &r) || r.error_code || !r.results_n)
        return false;

    for (int32_t i = 0; i < r.results_n; i++)
        for (int32_t t = 0; t < r.results[i].topics_n; t++) {
            const struct describe_log_dirs_response_describe_log_dirs_topic *logs = &r.results[i].topics[t];
            int64_t *size = hashmap_get(places, logs->name.s, (size_t)logs->name.len);
            for (int32_t k = 0; size && k < logs->partitions_n; k++)
                *size += logs->partitions[k].partition_size;
        }
    return true;
}

struct topic_size {
    int64_t bytes;   /* -1: no replica is known */
    bool is_partial; /* some replica is missing from it */
};

/* reported: the nodes whose logs are in `bytes`. */
static struct topic_size size_of_topic(const topic *t, int64_t bytes, const int32_t *reported,
                                       int32_t reported_n) {
    int64_t replicas = 0, known = 0;
    for (int32_t i = 0; i < t->partitions_n; i++)
        for (int32_t k = 0; k < t->partitions[i].replica_nodes_n; k++) {
            replicas++;
            known += id_list_has(reported, reported_n, t->partitions[i].replica_nodes[k]);
        }
    return (struct topic_size){known ? bytes : -1, known < replicas};
}

/* Only a tiered topic gets the member. -1: the leader of a partition has not reported its part. */
static void add_remote_size(struct json *j, const topic *t, const struct cluster_tiers *tiers) {
    int64_t size = 0;
    bool is_tiered = false, is_known = true;

    for (int32_t i = 0; i < t->partitions_n; i++) {
        int32_t count;
        const struct tier_replica *first = tiers_of(tiers, t->name, t->partitions[i].partition_index, &count);
        is_tiered |= count > 0;
        if (count && first->reported.leads && first->reported.remote_bytes >= 0)
            size += first->reported.remote_bytes;
        else
            is_known = false;
    }
    if (is_tiered) json_int(j, "remote_size", is_known ? size : -1);
}

static void add_topic(struct json *j, const topic *t, struct topic_size size,
                      const struct cluster_tiers *tiers, const struct read_only_topic *read_only) {
    int32_t leaderless = 0, behind = 0;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        leaderless += t->partitions[i].leader_id < 0;
        behind += t->partitions[i].isr_nodes_n < t->partitions[i].replica_nodes_n;
    }
    json_open(j, '{');
    json_str(j, "name", t->name);
    json_bool(j, "internal", t->is_internal || topic_is_guarded(t->name.s, t->name.len));
    json_int(j, "partitions", t->partitions_n);
    json_int(j, "replicas", t->partitions_n ? t->partitions[0].replica_nodes_n : 0);
    json_int(j, "leaderless", leaderless);
    json_int(j, "behind", behind);
    json_int(j, "size", size.bytes);
    if (size.is_partial) json_bool(j, "size_is_partial", true);
    add_remote_size(j, t, tiers);
    if (read_only) read_only_json(read_only, "read_only", j);
    json_close(j, '}');
}

void api_topics(struct web_request *q) {
    struct metadata_response m;
    struct hashmap places;
    if (admin_metadata(&q->admin, NULL, 0, &m)) return;
    int64_t *sizes = arena_calloc(&q->admin.arena, (size_t)m.topics_n + 1, sizeof *sizes);
    int32_t *reported = arena_calloc(&q->admin.arena, (size_t)m.brokers_n + 1, sizeof *reported),
            reported_n = 0;
    if (!sizes || !reported) return;

    sort_by(m.topics, m.topics_n, name);
    hashmap_init(&places, clock_entropy());
    for (int32_t i = 0; i < m.topics_n; i++)
        hashmap_put(&places, m.topics[i].name.s, (size_t)m.topics[i].name.len, &sizes[i]);
    bool sees_sizes = !hidden_on_cluster(&q->admin, ACL_DESCRIBE);
    for (int32_t i = 0; sees_sizes && i < m.brokers_n; i++)
        if (add_sizes(q, m.brokers[i].node_id, &places)) reported[reported_n++] = m.brokers[i].node_id;
    hashmap_free(&places);

    struct cluster_tiers tiers;
    if (admin_done(&q->admin, tiers_ask(&q->admin, NULL, -1, &tiers))) return;
    struct read_only_topics read_only = read_only_ask(&q->admin);

    json_open(&q->json, '[');
    for (int32_t i = 0; i < m.topics_n; i++)
        add_topic(&q->json, &m.topics[i], size_of_topic(&m.topics[i], sizes[i], reported, reported_n), &tiers,
                  read_only_find(&read_only, m.topics[i].name));
    json_close(&q->json, ']');
}
