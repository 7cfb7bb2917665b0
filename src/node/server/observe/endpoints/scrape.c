#include "node/server/observe/endpoints/scrape.h"

#include <math.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/coordination/lags.h"
#include "node/server/network/accept/acceptors.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

enum { PIECE_MAX = 64 << 20 };
enum { LOCK_TIMEOUT_MS = 500, HURRIED_MS = 2 }; /* for a lock: at first, and once one was not free in time */

static const struct part {
    scrape_part *write;
    bool replicas;       /* only of a broker whose replicas are open */
    int aliases;         /* the most that one of its families has (spec/metrics): it runs again for each */
    bool is_always_kept; /* also by a node without ottla.http.listeners */
} parts[] = {
    {scrape_traffic, false, 2},
    {scrape_waits, false, 1},
    {scrape_requests, false, 1},
    {scrape_errors, false, 1},
    {scrape_threads, false, 2},
    {scrape_replicas, true, 0, true},
    {scrape_following, true, 1, true},
    {scrape_logs, true, 0},
    {scrape_directories, false, 0, true},
    {scrape_cluster, false, 2, true},
    {scrape_groups, true, 0},
    {scrape_causes, true, 0},
    {scrape_losses, true, 0},
    {scrape_coordinators, true, 0},
    {scrape_shares, true, 1},
    {scrape_quotas, false, 0},
    {scrape_clients, false, 0},
    {scrape_events, false, 0, true},
    {scrape_validation, true, 0},
    {scrape_damage, false, 0, true},
    {scrape_listeners, false, 1},
    {scrape_open_connections, false, 1, true},
    {scrape_exporter_brokers, false, 0, true},
    {scrape_exporter_partitions, false, 0},
    {scrape_flushes, false, 1, true},
    {scrape_tiers, true, 0},
    {scrape_mirrors, true, 0},
    {scrape_remote_reads, true, 0},
    {scrape_web, false, 0, true},
    {scrape_process, false, 0, true},
};
enum { PARTS = sizeof parts / sizeof *parts };

/* ---- idle ---- */

enum { REFRESH_NS = 1000000000 }; /* at least: what is asked for more often gets the numbers of before */

static double idle(int64_t worked, int64_t passed) {
    double part = 1 - (double)worked / (double)passed;
    return part < 0 ? 0 : part > 1 ? 1 : part;
}

static struct quorum_rates rates_of(const struct kraft_status *now, const struct kraft_status *before,
                                    int64_t passed_ns) {
    double records = now->end > before->end ? (double)(now->end - before->end) * 1e9 / (double)passed_ns : 0;
    double commits = (double)(now->commits - before->commits);
    return (struct quorum_rates){.appended = now->state == RAFT_LEADER ? records : 0,
                                 .fetched = now->state == RAFT_LEADER ? 0 : records,
                                 .commit_ms = commits > 0 ? (double)(now->commit_ns - before->commit_ns) /
                                                                1e6 / commits
                                                          : (double)NAN};
}

static void take_sample(struct scrape *s, struct idle_watch *w, int64_t now) {
    int used = atomic_load(&s->node->network->nets_used);
    int64_t passed = now - w->at_ns, nets = 0;
    int64_t coordinators = s->open ? coordinators_cpu_ns(s->node->coordinators) : 0;
    for (int i = 0; i < used; i++) nets += loop_busy_ns(s->node->network->nets[i]->loop);
    w->nets = idle(nets - w->nets_ns, passed * used);
    w->nets_idle_ns += w->nets * (double)passed;
    w->coordinators = idle(coordinators - w->coordinators_ns, passed);

    struct kraft_status quorum;
    kraft_look(s->node->control->kraft, &quorum);
    if (w->has_sample) w->rates = rates_of(&quorum, &w->quorum, passed);
    scrape_update_listener_rates(s, passed);

    w->has_sample = true;
    w->at_ns = now;
    w->quorum = quorum;
    w->nets_ns = nets;
    w->coordinators_ns = coordinators;
}

