/* Replicas of this node: their number, their state in the metadata, their logs; log directories and the
 * cleaner. */
#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/io/fs/space.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/server/partitions/cleaners.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/figures.h"
#include "node/storage/log.h"
#include "node/storage/producers/open_txns.h"

enum { REPLICAS_A_PIECE = 64 };
enum { LATE_MARGIN_MS = 5 * 60 * 1000 };  /* as in Kafka's ProducerStateManager */
enum { LISTING_NS = 2000 * 1000 * 1000 }; /* in one scrape, of the ten seconds that Prometheus allows */

static const struct partition *in_metadata(const struct scrape *s, const struct replica *p) {
    return image_partition(s->image, p->topic->name, (size_t)p->topic->name_len, p->index);
}

/* ---- the state in the metadata ---- */

/* NULL: this node does not lead the partition. */
static const struct partition *led_here(const struct scrape *s, const struct replica *p) {
    const struct partition *known = in_metadata(s, p);
    return known && known->leader == s->node->id ? known : NULL;
}

static int32_t replication_factor(const struct partition *p) { return p->replicas_n - p->adding_n; }

/* A partition never needs more replicas in sync than it has (Partition.effectiveMinIsr). */
static int32_t min_isr(const struct scrape *s, const struct replica *p, const struct partition *known) {
    const char *own = image_config(s->image, CONFIG_TOPIC, p->topic->name, "min.insync.replicas");
    int64_t wanted = own ? strtol(own, NULL, 10) : config_int(s->config, CFG_MIN_INSYNC_REPLICAS);
    return wanted < known->replicas_n ? (int32_t)wanted : known->replicas_n;
}

/* ---- numbers ---- */

struct numbers {
    int64_t led, offline, under_replicated, under_min, at_min, reassigning, producers;
    int64_t late, maybe_late; /* partitions with a late transaction, and those that could not be checked */
    int64_t late_before_ms;   /* a transaction whose last timestamp is older is late */
};

static void count_log(struct scrape *s, struct replica *p, bool leads, struct numbers *n) {
    if (log_must_be_read(p->log) || !scrape_lock(s, p->log)) {
        n->maybe_late += leads;
        return;
    }
    n->producers += log_producer_count(p->log);
    bool has_txns = leads && !p->deleted && log_may_have_open_txns(p->log);
    int64_t written_ms = has_txns ? log_figures(p->log).txn_written_ms : 0;

    /* A hanging transaction may be all that is left in an idle log, and only an open log knows its age. So
     * the scrape counts as a use, or the count would have a gap whenever the log is closed. */
    if (has_txns && log_is_open(p->log)) log_open(p->log, clock_wall_ms());
    log_unlock(p->log);
    if (written_ms < 0) replica_open_soon(p);
    n->maybe_late += written_ms < 0;
    n->late += written_ms > 0 && written_ms < n->late_before_ms;
}

static void count(struct scrape *s, struct replica *p, struct numbers *n) {
    const struct partition *led = led_here(s, p);
    if (!p->log || log_is_offline(p->log))
        n->offline++;
    else
        count_log(s, p, led != NULL, n);
    if (!led) return;

    int32_t least = min_isr(s, p, led);
    n->led++;
    n->under_replicated += led->isr_n < replication_factor(led);
    n->under_min += led->isr_n < least;
    n->at_min += led->isr_n == least;
    n->reassigning += led->adding_n > 0 || led->removing_n > 0;
}

