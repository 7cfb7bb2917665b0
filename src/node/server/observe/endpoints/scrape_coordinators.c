/* The coordinators: what they did, how long it took; share groups as the broker that is fetched from sees
 * them. */
#include <math.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/io/clock.h"
#include "node/coordinator/group/counters.h"
#include "node/coordinator/runtime/measures.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/server/share_fetch/share_sessions.h"
#include "node/server/share_fetch/shares.h"
#include "node/storage/log.h"

enum { SHOWN_MAX = 10000 }; /* share partitions */

/* ---- coordinators ---- */

static const struct {
    enum metric_id id;
    enum group_count which;
} of_groups[] = {
    {METRIC_OFFSET_COMMITS, GROUP_COUNT_COMMITTED},     {METRIC_OFFSET_EXPIRATIONS, GROUP_COUNT_EXPIRED},
    {METRIC_OFFSET_DELETIONS, GROUP_COUNT_DELETED},     {METRIC_CLASSIC_REBALANCES, GROUP_COUNT_CLASSIC},
    {METRIC_CONSUMER_REBALANCES, GROUP_COUNT_CONSUMER}, {METRIC_SHARE_REBALANCES, GROUP_COUNT_SHARE},
    {METRIC_STREAMS_REBALANCES, GROUP_COUNT_STREAMS}};

static void add_partitions(struct scrape *s, enum metric_id id, const struct coord_measures_view *m) {
    static const char *const states[COORD_STATES] = {"loading", "active", "failed"};
    metric_head(&s->out, id);
    for (int i = 0; i < COORD_STATES; i++) {
        const struct metric_label labels[] = {{"state", kstr_of(states[i])}, {0}};
        metric_int(&s->out, id, labels, m->partitions[i]);
    }
}

/* Both are NaN without recent loads, as in the reference. */
static void add_loads(struct scrape *s, enum metric_id max, enum metric_id average,
                      const struct coord_measures_view *m) {
    metric_one(&s->out, max, m->loads ? (double)m->longest_load_ms : NAN);
    metric_one(&s->out, average, m->loads ? (double)m->loads_ms / (double)m->loads : NAN);
}

static void add_histogram(struct scrape *s, enum metric_id id, const struct histogram_view *v) {
    metric_head(&s->out, id);
    metric_histogram(&s->out, id, NULL, v);
}

/* Up to where the log was cut off is where it begins. */
static void add_pruned(struct scrape *s) {
    struct kstr topic = coordinators_topic(s->node->coordinators, COORDINATOR_SHARE);
    metric_head(&s->out, METRIC_SHARE_PRUNED);
    for (size_t i = 0; i < s->replicas_n; i++) {
        struct replica *p = s->replicas[i];
        char number[16];
        int64_t start = 0;
        if (!kstr_equal((struct kstr){p->topic->name, p->topic->name_len}, topic) || !p->log) continue;
        if (!scrape_lock(s, p->log)) continue;
        if (!p->deleted && log_is_open(p->log)) start = log_start_offset(p->log);
        log_unlock(p->log);
        snprintf(number, sizeof number, "%d", p->index);
        const struct metric_label labels[] = {{"topic", topic}, {"partition", kstr_of(number)}, {0}};
        if (start > 0) metric_int(&s->out, METRIC_SHARE_PRUNED, labels, start);
    }
}

static void add_share_coordinator(struct scrape *s, const struct coord_measures_view *m) {
    add_partitions(s, METRIC_SHARE_PARTITIONS, m);
    add_loads(s, METRIC_SHARE_LOAD_MAX, METRIC_SHARE_LOAD_AVG, m);
    metric_one(&s->out, METRIC_SHARE_QUEUE, (double)m->queued);
    add_histogram(s, METRIC_SHARE_QUEUE_MS, &m->queue);
    add_histogram(s, METRIC_SHARE_STEP_MS, &m->step);
    add_histogram(s, METRIC_SHARE_COMMIT_MS, &m->commit);
    add_histogram(s, METRIC_SHARE_APPEND_MS, &m->append);
    add_histogram(s, METRIC_SHARE_WRITE_MS, &m->answer);
    metric_one(&s->out, METRIC_SHARE_WRITES, (double)m->answer.count);
    metric_one(&s->out, METRIC_SHARE_IDLE, s->coordinators_idle);
    add_pruned(s);
}

