/* Replicas of this node: their number, their state in the metadata, their logs; log directories and the
 * cleaner. */
#include <stdio.h>
#include <stdlib.h>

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
#include "node/storage/log.h"

enum { REPLICAS_A_PIECE = 64 };

static const struct partition *in_metadata(const struct scrape *s, const struct replica *p) {
    return image_partition(s->image, p->topic->name, (size_t)p->topic->name_len, p->index);
}

static void label(struct metric_label labels[3], char number[16], const struct replica *p) {
    snprintf(number, 16, "%d", p->index);
    labels[0] = (struct metric_label){"topic", {p->topic->name, p->topic->name_len}};
    labels[1] = (struct metric_label){"partition", kstr_of(number)};
    labels[2] = (struct metric_label){0};
}

/* ---- numbers ---- */

struct numbers {
    int64_t led, offline, under_replicated, under_min, at_min, reassigning, producers;
};

static int32_t min_isr(const struct scrape *s, const struct replica *p) {
    const char *own = image_config(s->image, CONFIG_TOPIC, p->topic->name, "min.insync.replicas");
    return own ? (int32_t)strtol(own, NULL, 10) : (int32_t)config_int(s->config, CFG_MIN_INSYNC_REPLICAS);
}

static int64_t producers_of(struct scrape *s, struct replica *p) {
    if (!p->log || log_must_be_read(p->log) || !scrape_lock(s, p->log)) return 0;
    int64_t n = !p->deleted && log_is_open(p->log) ? log_producer_count(p->log) : 0;
    log_unlock(p->log);
    return n;
}

static void count(struct scrape *s, struct replica *p, struct numbers *n) {
    const struct partition *known = in_metadata(s, p);
    if (!p->log || log_is_offline(p->log)) n->offline++;
    n->producers += producers_of(s, p);
    if (!known || known->leader != s->node->id) return;
    int32_t least = min_isr(s, p);
    n->led++;
    n->under_replicated += known->isr_n < known->replicas_n - known->adding_n;
    n->under_min += known->isr_n < least;
    n->at_min += known->isr_n == least;
    n->reassigning += known->adding_n > 0 || known->removing_n > 0;
}

static void add_numbers(struct scrape *s) {
    struct numbers n = {0};
    for (size_t i = 0; i < s->replicas_n; i++) count(s, s->replicas[i], &n);
    metric_one(&s->out, METRIC_PARTITION_COUNT, (double)s->replicas_n);
    metric_one(&s->out, METRIC_LEADER_COUNT, (double)n.led);
    metric_one(&s->out, METRIC_OFFLINE_REPLICAS, (double)n.offline);
    metric_one(&s->out, METRIC_UNDER_REPLICATED, (double)n.under_replicated);
    metric_one(&s->out, METRIC_UNDER_MIN_ISR, (double)n.under_min);
    metric_one(&s->out, METRIC_AT_MIN_ISR, (double)n.at_min);
    metric_one(&s->out, METRIC_REASSIGNING, (double)n.reassigning);
    metric_one(&s->out, METRIC_PRODUCER_IDS, (double)n.producers);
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
    metric_one(&s->out, METRIC_FAILED_FOLLOWERS, v.followers_failed);
    metric_head(&s->out, METRIC_MAX_LAG);
    metric_int(&s->out, METRIC_MAX_LAG, (struct metric_label[]){{"clientid", KSTR("Replica")}, {0}}, most);
    return false;
}

/* A family with a line for each replica that has something to say of it: −1, it has not. True: there are
 * more. */
static bool add_each(struct scrape *s, enum metric_id id,
                     int64_t of(struct scrape *s, struct replica *p, enum metric_id id)) {
    if (s->at == 0) metric_head(&s->out, id);
    for (int n = 0; n < REPLICAS_A_PIECE && s->at < s->replicas_n; n++, s->at++) {
        struct metric_label labels[4] = {{0}};
        char number[16];
        int64_t v = of(s, s->replicas[s->at], id);
        label(labels, number, s->replicas[s->at]);
        if (id == METRIC_EXPORTER_PARTITIONS) labels[1] = (struct metric_label){0};
        if (id == METRIC_LAG_EXPORTER_END)
            labels[2] = (struct metric_label){"cluster_name", kstr_of(s->node->cluster_id)};
        if (v >= 0) metric_int(&s->out, id, labels, v);
    }
    if (s->at < s->replicas_n) return true;
    s->at = 0;
    return false;
}

