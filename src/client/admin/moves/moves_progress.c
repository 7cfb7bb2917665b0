/* See moves.h. Progress in bytes is what the new replicas have, compared with the old ones. The brokers
 * report the sizes of their logs. */
#include <stdlib.h>

#include "base/id_list.h"
#include "client/admin/brokers.h"
#include "client/admin/moves/moves.h"
#include "client/admin/send.h"

enum { TIMEOUT_MS = 1000 }; /* for a broker that may be down */

int move_order(const void *x, const void *y) {
    const struct move_to *a = x, *b = y;
    int order = kstr_compare(a->topic, b->topic);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

struct move_progress *moves_going(struct admin *a, const struct list_partition_reassignments_response *r,
                                  const struct move_to *v, int n, int32_t *found) {
    size_t most = 0;
    for (int32_t t = 0; t < r->topics_n; t++) most += (size_t)r->topics[t].partitions_n;
    struct move_progress *to = arena_calloc(&a->arena, most + 1, sizeof *to);
    *found = 0;
    for (int32_t t = 0; to && t < r->topics_n; t++)
        for (int32_t p = 0; p < r->topics[t].partitions_n; p++) {
            const move_going *o = &r->topics[t].partitions[p];
            struct move_to at = {r->topics[t].name, o->partition_index, o->adding_replicas,
                                 o->adding_replicas_n};
            if (!v || (n > 0 && bsearch(&at, v, (size_t)n, sizeof *v, move_order)))
                to[(*found)++] = (struct move_progress){.at = at, .going = o};
        }
    if (*found) qsort(to, (size_t)*found, sizeof *to, move_order);
    return to;
}

int32_t moves_find_stuck(struct admin *a, struct move_progress *v, int32_t n) {
    struct metadata_response r;
    int32_t stuck = 0;
    if (n == 0 || admin_metadata(a, NULL, 0, &r)) return 0;
    for (int32_t t = 0; t < r.topics_n; t++)
        for (int32_t i = 0; i < r.topics[t].partitions_n; i++) {
            const struct metadata_response_metadata_response_partition *now = &r.topics[t].partitions[i];
            struct move_to at = {.topic = r.topics[t].name, .partition = now->partition_index};
            struct move_progress *p = bsearch(&at, v, (size_t)n, sizeof *v, move_order);
            if (!p) continue;
            p->stuck = now->leader_id < 0;
            for (int32_t k = 0; k < now->offline_replicas_n; k++)
                p->stuck |= id_list_has(p->at.replicas, p->at.replicas_n, now->offline_replicas[k]);
            stuck += p->stuck;
        }
    return stuck;
}

/* ---- bytes ---- */

static void count_log(struct move_progress *v, int32_t n, int32_t broker, struct kstr topic,
                      const struct describe_log_dirs_response_describe_log_dirs_partition *log) {
    struct move_to at = {.topic = topic, .partition = log->partition_index};
    struct move_progress *p = bsearch(&at, v, (size_t)n, sizeof *v, move_order);
    if (!p || log->is_future_key) return;
    if (id_list_has(p->at.replicas, p->at.replicas_n, broker))
        p->have += (double)log->partition_size;
    else if ((double)log->partition_size > p->size)
        p->size = (double)log->partition_size;
}

void moves_count_bytes(struct admin *a, struct move_progress *v, int32_t n) {
    const int32_t *ids;
    int nodes_n;
    if (n == 0 || admin_try_nodes(a, &ids, &nodes_n)) return;

    broker_logs_wanted *wanted = arena_calloc(&a->arena, (size_t)n, sizeof *wanted);
    if (!wanted) return;
    for (int32_t i = 0; i < n; i++) wanted[i] = (broker_logs_wanted){v[i].at.topic, &v[i].at.partition, 1};
    for (int i = 0; i < nodes_n; i++) {
        struct describe_log_dirs_response r;
        if (broker_try_logs(a, ids[i], wanted, n, TIMEOUT_MS, &r)) continue;
        for (int32_t d = 0; d < r.results_n; d++)
            for (int32_t t = 0; t < r.results[d].topics_n; t++)
                for (int32_t p = 0; p < r.results[d].topics[t].partitions_n; p++)
                    count_log(v, n, ids[i], r.results[d].topics[t].name,
                              &r.results[d].topics[t].partitions[p]);
    }
}
