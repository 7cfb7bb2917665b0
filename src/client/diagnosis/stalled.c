/* The controller notices a slow follower only after replica.lag.time.max.ms, and until then one more failure
 * may lose records. But it can be seen at once, because the high watermark does not reach the former end of
 * the log.
 *
 * So this asks the leaders for the ends of their logs, then for the high watermarks, repeatedly while these
 * are lower. For the partitions that remain, it asks the followers for the ends of their logs. */
#include "client/diagnosis/stalled.h"

#include "base/io/clock.h"
#include "client/admin/offsets.h"
#include "kafka/wire/kerr.h"

#define PARTITION struct metadata_response_metadata_response_partition

enum { TIMEOUT_MS = 2000, PAUSE_MS = 100 };

/* A partition whose high watermark is checked. The `offset_at` with the same index has it. */
struct looked_at {
    const PARTITION *p;
    int64_t end; /* the leader's log end when it was first asked */
};

/* Lists the partitions that have followers in sync; returns how many there are. */
static int list(struct admin *a, const struct metadata_response *meta, struct offset_at **q,
                struct looked_at **all) {
    int n, kept = 0, at = 0;
    *q = offsets_of_topics(a, meta, OFFSET_LATEST, &n);
    *all = arena_calloc(&a->arena, (size_t)n + 1, sizeof **all);
    if (!*q || !*all) return 0;
    for (int32_t t = 0; t < meta->topics_n; t++)
        for (int32_t i = 0; i < meta->topics[t].partitions_n; i++, at++) {
            const PARTITION *p = &meta->topics[t].partitions[i];
            if (p->leader_id < 0 || p->isr_nodes_n < 2) continue;
            (*all)[kept].p = p;
            (*q)[kept++] = (*q)[at];
        }
    return kept;
}

/* Keeps those whose high watermark is still too low; returns how many there are. */
static int keep_behind(struct offset_at *q, struct looked_at *all, int n) {
    int kept = 0;
    for (int i = 0; i < n; i++) {
        /* OFFSET_NOT_AVAILABLE: a new leader does not know the high watermark yet. */
        if (q[i].error ? q[i].error != KERR_OFFSET_NOT_AVAILABLE : q[i].offset >= all[i].end) continue;
        all[kept] = all[i];
        q[kept++] = q[i];
    }
    return kept;
}

static void ask_followers(struct admin *a, const struct offset_at *q, const struct looked_at *all, int n,
                          void (*behind)(void *arg, int32_t broker), void *arg) {
    size_t most = 0;
    int asked = 0;
    for (int i = 0; i < n; i++) most += (size_t)all[i].p->isr_nodes_n;
    struct offset_at *f = arena_calloc(&a->arena, most + 1, sizeof *f);
    int64_t *wanted = arena_calloc(&a->arena, most + 1, sizeof *wanted);
    for (int i = 0; f && wanted && i < n; i++)
        for (int32_t k = 0; k < all[i].p->isr_nodes_n; k++) {
            if (all[i].p->isr_nodes[k] == all[i].p->leader_id) continue;
            wanted[asked] = all[i].end;
            f[asked] = q[i];
            f[asked++].leader = all[i].p->isr_nodes[k];
        }
    if (!asked || offsets_try_written(a, f, asked)) return;
    for (int i = 0; i < asked; i++)
        if (f[i].error || f[i].offset < wanted[i]) behind(arg, f[i].leader);
}

void stalled_find(struct admin *a, const struct metadata_response *meta,
                  void (*behind)(void *arg, int32_t broker), void *arg) {
    struct offset_at *q;
    struct looked_at *all;
    int n = list(a, meta, &q, &all);
    if (!n || offsets_try_written(a, q, n)) return;
    int64_t until = clock_mono_ms() + TIMEOUT_MS;
    for (int i = 0; i < n; i++) all[i].end = q[i].error ? -1 : q[i].offset;
    for (;;) {
        if (offsets_try(a, q, n)) return;
        n = keep_behind(q, all, n);
        if (!n) return;
        if (clock_mono_ms() >= until) break;
        clock_sleep_ms(PAUSE_MS);
    }
    ask_followers(a, q, all, n, behind, arg);
}
