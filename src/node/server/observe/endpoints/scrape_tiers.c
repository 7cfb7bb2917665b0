/* Copies to tiered storage, and deletions there. A node without tiered storage has none of these families.
 * As in Kafka, only leaders report gauges, so that the sum over all nodes is right. */
#include <stdio.h>

#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/server/tiering/report.h"

enum { REPORT_MAX = 256 << 20 };

static const enum metric_id counters[TIER_COUNTERS] = {
    [TIER_COPY_BYTES] = METRIC_REMOTE_COPY_BYTES,
    [TIER_COPY_REQUESTS] = METRIC_REMOTE_COPY_REQUESTS,
    [TIER_COPY_ERRORS] = METRIC_REMOTE_COPY_ERRORS,
    [TIER_DELETE_REQUESTS] = METRIC_REMOTE_DELETE_REQUESTS,
    [TIER_DELETE_ERRORS] = METRIC_REMOTE_DELETE_ERRORS,
};

static const struct gauge {
    enum metric_id id;
    enum tier_figure figure;
    bool by_partition; /* otherwise it is summed by topic, and over all topics */
} gauges[] = {
    {METRIC_REMOTE_COPY_LAG_BYTES, TIER_COPY_LAG_BYTES},
    {METRIC_REMOTE_COPY_LAG_SEGMENTS, TIER_COPY_LAG_SEGMENTS},
    {METRIC_REMOTE_DELETE_LAG_BYTES, TIER_DELETE_LAG_BYTES},
    {METRIC_REMOTE_DELETE_LAG_SEGMENTS, TIER_DELETE_LAG_SEGMENTS},
    {METRIC_REMOTE_LOG_SIZE, TIER_REMOTE_BYTES},
    {METRIC_REMOTE_METADATA_COUNT, TIER_REMOTE_SEGMENTS},
    {METRIC_REMOTE_RETENTION_PERCENT, TIER_RETENTION_PERCENT, true},
    {METRIC_REMOTE_LOCAL_RETENTION_PERCENT, TIER_LOCAL_RETENTION_PERCENT, true},
};

static void add_of_topic(struct scrape *s, enum metric_id id, const char *topic, int64_t value) {
    metric_int(&s->out, id, (struct metric_label[]){{"topic", kstr_of(topic)}, {0}}, value);
}

static void add_counters(struct scrape *s, const struct tiering_report *report) {
    for (int counter = 0; counter < TIER_COUNTERS; counter++) {
        metric_one(&s->out, counters[counter], (double)report->totals[counter]);
        for (int i = 0; i < report->topics_n; i++)
            add_of_topic(s, counters[counter], report->topics[i].topic, report->topics[i].counts[counter]);
    }
}

static void add_gauge(struct scrape *s, const struct tiering_report *report, const struct gauge *gauge) {
    int64_t of_all = 0, of_topic = 0;
    metric_head(&s->out, gauge->id);

    for (int i = 0; i < report->tiers_n; i++) {
        const struct reported_tier *tier = &report->tiers[i];
        int64_t value = tier->status.leads ? tier->status.figures[gauge->figure] : -1;
        char number[16];
        snprintf(number, sizeof number, "%d", tier->partition);
        const struct metric_label labels[] = {
            {"topic", kstr_of(tier->topic)}, {"partition", kstr_of(number)}, {0}};

        if (value >= 0 && gauge->by_partition) metric_int(&s->out, gauge->id, labels, value);
        if (value >= 0) of_topic += value;
        if (gauge->by_partition || (i + 1 < report->tiers_n && !strcmp(tier[1].topic, tier->topic))) continue;

        add_of_topic(s, gauge->id, tier->topic, of_topic);
        of_all += of_topic;
        of_topic = 0;
    }
    if (!gauge->by_partition) metric_int(&s->out, gauge->id, (struct metric_label[]){{0}}, of_all);
}

bool scrape_tiers(struct scrape *s) {
    struct arena arena;
    struct tiering_report report;
    if (!s->node->tiering) return false;

    arena_init(&arena, REPORT_MAX);
    if (tiering_report(s->node->tiering, &arena, &report)) {
        s->missing++;
    } else {
        int troubled = 0;
        add_counters(s, &report);
        for (size_t i = 0; i < sizeof gauges / sizeof *gauges; i++) add_gauge(s, &report, &gauges[i]);
        for (int i = 0; i < report.tiers_n; i++) troubled += report.tiers[i].problem != NULL;
        metric_one(&s->out, METRIC_TIER_PROBLEMS, troubled);
    }
    arena_free(&arena);
    return false;
}