static void add_numbers(struct scrape *s) {
    int64_t late_after_ms = config_int(s->config, CFG_TRANSACTION_MAX_TIMEOUT_MS) + LATE_MARGIN_MS;
    struct numbers n = {.late_before_ms = clock_wall_ms() - late_after_ms};
    for (size_t i = 0; i < s->replicas_n; i++) count(s, s->replicas[i], &n);

    metric_one(&s->out, METRIC_PARTITION_COUNT, (double)s->replicas_n);
    metric_one(&s->out, METRIC_LEADER_COUNT, (double)n.led);
    metric_one(&s->out, METRIC_OFFLINE_REPLICAS, (double)n.offline);
    metric_one(&s->out, METRIC_UNDER_REPLICATED, (double)n.under_replicated);
    metric_one(&s->out, METRIC_UNDER_MIN_ISR, (double)n.under_min);
    metric_one(&s->out, METRIC_AT_MIN_ISR, (double)n.at_min);
    metric_one(&s->out, METRIC_REASSIGNING, (double)n.reassigning);
    metric_one(&s->out, METRIC_PRODUCER_IDS, (double)n.producers);

    /* A zero would promise that no transaction is late. */
    metric_head(&s->out, METRIC_LATE_TRANSACTIONS);
    if (n.late || !n.maybe_late)
        metric_int(&s->out, METRIC_LATE_TRANSACTIONS, NULL, n.late);
    else
        s->missing++;
}

static int64_t lag_of(const struct replica *p) { return atomic_load_explicit(&p->lag, memory_order_relaxed); }

bool scrape_following(struct scrape *s) {
    struct replicas_view v = replicas_view(s->node->partitions->replicas);
    int64_t most = 0;
    for (size_t i = 0; i < s->replicas_n; i++)
        if (lag_of(s->replicas[i]) > most) most = lag_of(s->replicas[i]);
    metric_one(&s->out, METRIC_ISR_SHRINKS, (double)v.isr_shrinks);
    metric_one(&s->out, METRIC_ISR_EXPANDS, (double)v.isr_expands);
    metric_one(&s->out, METRIC_ISR_FAILED, (double)v.isr_failed);
    metric_one(&s->out, METRIC_REPLICATION_IN, (double)v.bytes_fetched);

    /* Some rules for the JMX exporter keep the capitals of a label, and others do not. */
    const struct metric_label client[] = {{"clientid", KSTR("Replica")}, {"clientId", KSTR("Replica")}, {0}};
    metric_head(&s->out, METRIC_FAILED_FOLLOWERS);
    metric_int(&s->out, METRIC_FAILED_FOLLOWERS, client, v.followers_failed);
    metric_head(&s->out, METRIC_MAX_LAG);
    metric_int(&s->out, METRIC_MAX_LAG, client, most);
    return false;
}

/* ---- families with a sample for each replica ---- */

static void add_sample(struct scrape *s, enum metric_id id, const struct replica *p, int64_t value) {
    char number[16], fetcher[48];
    snprintf(number, sizeof number, "%d", p->index);
    struct metric_label labels[5] = {{"topic", {p->topic->name, p->topic->name_len}},
                                     {"partition", kstr_of(number)}};

    if (id == METRIC_LAG_EXPORTER_END)
        labels[2] = (struct metric_label){"cluster_name", kstr_of(s->node->cluster_id)};
    if (id == METRIC_LAG) {
        snprintf(fetcher, sizeof fetcher, "ReplicaFetcherThread-0-%d", in_metadata(s, p)->leader);
        labels[2] = (struct metric_label){"clientid", kstr_of(fetcher)};
        labels[3] = (struct metric_label){"clientId", kstr_of(fetcher)};
    }
    metric_int(&s->out, id, labels, value);
}

/* `of` returns -1 if a replica has no sample. True: there are more replicas. */
static bool add_each(struct scrape *s, enum metric_id id,
                     int64_t of(struct scrape *s, struct replica *p, enum metric_id id)) {
    if (s->at == 0) metric_head(&s->out, id);
    for (int n = 0; n < REPLICAS_A_PIECE && s->at < s->replicas_n; n++, s->at++) {
        int64_t value = of(s, s->replicas[s->at], id);
        if (value >= 0) add_sample(s, id, s->replicas[s->at], value);
    }
    if (s->at < s->replicas_n) return true;
    s->at = 0;
    return false;
}

