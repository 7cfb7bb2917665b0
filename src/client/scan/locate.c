/* An answer is used only if it makes progress and its ranges are in order, so no broker can make a search go
 * round in circles. */
#include "client/scan/locate.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/sort.h"

/* PARTITIONS_MOST limits the partitions in one request. */
enum { PARTITIONS_MOST = 1024, TIMEOUT_MS = 5000, MEMORY_MAX = 256 << 20 };

static bool is_sound(const struct locate_key_response_partition *p, const struct located *l,
                     bool newest_first) {
    int64_t at = p->from_offset;
    if (p->error_code || p->partition_index != l->partition || at >= p->to_offset) return false;
    if (newest_first ? p->to_offset != l->to || at < l->from : at != l->from || p->to_offset > l->to)
        return false;
    for (int32_t i = 0; i < p->ranges_n; at = p->ranges[i++].to_offset)
        if (p->ranges[i].from_offset < at || p->ranges[i].to_offset <= p->ranges[i].from_offset) return false;
    return at <= p->to_offset;
}

static void set_ranges(struct located *l, const struct locate_key_response_range *ranges, int32_t n) {
    l->ranges = xrealloc(l->ranges, ((size_t)n + 1) * sizeof *ranges);
    l->ranges_n = n;
    if (n) memcpy(l->ranges, ranges, (size_t)n * sizeof *ranges);
}

static void ask_leader(struct admin *a, struct locate_key_request *q, struct located **v) {
    struct locate_key_response r;
    struct arena memory;
    int err = OE_NOTFOUND;
    arena_init(&memory, MEMORY_MAX);
    for (int i = 0; i < q->partitions_n; i++)
        q->partitions[i] = (struct locate_key_request_partition){
            .partition_index = v[i]->partition, .from_offset = v[i]->from, .to_offset = v[i]->to};
    if (v[0]->leader >= 0)
        err = client_do(a->client, &(struct client_call){.key = API_LOCATE_KEY,
                                                         .target = CLIENT_NODE,
                                                         .node = v[0]->leader,
                                                         .request = q,
                                                         .response = &r,
                                                         .arena = &memory,
                                                         .timeout_ms = TIMEOUT_MS});
    for (int i = 0; i < q->partitions_n; i++) {
        struct located *l = v[i];
        const struct locate_key_response_partition *p = !err && i < r.partitions_n ? &r.partitions[i] : NULL;
        l->not_offered = err == OE_UNSUPPORTED;
        if (!p || !is_sound(p, l, q->newest_first)) {
            set_ranges(l,
                       &(struct locate_key_response_range){
                           .from_offset = l->from, .to_offset = l->to, .bytes = INT32_MAX},
                       1);
            continue;
        }
        set_ranges(l, p->ranges, p->ranges_n);
        l->from = p->from_offset;
        l->to = p->to_offset;
        l->compacted = p->clean_offset > 0;
    }
    arena_free(&memory);
}

void locate_key(struct admin *a, struct kstr topic, struct kstr key, bool newest_first, struct located **v,
                int n) {
    struct locate_key_request q = {.topic = topic,
                                   .key = {(const uint8_t *)key.s, key.len},
                                   .newest_first = newest_first,
                                   .partitions = xcalloc(PARTITIONS_MOST, sizeof *q.partitions)};
    sort_pointers_by(v, n, leader);
    for (int i = 0; i < n; i += q.partitions_n) {
        for (q.partitions_n = 1; i + q.partitions_n < n && q.partitions_n < PARTITIONS_MOST; q.partitions_n++)
            if (v[i + q.partitions_n]->leader != v[i]->leader) break;
        ask_leader(a, &q, v + i);
    }
    free(q.partitions);
}
