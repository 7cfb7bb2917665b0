#include "sim/tiered_cluster.h"

#include <stdio.h>
#include <string.h>

#include "base/io/clock.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/role.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/remote_part.h"
#include "sim/cluster.h"
#include "sim/store.h"

enum { POLL_MS = 100, STUCK_MS = 2500, PROGRESS_MS = 60000, TIDY_MS = 120000, WHY_MAX = 300 };

/* ---- T1, T2 ---- */

static int64_t due_to(const struct replica *r) {
    const struct log *log = r->log;
    int64_t limit = log_config(log)->local_retention_bytes;
    struct local_segment first;
    if (limit < 0 || !log_local_segment(log, 0, &first) || first.active) return -1;

    /* A mirror keeps the segment with its last record (docs/reference/copies/links.md). */
    if (replica_is_mirror(r) && first.end >= log_end_offset(log)) return -1;
    return log_size(log) - first.size >= limit ? first.end : -1;
}

static int64_t closed_to(const struct log *log) {
    struct local_segment last;
    int64_t end = log_end_offset(log);
    return end && log_local_segment(log, end - 1, &last) && last.active ? last.base : end;
}

static void check_log(struct member *m, int t, int32_t index, struct replica *r,
                      struct tiered_replica *seen) {
    struct cluster *c = m->cluster;
    const struct log *log = r->log;
    int64_t deletable = c->watch.partitions[t][index].deletable;
    *seen = (struct tiered_replica){.seen = true,
                                    .due_to = due_to(r),
                                    .start = log_start_offset(log),
                                    .local_start = log_local_start_offset(log)};
    if (replica_leads(r)) c->tiered.closed_to[t][index] = closed_to(log);

    if (seen->start > deletable)
        client_history_broken(&c->history,
                              "T2: %s-%d starts at offset %lld on node %d; clients have deleted %lld",
                              watch_topics[t], index, (long long)seen->start, m->id, (long long)deletable);

    int64_t stored = sim_store_reach(c->tiered.store, t, index, deletable);
    if (stored < seen->local_start)
        client_history_broken(
            &c->history, "T1: node %d has deleted %s-%d below offset %lld, and the store lacks offset %lld",
            m->id, watch_topics[t], index, (long long)seen->local_start, (long long)stored);
}

void tiered_cluster_look(struct member *m) {
    struct replicas *replicas = m->node->partitions->replicas;
    if (!m->node->is_broker || !replicas) return;

    /* A rewind deletes segments from the store before all replicas have been cut back
     * (docs/reference/copies/links.md). */
    if (m->cluster->watch.suspended) {
        tiered_cluster_forget(m);
        return;
    }

    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int32_t p = 0; p < m->cluster->partitions; p++) {
            struct tiered_replica *seen = &m->cluster->tiered.replicas[m->id - 1][t][p];
            struct replica *r = replicas_get(replicas, watch_topics[t], strlen(watch_topics[t]), p);
            if (!r) {
                seen->seen = false;
                continue;
            }

            /* It was not the node that removed the files of a log that lacks some (sim/loss.h). */
            log_lock(r->log);
            seen->seen = false;
            if (log_is_open(r->log) && !log_is_offline(r->log) && !log_lacks_files(r->log))
                check_log(m, t, p, r, seen);
            log_unlock(r->log);
            replica_unref(r);
        }
}

void tiered_cluster_forget(struct member *m) {
    struct tiered_cluster *tiered = &m->cluster->tiered;
    memset(tiered->replicas[m->id - 1], 0, sizeof tiered->replicas[0]);
}

bool tiered_cluster_is_remote(const struct member *m, int32_t partition, int64_t offset) {
    const struct tiered_replica *r = &m->cluster->tiered.replicas[m->id - 1][0][partition];
    return r->seen && offset < r->local_start;
}

/* ---- T4 ---- */

void tiered_cluster_check_hanging_store(struct cluster *c) {
    struct client_history *h = &c->history;
    int64_t ends[HISTORY_PARTITIONS];
    sim_store_hang(c->tiered.store);
    clock_sleep_ms(STUCK_MS); /* so that whatever calls the store is stuck in it */

    int64_t until = clock_mono_ms() + PROGRESS_MS;
    for (int32_t p = 0; p < c->partitions; p++) ends[p] = h->partitions[p].end;
    for (int32_t p = 0; p < c->partitions; p++)
        while (h->partitions[p].end <= ends[p] || h->partitions[p].read_to <= ends[p]) {
            clock_sleep_ms(POLL_MS);
            if (clock_mono_ms() > until)
                client_history_broken(
                    h, "T4: while the store hangs, partition %d is not %s beyond offset %lld", p,
                    h->partitions[p].end > ends[p] ? "read" : "written", (long long)ends[p]);
        }
    sim_store_heal(c->tiered.store, true);
}

/* ---- T5 ---- */

static int64_t lowest_start(const struct cluster *c, int t, int32_t partition) {
    int64_t start = INT64_MAX;
    for (int i = 0; i < c->brokers_n; i++) {
        const struct tiered_replica *r = &c->tiered.replicas[i][t][partition];
        if (r->seen && r->start < start) start = r->start;
    }
    return start;
}

/* Why the segment should be gone, or NULL. The retainer has deleted all other topics. An object that
 * arrives after its deletion stays if its writer dies just then. */
static const char *why_obsolete(const struct cluster *c, const struct stored_segment *s) {
    if (!s->objects || s->late) return NULL;
    if (s->topic < 0) return "its topic is deleted";
    if (!s->whole) return "it is not intact";
    return s->to <= lowest_start(c, s->topic, s->partition) ? "it lies below the log start" : NULL;
}

static bool is_tidy(const struct cluster *c, char why[WHY_MAX]) {
    for (int i = 0; i < c->brokers_n; i++)
        for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
            for (int32_t p = 0; p < c->partitions; p++) {
                const struct tiered_replica *r = &c->tiered.replicas[i][t][p];
                if (!r->seen || r->due_to < 0 || r->due_to > c->tiered.closed_to[t][p]) continue;
                snprintf(why, WHY_MAX, "node %d keeps %s-%d from offset %lld on", i + 1, watch_topics[t], p,
                         (long long)r->local_start);
                return false;
            }

    const struct stored_segments *all = sim_store_segments(c->tiered.store);
    for (int i = 0; i < all->n; i++) {
        const char *reason = why_obsolete(c, &all->at[i]);
        if (!reason) continue;
        snprintf(why, WHY_MAX, "%s stays, though %s", all->at[i].key, reason);
        return false;
    }
    return true;
}

void tiered_cluster_check_tidy(struct cluster *c) {
    char why[WHY_MAX];
    for (int64_t until = clock_mono_ms() + TIDY_MS; !is_tidy(c, why); clock_sleep_ms(POLL_MS))
        if (clock_mono_ms() > until)
            client_history_broken(&c->history, "T5: after %d s without trouble, %s", TIDY_MS / 1000, why);
}