/* Only the leader reports the state of a partition, so that the sum over all nodes is right. */
static int64_t of_replica(struct scrape *s, struct replica *p, enum metric_id id) {
    const struct partition *known = in_metadata(s, p);
    if (!known) return -1;
    if (known->leader == NO_LEADER) return id == METRIC_ISR ? 0 : -1;
    if (known->leader != s->node->id) return id == METRIC_LAG ? lag_of(p) : -1;

    switch (id) {
    case METRIC_ISR: return known->isr_n;
    case METRIC_PARTITION_REPLICAS: return replication_factor(known);
    case METRIC_PARTITION_UNDER: return known->isr_n < replication_factor(known);
    case METRIC_PARTITION_UNDER_MIN: return known->isr_n < min_isr(s, p, known);
    case METRIC_PARTITION_AT_MIN: return known->isr_n == min_isr(s, p, known);
    default: return -1;
    }
}

bool scrape_replicas(struct scrape *s) {
    static const enum metric_id each[] = {METRIC_ISR,
                                          METRIC_LAG,
                                          METRIC_PARTITION_REPLICAS,
                                          METRIC_PARTITION_UNDER,
                                          METRIC_PARTITION_UNDER_MIN,
                                          METRIC_PARTITION_AT_MIN};
    if (s->at == 0 && s->family == 0) add_numbers(s);
    if (!add_each(s, each[s->family], of_replica)) s->family++;
    return s->family < (int)(sizeof each / sizeof *each);
}

/* ---- logs ---- */

static const struct {
    enum metric_id id;
    bool is_of_leaders;
} of_logs[] = {{METRIC_LOG_SIZE},
               {METRIC_LOG_START},
               {METRIC_LOG_END},
               {METRIC_LOG_SEGMENTS},
               {METRIC_UNSTABLE, true},
               {METRIC_EXPORTER_START, true},
               {METRIC_EXPORTER_END, true},
               {METRIC_LAG_EXPORTER_END, true}};
enum { OF_LOGS = sizeof of_logs / sizeof *of_logs };

/* After a restart there may be very many closed logs. Those that this scrape has no time for are left to the
 * next ones. [locked] */
static void list_if_closed(struct scrape *s, struct log *log) {
    if (s->listing_ns >= LISTING_NS || !log_needs_listing(log) || logdir_hangs(log_dir(log))) return;
    int64_t began_ns = clock_mono_ns();
    log_list_files(log);
    s->listing_ns += clock_mono_ns() - began_ns;
}

/* [locked] */
static int64_t figure_of(struct replica *p, enum metric_id id) {
    struct log_figures figures = log_figures(p->log);
    switch (id) {
    case METRIC_LOG_SIZE: return figures.bytes;
    case METRIC_LOG_SEGMENTS: return figures.segments;
    case METRIC_LOG_START:
    case METRIC_EXPORTER_START: return figures.start;
    case METRIC_LOG_END: return figures.end;
    case METRIC_UNSTABLE: return figures.unstable;
    default: return replica_known_watermark(p);
    }
}

/* Opens no log. */
static int64_t of_log(struct scrape *s, struct replica *p, enum metric_id id) {
    if (!p->log || log_is_offline(p->log) || (of_logs[s->family].is_of_leaders && !led_here(s, p))) return -1;
    if (log_must_be_read(p->log)) {
        s->missing++;
        return -1;
    }
    if (!scrape_lock(s, p->log)) return -1;

    int64_t value = -1;
    if (!p->deleted) {
        list_if_closed(s, p->log);
        value = log_needs_listing(p->log) ? -1 : figure_of(p, id);
        s->missing += value < 0;
    }
    log_unlock(p->log);
    return value;
}

