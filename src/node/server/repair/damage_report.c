#include "node/server/repair/damage_report.h"

#include <stdlib.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "node/cluster/log/node.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/server/repair/scrubber.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/loss.h"

#define METADATA_TOPIC "__cluster_metadata"

enum { TIMEOUT_MS = 500 };

struct gathering {
    struct node *node;
    struct image *image;
    struct damage_report *report;
    int64_t deadline_ms; /* for the locks of logs; monotonic */
};

static bool lock_in_time(const struct gathering *g, struct log *log) {
    int64_t left = g->deadline_ms - clock_mono_ms();
    return log_lock_within(log, left > 0 ? (int)left : 0);
}

/* Copies the texts. */
static void add_range(struct damage_report *report, const char *topic, size_t topic_len,
                      struct reported_range range) {
    if (report->count == DAMAGE_REPORT_RANGES) {
        report->left_out++;
        return;
    }
    if (!report->ranges) report->ranges = xcalloc(DAMAGE_REPORT_RANGES, sizeof range);

    range.topic = xstrndup(topic, topic_len);
    if (range.file) range.file = xstrdup(range.file);
    report->ranges[report->count++] = range;
}

/* ---- damage that waits for a repair ---- */

static void add_damage_of_log(void *gathering, struct log *log) {
    struct gathering *g = gathering;
    if (!(log_needs_repair(log) || log_needs_check(log)) || log_is_future(log)) return;

    size_t topic_len;
    const char *topic = log_topic(log, &topic_len);
    struct reported_range range = {.partition = log_partition(log), .state = DAMAGE_UNKNOWN};
    if (!lock_in_time(g, log)) {
        add_range(g->report, topic, topic_len, range);
        return;
    }

    int count;
    const struct damaged_range *damaged = log_damaged_ranges(log, &count);
    int64_t start = log_local_start_offset(log);
    bool is_withheld_for_check = !log_needs_repair(log) && !log_config(log)->unclean_leader_election;
    range.state = log_may_lack_records(log) || is_withheld_for_check ? DAMAGE_INCOMPLETE : DAMAGE_WAITING;
    for (int i = 0; i < count; i++) {
        if (damaged[i].from == damaged[i].to || damaged[i].to <= start) continue;
        range.from = damaged[i].from > start ? damaged[i].from : start;
        range.to = damaged[i].to;
        add_range(g->report, topic, topic_len, range);
    }
    log_unlock(log);

    /* It has not been recovered again yet, it lacks files, or its keys have not been compared. */
    if (range.state == DAMAGE_INCOMPLETE && !range.to) add_range(g->report, topic, topic_len, range);
}

/* ---- losses ---- */

/* False if that cannot be known now. log may be NULL. */
static bool starts_after(const struct gathering *g, struct log *log, const struct lost_records *lost) {
    if (!log || log_must_be_read(log) || !lock_in_time(g, log)) return false;
    bool after = !log_open(log, log_last_used(log)) && log_start_offset(log) >= lost->to;
    log_unlock(log);
    return after;
}

static bool replica_starts_after(const struct gathering *g, const struct topic *topic,
                                 const struct lost_records *lost) {
    const struct partitions *partitions = g->node->partitions;
    if (!partitions->open) return false;

    struct replica *p = replicas_get(partitions->replicas, topic->name, topic->name_len, lost->partition);
    if (!p) return false;
    bool after = starts_after(g, p->log, lost);
    replica_unref(p);
    return after;
}

static void add_loss(void *gathering, const struct lost_records *lost) {
    static const struct uuid metadata_id = {{[15] = 1}}; /* Uuid.METADATA_TOPIC_ID */
    struct gathering *g = gathering;
    const struct topic *topic = image_topic_by_id(g->image, &lost->topic_id);
    struct reported_range range = {.partition = lost->partition,
                                   .from = lost->from,
                                   .to = lost->to,
                                   .state = lost->dropped ? DAMAGE_DROPPED : DAMAGE_LOST,
                                   .file = lost->path};

    if (uuid_equal(&lost->topic_id, &metadata_id)) {
        struct log *log = logdir_find(kraft_logdir(g->node->control->kraft), METADATA_TOPIC "-0");
        if (!starts_after(g, log, lost)) add_range(g->report, METADATA_TOPIC, strlen(METADATA_TOPIC), range);
    } else if (topic && !replica_starts_after(g, topic, lost)) {
        add_range(g->report, topic->name, topic->name_len, range);
    }
}

/* ---- the report ---- */

static int by_place(const void *x, const void *y) {
    const struct reported_range *a = x, *b = y;
    int order = strcmp(a->topic, b->topic);
    if (!order) order = (a->partition > b->partition) - (a->partition < b->partition);
    if (!order) order = (a->from > b->from) - (a->from < b->from);
    if (!order) order = (a->to > b->to) - (a->to < b->to);
    return order ? order : (int)a->state - (int)b->state;
}

/* Damage comes before losses: a range that is given up in between is then reported twice, and not missed. */
void damage_report_gather(struct node *n, struct damage_report *report) {
    struct scrubber *scrubber = n->partitions->scrubber;
    struct gathering g = {n, node_image(n), report, clock_mono_ms() + TIMEOUT_MS};
    struct scrub_status status;
    *report = (struct damage_report){0};

    for (int i = 0; i < scrubber_directories(scrubber); i++) {
        struct logdir *dir = scrubber_status(scrubber, i, &status);
        if (!logdir_is_offline(dir)) logdir_each(dir, add_damage_of_log, &g);
    }
    for (int i = 0; i < scrubber_directories(scrubber); i++) {
        struct logdir *dir = scrubber_status(scrubber, i, &status);
        if (!logdir_is_offline(dir)) logdir_each_loss(dir, add_loss, &g);
    }

    if (report->count) qsort(report->ranges, (size_t)report->count, sizeof *report->ranges, by_place);
    image_unref(g.image);
}

void damage_report_free(struct damage_report *report) {
    for (int32_t i = 0; i < report->count; i++) {
        free(report->ranges[i].topic);
        free(report->ranges[i].file);
    }
    free(report->ranges);
}