/* What only the leader reports, so that the sum over all nodes is right. */
static int64_t of_leader(const struct partition *p, enum metric_id id) {
    int32_t replicas = p->replicas_n - p->adding_n;
    switch (id) {
    case METRIC_EXPORTER_LEADER: return p->leader;
    case METRIC_PARTITION_REPLICAS:
    case METRIC_EXPORTER_REPLICAS: return p->replicas_n;
    case METRIC_EXPORTER_ISR: return p->isr_n;
    case METRIC_EXPORTER_PREFERRED: return p->replicas_n && p->leader == p->replicas[0];
    default: return p->isr_n < replicas;
    }
}

static int64_t of_replica(struct scrape *s, struct replica *p, enum metric_id id) {
    const struct partition *known = in_metadata(s, p);
    if (id == METRIC_LAG) return lag_of(p);
    if (id == METRIC_ISR) return known ? known->isr_n : -1;
    if (!known || known->leader != s->node->id) return -1;
    if (id == METRIC_PARTITION_UNDER_MIN) return known->isr_n < min_isr(s, p);
    if (id == METRIC_PARTITION_AT_MIN) return known->isr_n == min_isr(s, p);
    if (id != METRIC_EXPORTER_PARTITIONS) return of_leader(known, id);
    return p->index ? -1
                    : image_topic_by_name(s->image, p->topic->name, (size_t)p->topic->name_len)->partitions_n;
}

bool scrape_replicas(struct scrape *s) {
    static const enum metric_id each[] = {METRIC_ISR,
                                          METRIC_LAG,
                                          METRIC_PARTITION_REPLICAS,
                                          METRIC_PARTITION_UNDER_MIN,
                                          METRIC_PARTITION_AT_MIN,
                                          METRIC_EXPORTER_PARTITIONS,
                                          METRIC_EXPORTER_LEADER,
                                          METRIC_EXPORTER_REPLICAS,
                                          METRIC_EXPORTER_ISR,
                                          METRIC_EXPORTER_PREFERRED,
                                          METRIC_EXPORTER_UNDER};
    if (s->at == 0 && s->family == 0) add_numbers(s);
    if (!add_each(s, each[s->family], of_replica)) s->family++;
    return s->family < (int)(sizeof each / sizeof *each);
}

/* ---- logs ---- */

static const enum metric_id of_logs[] = {METRIC_LOG_SIZE,        METRIC_LOG_START,      METRIC_LOG_END,
                                         METRIC_LOG_SEGMENTS,    METRIC_EXPORTER_START, METRIC_EXPORTER_END,
                                         METRIC_LAG_EXPORTER_END};
enum { OF_LOGS = sizeof of_logs / sizeof *of_logs };

/* −1: the log is not open, and looking does not open it. Its first offset and its high watermark are known
 * all the same. */
static int64_t of_log(struct scrape *s, struct replica *p, enum metric_id id) {
    const struct partition *known = in_metadata(s, p);
    bool leads = known && known->leader == s->node->id;
    bool leaders_only =
        id == METRIC_EXPORTER_START || id == METRIC_EXPORTER_END || id == METRIC_LAG_EXPORTER_END;
    int64_t v = -1;
    if (!p->log || log_must_be_read(p->log)) return v;
    if (leaders_only && !leads) return v;
    if (!scrape_lock(s, p->log)) return v;
    if (leaders_only) {
        if (!p->deleted)
            v = id == METRIC_EXPORTER_START ? log_start_offset(p->log) : log_high_watermark(p->log);
        log_unlock(p->log);
        return v;
    }
    if (!p->deleted && log_is_open(p->log))
        v = id == METRIC_LOG_SIZE    ? log_size(p->log)
            : id == METRIC_LOG_START ? log_start_offset(p->log)
            : id == METRIC_LOG_END   ? log_end_offset(p->log)
                                     : log_segment_count(p->log);
    log_unlock(p->log);
    return v;
}

bool scrape_logs(struct scrape *s) {
    if (!add_each(s, of_logs[s->family], of_log)) s->family++;
    return s->family < OF_LOGS && (s->options.aliases || of_logs[s->family] != METRIC_LAG_EXPORTER_END);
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
