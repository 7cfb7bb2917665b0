/* See tiers.h. */
#include "client/admin/tiers.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/search.h"
#include "client/admin/send.h"

enum { TIMEOUT_MS = 2000 }; /* for a node that may be down */

static int compare_partition(const struct tier_replica *r, struct kstr topic, int32_t partition) {
    int order = kstr_compare(r->reported.topic, topic);
    return order ? order
                 : (r->reported.partition_index > partition) - (r->reported.partition_index < partition);
}

static int by_partition(const void *a, const void *b) {
    const struct tier_replica *x = a, *y = b;
    int order = compare_partition(x, y->reported.topic, y->reported.partition_index);
    if (!order) order = y->reported.leads - x->reported.leads;
    return order ? order : (x->node > y->node) - (x->node < y->node);
}

int tiers_ask(struct admin *a, struct kstr *topics, int32_t n, struct cluster_tiers *tiers) {
    const int32_t *listed;
    int nodes_n;
    *tiers = (struct cluster_tiers){0};
    int err = admin_try_nodes(a, &listed, &nodes_n);
    if (err) return err;

    int32_t *nodes = arena_calloc(&a->arena, (size_t)nodes_n + 1, sizeof *nodes);
    struct describe_tiers_response *answers = arena_calloc(&a->arena, (size_t)nodes_n + 1, sizeof *answers);
    if (!nodes || !answers) return OE_LIMIT;
    for (int i = 0; i < nodes_n; i++) nodes[i] = listed[i]; /* the list lives only until the next call */

    struct describe_tiers_request request = {.topics = topics, .topics_n = n};
    int max_wait_ms = a->timeout_ms < TIMEOUT_MS ? a->timeout_ms : TIMEOUT_MS;
    size_t count = 0;
    for (int i = 0; i < nodes_n; i++) {
        if (admin_send_node(a, nodes[i], max_wait_ms, API_DESCRIBE_TIERS, &request, &answers[i]) ||
            answers[i].error_code) {
            answers[i].partitions_n = 0;
            tiers->unanswered++;
        }
        count += (size_t)answers[i].partitions_n;
    }

    tiers->replicas = arena_calloc(&a->arena, count + 1, sizeof *tiers->replicas);
    if (!tiers->replicas) return OE_LIMIT;
    for (int i = 0; i < nodes_n; i++)
        for (int32_t k = 0; k < answers[i].partitions_n; k++)
            tiers->replicas[tiers->count++] = (struct tier_replica){nodes[i], answers[i].partitions[k]};
    qsort(tiers->replicas, count, sizeof *tiers->replicas, by_partition);
    return 0;
}

const struct tier_replica *tiers_of(const struct cluster_tiers *tiers, struct kstr topic, int32_t partition,
                                    int32_t *count) {
    int32_t first =
        lower_bound(i, tiers->count, compare_partition(&tiers->replicas[i], topic, partition) < 0);
    *count =
        lower_bound(i, tiers->count, compare_partition(&tiers->replicas[i], topic, partition) <= 0) - first;
    return *count ? &tiers->replicas[first] : NULL;
}