bool scrape_coordinators(struct scrape *s) {
    const struct coordinators *c = s->node->coordinators;
    for (size_t i = 0; i < sizeof of_groups / sizeof *of_groups; i++)
        metric_one(&s->out, of_groups[i].id, (double)coordinators_group_count(c, of_groups[i].which));

    struct coord_measures_view views[COORDINATORS] = {0};
    if (!coordinators_add_measures(c, views)) return false;
    const struct coord_measures_view *m = &views[COORDINATOR_GROUP], *txn = &views[COORDINATOR_TXN];
    add_partitions(s, METRIC_GROUP_PARTITIONS, m);
    add_loads(s, METRIC_GROUP_LOAD_MAX, METRIC_GROUP_LOAD_AVG, m);
    metric_one(&s->out, METRIC_GROUP_QUEUE, (double)m->queued);
    add_histogram(s, METRIC_GROUP_QUEUE_MS, &m->queue);
    add_histogram(s, METRIC_GROUP_STEP_MS, &m->step);
    add_histogram(s, METRIC_GROUP_COMMIT_MS, &m->commit);
    add_histogram(s, METRIC_GROUP_APPEND_MS, &m->append);
    metric_one(&s->out, METRIC_GROUP_IDLE, s->coordinators_idle);
    add_loads(s, METRIC_TXN_LOAD_MAX, METRIC_TXN_LOAD_AVG, txn);
    add_partitions(s, METRIC_TXN_PARTITIONS, txn);
    add_share_coordinator(s, &views[COORDINATOR_SHARE]);
    return false;
}

/* ---- share groups ---- */

static const enum metric_id of_shares[] = {METRIC_SHARE_IN_FLIGHT,       METRIC_SHARE_IN_FLIGHT_BATCHES,
                                           METRIC_SHARE_LOCKS_ENDED,     METRIC_SHARE_BACKING_OFF,
                                           METRIC_SHARE_LETTERS_WAITING, METRIC_SHARE_LETTERS,
                                           METRIC_SHARE_DROPPED,         METRIC_SHARE_TRUNCATIONS};
enum { OF_SHARES = sizeof of_shares / sizeof *of_shares };

static void add_share_partition(void *arg, const struct shared_view *v) {
    struct scrape *s = arg;
    enum metric_id id = of_shares[s->family];
    char number[16];
    if (!scrape_has_room(s, SHOWN_MAX)) return;
    snprintf(number, sizeof number, "%d", v->index);
    const struct metric_label labels[] = {
        {"group", v->group}, {"topic", v->topic}, {"partition", kstr_of(number)}, {0}};
    const int64_t values[OF_SHARES] = {v->in_flight, v->batches, v->locks_ended, v->backing_off,
                                       v->archiving, v->letters, v->dropped,     v->truncations};
    metric_int(&s->out, id, labels, values[s->family]);
}

static void add_share_groups(struct scrape *s) {
    static const char *const types[SHARE_ACKNOWLEDGE_TYPES] = {[SHARE_ACCEPT] = "Accept",
                                                               [SHARE_RELEASE] = "Release",
                                                               [SHARE_REJECT] = "Reject",
                                                               [SHARE_RENEW] = "Renew"};
    struct histogram_view loads = {0};
    struct share_sessions_view v = share_sessions_view(shares_sessions(s->node->shares));
    metric_one(&s->out, METRIC_SHARE_SESSIONS, (double)v.sessions);
    metric_one(&s->out, METRIC_SHARE_SESSION_PARTITIONS, (double)v.partitions);
    metric_one(&s->out, METRIC_SHARE_SESSION_EVICTIONS, (double)v.evictions);
    metric_head(&s->out, METRIC_SHARE_ACKS);
    for (int t = SHARE_ACCEPT; t < SHARE_ACKNOWLEDGE_TYPES; t++) {
        const struct metric_label labels[] = {{"ackType", kstr_of(types[t])}, {0}};
        int64_t sum = 0;
        for (int i = 0; i < s->node->network->nets_n; i++)
            sum += counter_get(&s->node->network->nets[i]->measures->acknowledged_as[t]);
        metric_int(&s->out, METRIC_SHARE_ACKS, labels, sum);
    }
    for (int i = 0; i < s->node->network->nets_n; i++)
        histogram_add_to(&s->node->network->nets[i]->measures->share_load, &loads);
    scrape_times_head(s, METRIC_SHARE_OPEN_MS);
    scrape_times(s, METRIC_SHARE_OPEN_MS, NULL, &loads, &s->memory->share_loads);
}

bool scrape_shares(struct scrape *s) {
    if (s->family == 0) add_share_groups(s);
    metric_head(&s->out, of_shares[s->family]);
    s->at = 0;
    shares_each(s->node->shares, add_share_partition, s);
    return ++s->family < OF_SHARES;
}