bool scrape_logs(struct scrape *s) {
    if (!add_each(s, of_logs[s->family].id, of_log)) s->family++;
    return s->family < OF_LOGS && (s->options.aliases || of_logs[s->family].id != METRIC_LAG_EXPORTER_END);
}

bool scrape_flushes(struct scrape *s) {
    struct histogram_view times = {0};
    for (int i = 0; i < s->node->dirs->logdirs_n; i++)
        histogram_add_to(logdir_flush_times(s->node->dirs->logdirs[i]), &times);
    scrape_times_head(s, METRIC_FLUSH_MS);
    scrape_times(s, METRIC_FLUSH_MS, NULL, &times, &s->memory->flushes);
    return false;
}

/* ---- directories, cleaner ---- */

static void add_cleaner(struct scrape *s) {
    if (!s->node->partitions->cleaners) return;
    struct cleaners_state c = cleaners_state(s->node->partitions->cleaners);
    metric_one(&s->out, METRIC_CLEANER_DIRTY, c.max_dirty_percent);
    metric_one(&s->out, METRIC_CLEANER_DELAY, c.max_compaction_delay_s);
    metric_one(&s->out, METRIC_CLEANER_SINCE, (double)c.since_last_run_ms);
    metric_one(&s->out, METRIC_CLEANER_UNCLEANABLE, c.uncleanable_partitions);
    metric_one(&s->out, METRIC_CLEANER_BUFFER, c.max_buffer_utilization);
    metric_one(&s->out, METRIC_CLEANER_RECOPY, c.recopy_percent);
    metric_one(&s->out, METRIC_CLEANER_LONGEST, c.max_clean_seconds);
    metric_one(&s->out, METRIC_CLEANER_RUNS, (double)c.cleanings);
    metric_one(&s->out, METRIC_CLEANER_FAILURES, (double)c.failures);
}

static void add_space(struct scrape *s, enum metric_id id) {
    metric_head(&s->out, id);
    for (int i = 0; i < s->node->dirs->logdirs_n; i++) {
        const struct logdir *d = s->node->dirs->logdirs[i];
        const struct metric_label labels[] = {{"logDirectory", kstr_of(logdir_path(d))}, {0}};
        int64_t total = 0, usable = 0;
        if (id == METRIC_DIRECTORY_OFFLINE)
            metric_int(&s->out, id, labels, logdir_is_offline(d));
        else if (id == METRIC_DIRECTORY_CORDONED)
            metric_int(&s->out, id, labels, log_dir_is_cordoned(s->node, d));
        else if (id == METRIC_DIRECTORY_FULL)
            metric_int(&s->out, id, labels, logdir_is_full(d));
        else if (id == METRIC_DIRECTORY_HANGS)
            metric_int(&s->out, id, labels, logdir_hangs(d));
        else if (!logdir_hangs(d) && !disk_space(logdir_path(d), &total, &usable))
            metric_int(&s->out, id, labels, id == METRIC_DIRECTORY_TOTAL ? total : usable);
    }
}

bool scrape_directories(struct scrape *s) {
    int offline = 0, cordoned = 0;
    for (int i = 0; i < s->node->dirs->logdirs_n; i++) {
        offline += logdir_is_offline(s->node->dirs->logdirs[i]);
        cordoned += log_dir_is_cordoned(s->node, s->node->dirs->logdirs[i]);
    }
    metric_one(&s->out, METRIC_DIRECTORIES_OFFLINE, offline);
    metric_one(&s->out, METRIC_DIRECTORIES_CORDONED, cordoned);
    add_space(s, METRIC_DIRECTORY_OFFLINE);
    add_space(s, METRIC_DIRECTORY_CORDONED);
    add_space(s, METRIC_DIRECTORY_FULL);
    add_space(s, METRIC_DIRECTORY_HANGS);
    add_space(s, METRIC_DIRECTORY_TOTAL);
    add_space(s, METRIC_DIRECTORY_USABLE);
    add_cleaner(s);
    return false;
}
