/* Damage to the node's logs (node/server/repair/damage_report.h), and the work of its scrubber. */
#include <stdio.h>
#include <string.h>

#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"
#include "node/server/repair/damage_report.h"
#include "node/server/repair/scrubber.h"
#include "node/storage/directory/logdir.h"

enum { NUMBER_TEXT = 24 };

static struct kstr number(char text[NUMBER_TEXT], int64_t n) {
    return (struct kstr){text, snprintf(text, NUMBER_TEXT, "%lld", (long long)n)};
}

/* Two directories may have a file for the same loss, but a sample must not be repeated. */
static bool is_same(const struct reported_range *a, const struct reported_range *b) {
    return !strcmp(a->topic, b->topic) && a->partition == b->partition && a->from == b->from &&
           a->to == b->to;
}

static void add_ranges(struct scrape *s, enum metric_id id, const struct damage_report *report) {
    const struct reported_range *previous = NULL;
    metric_head(&s->out, id);

    for (int32_t i = 0; i < report->count; i++) {
        const struct reported_range *range = &report->ranges[i];
        if (range->from == range->to || damage_is_loss(range->state) != (id == METRIC_LOST_RECORDS)) continue;
        if (previous && is_same(previous, range)) continue;
        previous = range;

        char partition[NUMBER_TEXT], first[NUMBER_TEXT], last[NUMBER_TEXT];
        const struct metric_label labels[] = {{"topic", kstr_of(range->topic)},
                                              {"partition", number(partition, range->partition)},
                                              {"first_offset", number(first, range->from)},
                                              {"last_offset", number(last, range->to - 1)},
                                              {0}};
        metric_int(&s->out, id, labels, range->to - range->from);
    }
}

static void add_directories(struct scrape *s, enum metric_id id) {
    struct scrubber *scrubber = s->node->partitions->scrubber;
    metric_head(&s->out, id);

    for (int i = 0; i < scrubber_directories(scrubber); i++) {
        struct scrub_status status;
        const struct logdir *dir = scrubber_status(scrubber, i, &status);
        const struct metric_label labels[] = {{"logDirectory", kstr_of(logdir_path(dir))}, {0}};
        switch (id) {
        case METRIC_DAMAGE_FOUND: metric_int(&s->out, id, labels, logdir_damage_found(dir)); break;
        case METRIC_BYTES_REPAIRED: metric_int(&s->out, id, labels, logdir_bytes_repaired(dir)); break;
        case METRIC_BYTES_SCRUBBED: metric_int(&s->out, id, labels, status.bytes_read); break;
        default: metric_int(&s->out, id, labels, status.ended_ms / 1000);
        }
    }
}

bool scrape_damage(struct scrape *s) {
    struct damage_report report;
    damage_report_gather(s->node, &report);
    add_ranges(s, METRIC_DAMAGED_RECORDS, &report);
    add_ranges(s, METRIC_LOST_RECORDS, &report);
    s->missing += report.left_out;
    for (int32_t i = 0; i < report.count; i++) s->missing += report.ranges[i].state == DAMAGE_UNKNOWN;
    damage_report_free(&report);

    add_directories(s, METRIC_DAMAGE_FOUND);
    add_directories(s, METRIC_BYTES_REPAIRED);
    add_directories(s, METRIC_BYTES_SCRUBBED);
    add_directories(s, METRIC_LAST_SCRUB);
    return false;
}