static void update_rates(struct scrape *s, struct idle_watch *w) {
    int64_t now = clock_mono_ns();
    if (!w->has_sample || now - w->at_ns >= REFRESH_NS) take_sample(s, w, now);
    s->nets_idle = w->nets;
    s->quorum_rates = w->rates;
    s->coordinators_idle = w->coordinators;
}

/* ---- what is left out ---- */

bool scrape_lock(struct scrape *s, struct log *l) {
    if (log_lock_to_read_within(l, s->lock_timeout_ms)) return true;
    s->lock_timeout_ms = HURRIED_MS;
    s->missing++;
    return false;
}

bool scrape_has_room(struct scrape *s, size_t most) {
    bool has = s->at++ < most;
    s->missing += !has;
    return has;
}

/* ---- times ---- */

enum { RECENT_MS = 60 * 1000 };

void scrape_times_head(struct scrape *s, enum metric_id id) {
    (s->options.quantiles ? metric_summary_head : metric_head)(&s->out, id);
}

void scrape_times(struct scrape *s, enum metric_id id, const struct metric_label *labels,
                  const struct histogram_view *now, struct recent_times *recent) {
    if (!s->options.quantiles) {
        metric_histogram(&s->out, id, labels, now);
        return;
    }

    int64_t now_ms = clock_mono_ms();
    if (!recent->at_ms || now_ms - recent->at_ms >= RECENT_MS)
        *recent = (struct recent_times){now_ms, recent->newer, *now};
    metric_summary(&s->out, id, labels, now, &recent->older);
}

/* ---- the answer ---- */

void scrape_memory_init(struct scrape_memory *m) {
    *m = (struct scrape_memory){.idle = {.at_ns = clock_mono_ns(), .rates = {NAN, NAN, NAN}}};
    lag_times_init(&m->lag_times);
}

void scrape_memory_free(struct scrape_memory *m) {
    lag_times_free(&m->lag_times);
    free(m->recent);
}

/* A node without a listener for metrics counts no requests, and is scraped only for a report (report.h). */
static bool is_measuring(const struct scrape *s) { return config_serves_metrics(s->node->config); }

static bool has_part(const struct scrape *s, const struct part *part) {
    return (s->open || !part->replicas) && (part->is_always_kept || is_measuring(s));
}

struct scrape *scrape_new(struct node *n, struct scrape_memory *m, struct scrape_options o) {
    struct scrape *s = xcalloc(1, sizeof *s);
    s->node = n;
    s->memory = m;
    s->options = o;
    s->lock_timeout_ms = LOCK_TIMEOUT_MS;
    s->image = node_image(n);
    s->config = node_config(n);
    s->open = n->partitions->open;
    if (s->open) s->replicas = replicas_all(n->partitions->replicas, &s->replicas_n);
    s->listeners_n = acceptors_list(n->network->acceptors, s->listeners, LISTENERS_SHOWN);
    s->out.omits_exporters = o.omits_exporters;
    strbuf_init(&s->out.text, PIECE_MAX);
    if (is_measuring(s)) update_rates(s, &m->idle);
    return s;
}

void scrape_free(struct scrape *s) {
    for (size_t i = 0; i < s->replicas_n; i++) replica_unref(s->replicas[i]);
    free(s->replicas);
    for (int i = 0; i < s->listeners_n; i++) acceptor_unref(s->listeners[i]);
    vec_free(&s->reported);
    group_lags_free(s->lags);
    image_unref(s->image);
    config_unref(s->config);
    strbuf_free(&s->out.text);
    free(s);
}

size_t scrape_read(struct scrape *s, char *to, size_t room) {
    while (s->sent == s->out.text.len && s->part < PARTS) {
        strbuf_reset(&s->out.text);
        s->sent = 0;
        if (has_part(s, &parts[s->part]) && parts[s->part].write(s)) continue;
        if (!s->options.aliases || s->out.alias++ == parts[s->part].aliases) {
            s->part++;
            s->out.alias = 0;
        }
        s->at = 0;
        s->family = 0;
    }
    size_t n = s->out.text.len - s->sent;
    if (n > room) n = room;
    if (n) memcpy(to, s->out.text.s + s->sent, n);
    s->sent += n;
    return n;
}
